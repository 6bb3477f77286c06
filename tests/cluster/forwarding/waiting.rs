//! Blocked commands on keys of another group.

use super::{assert_error, await_blocked, call, divided, pipeline, reply, send};
use crate::groups::give;

#[test]
fn a_blocked_client_holds_up_no_other_and_can_be_unblocked() {
    let cluster = divided(&["main", "b"]);
    let (blocked, other) = (&mut cluster.server(0).connect(), &mut cluster.server(0).connect());
    let id = call(blocked, "CLIENT ID").replace("(integer) ", "");
    send(blocked, &["INCR {a}n", "BLPOP {a}jobs 0", "INCR {a}n"]);
    assert_eq!(reply(blocked), "(integer) 1");
    await_blocked(&cluster, 0, 1);
    assert_eq!(call(other, "GET {a}n"), "\"1\"");
    assert_eq!(call(other, &format!("CLIENT UNBLOCK {id} ERROR")), "(integer) 1");
    assert_error(&reply(blocked), "UNBLOCKED");
    assert_eq!(reply(blocked), "(integer) 2");
    assert_eq!(pipeline(other, &["RPUSH {a}jobs job", "LLEN {a}jobs"]), ["(integer) 1"; 2]);
}

#[test]
fn a_reader_gets_the_entry_that_is_added_while_its_stream_moves() {
    const STREAMS: usize = 40;
    let cluster = divided(&["main", "b"]);
    let writer = &mut cluster.server(1).connect();
    for (turn, (from, to)) in [(1, 0), (0, 1)].into_iter().enumerate() {
        let name = |stream| format!("{{a}}{turn}:{stream}");
        let mut readers: Vec<_> = (0..STREAMS).map(|_| cluster.server(0).connect()).collect();
        for (stream, reader) in readers.iter_mut().enumerate() {
            send(reader, &[&format!("XREAD BLOCK 0 STREAMS {} $", name(stream))]);
        }
        await_blocked(&cluster, from, STREAMS);
        std::thread::scope(|scope| {
            let moves = scope.spawn(|| give(&cluster, (8_192, 16_383), to));
            for stream in 0..STREAMS {
                call(writer, &format!("XADD {} * field value", name(stream)));
                if !moves.is_finished() {
                    // The entries are spread over the steps of the move.
                    std::thread::sleep(std::time::Duration::from_millis(20));
                }
            }
        });
        for reader in &mut readers {
            assert!(reply(reader).contains("value"));
        }
    }
}
