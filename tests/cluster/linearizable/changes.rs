//! Voters are added, removed and replaced while clients count.

use std::collections::HashMap;

use super::clients::Recorders;
use super::voters::Voters;
use crate::clients::{ask, try_ask};
use crate::support::eventually;

impl Voters {
    /// Returns the voters as a node lists them.
    fn list(&self, node: usize) -> Vec<HashMap<String, String>> {
        ask(&mut self.connect(node), "CLUSTER VOTER LIST")
    }

    /// Returns the addresses of the voters, or `None` while a change is in progress.
    fn places(&self, node: usize) -> Option<Vec<String>> {
        let voters = self.list(node);
        let is_settled = voters.iter().all(|voter| voter["state"] == "voter");
        let mut places: Vec<_> = voters.iter().map(|voter| voter["address"].clone()).collect();
        places.sort();
        is_settled.then_some(places)
    }

    /// Requests a change from a node until it is made. `is_made` is the error that shows that an
    /// earlier attempt has succeeded.
    fn change(&self, node: usize, command: &str, is_made: &str) {
        eventually(command, || {
            match try_ask::<String>(&mut self.connect(node), &format!("CLUSTER VOTER {command}")) {
                Ok(answer) => answer == "OK",
                // An earlier attempt, whose outcome was unknown, may have made the change.
                Err(error) => {
                    eprintln!("{command}: {error}");
                    error.to_string().contains(is_made)
                }
            }
        });
    }

    fn add(&self, asked: usize, node: usize) {
        let address = self.cluster.network.address(node);
        self.change(asked, &format!("ADD {address}"), "it is a voter already");
    }

    fn remove(&self, asked: usize, voter: &str) {
        self.change(asked, &format!("REMOVE {voter}"), "there is no such voter");
    }

    fn address(&self, node: usize) -> String {
        self.cluster.network.address(node).to_string()
    }

    /// Restarts a voter without its disk. Returns the entry of the lost voter in the list.
    fn lose(&mut self, node: usize) -> HashMap<String, String> {
        self.cluster.kill(node);
        self.wipe(node);
        self.run(node);
        let lost = || self.list(0).into_iter().find(|voter| voter["reached"] == "no");
        eventually("it is missed", || lost().is_some());
        lost().expect("a lost voter")
    }

    fn refuses(&self, node: usize, command: &str) -> String {
        let answer = try_ask::<String>(&mut self.connect(node), command);
        answer.expect_err(command).to_string()
    }
}

/// A new voter at the address of the lost one replaces it in one step.
#[test]
fn a_wiped_voter_is_replaced_by_itself_while_clients_count() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "2000"]);
    let recorders = Recorders::start(&voters, 4);
    recorders.record(50);
    voters.lose(2);
    recorders.lead_to(2, &voters);
    voters.add(0, 2);
    assert_eq!(voters.list(0).len(), 3);
    eventually("it knows that it votes", || voters.info(2, "linearizable_is_voter") == "yes");
    recorders.record(50);
    // With the voter replaced, another one may be lost.
    voters.cluster.kill(1);
    voters.incr_until_done(2, "exact:kept");
    recorders.record(50);
    let history = recorders.end();
    history.assert_linearizable();
}

/// The others still take the lost voter for reachable when the new one is added. If both were
/// voters, the loss of another one would leave two of four.
#[test]
fn a_wiped_voter_that_is_back_at_once_is_replaced_too() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "2000"]);
    let address = voters.address(2);
    let id = |voters: &Voters| {
        let of_node = voters.list(0).into_iter().find(|voter| voter["address"] == address);
        of_node.expect("a voter")["id"].clone()
    };
    let lost = id(&voters);
    voters.cluster.kill(2);
    voters.wipe(2);
    // Without `cluster-node-id` its id is as new as its folder.
    voters.run_with(2, &["--cluster-node-id", "2a"]);
    voters.add(0, 2);
    assert_ne!(id(&voters), lost);
    assert_eq!(voters.list(0).len(), 3);
}

#[test]
fn a_node_that_has_answered_a_command_lists_the_voters() {
    for _ in 0..5 {
        // The only voter waits for no peer, so it answers right after its start.
        assert_eq!(Voters::start(1, &[]).list(0).len(), 1);
    }
}

#[test]
fn a_lost_voter_is_removed_by_its_id() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "2000"]);
    assert_eq!(ask::<i64>(&mut voters.connect(1), "INCR exact:paid"), 1);
    let lost = voters.lose(2);
    voters.remove(0, &lost["id"]);
    assert_eq!(voters.list(0).len(), 2);
    voters.add(1, 2);
    assert_eq!(voters.list(1).len(), 3);
    voters.cluster.kill(1);
    assert_eq!(voters.until_done(2, "GET exact:paid"), 1);
}

/// In the end only one of the first three voters is left. Nodes still start, although their
/// configuration files name the first three.
#[test]
fn a_cluster_grows_and_shrinks_while_clients_count() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "2000"]);
    let recorders = Recorders::start(&voters, 4);
    for node in [3, 4] {
        voters.run(node);
        voters.add(0, node);
    }
    assert_eq!(voters.places(0).map(|places| places.len()), Some(5));
    assert_eq!(voters.info(0, "linearizable_write_quorum"), "3");
    for node in [0, 1] {
        voters.remove(2, &voters.address(node));
    }
    recorders.record(50);
    let history = recorders.end();
    history.assert_linearizable();
    let counted = voters.incr_until_done(2, "exact:kept");
    (0..3).for_each(|node| voters.cluster.kill(node));
    voters.cluster.kill(3);
    voters.run(3);
    assert!(voters.incr_until_done(4, "exact:kept") > counted);
    let mut left = [2, 3, 4].map(|node| voters.address(node));
    left.sort();
    assert_eq!(voters.places(3), Some(left.to_vec()));
}

#[test]
fn two_changes_at_a_time_do_not_both_win() {
    let mut voters = Voters::start(3, &[]);
    [3, 4].into_iter().for_each(|node| voters.run(node));
    voters.cluster.wait_for_links();
    let ask_for = |asked: usize, node: usize| {
        let command = format!("CLUSTER VOTER ADD {}", voters.address(node));
        try_ask::<String>(&mut voters.connect(asked), &command).map_err(|it| it.to_string())
    };
    let (one, other) = std::thread::scope(|scope| {
        let one = scope.spawn(|| ask_for(0, 3));
        let other = scope.spawn(|| ask_for(1, 4));
        (one.join().expect("an answer"), other.join().expect("an answer"))
    });
    println!("{one:?} {other:?}");
    let made = usize::from(one.is_ok()) + usize::from(other.is_ok());
    assert!(made >= 1, "{one:?} {other:?}");
    eventually("all nodes see the same voters", || {
        let places = voters.places(0);
        places.as_ref().is_some_and(|it| it.len() == 3 + made)
            && (1..5).all(|node| voters.places(node) == places)
    });
}

#[test]
fn changes_that_cannot_be_are_refused() {
    let mut voters = Voters::start(2, &[]);
    let [first, second] = [0, 1].map(|node| voters.address(node));
    let refuses = |command: &str| voters.refuses(0, command);
    for (command, why) in [
        (format!("CLUSTER VOTER ADD {first}"), "it is a voter already"),
        ("CLUSTER VOTER ADD 127.0.0.1:1".to_owned(), "no node with linearizable keys answers"),
        ("CLUSTER VOTER REMOVE 127.0.0.1:1".to_owned(), "there is no such voter"),
        ("CLUSTER VOTER REMOVE 00000000000000ab".to_owned(), "there is no such voter"),
    ] {
        assert!(refuses(&command).contains(why), "{command}: {}", refuses(&command));
    }
    voters.remove(0, &second);
    let last = refuses(&format!("CLUSTER VOTER REMOVE {first}"));
    assert!(last.contains("the last voter cannot be removed"), "{last}");
    // A node without a vote serves clients by forwarding to the voter.
    assert_eq!(ask::<i64>(&mut voters.connect(1), "INCR exact:one"), 1);
    voters.add(0, 1);
    voters.cluster.kill(1);
    let few = voters.refuses(0, &format!("CLUSTER VOTER REMOVE {first}"));
    assert!(few.contains("would be reachable") || few.contains("NOQUORUM"), "{few}");
}
