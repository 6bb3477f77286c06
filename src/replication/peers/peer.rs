//! What this node knows about one other node, and the connections to and from it.

mod catching_up;
mod contact;
mod detour;
mod sending;
mod status;

use super::clocks::PeerClock;
use super::connection::{IncomingConnection, OutgoingConnection};
use super::freshness::Freshness;
use super::position::PeerPosition;
use super::regions::Distance;
use super::remote::OwedReports;
use crate::anti_entropy::{AnswerContext, PeerSync, PreparedAnswer};
use crate::caller::{ConnectionId, Now};
use crate::wire::message::{Ack, SyncRequest, SyncResponse, VersionReport};
use crate::wire::{
    BootId, Candidacy, ClientAddress, DepartureReport, Greeting, HealthReport, Notice, PeerRefusal,
    Place, ProtocolVersion, Service, Ties, VersionVector, ViewEntry, vector,
};
use detour::Detour;
use headcount_base::{MonoMs, NodeId, Replica};
use headcount_store::Keyspace;
use xxhash_rust::xxh3::xxh3_64;

/// Age at which a health report is ignored. Nodes send them more often than that.
const HEALTH_REPORT_MS: u64 = 20_000;

/// Another node of the cluster.
#[derive(Debug, Default)]
pub(crate) struct PeerState {
    address: String,
    /// Where clients reach the peer, by its latest notice.
    clients: ClientAddress,
    /// The peer's labels, by the latest notice of any of its boots.
    pub(crate) place: Place,
    pub(crate) distance: Distance,
    /// Whether the peer is loading, and has begun to pull its data from another region.
    pub(super) fetches_from_afar: bool,
    detour: Detour,
    /// Whether the peer serves clients; `None` until its current boot has sent a notice.
    service: Option<Service>,
    is_loaded: bool,
    candidacy: Option<Candidacy>,
    /// The result of the last [`PeerTable::review_contacts`](super::PeerTable::review_contacts).
    pub(crate) contact: crate::wire::Contact,
    /// When the peer was last heard with both connections open, unless it is lost.
    reached_ms: Option<MonoMs>,
    /// The peer's protocol version, by the latest notice of any of its boots.
    pub(super) version: ProtocolVersion,
    /// Whether that notice has had the version of 0.5.0. It is false if none has arrived.
    pub(crate) was_oldest_version: bool,
    /// Whether the peer's current boot runs a release before 0.5.0.
    pub(super) is_too_old: bool,
    pub(crate) owed: OwedReports,
    /// The peer's latest health report, and when it arrived (monotonic ms).
    health_report: Option<(HealthReport, MonoMs)>,
    /// The connection on which this node has last sent its claims.
    claims_connection: Option<ConnectionId>,
    /// The replica that the peer writes as; `None` until the peer was met.
    replica: Option<Replica>,
    /// The peer's boot id at the last handshake.
    boot_id: BootId,
    /// How many record groups the peer has reported as durable.
    kept: u64,
    out: Option<OutgoingConnection>,
    incoming: Option<IncomingConnection>,
    /// Number of the latest connection that the peer has dialled in its current boot.
    connection_number: u64,
    /// The origins of the peer's data by its greeting, until this node has that data.
    pub(crate) origins: Vec<u64>,
    position: PeerPosition,
    version_report: Option<ArrivedReport>,
    /// Upper bound of the peer's state at the first report of its current boot, or since
    /// `loaded_ms`.
    first_bound: Option<VersionVector>,
    /// When the peer began to serve clients while this node was loading.
    loaded_ms: MonoMs,
    pub(crate) freshness: Freshness,
    /// Whether the peer has reported what it had collected, under this node's membership view. From
    /// then on it collects only what this node has confirmed.
    has_reported_collected: bool,
    pub(crate) clock: PeerClock,
    /// When the peer was last heard.
    heard_ms: Option<MonoMs>,
    /// When its last keepalive arrived. That brings no data and no answers.
    keepalive_ms: Option<MonoMs>,
    /// When this node first knew of the peer. The absence of a peer that was never
    /// heard is counted from then.
    known_ms: MonoMs,
    /// Anti-entropy with the peer.
    pub(crate) sync: PeerSync,
    bytes_in: u64,
    bytes_out: u64,
}

/// A peer's latest version report.
#[derive(Debug)]
pub(crate) struct ArrivedReport {
    pub(crate) report: VersionReport,
    /// When the report arrived.
    pub(crate) at_ms: MonoMs,
    /// This node's batch log, and its entry in the report's `holds`, which each tick reads.
    held: (Replica, u64),
    /// The [`boots_digest`] of the boots that the peer is connected with.
    pub(crate) met_digest: u64,
    /// Upper bound of the peer's state, at least for all batch logs of which it may have more than
    /// this node holds. Among nodes at rest it is empty.
    pub(crate) ahead: VersionVector,
}

/// Returns a digest of boots, each given by its node id and its nonce. The digests of
/// disjoint sets add up to that of their union.
pub(crate) fn boots_digest(boots: impl IntoIterator<Item = (NodeId, u64)>) -> u64 {
    let digest = |(node, nonce): (NodeId, u64)| {
        xxh3_64(&(u128::from(node.get()) << 64 | u128::from(nonce)).to_le_bytes())
    };
    boots.into_iter().map(digest).fold(0, u64::wrapping_add)
}

/// Identity and connections.
impl PeerState {
    pub(crate) fn new(address: &str, now: Now) -> PeerState {
        PeerState { address: address.to_owned(), known_ms: now.mono_ms, ..PeerState::default() }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// The replica that the peer writes as; `None` until the peer was met.
    pub(crate) fn replica(&self) -> Option<Replica> {
        self.replica
    }

    /// The peer's boot id at the last handshake.
    pub(crate) fn boot_id(&self) -> BootId {
        self.boot_id
    }

    /// The connection that this node has dialled, and on which it sends.
    pub(crate) fn outgoing_id(&self) -> Option<ConnectionId> {
        self.out.as_ref().map(OutgoingConnection::connection)
    }

    /// The connection that the peer has dialled, and on which it sends.
    pub(crate) fn incoming_id(&self) -> Option<ConnectionId> {
        self.incoming.as_ref().map(IncomingConnection::connection)
    }

    /// Whether any connection with the peer is open.
    pub(crate) fn is_connected(&self) -> bool {
        self.out.is_some() || self.incoming.is_some()
    }

    /// Whether both connections are open and the peer knows it. Before that, the peer cannot answer
    /// questions.
    pub(crate) fn is_up(&self) -> bool {
        self.out.is_some() && self.has_sent_frame()
    }

    fn has_sent_frame(&self) -> bool {
        self.incoming.as_ref().is_some_and(IncomingConnection::is_used)
    }

    /// Updates the peer from its entry in the membership view. The peer's own greeting takes
    /// precedence: other nodes may spread the address of an earlier boot.
    pub(crate) fn note_entry(&mut self, entry: &ViewEntry) {
        if self.replica.is_none() || self.boot_id != entry.boot_id {
            self.address.clone_from(&entry.address);
        }
    }

    /// Records that the peer has become a member. At that time no other node had any of this node's
    /// batches after `last`.
    pub(crate) fn note_joined(&mut self, last: u64) {
        self.position.note_joined(last);
    }

    /// Records that the peer has lost its data, and with it the records that it had reported as
    /// durable.
    pub(crate) fn note_lost_data(&mut self) {
        self.kept = 0;
        self.sync.set_acquainted(false);
    }

    /// Whether the connected boot of the peer started from an older disk than `boot_id` has left
    /// behind.
    pub(crate) fn is_outdated_by(&self, boot_id: BootId) -> bool {
        self.replica.is_some() && self.boot_id.is_outdated_by(boot_id)
    }

    /// Whether an earlier boot of the peer had reported more durable records than the greeting's
    /// boot began with.
    pub(crate) fn had_more_than(&self, greeting: &Greeting) -> bool {
        self.boot_id != greeting.boot_id && self.kept > greeting.kept
    }

    /// Whether the peer has dialled a later connection than the one of this greeting.
    pub(crate) fn has_later_connection_than(&self, greeting: &Greeting) -> bool {
        self.replica == Some(greeting.replica())
            && self.boot_id == greeting.boot_id
            && self.connection_number >= greeting.connection_number
    }

    /// Whether this boot of the peer is known to run a release before 0.5.0.
    pub(crate) fn is_too_old(&self, boot_id: BootId) -> bool {
        self.is_too_old && self.boot_id == boot_id
    }

    /// Whether the peer's current boot has announced the protocol version of 0.5.0.
    pub(crate) fn has_oldest_version(&self) -> bool {
        self.has_sent_notice() && self.version == ProtocolVersion::OLDEST
    }

    /// Whether the peer has announced that it serves clients, or has done so until its shutdown.
    /// [`Service::Ending`] alone does not show that, because a loading node may shut down, too.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Refuses a process if another process of the same node is connected. The new one may have
    /// been started on a copy of the node's directory, and would take the node's place. A node that
    /// has restarted is admitted once the connection of its previous boot is closed.
    pub(crate) fn check_duplicate(&mut self, boot_id: BootId, now: Now) -> Result<(), PeerRefusal> {
        let other = self.incoming.as_mut().filter(|_| self.boot_id != boot_id);
        other.map_or(Ok(()), |incoming| Err(incoming.refuse_duplicate(self.heard_ms, now)))
    }

    /// Applies the peer's greeting. If the peer has restarted, the reports of its previous boot are
    /// discarded, and that boot's connections are returned for closing.
    pub(crate) fn greeted(&mut self, greeting: &Greeting) -> Vec<ConnectionId> {
        self.address.clone_from(&greeting.address);
        // The notice that follows has the port for TLS. Until then, it is assumed to be the same.
        let tls_port = self.clients.tls_port;
        self.clients = ClientAddress { tls_port, ..greeting.clients.clone() };
        if self.replica == Some(greeting.replica()) && self.boot_id == greeting.boot_id {
            return Vec::new();
        }
        (self.replica, self.boot_id) = (Some(greeting.replica()), greeting.boot_id);
        self.connection_number = 0;
        (self.version_report, self.service, self.owed) = (None, None, OwedReports::default());
        (self.is_too_old, self.is_loaded) = (false, false);
        self.candidacy = None;
        self.position.note_restart();
        let connections = self.hang_up();
        self.sync.note_restart();
        self.freshness.note_restart();
        self.first_bound = None;
        connections
    }

    /// Registers a connection that this node has dialled, and returns the one that it replaces. The
    /// peer has merged this node's batch log up to batch `delivered`.
    pub(crate) fn opened(
        &mut self,
        connection: ConnectionId,
        address: &str,
        delivered: u64,
        now: Now,
    ) -> Option<ConnectionId> {
        let next_seq = self.position.resume(delivered);
        let old = self.out.replace(OutgoingConnection::new(connection, address, next_seq, now));
        self.detour.note_opened();
        // Questions on the old connection may not have arrived.
        self.sync.interrupt();
        self.held_mut().into_iter().for_each(|held| held.is_asked = false);
        old.map(|old| old.connection())
    }

    /// Registers a connection that the peer has dialled, and returns the one that it replaces.
    pub(crate) fn accepted(
        &mut self,
        connection: ConnectionId,
        greeting: &Greeting,
        now: Now,
    ) -> Option<ConnectionId> {
        let old =
            self.incoming.replace(IncomingConnection::new(connection, greeting.replica(), now));
        self.connection_number = greeting.connection_number;
        self.origins = greeting.origins();
        self.heard_ms = Some(now.mono_ms);
        self.sync.interrupt();
        old.map(|old| old.connection())
    }

    /// Records that a connection has closed, if it is one with this peer. Returns the address if
    /// this node had dialled the connection.
    pub(crate) fn closed(&mut self, connection: ConnectionId) -> Option<String> {
        let out = self.out.take_if(|out| out.connection() == connection);
        let incoming = self.incoming.take_if(|incoming| incoming.connection() == connection);
        if out.is_some() || incoming.is_some() {
            self.sync.interrupt();
        }
        if out.as_ref().is_some_and(|out| out.relay.is_some()) {
            self.detour.note_broken();
        }
        out.map(OutgoingConnection::into_address)
    }

    /// Detaches both connections with the peer, and returns them for closing.
    pub(crate) fn hang_up(&mut self) -> Vec<ConnectionId> {
        self.sync.interrupt();
        self.sync.abandon_round();
        let out = self.out.take().map(|out| out.connection());
        out.into_iter().chain(self.incoming.take().map(|incoming| incoming.connection())).collect()
    }

    /// Records that this node begins another batch log, of which no peer has anything.
    pub(crate) fn note_new_batch_log(&mut self) {
        self.position = PeerPosition::default();
    }

    /// Discards the peer's version report, which no longer describes its state.
    pub(crate) fn discard_report(&mut self) {
        (self.version_report, self.has_reported_collected) = (None, false);
        self.position.discard_durable();
    }
}

/// What the peer sends.
impl PeerState {
    /// Records that a whole frame has arrived on a connection, and returns the replica that has
    /// sent it; `None` if the connection is not the peer's current one.
    pub(crate) fn heard(
        &mut self,
        connection: ConnectionId,
        is_for_engine: bool,
        now: Now,
    ) -> Option<Replica> {
        let incoming =
            self.incoming.as_mut().filter(|incoming| incoming.connection() == connection)?;
        incoming.note_frame(is_for_engine);
        self.heard_ms = Some(now.mono_ms);
        Some(incoming.replica())
    }

    /// Counts bytes that were sent or received on a connection. Received bytes are a sign of life,
    /// even while a large frame is still incomplete.
    pub(crate) fn transferred(&mut self, connection: ConnectionId, bytes: u64, now: Now) {
        if self.outgoing_id() == Some(connection) {
            self.bytes_out += bytes;
        }
        if let Some(incoming) =
            self.incoming.as_mut().filter(|known| known.connection() == connection)
        {
            self.bytes_in += bytes;
            self.heard_ms = Some(now.mono_ms);
            if incoming.note_bytes() {
                self.note_data(now);
            }
        }
    }

    /// Handles an acknowledgement. Returns true if the peer now has more of this node's batch log,
    /// whose epoch is `epoch`.
    pub(crate) fn acknowledged(&mut self, ack: &Ack, epoch: u32, now: Now) -> bool {
        self.clock.offset.note(ack, now);
        ack.epoch == epoch && self.position.acknowledged(ack)
    }

    /// Handles a version report. Returns true if it is the first one under this node's membership
    /// view, which has the hash `view`. This node writes as `me`, and `holds` these batches.
    pub(crate) fn reported(
        &mut self,
        report: VersionReport,
        view: u64,
        (me, holds): (Replica, &VersionVector),
        now: Now,
    ) -> bool {
        let is_first = !self.has_reported_collected && report.view == view;
        self.has_reported_collected |= is_first;
        self.kept = self.kept.max(report.kept);
        let met_digest = boots_digest(report.met.iter().copied());
        let mut ahead = vector::beyond(&report.holds, holds);
        vector::join(&mut ahead, &report.may);
        self.first_bound.get_or_insert_with(|| {
            let mut bound = report.holds.clone();
            vector::join(&mut bound, &report.may);
            bound.settle(&[]);
            bound
        });
        self.incoming.iter_mut().for_each(|incoming| incoming.has_reported = true);
        let (at_ms, held) = (now.mono_ms, (me, report.holds.get(&me).copied().unwrap_or(0)));
        self.version_report = Some(ArrivedReport { report, at_ms, held, met_digest, ahead });
        is_first
    }

    /// Records that this node now `holds` these batches, so that the peer is no longer ahead there.
    pub(crate) fn note_caught_up(&mut self, holds: &VersionVector) {
        if let Some(arrived) = &mut self.version_report {
            arrived.ahead = vector::beyond(&arrived.ahead, holds);
        }
    }

    /// Keeps the ties of a batch or an answer that is about to arrive.
    pub(crate) fn tied(&mut self, ties: Ties) {
        self.incoming.iter_mut().for_each(|incoming| incoming.tied(ties.clone()));
    }

    /// Takes the ties of batch `seq`, if there are any.
    pub(crate) fn take_ties(&mut self, seq: u64) -> Option<Ties> {
        self.incoming.as_mut()?.take_ties(seq)
    }

    pub(super) fn noticed(&mut self, notice: Notice) {
        if notice.service != Service::Ending {
            self.is_loaded = notice.service != Service::Loading;
        }
        (self.service, self.clients) = (Some(notice.service), notice.clients);
        (self.version, self.place) = (notice.version, notice.place);
        self.was_oldest_version = notice.version == ProtocolVersion::OLDEST;
        self.fetches_from_afar = notice.fetches_from_afar;
        self.note_candidacy(notice.candidacy);
    }

    pub(crate) fn set_health_report(&mut self, health_report: HealthReport, now: Now) {
        self.health_report = Some((health_report, now.mono_ms));
    }

    /// The peer's health report; `None` if it has sent none recently.
    pub(crate) fn health_report(&self, now: Now) -> Option<&HealthReport> {
        let (health_report, at_ms) = self.health_report.as_ref()?;
        (now.mono_ms.since(*at_ms) < HEALTH_REPORT_MS).then_some(health_report)
    }

    /// Whether the peer has reported what it had collected before it needed this node's consent.
    pub(crate) fn has_reported_collected(&self) -> bool {
        self.has_reported_collected
    }

    /// The latest version report; `None` if the current boot of the peer has sent none yet.
    pub(crate) fn version_report(&self) -> Option<&ArrivedReport> {
        self.version_report.as_ref()
    }

    /// `None` before the first version report.
    pub(crate) fn departure_report(&self) -> Option<&DepartureReport> {
        Some(&self.version_report.as_ref()?.report.departures)
    }

    /// Adds the histories that a version report omits ([`VersionReport::complete`]).
    pub(crate) fn complete(&mut self, report: &mut VersionReport, own: &VersionVector) {
        self.incoming
            .iter_mut()
            .for_each(|connection| report.complete(&mut connection.histories, own));
    }

    /// Whether the peer's current boot has sent a notice.
    pub(crate) fn has_sent_notice(&self) -> bool {
        self.service.is_some()
    }

    /// Handles an answer without states, and asks the next questions.
    pub(crate) fn answered(&mut self, answer: SyncResponse, keyspace: &Keyspace, now: Now) {
        let questions = self.sync.answered(answer, keyspace, now);
        questions.into_iter().for_each(|question| self.send(question));
    }

    /// Requests the whole states of keys whose delta had a causal gap.
    pub(crate) fn request_gap_keys(&mut self) {
        if self.is_up()
            && let Some(request) = self.sync.request_gap_keys()
        {
            self.send(request);
        }
    }

    /// Answers a question of the peer; `None` if it belongs to another round.
    pub(crate) fn answer(
        &mut self,
        ask: &SyncRequest,
        known: AnswerContext<'_>,
    ) -> Option<PreparedAnswer> {
        let client_holds = self.version_report.as_ref().map(|arrived| &arrived.report.holds);
        self.sync.server().answer(ask, AnswerContext { client_holds, ..known })
    }
}
