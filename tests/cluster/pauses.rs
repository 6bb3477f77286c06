//! A node whose process was paused, as on an overloaded or migrating machine.

use std::thread::sleep;
use std::time::Duration;

use rustix::process::Signal;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::support::{eventually, show};

/// The paused node executes its write before it has heard from its peer again.
#[test]
fn the_first_write_after_a_pause_wins_over_an_earlier_one() {
    let cluster = Cluster::start(2);
    let (paused, other) = (cluster.server(0), &mut cluster.connect(1));
    let mut client = paused.connect();
    for _ in 0..2 {
        tell(other, &["INCR heard", "WAIT 1 0"]);
        client.call(&["INCR", "heard"]).expect("a reply");
        assert_eq!(show(&client.call(&["WAIT", "1", "0"])), "(integer) 1");
        paused.send_signal(Signal::STOP);
        // This is longer than stamps may be ahead of the last known clock of the peer.
        sleep(Duration::from_millis(2_500));
        tell(other, &["SET value earlier"]);
        sleep(Duration::from_millis(200));
        client.send(&[&["SET", "value", "later"]]).expect("it is sent");
        paused.send_signal(Signal::CONT);
        assert_eq!(show(&client.receive()), "OK");
        eventually("the later write wins", || ask::<String>(other, "GET value") == "later");
    }
}
