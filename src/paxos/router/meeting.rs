//! How nodes learn about each other and adopt a common configuration.

use super::{Effect, PeerId, Router};
use crate::configuration::Configuration;
use crate::envelope::{Envelope, Hello};
use crate::message::VoterRecord;
use crate::settings::Now;
use crate::{Engine, NodeId, RecordBatch};
use headcount_base::Name;

impl Router {
    pub(super) fn hello(&mut self, from: PeerId, hello: Hello, now: Now) {
        if !self.is_compatible(&hello) {
            self.foreign_peers.insert(from, hello.address);
            return self.peers.remove(from);
        }
        self.foreign_peers.remove(&from);
        if self.peers.hello(from, &hello, now.elapsed_ms) {
            // The operations forwarded to the previous process of that node will not be answered.
            self.recall_forwards(Some(from), now);
        }
        match (&mut self.engine, hello.configuration) {
            (Some(engine), Some(theirs)) => engine.learn(theirs, now),
            (Some(_), None) => {}
            (None, Some(theirs)) if theirs.number > 0 => self.adopt_first(theirs, now),
            (None, promise) => {
                promise
                    .into_iter()
                    .for_each(|promise| self.bootstrap.note_promise(hello.node, promise));
                self.meet(&hello.address, hello.node, now);
            }
        }
    }

    /// Whether the sender has the same linearizable prefixes and belongs to the same cluster. A
    /// node without a configuration adopts that of the others, whatever voters its own file names.
    fn is_compatible(&self, hello: &Hello) -> bool {
        let own = self.engine.as_ref().map(Engine::configuration);
        hello.rules == self.me.rules
            && match (own, hello.adopted_configuration()) {
                (Some(own), Some(theirs)) => own.cluster == theirs.cluster,
                (None, None) => self.bootstrap_config == hello.bootstrap_config,
                _ => true,
            }
    }

    pub(super) fn meet(&mut self, address: &Name, node: NodeId, now: Now) {
        if let Some(promise) = self.bootstrap.meet(address, node) {
            let records = vec![VoterRecord::Configuration(promise)];
            self.effects.push(Effect::Persist { position: RecordBatch(0), records });
        }
        if let Some(configuration) = self.bootstrap.first_configuration() {
            self.adopt_first(configuration, now);
        }
    }

    /// Adopts the first configuration that this node learns of. It is recorded before anything is
    /// done under it.
    fn adopt_first(&mut self, configuration: Configuration, now: Now) {
        let before = Configuration { number: 0, ..configuration.clone() };
        let mut engine = self.new_engine(before);
        engine.learn(configuration, now);
        self.engine = Some(engine);
        // The hello must precede the engine's messages, because peers ignore those of a node that
        // they do not know to have a configuration.
        self.effects.push(Effect::Send { to: None, envelope: self.own_hello() });
        let early = std::mem::take(&mut self.early);
        self.route(early, 0, now);
    }

    pub(super) fn own_hello(&self) -> Envelope {
        let configuration = self.engine.as_ref().map(Engine::configuration);
        Envelope::Hello(Hello {
            node: self.me.process.node,
            start: self.me.process.start,
            address: self.me.address.clone(),
            rules: self.me.rules,
            bootstrap_config: self.bootstrap_config,
            configuration: configuration
                .or(self.bootstrap.promised_by(self.me.process.node))
                .cloned(),
        })
    }
}
