//! The topology that a node shows to client libraries for Redis Cluster.

use super::{Server, print};
use headcount_client::Reply;

/// The ports of the nodes that CLUSTER SLOTS names, the primary's first. There is a single range,
/// which has all slots.
pub fn shown_ports(server: &Server) -> Vec<u16> {
    let reply = server.connect_early().call(&["CLUSTER", "SLOTS"]).expect("a reply");
    let Reply::Array(ranges) = &reply else { panic!("no ranges: {reply:?}") };
    let [Reply::Array(range)] = &ranges[..] else { panic!("not one range: {reply:?}") };
    assert_eq!(range[..2], [Reply::Integer(0), Reply::Integer(16383)]);
    let port = |node: &Reply| {
        let Reply::Array(node) = node else { panic!("no node: {reply:?}") };
        assert_eq!(print::text(&node[0]), "127.0.0.1");
        let Reply::Integer(port) = node[1] else { panic!("no port: {reply:?}") };
        u16::try_from(port).expect("a port")
    };
    range[2..].iter().map(port).collect()
}
