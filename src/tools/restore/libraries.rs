//! Restores function libraries.

use super::summary::RestoreSummary;
use super::{Entry, explain};
use crate::backup::BackupError;
use crate::remote::{CommandRunner, ask, is_lasting, shown};
use headcount_client::Reply;
use headcount_replication::Payload;
use headcount_store::Value;

/// Loads libraries. One that the server has is replaced only if `is_new` is set.
pub(super) fn restore(
    runner: &mut dyn CommandRunner,
    libraries: &[Entry],
    is_new: bool,
    summary: &mut RestoreSummary,
) -> Result<(), BackupError> {
    let load: &[&[u8]] =
        if is_new { &[b"FUNCTION", b"LOAD", b"REPLACE"] } else { &[b"FUNCTION", b"LOAD"] };
    for Entry { name, payload } in libraries {
        let payload = Payload::decode(payload).ok();
        let value = payload.and_then(|it| Value::of_state(name, it.state, it.read_ms.get()));
        let Some(Value::Text(code)) = value else {
            summary.refuse(name, "it is a function library that cannot be decoded");
            continue;
        };
        let exists = [b"ERR Library '", &name[..], b"' already exists"].concat();
        match ask(runner, &[load, &[&code[..]]].concat())? {
            Reply::Error(error) if is_lasting(&error) => {
                return Err(BackupError::Stopped { key: shown(name), reason: explain(&error) });
            }
            Reply::Error(error) if error != exists => {
                summary.refuse(name, &format!("it is a function library: {}", explain(&error)));
            }
            _ => summary.libraries += 1,
        }
    }
    Ok(())
}
