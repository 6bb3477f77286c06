//! Tells peers of this node's subscriptions, scripts and tracking clients, and applies what they
//! tell.
//!
//! Changes of the script cache have no order across nodes. A script that is loaded during a SCRIPT
//! FLUSH on another node may therefore remain on some nodes.

use super::Receipts;
use super::missed::ChannelSet;
use super::primaries::Placement;
use crate::clock::wall_ms;
use crate::{ClientHandle, Node, Space, TrackingOptions};
use headcount_base::{NodeId, UnixMs};
use headcount_config::{Config, EventClasses};
use headcount_replication::SingleServerMessage;
use headcount_script::Script;
use std::sync::Arc;

/// Size of a snapshot at which no further scripts are added to it.
const SNAPSHOT_SCRIPTS_BYTES: usize = 16 << 20;

impl Node {
    /// Subscribes `client` to `name`.
    pub fn subscribe(&self, space: Space, name: &[u8], client: &Arc<ClientHandle>) {
        if self.pubsub.subscribe(space, name, client) {
            self.announce_subscribers(space, name);
        }
    }

    /// Ends the subscription of `client` to `name`, if there is one.
    pub fn unsubscribe(&self, space: Space, name: &[u8], client: &ClientHandle) {
        if self.pubsub.unsubscribe(space, name, client) {
            self.announce_subscribers(space, name);
        }
    }

    /// Ends all subscriptions of `client`.
    pub fn unsubscribe_all(&self, client: &ClientHandle) {
        self.pubsub.leave(client, |space, name| self.announce_subscribers(space, name));
    }

    /// Ends the subscriptions and the tracking of a client that has disconnected.
    pub fn stop_messages(&self, client: &ClientHandle) {
        self.unsubscribe_all(client);
        self.stop_tracking(client);
        // The thread's next client must not wait for these announcements.
        Receipts::take();
    }

    fn announce_subscribers(&self, space: Space, name: &[u8]) {
        if self.single_server.is_on() {
            let _changing = self.single_server.changing.lock();
            self.single_server.send_to_all(&self.describe_subscribers(space, name));
        }
    }

    fn describe_subscribers<'n>(&self, space: Space, name: &'n [u8]) -> SingleServerMessage<'n> {
        let count = self.pubsub.subscribers(space, name);
        SingleServerMessage::Subscribers { space: space as u8, name, count }
    }

    /// Adds a script to the cache of all nodes of the view.
    pub fn cache_script(&self, script: &Arc<Script>) {
        let _changing = self.single_server.changing.lock();
        self.scripts.add(script.clone());
        self.single_server.send_to_all(&SingleServerMessage::Script(&script.body));
    }

    /// Empties the script cache of all nodes of the view.
    pub fn flush_scripts(&self) {
        let _changing = self.single_server.changing.lock();
        self.scripts.flush();
        self.single_server.send_to_all(&SingleServerMessage::FlushScripts);
    }

    /// Tells the peers that a client's options of CLIENT TRACKING have changed.
    pub fn announce_tracking(&self, client: &ClientHandle) {
        if self.single_server.is_on() {
            let _changing = self.single_server.changing.lock();
            self.single_server
                .send_to_all(&self.describe_tracking(client, &self.tracking.prefixes(client)));
        }
    }

    fn describe_tracking<'p>(
        &self,
        handle: &ClientHandle,
        prefixes: &'p [Box<[u8]>],
    ) -> SingleServerMessage<'p> {
        let client = self.single_server.cluster_id(handle.id);
        let Some(options) = handle.tracking() else {
            return SingleServerMessage::TrackerEnded { client };
        };
        let redirect = self.single_server.cluster_id(options.redirect);
        let prefixes = prefixes.iter().map(|prefix| &**prefix).collect();
        SingleServerMessage::Tracker { client, redirect, no_loop: options.no_loop, prefixes }
    }

    /// Tells the peers that CONFIG SET has set `notify-keyspace-events`. The caller is changing the
    /// configuration, so the stamps have the order of the values.
    pub fn announce_event_setting(&self, EventClasses(classes): EventClasses) {
        let _changing = self.single_server.changing.lock();
        let mut setting = self.single_server.event_setting.lock();
        let stamp_ms =
            wall_ms().max(setting.map_or(UnixMs::ZERO, |(stamp_ms, _)| stamp_ms.saturating_add(1)));
        *setting = Some((stamp_ms, classes));
        self.single_server.send_to_all(&SingleServerMessage::EventSetting { stamp_ms, classes });
    }

    /// Takes a peer's value of `notify-keyspace-events` if it was set later than this node's.
    pub(super) fn adopt_event_setting(&self, stamp_ms: UnixMs, classes: u32) {
        // The error means that this node's value stays.
        let _ = self.config.try_change(|old| {
            let mut setting = self.single_server.event_setting.lock();
            if *setting >= Some((stamp_ms, classes)) {
                return Err(());
            }
            *setting = Some((stamp_ms, classes));
            self.keyspace.observed.select_events(EventClasses(classes));
            Ok(((), Config { notify_keyspace_events: EventClasses(classes), ..old.clone() }))
        });
    }

    /// Encodes all that a peer has to know at the start of a pairing.
    pub(super) fn pairing_snapshot(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.single_server.identity(&self.single_server.state.lock().own).write(&mut out);
        if let Some((stamp_ms, classes)) = *self.single_server.event_setting.lock() {
            SingleServerMessage::EventSetting { stamp_ms, classes }.write(&mut out);
        }
        for script in self.scripts.all() {
            if out.len() + script.body.len() <= SNAPSHOT_SCRIPTS_BYTES {
                SingleServerMessage::Script(&script.body).write(&mut out);
            }
        }
        for space in Space::ALL {
            for name in self.pubsub.names(space) {
                self.describe_subscribers(space, &name).write(&mut out);
            }
        }
        for client in self.clients.all().iter().filter(|client| client.tracking().is_some()) {
            self.describe_tracking(client, &self.tracking.prefixes(client)).write(&mut out);
        }
        out
    }

    pub(super) fn apply_single_server_message(
        &self,
        peer: NodeId,
        message: SingleServerMessage<'_>,
    ) {
        let (single_server, tracking) = (&self.single_server, &self.tracking);
        let set_active = |on| self.keyspace.observed.report_changes(on);
        match message {
            SingleServerMessage::Identity { id_base, group, since_ms } => {
                let placement = Placement { node: peer, group: group.to_owned(), since_ms };
                single_server.with_member(peer, |member| {
                    (member.pairing.id_base, member.pairing.placement) = (Some(id_base), placement);
                });
                self.note_return(peer, id_base);
                tracking.restore_redirects();
                self.follow_primaries();
            }
            SingleServerMessage::Subscribers { space, name, count } => {
                single_server
                    .with_member(peer, |it| it.pairing.subscribers.set(space, name, count));
            }
            // The caller applies the setting once it has released its lock.
            SingleServerMessage::EventSetting { .. } => {}
            SingleServerMessage::Script(body) => {
                Script::new(body).into_iter().for_each(|script| self.scripts.add(Arc::new(script)));
            }
            SingleServerMessage::FlushScripts => self.scripts.flush(),
            SingleServerMessage::Tracker { client, redirect, no_loop, prefixes } => {
                let (redirect, is_broadcast) =
                    (single_server.local_id(redirect), !prefixes.is_empty());
                let options = TrackingOptions {
                    redirect,
                    is_broadcast,
                    no_loop,
                    ..TrackingOptions::default()
                };
                tracking.begin_remote(peer, client, options, &prefixes, set_active);
            }
            SingleServerMessage::TrackerEnded { client } => tracking.end_remote(client, set_active),
            SingleServerMessage::ReadsFrom { prefixes } => {
                let prefixes = prefixes.into_iter().map(Vec::from).collect();
                single_server.with_member(peer, |member| member.pairing.reads_here = prefixes);
                tracking.invalidate_broadcast_clients_of(peer);
            }
            SingleServerMessage::Invalidate { client, recipient, keys } => {
                let [client, recipient] = [client, recipient].map(|id| single_server.local_id(id));
                tracking.receive(client, recipient, keys.as_deref());
            }
            SingleServerMessage::Missed { channels, has_events, has_all } => {
                let mut missed = ChannelSet { has_events, has_all, ..ChannelSet::default() };
                channels.into_iter().for_each(|channel| missed.add(channel));
                self.disconnect_subscribers(peer, &missed, u64::MAX);
            }
            SingleServerMessage::RedirectBroken { client, recipient } => {
                tracking.break_redirect(single_server.local_id(client), recipient);
            }
        }
    }
}
