//! Records the claims of commands (see `table::claims`). A node without peers records none. Under
//! `primary-quorum`, the elements of blocking pops are also noted for `pop_records`.

use super::members::{EditTarget, MembersEdit};
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::scope::Keys;
use crate::table::{
    Claim, ClaimKind, Claims, Created, Keyspace, PopSource, PoppedElement, RING_CLAIMS,
};
use headcount_base::double::parse_f64;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{ConsumerGroup, End, MembersView, StreamEntry, Value, position_stamp};

/// Maximum length of a string that is taken for a count. Claiming it needs a copy.
const COUNT_BYTES_MAX: usize = 64;

/// Records claims on one key, also while the key is being changed.
#[derive(Clone, Copy)]
pub struct Claimant<'a> {
    /// `None` on a node without peers, or after the sample of this second.
    claims: Option<&'a Claims>,
    keyspace: &'a Keyspace,
    key: KeyRef<'a>,
    now_ms: u64,
    /// The ticket of the command, if that is a blocking pop whose elements can be returned.
    pub ticket: Option<u64>,
}

/// Records the claims of the commands that run in a scope.
#[derive(Clone, Copy)]
pub struct ScopeClaims<'a, 'k> {
    pub(super) keys: &'a Keys<'k>,
}

impl<'k> ScopeClaims<'_, 'k> {
    pub fn claimant<'a>(self, key: KeyRef<'a>) -> Claimant<'a>
    where
        'k: 'a,
    {
        let claims = &*self.keys.keyspace.claims;
        let claims = (self.keys.keyspace.has_peers() && claims.is_sampling(self.keys.now_ms))
            .then_some(claims);
        Claimant {
            claims,
            keyspace: self.keys.keyspace,
            key,
            now_ms: self.keys.now_ms,
            ticket: None,
        }
    }

    /// Claims the count of a key, which the caller returns to a client and then deletes or
    /// overwrites. A string that is no number has no count.
    pub fn claim_count(self, key: KeyRef<'_>) {
        let claimant = self.claimant(key);
        if claimant.claims.is_none() {
            return;
        }
        let state = self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            let entry = shard.find(key.hash, key.name)?;
            let value = entry.string(self.keys.now_ms).ok()??;
            let is_count =
                value.len() <= COUNT_BYTES_MAX && parse_f64(&value).is_some_and(|it| it != 0.0);
            is_count.then(|| entry.to_key(self.keys.keyspace.me()))
        });
        let generations = state.iter().flat_map(|state| state.generations());
        let present = generations.filter(|it| !it.is_past(self.keys.now_ms));
        for (tag, reset) in present.flat_map(|it| it.counter().live_parts()).take(RING_CLAIMS) {
            claimant.claim(ClaimKind::Count, tag, &[reset.map(u128::to_le_bytes).as_flattened()]);
        }
    }
}

/// The tag with which the string of an entry was written.
pub(super) fn string_tag(entry: &Entry, me: Replica) -> Option<Tag> {
    match entry.plain(me) {
        Some(plain) => Some(Tag::new(plain.created, plain.replica)),
        None => Some(entry.to_key(me).newest()?.counter().base().get()?.0),
    }
}

impl Claimant<'_> {
    fn claim(&self, kind: ClaimKind, tag: Tag, names: &[&[u8]]) {
        if let Some(claims) = self.claims {
            claims.add(self.key, Claim::new(kind, self.key, tag, names, self.now_ms));
        }
    }

    /// Whether the positions of popped elements are needed.
    pub(super) fn needs_positions(&self) -> bool {
        self.claims.is_some() || self.ticket.is_some()
    }

    /// Claims the list element at a position, which contains the tag of its write.
    pub(super) fn claim_element(&self, position: Name, end: End, value: &[u8]) {
        self.claim(ClaimKind::Pop, Tag::NEVER, &[&position]);
        let source = || PopSource::List { end, value: value.to_vec() };
        self.note_popped(position_stamp(&position), &position, source);
    }

    fn note_popped(&self, written: Stamp, name: &[u8], source: impl FnOnce() -> PopSource) {
        let Claimant { keyspace, key, ticket, now_ms, .. } = *self;
        if let Some(ticket) = ticket
            && let Some(tenure) = keyspace.quorum_keys.tenure_of(key.name)
        {
            let (db, key, name) = (key.db, Name::from_slice(key.name), Name::from_slice(name));
            let (source, popped, tenure) = (source(), keyspace.last_stamp(), tenure.first_stamp);
            let element = PoppedElement { db, key, name, source, written, popped, tenure };
            keyspace.popped.note(&element, ticket, now_ms);
        }
    }

    /// Claims the members of a set that is popped as a whole.
    pub fn claim_members(&self, set: &MembersView<'_, ()>) {
        // The members of joined generations do not have their own tags.
        if self.claims.is_none() || matches!(set, MembersView::Joined(_)) {
            return;
        }
        for member in set.iter().take(RING_CLAIMS) {
            if let Some(tag) = set.latest_tag(member) {
                self.claim(ClaimKind::Pop, tag, &[member]);
            }
        }
    }

    /// Claims the first delivery of entries. After XGROUP SETID, entries may be delivered again.
    pub fn claim_deliveries(&self, group: &ConsumerGroup<'_>, entries: &[StreamEntry<'_>]) {
        if self.claims.is_none() {
            return;
        }
        let since = group.progress.since.to_le_bytes();
        for entry in entries.iter().take(RING_CLAIMS) {
            let names = [group.name, &since, &entry.id().to_bytes()];
            self.claim(ClaimKind::Delivery, entry.tag(), &names);
        }
    }

    /// Records that a client has chosen the id of a new stream entry.
    pub fn note_explicit_id(&self) {
        if let Some(claims) = self.claims {
            claims.add_contestable(self.key, Created::StreamEntries, self.now_ms);
        }
    }

    /// Runs `set`, which writes a string because the key is missing, and claims the key.
    pub fn claim_missing<'k>(self, keys: &mut Keys<'k>, set: impl FnOnce(&mut Keys<'k>)) {
        let Some(claims) = self.claims else { return set(keys) };
        let key = self.key;
        let seen = keys.states().whole(key).map_or(Stamp::NEVER, |state| state.max_stamp());
        set(keys);
        let (me, lock) = (keys.keyspace.me(), keys.keyspace.lock_of(key));
        let tag = keys.with_shard(lock, |shard| string_tag(shard.find(key.hash, key.name)?, me));
        if let Some(tag) = tag {
            self.claim(ClaimKind::SetNx, tag, &[]);
            claims.add_contestable(key, Created::String { seen, tag }, keys.now_ms);
        }
    }
}

impl<V: Value> MembersEdit<'_, V> {
    /// Removes a member that a client gets, and claims it.
    pub fn pop(&mut self, member: &[u8], claimant: &Claimant<'_>) {
        if let Some(tag) = claimant.claims.and_then(|_| self.latest_tag(member)) {
            claimant.claim(ClaimKind::Pop, tag, &[member]);
        }
        self.remove(member);
    }

    /// Like [`MembersEdit::pop`], for a member of a sorted set.
    pub fn pop_scored(&mut self, member: &[u8], score: f64, claimant: &Claimant<'_>) {
        if let Some(tag) = claimant.ticket.and_then(|_| self.latest_tag(member)) {
            claimant.note_popped(tag.stamp, member, || PopSource::Sorted { score });
        }
        self.pop(member, claimant);
    }

    /// The tag of a member's last write, for a caller that removes the member.
    pub(super) fn latest_tag(&mut self, member: &[u8]) -> Option<Tag> {
        match &mut self.target {
            // The tombstone needs the full form anyway.
            EditTarget::Members(members) => members.latest_tag(member),
            EditTarget::Whole(key) => {
                key.members::<V>(self.write.now_ms).filter_map(|all| all.latest_tag(member)).max()
            }
        }
    }
}
