//! The Unix socket that clients connect to (`unixsocket`), and its file.

use super::listeners::ListenError;
use headcount_base::OneLine;
use headcount_config::Config;
use socket2::{Domain, SockAddr, Socket, Type};
use std::fmt::Write;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::task::{Context, Poll};
use tokio::net::{UnixListener, UnixStream};

/// A listening Unix socket, whose file is removed when this is dropped.
pub(crate) struct UnixSocket {
    listener: UnixListener,
    path: PathBuf,
    /// Device and inode of the socket's file.
    id: Option<(u64, u64)>,
    /// The address that CLIENT LIST shows for clients of this socket: `path:0`.
    pub(crate) client_address: String,
}

impl UnixSocket {
    /// Listens at `path`, in the current tokio runtime. The socket file of a server that has
    /// crashed is replaced; any other file is left alone. Fails if `path` is another kind of file,
    /// if another server listens there, or if the system refuses the socket.
    pub(crate) fn listen(path: &Path, config: &Config) -> Result<UnixSocket, ListenError> {
        let trouble = |error| ListenError::Unix { path: path.to_owned(), error };
        let address = SockAddr::unix(path).map_err(trouble)?;
        remove_stale(path, &address)?;
        let listener = bind(path, &address, config).map_err(trouble)?;
        let mut client_address = String::new();
        // Writing to a string cannot fail.
        let _ = write!(OneLine(&mut client_address), "{}:0", path.display());
        Ok(UnixSocket { listener, path: path.to_owned(), id: id_of(path), client_address })
    }

    /// Ready when a client has connected.
    pub(crate) fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<UnixStream>> {
        self.listener.poll_accept(context).map_ok(|(stream, _)| stream)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for UnixSocket {
    fn drop(&mut self) {
        // The file may belong to another server by now, if somebody has removed the original one.
        if self.id.is_some()
            && self.id == id_of(&self.path)
            && let Err(error) = fs::remove_file(&self.path)
        {
            tracing::warn!("Cannot remove the Unix socket {}: {error}", self.path.display());
        }
    }
}

fn id_of(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|found| (found.dev(), found.ino()))
}

fn bind(path: &Path, address: &SockAddr, config: &Config) -> io::Result<UnixListener> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.bind(address)?;
    let given = Some(config.unix_socket.permissions).filter(|mode| *mode != 0);
    if let Some(mode) = given.or_else(|| headcount_system::mode_by_inherited_umask(0o777)) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode))?;
    }
    socket.set_nonblocking(true)?;
    socket.listen(i32::try_from(config.tcp.backlog).unwrap_or(i32::MAX))?;
    UnixListener::from_std(socket.into())
}

/// Removes a socket file that no server listens at. Any other file is left alone.
fn remove_stale(path: &Path, address: &SockAddr) -> Result<(), ListenError> {
    let trouble = |error| ListenError::Unix { path: path.to_owned(), error };
    match path.metadata() {
        // If there is a problem with the path, binding reports it.
        Err(_) => return Ok(()),
        Ok(found) if !found.file_type().is_socket() => {
            return Err(ListenError::NoSocket(path.to_owned()));
        }
        Ok(_) => {}
    }
    let probe = Socket::new(Domain::UNIX, Type::STREAM, None).map_err(trouble)?;
    // A blocking connection attempt would wait for ever if the other server hangs.
    probe.set_nonblocking(true).map_err(trouble)?;
    match probe.connect(address) {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
            fs::remove_file(path).map_err(trouble)
        }
        Err(error) if error.kind() != ErrorKind::WouldBlock => Err(trouble(error)),
        _ => Err(ListenError::InUse(path.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_stale_socket_is_replaced() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let path = folder.path().join("socket");
        let listen = |path: &Path| UnixSocket::listen(path, &Config::default());
        fs::write(&path, "mine").expect("a file");
        assert!(matches!(listen(&path), Err(ListenError::NoSocket(_))));
        assert_eq!(fs::read_to_string(&path).expect("the file"), "mine");
        fs::remove_file(&path).expect("the file");
        let stale = std::os::unix::net::UnixListener::bind(&path).expect("a socket");
        assert!(matches!(listen(&path), Err(ListenError::InUse(_))));
        drop(stale);
        let first = listen(&path).expect("a stale socket");
        fs::remove_file(&path).expect("the socket");
        let second = listen(&path).expect("a free path");
        drop(first);
        assert!(path.exists(), "it is the second one's");
        drop(second);
        assert!(!path.exists());
        let missing = folder.path().join("none").join("socket");
        assert!(matches!(listen(&missing), Err(ListenError::Unix { .. })));
    }
}
