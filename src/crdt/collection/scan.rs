//! Reads all members and tombstones of a collection in steps, between which it may change. That is
//! how two nodes compare a large collection, and send the members in which they differ.

use super::Series;
use super::member::Member;
use super::tracking::{DeltaTracking, full_digest_of};
use super::{Collection, Value};
use crate::ReplicaMap;
use headcount_base::{Name, Stamp};

/// The estimated length of an encoded member, without its name and a long value.
const MEMBER_BYTES: usize = 16;
/// Short members count as this long, because the time to read or merge a page goes by their number.
const MEMBER_BYTES_MIN: usize = 64;

/// Where the scan of a collection continues. It stays valid whatever happens to the collection, but
/// only in this process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum MemberCursor {
    #[default]
    Start,
    /// The name of the next entry of a stream, or element of a list.
    InSeries(Name),
    /// The next position in the scan order of the other members and the tombstones.
    InTable(u32),
    End,
}

/// What a step of a scan may still do.
#[derive(Clone, Copy, Debug)]
pub struct ScanBudget {
    /// The number of members to look at.
    pub members: usize,
    /// The estimated length of the members to take.
    pub bytes: usize,
}

impl ScanBudget {
    pub fn is_spent(&self) -> bool {
        self.members == 0 || self.bytes == 0
    }

    pub fn spend(&mut self, members: usize, bytes: usize) {
        self.members = self.members.saturating_sub(members);
        self.bytes = self.bytes.saturating_sub(bytes);
    }
}

/// What a scan does with the members.
pub enum MemberVisitor<'a> {
    /// Visits each name with a digest of the member's state, which is the same in every process.
    Digests(&'a mut dyn FnMut(&[u8], u64)),
    /// Takes the members whose names the function accepts.
    Picks(&'a dyn Fn(&[u8]) -> bool),
}

/// One step of a scan.
pub struct MemberScan<'a> {
    pub cursor: &'a mut MemberCursor,
    pub budget: &'a mut ScanBudget,
    pub visitor: MemberVisitor<'a>,
}

/// The dots that a collection had seen at some time.
#[derive(Clone, Debug, Default)]
pub struct CausalContext(ReplicaMap<Stamp>);

impl MemberScan<'_> {
    fn visit<V: Value>(
        &mut self,
        part: &mut Collection<V>,
        name: &[u8],
        member: impl FnOnce() -> Member<V>,
    ) {
        match &mut self.visitor {
            MemberVisitor::Digests(visit) => {
                let member = member();
                visit(name, full_digest_of(name, &member));
                // Hashing a kilobyte takes about as long as reading a member.
                self.budget.spend(1 + member.value.heap_bytes() / 1024, 0);
            }
            MemberVisitor::Picks(is_picked) if is_picked(name) => {
                let member = member();
                let bytes = MEMBER_BYTES + name.len() + member.value.heap_bytes();
                self.budget.spend(1, bytes.max(MEMBER_BYTES_MIN));
                part.put(name, member);
            }
            MemberVisitor::Picks(_) => self.budget.spend(1, 0),
        }
    }
}

impl<V: Value> Collection<V> {
    /// Takes a step of a scan, and returns the picked members without causal context.
    pub(super) fn scan_known(&self, scan: &mut MemberScan<'_>) -> Collection<V> {
        let mut part = self.head_with(&CausalContext::default());
        while !scan.budget.is_spent() {
            *scan.cursor = match scan.cursor.clone() {
                MemberCursor::Start => self.scan_series(&[], scan, &mut part),
                MemberCursor::InSeries(from) => self.scan_series(&from, scan, &mut part),
                MemberCursor::InTable(from) => self.scan_table(from, scan, &mut part),
                MemberCursor::End => break,
            };
        }
        for name in part.series.companions(&self.index) {
            if let Some(member) = self.live_member(&name).filter(|_| part.find(&name).is_none()) {
                part.put(&name, member.into_owned());
            }
        }
        part
    }

    fn scan_series(&self, from: &[u8], scan: &mut MemberScan<'_>, part: &mut Self) -> MemberCursor {
        for (name, member) in self.series.iter_from(from) {
            if scan.budget.is_spent() {
                return MemberCursor::InSeries(name);
            }
            scan.visit(part, &name, || member);
        }
        MemberCursor::InTable(0)
    }

    fn scan_table(
        &self,
        mut from: u32,
        scan: &mut MemberScan<'_>,
        part: &mut Self,
    ) -> MemberCursor {
        let mut dead = self.tombstones.records_from(from).peekable();
        while !scan.budget.is_spent() {
            let mut end = self.members.step_end(from);
            while let Some(record) = dead.next_if(|it| u64::from(it.position) < end) {
                scan.visit(part, record.name(), || record.decode().member);
                if scan.budget.is_spent() {
                    end = u64::from(record.position) + 1;
                }
            }
            for live in self.members.in_block(u64::from(from)..end) {
                scan.visit(part, live.name(), || live.member().into_owned());
            }
            let Ok(next) = u32::try_from(end) else { return MemberCursor::End };
            from = next;
        }
        MemberCursor::InTable(from)
    }

    pub(super) fn causal_context(&self) -> CausalContext {
        CausalContext(self.tracking.as_ref().map(|it| it.seen.clone()).unwrap_or_default())
    }

    /// The collection without any member or tombstone, and with another causal context.
    pub(super) fn head_with(&self, CausalContext(seen): &CausalContext) -> Collection<V> {
        let mut context = DeltaTracking::default();
        context.seen = seen.clone();
        Collection { tracking: Some(Box::new(context)), ..self.without_members() }
    }
}
