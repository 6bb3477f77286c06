//! Defects that tests plant, one at a time, to check that the simulators find them. They take
//! effect only in builds with debug assertions, so a release does not contain them.

use std::cell::Cell;

/// A defect that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Counter cells merge by the last write instead of the maximum.
    LastWriteMerge,
    /// Counter cells merge without regard to which of them was opened later.
    OpeningIgnored,
    /// A node that lost its state keeps writing in its old epoch.
    EpochReused,
    /// A node keeps writing in an epoch of which its peers may have more than the node itself.
    EpochNotHeard,
    /// A tombstone is collected once most members have confirmed it.
    MajorityCollects,
    /// DEL writes the base register instead of resetting it.
    DelWritesBase,
    /// A key has a single generation, whatever its deadlines.
    SingleGeneration,
    /// A generation never takes the deadline of an offer, or of another generation.
    DeadlineNotAdopted,
    /// An expired generation is merged with one of the same id that was created later.
    ExpiredKeyJoinsNew,
    /// A write that keeps the deadline of a member counts as setting it.
    KeptDeadlineRestamped,
    /// A member does not take the deadline of a command that has overtaken its creation.
    MemberOfferIgnored,
    /// An expired field or score is merged with one that was created after its deadline.
    ExpiredMemberJoinsNew,
    /// A field or score that was renewed stays reset by a node on which it had expired.
    RenewedMemberReset,
    /// A fold is committed before all members have its proposal.
    FoldNotConfirmed,
    /// The proposal of a fold survives a concurrent deletion of its counter.
    ProposalOutlivesDeletion,
    /// A fold takes the counter cells of commands that ONCE has run twice.
    FoldIgnoresRepeats,
    /// A repeated command counts although another of its runs has been reset (O1).
    ResetRunIgnored,
    /// What was handed out twice, because a count came before its token, is not refunded (O5).
    SurplusKept,
    /// A batch is acknowledged before it is merged.
    AckBeforeMerge,
    /// A change of a set member's deadline counts as an addition of the member.
    DeadlineAdds,
    /// Bits and registers become plain before all members have confirmed them.
    PlainTooEarly,
    /// Tombstones are collected although earlier writes of a member, which fell out of its
    /// replication window, have not arrived.
    GapCollects,
    /// A version report is sent ahead of the batches that it covers (R2).
    ReportOvertakes,
    /// An expired key generation is dropped before all members have marked it (R5).
    DroppedBeforeStable,
    /// A node reports batches that it has only in memory (R7).
    ReportedBeforeDurable,
    /// A node merges although it lacks what the cluster has collected (R8).
    OldStateMerges,
    /// A removed node comes back in its old epoch (R8).
    EpochKeptAfterRemoval,
    /// An acceptor accepts a ballot below its promise.
    PromiseIgnored,
    /// Quorums for preparing ballots and for reading registers are so small that they may miss a
    /// chosen value.
    DisjointQuorums,
    /// An acceptor replies before the records that its reply reflects are durable.
    RepliedBeforeDurable,
    /// A read returns a value that too few voters hold, without writing it back.
    ReadWithoutWriteBack,
    /// A register does not remember idempotency tokens.
    TokensForgotten,
    /// An acceptor accepts an earlier version after a later one.
    OlderVersionAccepted,
    /// A proposer builds on the last chosen state while later ones are in flight.
    BuildsOnChosen,
    /// A voter votes right after its start, although it may have granted a lease before.
    VotesRightAfterStart,
    /// A tombstone is collected once a write quorum holds it.
    QuorumCollects,
    /// While voters change, a quorum of the new ones decides alone.
    NewVotersDecideAlone,
    /// New voters decide alone before they hold what was chosen without them.
    HandoverSkipped,
    /// A voter that was removed and added again answers with the states that it stored before.
    StaleStateAfterRejoin,
    /// A voter treats data as durable that is written but not synced.
    NotSynced,
    /// A voter keeps voting although its log could not be written.
    VotesAfterFailure,
    /// A request that was forwarded to a node which then fell silent is retried without an
    /// idempotency token.
    ForwardedAgain,
    /// If a forwarded request is retried, only the second answer counts, although the first attempt
    /// may have been executed.
    UncertaintyForgotten,
    /// A node that starts with nothing is sent batches from before it was a member.
    OldBatchesSent,
    /// A side drops all garbage that it has confirmed, also what absent members need.
    NoOldNames,
    /// A node notes the old names without fetching what the others of its side have.
    FenceWithoutRounds,
    /// A fence stays active after a contact with an absent member.
    FenceOutlivesContact,
    /// A node drops young garbage that the others of its side have not confirmed.
    SideNotAsked,
    /// Deadlines are judged by the wall clock of a single node, however wrong it is.
    ClockNotChecked,
    /// Peers are sent batches that this node would lose in a crash.
    SentBeforeDurable,
    /// The states of a batch are merged one by one while commands read several keys.
    BatchMergedInParts,
    /// A node that writes to one of several keys which another node wrote together sends only that
    /// one to its peers.
    ForwardedAlone,
    /// After a restart, a node continues from the last stamp that it had reserved, not from the
    /// last one that it had used.
    ReservedStampsUsed,
    /// Hash slots are handed over before all members have exchanged their keys.
    MovedWithoutConsent,
    /// Tombstones are collected although members may still hold keys of slots that have moved.
    CollectsDuringMoves,
    /// A group that gets slots does not learn what was collected in them, so it admits old backups.
    CollectedNotMoved,
    /// A new recorder does not compare the members that exist already (E1).
    EventsNotComparedAtFirst,
    /// A member is not compared again when another node's event for it arrives (E1).
    EventsNotComparedAgain,
    /// A recorder needs no majority (E3).
    RecordsInMinority,
    /// A recorder's clock need not agree with the others (E3).
    RecordsWithWrongClock,
    /// A node whose clock was ahead, and has removed members too early, is chosen as the recorder.
    RecordsAfterWrongClock,
    /// A poll ends before all connected peers have answered (E4).
    PollEndsAtMajority,
    /// A poll ends before the recorder has what the answers name (E4).
    PollEndsWithoutFetch,
    /// An event is written although its member no longer differs (E5).
    EventNotCheckedAgain,
    /// A group records keys that it is only fetching or delivering.
    RecordsMovingSlots,
    /// A group records a new slot before it has the old group's last writes (E9).
    RecordsUndeliveredSlots,
    /// Events leave their outbox when they are sent, not when the feed has them.
    OutboxClearedEarly,
    /// A batch has an increment, and only the next one its buckets (H1).
    SumsInNextBatch,
    /// All recorders write their peaks into one field (H2).
    PeaksShareField,
    /// A recorder removes a minute when it adds the sum to its hour and day (H5).
    MovedMinuteRemovedAtOnce,
    /// A node replaces a primary that one of its peers still follows.
    PeersChoiceIgnored,
    /// A primary is replaced as soon as its connections are closed for silence.
    ShortSilenceCounts,
    /// A new primary does not fetch what its voters have (Q2).
    PrimaryFetchesNothing,
    /// A vote that arrives during a tenure counts at once (Q2).
    LateVoteCounts,
    /// A reply shows writes of a former primary that no majority has (Q3).
    ForeignWritesUnconfirmed,
    /// With `appendfsync always`, a follower confirms writes that are not on its disk (Q3).
    ConfirmedBeforeDurable,
    /// The stamps of a new primary need not exceed the ceiling of the old one (Q4).
    StampsBelowOldCeiling,
    /// A majority of the members that a node knows is enough for a primary (Q5).
    MembersAreVoters,
    /// A release names only the primary's own batches, although it has fetched other writes (Q6).
    ReleaseOmitsFetched,
    /// An element whose reply was missed returns although a later primary has handed it out (Q7).
    ReturnedTwice,
    /// The primary runs a command without the counts that other nodes have answered (D1).
    CountsNotAwaited,
    /// A follower confirms a probe without sending its counts first (D1).
    ConfirmedBeforeDrain,
    /// A reply waits only for a majority, although another node reads its own data (D2).
    ShownByMajorityOnly,
    /// A follower reads its own data without a lease (D3).
    ReadWithoutLease,
    /// A follower that has stopped confirming is never left out (D3).
    SlowNodeAwaited,
    /// A new tenure does not wait for the leases of the earlier one (D3).
    EarlierLeasesIgnored,
    /// A read or count overtakes an earlier command of its connection (D5).
    PipelineOvertaken,
    /// An update waits for a primary however long that takes (D6).
    UpdatesNeedPrimary,
    /// Without a primary, a SET writes a new string over a live one (D7).
    MinoritySetIsNew,
    /// A call of SYNCED shares a question that was sent before it arrived (S1).
    SyncedByEarlierQuestion,
    /// SYNCED runs its command as soon as all peers have answered (S2).
    SyncedWithoutFetch,
    /// SYNCED waits only for each peer's own writes, not for those of nodes that are gone (S2).
    SyncedWithoutEndedLogs,
    /// SYNCED does not ask the other groups while slots change hands (S4).
    SyncedInOwnGroup,
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
    static ASSERTS_RULES: Cell<bool> = const { Cell::new(true) };
}

/// Plants a defect in everything that this thread runs from now on. `None` removes it. The rules
/// are not asserted meanwhile, so that an oracle has to find the defect by its effects.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
    ASSERTS_RULES.set(bug.is_none());
}

/// Plants a defect like [`plant`], but the rules are still asserted.
pub fn plant_against_rules(bug: Bug) {
    PLANTED.set(Some(bug));
    ASSERTS_RULES.set(true);
}

/// Whether [`assert_rule!`](crate::assert_rule) checks its condition in this thread.
pub fn are_rules_asserted() -> bool {
    ASSERTS_RULES.get()
}

/// Whether the defect is planted in this thread.
pub fn is(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}

/// Whether the defect of this name is planted. Without debug assertions it is the constant `false`,
/// so the compiler removes the defect.
#[macro_export]
macro_rules! is_planted {
    ($bug:ident) => {
        cfg!(debug_assertions) && $crate::planted::is($crate::planted::Bug::$bug)
    };
}
