//! A directory and a process group that end with the demo, even if it is killed.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// Waits for the end of its input, which only the demo holds open. Then it removes the directory
/// `$0` and kills its process group. The first removal fails if a node creates a file meanwhile.
const WATCHDOG: &str = r#"trap '' HUP INT TERM; read _; rm -rf "$0" || rm -rf "$0"; kill -9 0"#;

pub(super) struct Scratch {
    directory: TempDir,
    /// The leader of the nodes' process group.
    watchdog: Child,
}

impl Scratch {
    pub(super) fn create() -> io::Result<Scratch> {
        let directory = tempfile::Builder::new().prefix("headcount-demo-").tempdir()?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WATCHDOG]).arg(directory.path()).process_group(0);
        let watchdog =
            shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(Scratch { directory, watchdog })
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Starts a process that does not outlive the demo.
    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        command.process_group(self.watchdog.id().cast_signed()).spawn()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Waiting closes the watchdog's input first.
        let _ = self.watchdog.wait();
    }
}
