//! The least that a server does for a pipeline: it reads, counts the requests, and answers each.
//! Nearly all of its CPU time is the kernel's.

use super::tools::process;
use memchr::memchr_iter;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::mpsc::{Sender, channel};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{LocalSet, spawn_local};

const REPLY: &[u8] = b":1\r\n";

/// A thread that answers `1` to every request. It ends with the benchmark.
pub struct Floor {
    pub address: SocketAddr,
    /// The directory of the thread in /proc.
    thread: PathBuf,
}

impl Floor {
    /// # Errors
    /// Fails if the system is not Linux, or has no free port.
    pub fn start() -> io::Result<Floor> {
        let (started, floor) = channel();
        std::thread::spawn(move || serve(&started));
        floor.recv().map_err(|_| io::Error::other("the thread did not start"))
    }

    /// Returns the CPU time used so far, in nanoseconds.
    ///
    /// # Errors
    /// Fails if the thread has ended.
    pub fn cpu_ns(&self) -> io::Result<u64> {
        process::ran_ns(&self.thread.join("schedstat"))
    }
}

fn serve(started: &Sender<Floor>) -> io::Result<()> {
    let thread = std::fs::canonicalize("/proc/thread-self")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    LocalSet::new().block_on(&runtime, async {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let floor = Floor { address: listener.local_addr()?, thread };
        started.send(floor).map_err(io::Error::other)?;
        loop {
            let (stream, _) = listener.accept().await?;
            stream.set_nodelay(true)?;
            spawn_local(answer(stream));
        }
    })
}

async fn answer(mut stream: TcpStream) -> io::Result<()> {
    let (mut input, mut replies) = (vec![0; 64 * 1024], Vec::new());
    loop {
        let len = stream.read(&mut input).await?;
        if len == 0 {
            return Ok(());
        }
        // Each request has one asterisk, at its start.
        let requests = memchr_iter(b'*', &input[..len]).count();
        replies.clear();
        (0..requests).for_each(|_| replies.extend_from_slice(REPLY));
        stream.write_all(&replies).await?;
    }
}
