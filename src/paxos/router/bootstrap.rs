//! Bootstrap: how the voters named in the configuration files agree on the first configuration.
//!
//! Before a voter sends its first [`Hello`](crate::envelope::Hello), it writes a hash of the
//! voters' addresses to its log, and so is bound to that list. But addresses do not identify
//! voters: one that is wiped returns to its address as another node. So once a node has met all
//! voters, it durably promises a configuration of exactly these nodes, and never promises another
//! one. The configuration takes effect when all of its voters have promised it. Therefore no two
//! first configurations share a voter.
//!
//! Without the promise, two clusters could arise. B has met A. A and C found {A, B, C}, and accept
//! writes. C is wiped and returns as D. B meets D and founds {A, B, D}, in which B and D are a
//! quorum that knows nothing of those writes.
//!
//! The promise is stored as a configuration with the number 0, and takes effect with the number 1.
//! The price is that a voter which is lost in between is waited for forever. All voters then have
//! to start without their logs, which loses nothing, because nothing was written yet.
//!
//! If all voters that a configuration file names have lost their disks, they found a cluster of
//! their own, which the other nodes ignore. That is why `linearizable-voters` has to be updated
//! after a change of the voters.

use crate::NodeId;
use crate::configuration::{Configuration, VoterSet};
use headcount_base::Name;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The voters and quorums that the configuration file names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootstrapConfig {
    /// Addresses at which the voters are reached.
    pub voters: BTreeSet<Name>,
    /// Sizes of the read quorum and the write quorum.
    pub read: usize,
    pub write: usize,
}

impl BootstrapConfig {
    /// The hash that nodes compare; see
    /// [`Hello::bootstrap_config`](crate::envelope::Hello::bootstrap_config).
    pub fn hash(&self) -> u64 {
        let voters: Vec<&[u8]> = self.voters.iter().map(|it| &**it).collect();
        xxh3_64(format!("{voters:?} {} {}", self.read, self.write).as_bytes())
    }
}

/// The voters met so far, and the configurations that they have promised.
#[derive(Clone, Debug)]
pub(super) struct Bootstrap {
    bootstrap_config: BootstrapConfig,
    present: BTreeMap<Name, NodeId>,
    /// The configuration that this node promises. It has number 0, and gets number 1 when it takes
    /// effect.
    promise: Option<Configuration>,
    /// The promise of each node. This node's own promise is added once it is durable.
    promised_by: BTreeMap<NodeId, Configuration>,
}

impl Bootstrap {
    pub(super) fn new(bootstrap_config: BootstrapConfig) -> Bootstrap {
        Bootstrap {
            bootstrap_config,
            present: BTreeMap::new(),
            promise: None,
            promised_by: BTreeMap::new(),
        }
    }

    /// Notes that a node with the same bootstrap configuration was met. When that completes the
    /// voters, returns the promise that this node must make durable.
    pub(super) fn meet(&mut self, address: &Name, node: NodeId) -> Option<Configuration> {
        if self.bootstrap_config.voters.contains(address) {
            self.present.insert(address.clone(), node);
        }
        let BootstrapConfig { voters, read, write } = &self.bootstrap_config;
        let nodes: BTreeSet<NodeId> = self.present.values().copied().collect();
        // A node that is reached at two of the addresses is only one voter.
        if self.promise.is_some() || nodes.len() < voters.len() {
            return None;
        }
        let mut first = VoterSet::new(nodes, *read, *write).ok().map(Configuration::first)?;
        for (address, node) in &self.present {
            if let Some(member) = first.members.get_mut(node) {
                member.address = address.clone();
            }
        }
        self.promise = Some(Configuration { number: 0, ..first });
        self.promise.clone()
    }

    /// Notes a node's promise. This node's own promise must already be durable.
    pub(super) fn note_promise(&mut self, node: NodeId, promise: Configuration) {
        self.promised_by.insert(node, promise);
    }

    /// Restores the promise that this node made before its restart.
    pub(super) fn restore(&mut self, me: NodeId, promise: Configuration) {
        self.promise = Some(promise.clone());
        self.note_promise(me, promise);
    }

    /// This node's promise, durable or not.
    pub(super) fn promise(&self) -> Option<&Configuration> {
        self.promise.as_ref()
    }

    /// The promise that a node is known to have made.
    pub(super) fn promised_by(&self, node: NodeId) -> Option<&Configuration> {
        self.promised_by.get(&node)
    }

    /// The first configuration, once all of its voters have promised it.
    pub(super) fn first_configuration(&self) -> Option<Configuration> {
        let promise = self.promise.as_ref()?;
        let is_agreed =
            promise.voters().iter().all(|voter| self.promised_by.get(voter) == Some(promise));
        is_agreed.then(|| Configuration { number: 1, ..promise.clone() })
    }

    /// Addresses of voters that were not met, or at which another node has appeared since the
    /// promise.
    pub(super) fn missing(&self) -> impl Iterator<Item = &Name> {
        let is_there = |voter: &&Name| {
            let node = self.present.get(*voter);
            node.is_some_and(|node| {
                self.promise.as_ref().is_none_or(|promise| promise.is_voter(*node))
            })
        };
        self.bootstrap_config.voters.iter().filter(move |voter| !is_there(voter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> Name {
        Name::from_slice(text.as_bytes())
    }

    fn bootstrap() -> Bootstrap {
        let voters = ["a:1", "b:1", "c:1"].map(name).into();
        Bootstrap::new(BootstrapConfig { voters, read: 2, write: 2 })
    }

    #[test]
    fn all_voters_must_have_met() {
        let mut bootstrap = bootstrap();
        assert_eq!(bootstrap.meet(&name("a:1"), NodeId(1)), None);
        assert_eq!(bootstrap.meet(&name("d:1"), NodeId(4)), None, "it is no voter");
        assert_eq!(bootstrap.meet(&name("b:1"), NodeId(1)), None, "the same node twice");
        assert_eq!(bootstrap.meet(&name("b:1"), NodeId(2)), None);
        assert_eq!(bootstrap.missing().collect::<Vec<_>>(), [&name("c:1")]);
        let promise = bootstrap.meet(&name("c:1"), NodeId(3)).expect("all are there");
        assert_eq!((promise.number, promise.voters().len()), (0, 3));
    }

    #[test]
    fn all_voters_must_have_promised_the_same() {
        let mut bootstrap = bootstrap();
        bootstrap.meet(&name("a:1"), NodeId(1));
        bootstrap.meet(&name("b:1"), NodeId(2));
        let promise = bootstrap.meet(&name("c:1"), NodeId(3)).expect("all are there");
        bootstrap.note_promise(NodeId(1), promise.clone());
        bootstrap.note_promise(NodeId(2), promise.clone());
        // The third voter was wiped before it could promise.
        assert_eq!(bootstrap.meet(&name("c:1"), NodeId(4)), None, "a node promises only once");
        bootstrap.note_promise(NodeId(4), promise.clone());
        assert_eq!(bootstrap.first_configuration(), None);
        assert_eq!(bootstrap.missing().collect::<Vec<_>>(), [&name("c:1")]);
        bootstrap.note_promise(NodeId(3), promise);
        assert_eq!(bootstrap.first_configuration().expect("all have promised").number, 1);
    }
}
