//! A node refuses peers of releases before 0.5.0.

use crate::engines::{Node, deliver, dial, run, settings};
use headcount_base::NodeId;
use headcount_replication::message::ControlMessage;
use headcount_replication::{ClientAddress, PeerRefusal, Service};

#[test]
fn a_peer_before_0_5_0_is_refused_by_name_until_it_restarts() {
    // This is the notice of 795faf89. The first release sends none.
    let notice = (Service::Since(1), ClientAddress::default(), 0u16, 7u8, [true; 3]);
    let notice = [&[0xff; 5][..], &postcard::to_vec(&notice).expect("bytes")].concat();
    for notice in [Some(ControlMessage::Gossip(notice)), None] {
        let (mut old, mut new) = (Node::with(settings(1, 1), 0), Node::with(settings(2, 2), 0));
        dial(&mut old, &mut new, 1, 0).expect("the same handshake");
        for message in notice.into_iter().chain([ControlMessage::View(Vec::new())]) {
            deliver(&message.to_frame(), &mut new, 1, 0);
        }
        let refusal = Err(PeerRefusal::TooOld(NodeId::new(1)));
        assert_eq!(dial(&mut old, &mut new, 2, 0), refusal);
        assert_eq!(dial(&mut new, &mut old, 3, 0), refusal);

        let mut upgraded = Node::restore(settings(1, 1), &old.persist(&[]), 0);
        dial(&mut upgraded, &mut new, 4, 0).expect("another boot");
        dial(&mut new, &mut upgraded, 5, 0).expect("another boot");
        upgraded.count(b"views", 0);
        run(&mut upgraded, &mut new, [4, 5], 0..1_000);
        assert_eq!(new.value(b"views", 1_000), "1");
    }
}
