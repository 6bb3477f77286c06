//! A child process that does not outlive its test.

use std::process::{Child, ExitStatus};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::eventually;

/// A process that a test has started. Dropping the value kills the process, also when the test
/// panics.
pub struct Running(pub Child);

impl Running {
    /// Sends a signal. After SIGSTOP it waits until all threads have stopped, for on a busy machine
    /// some go on executing commands for a while.
    pub fn send_signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.0);
        kill_process(pid, signal).expect("a process to signal");
        if signal == Signal::STOP {
            let states = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(pid), states).expect("a child that stops");
        }
    }

    /// Whether the process has ended. It keeps its id until [`Running::end`], so that a later
    /// signal reaches no other process.
    pub fn has_ended(&self) -> bool {
        let states = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        !matches!(waitid(WaitId::Pid(Pid::from_child(&self.0)), states), Ok(None))
    }

    /// Sends SIGTERM and waits for the process to end.
    pub fn stop(&mut self) -> ExitStatus {
        self.send_signal(Signal::TERM);
        self.end()
    }

    /// Waits for the process to end by itself.
    pub fn end(&mut self) -> ExitStatus {
        eventually("the process ends", || self.has_ended());
        self.0.wait().expect("an exit status")
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both calls only fail if the process has ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
