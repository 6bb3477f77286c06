//! Pipelines whose replies are larger than the buffers of their sockets.

use crate::support::{against_both, eventually};
use headcount_client::{Client, Reply};

const VALUE_BYTES: usize = 4 << 20;
const READS: usize = 12;

/// Sends a pipeline of large reads, and then one write.
fn send_reads_and_a_write(client: &mut Client) {
    client.call(&[&b"SET"[..], b"large", &vec![b'x'; VALUE_BYTES]]).expect("a reply");
    (0..READS).for_each(|_| client.send(&[&["GET", "large"]]).expect("a request"));
    client.send(&[&["INCR", "done"]]).expect("a request");
}

fn receive_reads_and_the_write(client: &mut Client) {
    for _ in 0..READS {
        assert!(matches!(client.receive(), Ok(Reply::Bulk(value)) if value.len() == VALUE_BYTES));
    }
    assert!(matches!(client.receive(), Ok(Reply::Integer(1))));
}

#[test]
fn a_pipeline_is_executed_although_its_client_does_not_read() {
    against_both(&[], |server| {
        let (mut client, mut other) = (server.connect(), server.connect());
        send_reads_and_a_write(&mut client);
        eventually("the write is executed", || {
            matches!(other.call(&["EXISTS", "done"]), Ok(Reply::Integer(1)))
        });
        receive_reads_and_the_write(&mut client);
    });
}

#[test]
fn a_client_may_write_its_whole_pipeline_before_it_reads() {
    against_both(&[], |server| {
        let mut client = server.connect();
        send_reads_and_a_write(&mut client);
        let value = vec![b'y'; 8 * VALUE_BYTES];
        client.send(&[&[&b"APPEND"[..], b"other", &value]]).expect("a request");
        receive_reads_and_the_write(&mut client);
        let appended = client.receive();
        assert!(matches!(appended, Ok(Reply::Integer(len)) if len as usize == value.len()));
    });
}
