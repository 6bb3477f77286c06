//! A forwarding round: the requests of one batch that other nodes execute.
//!
//! The dispatcher collects them while it executes the batch's other requests. Each forwarded
//! request remembers its position among the local replies. The connection then sends one part to
//! each node group, and inserts the replies at these positions.
//!
//! The next batch begins when the round has been answered. A round keeps these invariants:
//!
//! - Requests for one slot keep their order. A round is routed by one snapshot of the slots'
//!   owners, and a request runs locally only if that snapshot agrees.
//! - The context is the same for a whole round. A command without keys, such as SELECT or PUBLISH,
//!   waits for the round before it. A blocking command and WATCH end their round. An EXEC with
//!   watches, or with commands for the origin, is a round of its own.
//! - A request for several groups does nothing if one of them is down, because all targets are
//!   found before any part is sent.
//! - Libraries precede their use. The origin sends FCALL when the target has its libraries. A
//!   target answers a transaction that has changed a library when all online nodes have the change.
//!   Both wait for at most 3 seconds.

use crate::Args;
use crate::registry::{self, CommandEntry};
use crate::request::merge::Merge;
use crate::request::placement::Placement;
use crate::request::queue::Queue;
use crate::request::shared_users::UserEdits;
use crate::table::Flags;
use crate::table::class::Class;
use headcount_base::NodeId;
use headcount_replication::{Owner, Owners, Sender, SlotTable};
use headcount_resp::{Protocol, ReplyWriter, items};
use headcount_script::Script;
use headcount_store::Keyspace;
use std::sync::{Arc, LazyLock};

/// The name by which MULTI is called, which `rename-command` may have changed.
static MULTI: LazyLock<&str> = LazyLock::new(|| registry::called("multi"));

/// Capacity with which the buffer of a part begins.
const PART_BYTES: usize = 1024;

/// The state of a session's forwarding, to other nodes and from them.
#[derive(Default)]
pub struct Forwarding {
    /// The requests of the present batch that are forwarded.
    pub round: Option<Box<ForwardingRound>>,
    /// The keys that the client watches on another node.
    pub watch: Option<RemoteWatch>,
    /// Whether other nodes have executed writes of the client, so that WAIT has to ask them.
    pub has_written: bool,
    /// Whether the next request has been waiting for keys that have moved. It is forwarded even
    /// where others get MOVED, because it remembers what it has waited for.
    pub is_resumed: bool,
    /// Whether another node forwards the requests, after it has checked their permissions.
    pub is_forwarded: bool,
    /// The other node that has forwarded the session's requests, if one has.
    pub origin: Option<NodeId>,
    /// Whether a function library was changed by a forwarded transaction, or under
    /// `single-server-view`. The client may use it on any node as soon as it has the reply.
    pub has_changed_libraries: bool,
    /// What the present batch has done to users, which all nodes have to learn before its replies.
    pub user_edits: Option<Box<UserEdits>>,
    /// Whether the wait for a majority's users has succeeded, until the command is repeated.
    pub has_latest_users: Option<bool>,
    /// Whether the origin has to have the writes of the requests before it gets their replies.
    pub is_mixed: bool,
    /// Whether CLIENT CACHING covers the requests of the round.
    pub is_round_caching: bool,
    /// How often the requests have been forwarded on their way to this node.
    pub hops: u8,
    /// The ticket that the client's node has given to the blocking pop which ends the requests.
    pub pop_ticket: Option<u64>,
    /// The ticket of each blocking pop that this node has executed for its own client as the
    /// primary, until their replies are sent.
    pub unanswered_pops: Vec<u64>,
    /// Whether this node has ever executed such a pop. Its reply has to leave as soon as it counts
    /// as delivered, so the client's replies are never held back.
    pub has_popped: bool,
}

impl Forwarding {
    /// Notes that a blocking pop has taken something, unless another node gives the verdict on it.
    /// The replies of a pipeline get one verdict, so its pops can share a ticket.
    pub fn note_pop(&mut self, keyspace: &Keyspace, ticket: Option<u64>) {
        let Some(ticket) = ticket.filter(|_| self.pop_ticket.is_none()) else { return };
        let shared = self.unanswered_pops.last().copied();
        let shared = shared.filter(|earlier| keyspace.pop_records().join(*earlier, ticket));
        self.unanswered_pops.push(shared.unwrap_or(ticket));
        self.has_popped = true;
    }

    /// Whether the requests are parts of those of a client of this node, which MONITOR has shown.
    pub fn is_own_part(&self) -> bool {
        self.hops > 0 && self.origin.is_none()
    }

    /// Returns the present round, or begins one.
    pub(crate) fn round(&mut self, table: &SlotTable) -> &mut ForwardingRound {
        self.round.get_or_insert_with(|| Box::new(ForwardingRound::new(table.owners())))
    }
}

/// Keys that are watched on another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteWatch {
    pub(crate) slot: u16,
    /// A second slot, if keys of several are watched. EXEC is refused then.
    pub(crate) other_slot: Option<u16>,
    pub holder: Holder,
}

/// Where a [`RemoteWatch`] is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    /// WATCH has not been answered yet.
    Pending,
    /// The other end of the channel with this id.
    Channel(u64),
    /// Changes of the keys may go unnoticed, so EXEC has to fail.
    Lost,
}

/// The forwarded requests of one batch.
pub struct ForwardingRound {
    /// All requests of a round are routed by one snapshot, so those for a slot keep their order.
    pub owners: Arc<Owners>,
    pub requests: Vec<Forwarded>,
    pub parts: Vec<Part>,
    pub last: Last,
    /// Whether the request after the round has to wait until slots or the role of the primary
    /// have been handed over.
    pub awaits_move: bool,
    /// Whether this node executes one of the parts. Later requests must not overtake it.
    has_own_part: bool,
}

/// The kind of the last request of a round. Only an ordinary request can be followed by further
/// ones.
#[derive(Default)]
pub enum Last {
    #[default]
    Ordinary,
    /// The request may wait for a key.
    Blocking,
    Watch,
    /// EXEC, as the only request of its round.
    Transaction {
        /// The channel on which the keys are watched, if any are.
        watched_on: Option<u64>,
        /// The queue, if this node has to run some of its commands afterwards.
        rest: Option<Box<Queue>>,
    },
}

/// One request of a round.
pub struct Forwarded {
    pub entry: &'static CommandEntry,
    /// How many bytes of the batch's own replies precede the reply.
    pub position: usize,
    /// Whether CLIENT REPLY suppresses the reply.
    pub silent: bool,
    pub parts: Parts,
}

/// The parts that have a piece of a request, by their indexes.
pub enum Parts {
    One(usize),
    Several(Box<(Vec<usize>, Merge)>),
}

/// The requests of a round that one node group executes.
pub struct Part {
    /// The group's index in [`Owners::groups`].
    pub group: usize,
    /// The encoded commands of all pieces.
    pub bytes: Vec<u8>,
    pub pieces: Vec<Piece>,
    /// The scripts that the pieces name by their digests, as far as this node knows them.
    pub scripts: Vec<Arc<Script>>,
    pub calls_functions: bool,
    /// Whether the primary executes a request on local keys, which the client otherwise uses on
    /// its own node. Both nodes then exchange their writes, so that the client sees its own.
    pub is_mixed: bool,
    /// Whether the primary executes a request on keys that the client counts and reads on its own
    /// node. The two nodes have to exchange their writes only if the client's node is not in step.
    pub has_keys_by_class: bool,
    /// Whether a request that is blocked at a target which fails goes on waiting at the next one.
    pub resumes: bool,
}

/// The commands that one request contributes to a part.
#[derive(Clone, Copy)]
pub struct Piece {
    /// The end of the piece in [`Part::bytes`].
    pub(crate) end: usize,
    /// Number of commands, and so of replies. Only a transaction has more than one.
    pub commands: usize,
    /// Whether the piece may change data.
    pub writes: bool,
    /// Whether the piece may run again if its reply is lost.
    pub is_repeatable: bool,
    /// Whether the client's node executes the piece itself if there is no primary (D6).
    pub has_fallback: bool,
}

impl Piece {
    fn new(end: usize, commands: usize, writes: bool) -> Piece {
        Piece { end, commands, writes, is_repeatable: !writes, has_fallback: false }
    }
}

impl ForwardingRound {
    fn new(owners: Arc<Owners>) -> ForwardingRound {
        let (requests, parts) = (Vec::new(), Vec::new());
        let last = Last::Ordinary;
        ForwardingRound { owners, requests, parts, last, awaits_move: false, has_own_part: false }
    }

    /// Whether this node may execute a request for a slot before the round has been answered.
    pub(crate) fn may_overtake(&self, slot: u16, sender: Sender) -> bool {
        !self.has_own_part && self.owners.of(slot, sender) == Owner::ThisNode
    }

    pub(crate) fn has_part_for(&self, group: usize) -> bool {
        self.parts.iter().any(|part| part.group == group)
    }

    /// Returns the part of a group with its index, and adds it if there is none.
    pub(crate) fn part_for(&mut self, group: usize) -> (usize, &mut Part) {
        self.has_own_part |= group == Owners::OWN_GROUP;
        let known = self.parts.iter().position(|part| part.group == group);
        let index = known.unwrap_or_else(|| {
            self.parts.push(Part::new(group));
            self.parts.len() - 1
        });
        (index, &mut self.parts[index])
    }
}

impl Part {
    pub fn new(group: usize) -> Part {
        let (bytes, pieces) = (Vec::with_capacity(PART_BYTES), Vec::new());
        let (scripts, calls_functions, is_mixed, has_keys_by_class, resumes) = Default::default();
        Part {
            group,
            bytes,
            pieces,
            scripts,
            calls_functions,
            is_mixed,
            has_keys_by_class,
            resumes,
        }
    }

    /// Adds a command as a piece of its own.
    pub fn push<'a>(&mut self, words: impl ExactSizeIterator<Item = &'a [u8]>, writes: bool) {
        self.write(words);
        self.pieces.push(Piece::new(self.bytes.len(), 1, writes));
    }

    /// Notes what becomes of the last piece if its target fails.
    pub(crate) fn place_last(&mut self, placement: Placement) {
        if let Some(piece) = self.pieces.last_mut() {
            piece.is_repeatable |= placement.has_keys_by_class && !placement.is_unrepeatable;
            piece.has_fallback =
                self.group == Owners::OWN_PRIMARY && placement.class != Class::Decision;
        }
    }

    /// Puts words before those of the last piece, which is a single command.
    pub(crate) fn wrap_last(&mut self, wrapper: Args<'_>) {
        let Some(piece) = self.pieces.pop() else { return };
        let command = self.bytes.split_off(self.pieces.last().map_or(0, |before| before.end));
        let mut request = ReplyWriter::new(&mut self.bytes, Protocol::Resp2);
        request.array(wrapper.len() + items(&command).count());
        wrapper.iter().for_each(|word| request.bulk(word));
        items(&command).for_each(|word| request.written(word));
        self.pieces.push(Piece { end: self.bytes.len(), ..piece });
    }

    /// Adds the commands of a transaction that are executed where its keys are, as one piece.
    pub(crate) fn push_transaction(&mut self, queue: &Queue, exec: &CommandEntry) {
        let (mut commands, mut writes) = (2, false);
        self.write([MULTI.as_bytes()].into_iter());
        for request in queue.requests().iter().filter(|request| request.goes_with_keys()) {
            self.write(queue.args(request).iter());
            commands += 1;
            writes |= may_write(request.entry);
        }
        self.write([exec.called.as_bytes()].into_iter());
        self.pieces.push(Piece::new(self.bytes.len(), commands, writes));
    }

    fn write<'a>(&mut self, words: impl ExactSizeIterator<Item = &'a [u8]>) {
        let mut request = ReplyWriter::new(&mut self.bytes, Protocol::Resp2);
        request.array(words.len());
        words.for_each(|word| request.bulk(word));
    }

    /// The encoded commands of the piece with this index, and of all later ones.
    pub fn bytes_from(&self, piece: usize) -> &[u8] {
        let before = piece.checked_sub(1).and_then(|before| self.pieces.get(before));
        self.bytes.get(before.map_or(0, |before| before.end)..).unwrap_or_default()
    }

    /// Removes the pieces whose indexes meet a condition.
    pub fn remove(&mut self, is_removed: impl Fn(usize) -> bool) {
        let (bytes, mut start) = (std::mem::take(&mut self.bytes), 0);
        for (index, piece) in std::mem::take(&mut self.pieces).into_iter().enumerate() {
            let range = std::mem::replace(&mut start, piece.end)..piece.end;
            if !is_removed(index) {
                self.bytes.extend_from_slice(bytes.get(range).unwrap_or_default());
                self.pieces.push(Piece { end: self.bytes.len(), ..piece });
            }
        }
    }
}

/// Whether a command may block, and takes elements that only its reply has afterwards.
pub fn is_blocking_pop(entry: &CommandEntry) -> bool {
    ["blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"].contains(&&*entry.full_name)
}

/// Whether a command may change data.
pub fn may_write(entry: &CommandEntry) -> bool {
    entry.command.flags.has(Flags::WRITE) || entry.command.flags.has(Flags::MAY_WRITE)
}
