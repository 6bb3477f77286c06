//! INFO linearizable on nodes that vote.

use super::voters::Voters;
use crate::clients::{ask, try_ask};
use crate::support::eventually;

#[test]
fn info_tells_who_owns_what_and_how_long_it_takes() {
    let voters = Voters::start(3, &["--linearizable-tokens-max", "1"]);
    let owner = voters.owner_of("exact:told");
    let mut client = voters.connect(owner);
    assert_eq!(ask::<i64>(&mut client, "ONCE a INCR exact:told"), 2);
    let refused = try_ask::<i64>(&mut client, "ONCE b INCR exact:told").expect_err("no room");
    assert!(refused.to_string().contains("linearizable-tokens-max"), "{refused}");
    let slot: usize = ask(&mut client, "CLUSTER KEYSLOT exact:told");
    let slots = format!("{}-{}@", slot / 64 * 64, slot / 64 * 64 + 63);
    let id = voters.info(owner, "linearizable_node");
    for node in 0..3 {
        let place = if node == owner { "here".to_owned() } else { format!("{:08x}", owner + 1) };
        let told = format!("linearizable_owner0:node={id},peer={place},ranges=1,slots={slots}");
        eventually("the owner is told", || voters.info_all(node).contains(&told));
        eventually("its token is told", || voters.info(node, "linearizable_tokens") == "1");
    }
    // The lease ends when the key is not used, so each attempt uses it.
    let mut is_told = |node, field| {
        eventually("the lease is told", || {
            ask::<i64>(&mut client, "INCR exact:told");
            voters.info(node, field) != "0"
        });
    };
    is_told(owner, "linearizable_leases_held");
    (0..3).for_each(|node| is_told(node, "linearizable_leases_granted"));
    assert_eq!(voters.info(owner, "linearizable_tokens_refused"), "1");
    for quorum in ["prepare", "accept"] {
        let times = voters.info(owner, &format!("linearizable_{quorum}_percentiles_usec"));
        let median = times.strip_prefix("p50=").and_then(|rest| rest.split(',').next());
        let median: f64 = median.and_then(|it| it.parse().ok()).expect("a number");
        // A disk and a network take longer than a microsecond, and less than the timeout.
        assert!((1.0..5e6).contains(&median), "{times}");
        assert!(times.contains(",p99=") && times.contains(",p99.9="), "{times}");
    }
}
