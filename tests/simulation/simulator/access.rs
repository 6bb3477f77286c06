//! What clients and operators do with a node, in tests that judge the replies themselves.

use super::node::Process;
use super::plan::NodeIndex;
use super::world::World;
use headcount_replication::{Now, ReplicationEngine, Status};
use headcount_store::{KeyRef, Keys, Keyspace, Mode};

impl World {
    /// The process of a node that is running.
    pub fn process(&self, node: NodeIndex) -> &Process {
        self.nodes[node].process.as_ref().expect("a running node")
    }

    /// The process of a node, if it is running and not paused.
    pub fn awake(&self, node: NodeIndex) -> Option<&Process> {
        self.nodes[node].process.as_ref().filter(|_| !self.is_paused(node))
    }

    /// Whether a node answers clients now.
    pub fn serves(&self, node: NodeIndex) -> bool {
        self.nodes[node].stops_ms.is_none()
            && self.awake(node).is_some_and(|it| it.engine.handles().readiness.is_ready())
    }

    pub fn status(&self, node: NodeIndex) -> Status {
        self.process(node).engine.status(self.now(node))
    }

    /// Runs a function on the store of a running node, with the node's Unix time.
    pub fn with_keyspace<R>(&self, node: NodeIndex, run: impl FnOnce(&Keyspace, u64) -> R) -> R {
        let (Process { keyspace, account, .. }, now) = (self.process(node), self.now(node));
        let _charge = account.charge();
        keyspace.extend_stamp_limit(now.wall_ms.get(), || now.mono_ms.get());
        run(keyspace, now.wall_ms.get())
    }

    /// Runs a command on a key of a running node.
    pub fn with_key<R>(
        &self,
        node: NodeIndex,
        name: &str,
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> R {
        let key = KeyRef::new(0, name.as_bytes());
        self.with_keyspace(node, |keyspace, now_ms| {
            command(&mut keyspace.open(key, Mode::Exclusive, now_ms), key)
        })
    }

    /// Calls the engine of a node, and sends what follows from that. Returns `None` if the node is
    /// down or paused.
    pub fn operate<R>(
        &mut self,
        node: NodeIndex,
        call: impl FnOnce(&mut ReplicationEngine, &Keyspace, Now) -> R,
    ) -> Option<R> {
        let (now, is_paused) = (self.now(node), self.is_paused(node));
        let process = self.nodes[node].process.as_mut().filter(|_| !is_paused)?;
        let charge = process.account.charge();
        let result = call(&mut process.engine, &process.keyspace, now);
        drop(charge);
        self.follow_up(node);
        Some(result)
    }

    /// Lets time pass, in a test that ends if the world finds a violated guarantee.
    pub fn pass(&mut self, for_ms: u64) {
        self.run_until(self.now_ms + for_ms).unwrap_or_else(|error| panic!("{error}"));
    }
}
