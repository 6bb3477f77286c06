//! Sends lines to the system's logger, in the format of RFC 3164.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;

/// The way to the system's logger.
pub struct SystemLog {
    socket: UnixDatagram,
    path: PathBuf,
}

impl SystemLog {
    /// Prepares to send. The logger need not run yet.
    ///
    /// # Errors
    /// Fails if the process cannot open another socket.
    pub fn open() -> io::Result<SystemLog> {
        let socket = UnixDatagram::unbound()?;
        // A logger that hangs must not block the server. Its messages are lost then.
        socket.set_nonblocking(true)?;
        Ok(SystemLog { socket, path: "/dev/log".into() })
    }

    /// Sends a line that has no control characters.
    pub fn send(&self, priority: u8, line: &[u8]) {
        let message = [format!("<{priority}>").as_bytes(), line].concat();
        // If the logger is gone, there is nowhere to report that.
        let _ = self.socket.send_to(&message, &self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_one_datagram_with_its_priority() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("log");
        let logger = UnixDatagram::bind(&path).expect("a socket");
        SystemLog { path, ..SystemLog::open().expect("a socket") }.send(156, b"redis[1]: ready");
        let mut buffer = [0; 64];
        let length = logger.recv(&mut buffer).expect("a message");
        assert_eq!(&buffer[..length], b"<156>redis[1]: ready");
    }
}
