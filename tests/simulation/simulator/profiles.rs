//! The profiles by which the simulation tests its properties.

use super::generate::Mix;
use super::keys::Use;
use super::profile::{Profile, Troubles};

/// Mostly increments, and commands that remove them.
pub const COUNTS: Profile = Profile {
    mix: Mix { count: 60, set: 6, delete: 6, pair: 4, ..Mix::NONE },
    trouble: Troubles { crash: 3, halt: 3, join: 2, ..Troubles::NETWORK },
    ..Profile::ALL
};

/// Sets only.
pub const SETS: Profile = Profile {
    mix: Mix { insert: 50, remove: 25, delete: 8, copy: 4, ..Mix::NONE },
    trouble: Troubles { crash: 2, halt: 2, join: 2, ..Troubles::NETWORK },
    ..Profile::ALL
};

/// Short deadlines of keys and members, and heartbeats that extend them.
pub const DEADLINES: Profile = Profile {
    mix: Mix { count: 25, set: 10, insert: 25, expire: 40, delete: 4, ..Mix::NONE },
    trouble: Troubles { jump: 4, ..Troubles::NETWORK },
    ttl_max_ms: 800,
    names: 3,
    ..Profile::ALL
};

/// Deletions on connections that often break.
pub const DELETIONS: Profile = Profile {
    mix: Mix { count: 20, insert: 20, remove: 15, delete: 25, whole: 2, copy: 4, ..Mix::NONE },
    trouble: Troubles { cut: 8, reset: 8, crash: 2, halt: 4, join: 2, ..Troubles::NETWORK },
    troubles: (2, 7),
    ..Profile::ALL
};

/// Mostly commands on two keys.
pub const PAIRS: Profile = Profile {
    mix: Mix { count: 10, pair: 60, whole: 1, ..Mix::NONE },
    trouble: Troubles { crash: 2, halt: 2, join: 2, ..Troubles::NETWORK },
    ..Profile::ALL
};

/// Clocks that jump. There are no deadlines, because clocks decide when those pass.
pub const CLOCKS: Profile = Profile {
    mix: Mix { count: 20, set: 40, insert: 20, remove: 10, delete: 10, ..Mix::NONE },
    trouble: Troubles { jump: 20, leap: 20, halt: 3, ..Troubles::NETWORK },
    ttl_max_ms: 0,
    ..Profile::ALL
};

/// Clocks that are an hour ahead for a while, also while nodes start or are cut off.
pub const HOURS: Profile = Profile {
    trouble: Troubles { hour: 30, halt: 10, join: 4, ..Troubles::NETWORK },
    troubles: (2, 8),
    // A node without a disk takes its node incarnation from the clock. After the clock has gone
    // back, a new incarnation would seem older than the last one. The server avoids that with a
    // file, which the simulation does not have.
    durable_permille: 1_000,
    ..CLOCKS
};

/// Nodes that lose their data.
pub const CRASHES: Profile = Profile {
    mix: Mix { expire: 0, ..Mix::ALL },
    trouble: Troubles { crash: 30, reset: 8, ..Troubles::NETWORK },
    troubles: (2, 6),
    durable_permille: 300,
    ..Profile::ALL
};

/// Nodes with disks that restart again and again without their latest writes, some of them with an
/// older copy of their disk.
pub const RESTARTS: Profile = Profile {
    mix: Mix { count: 50, insert: 20, remove: 5, set: 5, delete: 5, ..Mix::NONE },
    trouble: Troubles { halt: 40, back: 4, cut: 3, reset: 4, ..Troubles::NETWORK },
    troubles: (6, 16),
    span_ms: (6_000, 20_000),
    durable_permille: 1_000,
    ..Profile::ALL
};

/// Lists, sorted sets, hashes, bitmaps and HyperLogLogs, which are also copied and flushed, with
/// and without deadlines.
pub const TYPES: Profile = Profile {
    mix: Mix { typed: 60, whole: 1, ..Mix::NONE },
    trouble: Troubles { crash: 4, halt: 8, join: 3, jump: 2, ..Troubles::NETWORK },
    troubles: (0, 6),
    ..Profile::ALL
};

/// Sets whose members get deadlines, under the faults of [`TYPES`].
pub const EXPIRING_MEMBERS: Profile =
    Profile { mix: Mix { typed: 60, only: Some(Use::Members), ..Mix::NONE }, ..TYPES };

/// Streams under the same faults.
pub const STREAMS: Profile =
    Profile { mix: Mix { typed: 60, only: Some(Use::Entries), ..Mix::NONE }, ..TYPES };

/// Limits under the same faults.
pub const LIMITS: Profile =
    Profile { mix: Mix { typed: 60, only: Some(Use::Limits), ..Mix::NONE }, ..TYPES };

/// The commands of [`TYPES`] on connections that break often, between nodes that keep no batches
/// for peers that missed them.
pub const TYPES_MISSED: Profile = Profile {
    mix: Mix { typed: 60, ..Mix::NONE },
    commands: (40, 80),
    trouble: Troubles { split: 10, reset: 20, mangle: 10, ..Troubles::NETWORK },
    troubles: (2, 7),
    window_bytes: [0; 4],
    ..Profile::ALL
};

/// The commands of [`TYPES`] on nodes that are away for long or that an operator has removed.
pub const TYPES_AWAY: Profile = Profile {
    mix: Mix { typed: 60, ..Mix::NONE },
    trouble: Troubles { away: 20, forget: 6, halt: 6, crash: 3, ..Troubles::NETWORK },
    troubles: (1, 4),
    ..Profile::ALL
};

/// Nodes that are restarted one after the other while keys are written and deleted.
pub const ROLLING: Profile = Profile {
    mix: Mix { count: 30, insert: 10, remove: 5, delete: 20, ..Mix::NONE },
    trouble: Troubles { cut: 0, split: 0, slow: 0, loss: 0, roll: 40, ..Troubles::NETWORK },
    troubles: (2, 6),
    names: 2,
    durable_permille: 300,
    ..Profile::ALL
};

/// Nodes that join, leave and are lost.
pub const MEMBERS: Profile = Profile {
    trouble: Troubles { join: 10, leave: 8, abandon: 8, ..Troubles::NETWORK },
    troubles: (1, 5),
    ..Profile::ALL
};

/// Nodes that are away for long or that an operator has removed.
pub const AWAY: Profile = Profile {
    trouble: Troubles { away: 20, forget: 6, ..Troubles::NETWORK },
    troubles: (1, 4),
    ..Profile::ALL
};

/// Nodes that are away for long and are restarted meanwhile.
pub const AWAY_AND_RESTARTED: Profile = Profile {
    mix: Mix { count: 60, ..Mix::ALL },
    trouble: Troubles { away: 20, halt: 30, ..Troubles::NETWORK },
    troubles: (2, 6),
    span_ms: (4_000, 10_000),
    durable_permille: 1_000,
    ..Profile::ALL
};

/// Nodes that start from old copies of their disks, while others are restarted, too.
pub const OLD_COPIES: Profile = Profile {
    mix: Mix { count: 40, insert: 10, remove: 5, delete: 30, ..Mix::NONE },
    trouble: Troubles { back: 30, halt: 20, ..Troubles::NETWORK },
    troubles: (2, 6),
    names: 2,
    span_ms: (6_000, 14_000),
    commands: (40, 120),
    durable_permille: 1_000,
    ..Profile::ALL
};

/// Nodes that are removed, come back and lose their data, in any order.
pub const AWAY_AND_EMPTIED: Profile = Profile {
    trouble: Troubles { crash: 15, back: 4, halt: 6, ..AWAY.trouble },
    troubles: (2, 6),
    span_ms: (6_000, 14_000),
    ..Profile::ALL
};

/// Processes that are paused, of nodes with disks that are also killed and restarted.
pub const PAUSES: Profile = Profile {
    mix: Mix { count: 40, insert: 10, remove: 5, delete: 30, ..Mix::NONE },
    trouble: Troubles {
        cut: 0,
        split: 0,
        slow: 0,
        loss: 0,
        pause: 20,
        halt: 20,
        ..Troubles::NETWORK
    },
    troubles: (2, 8),
    names: 2,
    span_ms: (4_000, 12_000),
    commands: (40, 120),
    durable_permille: 1_000,
    ..Profile::ALL
};

/// Two groups of two nodes, between which keys move again and again.
pub const MOVES: Profile = Profile {
    nodes: (4, 4),
    commands: (40, 120),
    mix: Mix { copy: 0, whole: 0, pair: 0, ..Mix::ALL },
    trouble: Troubles { assign: 30, halt: 4, pause: 3, ..Troubles::NETWORK },
    troubles: (2, 8),
    span_ms: (2_000, 8_000),
    groups: 2,
    ..Profile::ALL
};

/// Three groups, so that a key may be given to two of them at the same time. Two have a single
/// node.
pub const MOVES_OF_THREE: Profile = Profile { groups: 3, ..MOVES };

/// Moves while nodes lose their data, return to older copies of it, join, and have wrong clocks.
pub const MOVES_AND_LOSSES: Profile =
    Profile { trouble: Troubles { crash: 6, back: 3, join: 3, jump: 3, ..MOVES.trouble }, ..MOVES };

/// Moves while nodes are removed, and come back.
pub const MOVES_AND_AWAY: Profile =
    Profile { trouble: Troubles { away: 10, forget: 4, crash: 2, ..MOVES.trouble }, ..MOVES };

/// The same with three groups, so that whole groups are removed.
pub const MOVES_OF_THREE_AND_AWAY: Profile = Profile { groups: 3, ..MOVES_AND_AWAY };

/// Commands that clients repeat, and a stream with readers, under the faults of [`TYPES`].
pub const DELIVERY: Profile = Profile {
    mix: Mix { is_delivery: true, ..Mix::NONE },
    commands: (40, 120),
    troubles: (1, 6),
    ..TYPES
};

/// The same on nodes that are removed and come back.
pub const DELIVERY_AND_AWAY: Profile = Profile { trouble: TYPES_AWAY.trouble, ..DELIVERY };

/// The same while the keys move.
pub const DELIVERY_AND_MOVES: Profile = Profile { mix: DELIVERY.mix, ..MOVES };

/// Counts and members that are written and deleted on all sides of long absences.
pub const ABSENCES: Profile = Profile {
    mix: Mix { count: 25, insert: 20, remove: 20, delete: 30, whole: 1, copy: 0, ..Mix::NONE },
    trouble: Troubles {
        absent: 40,
        cut: 1,
        split: 1,
        halt: 4,
        crash: 1,
        join: 1,
        pause: 2,
        ..Troubles::NETWORK
    },
    troubles: (1, 4),
    span_ms: (12_000, 24_000),
    commands: (80, 200),
    ttl_max_ms: 0,
    durable_permille: 600,
    ..Profile::ALL
};

/// The same in two groups, between which keys move.
pub const ABSENCES_AND_MOVES: Profile = Profile {
    nodes: (4, 4),
    mix: Mix { whole: 0, ..ABSENCES.mix },
    trouble: Troubles { assign: 40, crash: 0, join: 0, ..ABSENCES.trouble },
    troubles: (2, 6),
    groups: 2,
    ..ABSENCES
};

/// The same with absent nodes that an operator removes.
pub const ABSENCES_AND_REMOVALS: Profile = Profile {
    trouble: Troubles { forget: 40, crash: 0, join: 0, ..ABSENCES.trouble },
    troubles: (2, 4),
    ..ABSENCES
};

/// The same while the nodes of a side keep restarting and joining.
pub const ABSENCES_AND_RESTARTS: Profile = Profile {
    nodes: (3, 4),
    trouble: Troubles { halt: 40, crash: 30, join: 8, ..ABSENCES.trouble },
    troubles: (4, 8),
    span_ms: (20_000, 32_000),
    durable_permille: 900,
    ..ABSENCES
};

/// The commands of [`TYPES`] during long absences.
pub const ABSENCES_OF_TYPES: Profile = Profile { mix: TYPES.mix, commands: (40, 80), ..ABSENCES };

/// Nodes in several regions, whose links are often cut.
pub const REGIONS: Profile = Profile {
    has_regions: true,
    trouble: Troubles { cut: 40, pause: 3, ..Troubles::ALL },
    troubles: (1, 5),
    span_ms: (3_000, 8_000),
    ..Profile::ALL
};

/// The same while keys move.
pub const REGIONS_AND_MOVES: Profile =
    Profile { has_regions: true, trouble: Troubles { cut: 30, ..MOVES.trouble }, ..MOVES };
