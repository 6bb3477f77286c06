//! What the implementation for each system has to do.

use super::*;
use socket2::{SockRef, TcpKeepalive};
use std::io::{ErrorKind, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::time::Duration;

#[test]
fn the_statistics_are_known() {
    let touched = std::hint::black_box(vec![1_u8; 16 << 20]);
    assert!((touched.len() as u64..total_memory().bytes).contains(&resident_bytes()));
    assert!(cpu_times().user_s + cpu_times().system_s > 0.0);
    assert!(since_boot() > Duration::ZERO);
    assert!(free_disk_bytes(&std::env::temp_dir()) > Some(0));
    assert_eq!(description().split(' ').count(), 3);
}

#[test]
fn a_hole_frees_space_and_leaves_the_bytes_around_it() {
    let mut file = tempfile::tempfile().expect("a file");
    let mut bytes = vec![7; 1 << 20];
    file.write_all(&bytes).and_then(|()| file.sync_all()).expect("written");
    for range in [33..33, 33..34, 33..900_001] {
        punch_hole(&file, range).expect("a hole");
    }
    file.read_exact_at(&mut bytes, 0).expect("the same length");
    assert!(bytes[..33].iter().chain(&bytes[900_001..]).all(|byte| *byte == 7));
    assert!(file.metadata().expect("its size").blocks() * 512 < 1 << 19);
}

#[test]
fn a_connection_ends_if_the_other_end_does_not_read() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let mut stream = TcpStream::connect(address).expect("a connection");
    let _unread = listener.accept().expect("the other end");
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new()).expect("keepalive");
    set_user_timeout(&stream, Duration::from_millis(100)).expect("a timeout");
    limit_unsent_bytes(&stream, 1 << 16).expect("a limit");
    // Without the user timeout, the error is `WouldBlock`.
    stream.set_write_timeout(Some(Duration::from_secs(120))).expect("a timeout");
    let error = std::io::copy(&mut std::io::repeat(0), &mut stream).expect_err("no end");
    assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::BrokenPipe), "{error}");
}
