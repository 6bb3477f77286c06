//! The directives `shutdown-on-sigint` and `shutdown-on-sigterm`.

use super::kind::CustomSyntax;

/// Modifiers of the SHUTDOWN that a signal triggers. Without any, the signal acts like a plain
/// SHUTDOWN.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OnSignal {
    pub save: bool,
    pub nosave: bool,
    /// Do not wait until peers have received all writes.
    pub now: bool,
    /// Shut down even if data could not be saved.
    pub force: bool,
    /// Valkey's `safe` and `failover` protect the slots of a primary. They are kept only to be
    /// shown, because the other nodes of a group serve its slots without a failover.
    pub(crate) safe: bool,
    pub(crate) failover: bool,
}

/// Modifiers for each of the two signals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OnSignals {
    pub sigint: OnSignal,
    pub sigterm: OnSignal,
}

pub(super) const ON_SIGINT: CustomSyntax = CustomSyntax {
    syntax: FORM,
    show: |config| config.shutdown_on.sigint.text(),
    lines: |config| vec![config.shutdown_on.sigint.text()],
    set: |config, words| set(&mut config.shutdown_on.sigint, words),
    reset: |_| {},
};

pub(super) const ON_SIGTERM: CustomSyntax = CustomSyntax {
    syntax: FORM,
    show: |config| config.shutdown_on.sigterm.text(),
    lines: |config| vec![config.shutdown_on.sigterm.text()],
    set: |config, words| set(&mut config.shutdown_on.sigterm, words),
    reset: |_| {},
};

const FORM: &str = "default | save|nosave now force";

impl OnSignal {
    fn text(self) -> String {
        let words = [
            ("save", self.save),
            ("nosave", self.nosave),
            ("now", self.now),
            ("force", self.force),
            ("safe", self.safe),
            ("failover", self.failover),
        ];
        let said: Vec<&str> = words.iter().filter(|word| word.1).map(|word| word.0).collect();
        if said.is_empty() { "default".to_owned() } else { said.join(" ") }
    }

    fn parse(words: &[&[u8]]) -> Option<OnSignal> {
        let mut on_signal = OnSignal::default();
        for word in words {
            match word.to_ascii_lowercase().as_slice() {
                b"default" => {}
                b"save" => on_signal.save = true,
                b"nosave" => on_signal.nosave = true,
                b"now" => on_signal.now = true,
                b"force" => on_signal.force = true,
                b"safe" => on_signal.safe = true,
                b"failover" => on_signal.failover = true,
                _ => return None,
            }
        }
        (!words.is_empty()).then_some(on_signal)
    }
}

fn set(place: &mut OnSignal, words: &[&[u8]]) -> Result<(), &'static str> {
    let on_signal = OnSignal::parse(words)
        .ok_or("argument(s) must be one of the following: default, save, nosave, now, force")?;
    if on_signal.save && on_signal.nosave {
        return Err("shutdown options SAVE and NOSAVE can't be used simultaneously");
    }
    *place = on_signal;
    Ok(())
}
