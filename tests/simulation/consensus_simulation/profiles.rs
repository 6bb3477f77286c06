//! Profiles of simulated runs, from which plans are generated.

use crate::consensus_simulation::changes;
use crate::consensus_simulation::clocks;
use crate::consensus_simulation::node::START_UNIX_MS;
use crate::consensus_simulation::plan::{Asked, Do, Fault, Plan, Setting, Step};
use crate::random::Random;
use headcount_paxos::operation::{AddWithin, DeadlineChange, ExpireIf, Operation, SetIf};
use headcount_paxos::register::Value;

/// The relative weight of each kind of fault.
#[derive(Clone, Copy, Debug)]
pub struct Troubles {
    pub cut: u32,
    pub isolate: u32,
    pub end: u32,
    pub end_owner: u32,
    pub disk: u32,
    pub pause: u32,
    pub jump: u32,
    pub wipe: u32,
}

#[derive(Clone, Copy, Debug)]
pub struct Profile {
    pub voters: usize,
    /// Number of nodes that do not vote at first.
    pub spares: usize,
    pub read: usize,
    pub write: usize,
    pub lease_ms: [u64; 3],
    pub delay_ms: u64,
    pub disk_ms: u64,
    pub lost_permille: u32,
    /// Range of the number of operations, both ends included.
    pub asked: (u64, u64),
    /// Range of the number of faults.
    pub troubles: (u64, u64),
    /// Range of the number of membership changes that operators request.
    pub changes: (u64, u64),
    pub trouble: Troubles,
    /// Number of operations in a thousand that the receiving node may not forward.
    pub stays_permille: u32,
    /// Number of writes in a thousand that have an idempotency token.
    pub token_permille: u32,
    /// Number of operations in a thousand that are reads.
    pub read_permille: u32,
    /// Number of disk faults in a thousand in which the disk is full.
    pub full_permille: u32,
    pub span_ms: u64,
    /// Number of times that the clock of one node is wrong for a while, while all others are right.
    /// With 0, clocks jump at random.
    pub wrong_clocks: u64,
    /// Number of writes in a thousand that give their key a time to live.
    pub expiry_permille: u32,
}

const NETWORK: Troubles =
    Troubles { cut: 10, isolate: 6, end: 4, end_owner: 3, disk: 0, pause: 3, jump: 3, wipe: 0 };

/// A mix of all operations and most faults.
pub const THREE: Profile = Profile {
    voters: 3,
    spares: 0,
    read: 2,
    write: 2,
    lease_ms: [0, 150, 700],
    delay_ms: 6,
    disk_ms: 4,
    lost_permille: 20,
    asked: (40, 120),
    troubles: (0, 8),
    changes: (0, 0),
    trouble: NETWORK,
    stays_permille: 200,
    token_permille: 500,
    read_permille: 350,
    full_permille: 300,
    span_ms: 3_000,
    wrong_clocks: 0,
    expiry_permille: 0,
};

pub const FIVE: Profile = Profile { voters: 5, read: 3, write: 3, ..THREE };

/// Disks that fail, fill up and lose unsynced writes.
pub const DISKS: Profile = Profile {
    disk_ms: 15,
    troubles: (3, 12),
    trouble: Troubles { cut: 3, isolate: 0, end: 20, disk: 20, pause: 0, ..NETWORK },
    ..THREE
};

/// Every node proposes the operations it receives, so that proposers depose each other.
pub const RIVALS: Profile = Profile { stays_permille: 1_000, lease_ms: [0, 0, 150], ..THREE };

/// Proposers that answer reads under a lease, and that are paused, cut off and killed.
pub const LEASES: Profile = Profile {
    lease_ms: [150, 300, 700],
    read_permille: 600,
    stays_permille: 500,
    troubles: (3, 10),
    trouble: Troubles { isolate: 10, pause: 10, end_owner: 20, ..NETWORK },
    delay_ms: 3,
    disk_ms: 2,
    ..THREE
};

/// Proposers that are killed while they handle operations. All operations have tokens and are
/// retried.
pub const TOKENS: Profile = Profile {
    token_permille: 1_000,
    stays_permille: 0,
    lost_permille: 60,
    troubles: (3, 10),
    trouble: Troubles { end: 10, end_owner: 20, ..NETWORK },
    ..THREE
};

/// The faults of [`TOKENS`] without tokens, so that no write may be retried.
pub const NO_TOKENS: Profile = Profile { token_permille: 0, ..TOKENS };

/// Disks that are full for a long time, in machines that crash.
pub const FULL_DISKS: Profile = Profile {
    disk_ms: 4,
    lost_permille: 60,
    troubles: (8, 16),
    trouble: Troubles { cut: 3, isolate: 3, end: 20, disk: 30, pause: 0, ..NETWORK },
    full_permille: 1_000,
    ..THREE
};

/// A voter that loses its data directory at any time.
pub const WIPED: Profile =
    Profile { troubles: (1, 6), trouble: Troubles { wipe: 25, ..NETWORK }, ..THREE };

pub const FIVE_WIPED: Profile = Profile { voters: 5, read: 3, write: 3, ..WIPED };

/// Membership changes during all other faults. One voter may lose its disk and be replaced.
pub const CHANGES: Profile = Profile {
    spares: 2,
    troubles: (0, 6),
    trouble: Troubles { end: 8, end_owner: 5, disk: 4, wipe: 4, ..NETWORK },
    changes: (3, 12),
    ..THREE
};

/// Quotas and other keys that expire, and tokens, while one clock is wrong now and then.
pub const CLOCKS: Profile = Profile {
    troubles: (0, 4),
    trouble: Troubles { end: 0, end_owner: 0, jump: 0, ..NETWORK },
    token_permille: 700,
    wrong_clocks: 3,
    expiry_permille: 400,
    ..THREE
};

impl Profile {
    pub fn plan(&self, seed: u64) -> Plan {
        let mut random = Random::new(seed, 0);
        let setting = self.setting(&mut random);
        let mut steps = Vec::new();
        for _ in 0..random.between(self.asked.0, self.asked.1) {
            let at_ms = 10 + random.below(self.span_ms);
            steps.push(Step { at_ms, what: self.ask(&setting, at_ms, &mut random) });
        }
        // Maximum number of voters that can lose their disks without losing data that only they
        // had.
        let mut wipes_left = setting.voters - self.read.max(self.write);
        for _ in 0..random.between(self.troubles.0, self.troubles.1) {
            let mut at_ms = random.below(self.span_ms);
            if self.wrong_clocks > 0 {
                at_ms = at_ms.max(clocks::HEARD_MS);
            }
            let fault = self.trouble(&setting, &mut random);
            if matches!(fault, Fault::Wipe { .. }) {
                if wipes_left == 0 {
                    continue;
                }
                wipes_left -= 1;
            }
            steps.push(Step { at_ms, what: Do::Fault(fault) });
            if matches!(fault, Fault::Cut { .. } | Fault::Isolate { .. }) {
                let healed_ms = at_ms + random.between(50, 1_500);
                steps.push(Step { at_ms: healed_ms, what: Do::Fault(Fault::Heal) });
            }
        }
        steps.extend(changes::draw(self, &setting, &steps, seed));
        steps.extend(clocks::draw(self, &setting, seed));
        steps.sort_by_key(|step| step.at_ms);
        Plan { seed, setting, steps }
    }

    fn setting(&self, random: &mut Random) -> Setting {
        Setting {
            voters: self.voters,
            spares: self.spares,
            read: self.read,
            write: self.write,
            lease_ms: random.pick(&self.lease_ms),
            delay_ms: self.delay_ms,
            disk_ms: self.disk_ms,
            lost_permille: self.lost_permille,
            doubled_permille: 50,
            log_bytes_min: random.pick(&[2_000, 20_000, 1 << 30]),
            segment_bytes: random.pick(&[1_000, 100_000]),
            skew_ms: random.pick(&[0, 100]) / if self.wrong_clocks > 0 { 5 } else { 1 },
            keys: random.pick(&[3, 3, 4]),
            patience_ms: random.pick(&[250, 1_000]),
            clocks_are_checked: self.wrong_clocks > 0,
        }
    }

    /// Draws one operation, or now and then several that are sent together.
    fn ask(&self, setting: &Setting, at_ms: u64, random: &mut Random) -> Do {
        let count = random.pick(&[1, 1, 1, 3]);
        let asked = (0..count).map(|_| self.operation(setting, at_ms, random)).collect();
        let node = random.index(setting.nodes());
        Do::Ask { node, stays: random.chance(self.stays_permille), asked }
    }

    fn operation(&self, setting: &Setting, at_ms: u64, random: &mut Random) -> Asked {
        let key = random.index(setting.keys);
        if random.chance(self.read_permille) {
            return Asked { key, operation: Operation::Get, has_token: false, lives_ms: None };
        }
        if key > 0 && self.expiry_permille > 0 && random.chance(self.expiry_permille) {
            return self.expiring(key, random);
        }
        let text = |random: &mut Random| Value::from(random.below(1_000).to_string().as_bytes());
        // The first key is only incremented.
        let kind = if key == 0 { 0 } else { random.below(12) };
        let operation = match kind {
            0..4 => Operation::Add { by: 1 },
            4 | 5 => Operation::AddWithin(AddWithin {
                by: 1 + random.below(3) as i64,
                lower: 0,
                upper: 5,
                saturates: random.chance(300),
                deadline: DeadlineChange::Keep,
                only_without_deadline: false,
            }),
            6 => Operation::Set {
                value: text(random),
                condition: [SetIf::Always, SetIf::Missing, SetIf::Present][random.index(3)].clone(),
                returns_old: random.chance(300),
                deadline: DeadlineChange::Clear,
            },
            7 | 8 => Operation::Append { value: text(random) },
            9 => Operation::Del,
            10 => Operation::GetDel,
            _ => Operation::Expire {
                at_ms: START_UNIX_MS + at_ms + random.below(600),
                condition: ExpireIf::Always,
            },
        };
        Asked { key, operation, has_token: random.chance(self.token_permille), lives_ms: None }
    }

    /// Draws an operation that gives the key a time to live: SET … PX, INCREX … PX ENX or PEXPIRE.
    /// The receiving node computes the deadline.
    fn expiring(&self, key: usize, random: &mut Random) -> Asked {
        let operation = match random.below(3) {
            0 => Operation::Set {
                value: Value::from(random.below(1_000).to_string().as_bytes()),
                condition: SetIf::Always,
                returns_old: false,
                deadline: DeadlineChange::Keep,
            },
            1 => Operation::AddWithin(AddWithin {
                by: 1,
                lower: 0,
                upper: 5,
                saturates: false,
                deadline: DeadlineChange::Keep,
                only_without_deadline: true,
            }),
            _ => Operation::Expire { at_ms: 0, condition: ExpireIf::Always },
        };
        let lives_ms = Some(random.between(500, 1_500));
        Asked { key, operation, has_token: random.chance(self.token_permille), lives_ms }
    }

    fn trouble(&self, setting: &Setting, random: &mut Random) -> Fault {
        let Troubles { cut, isolate, end, end_owner, disk, pause, jump, wipe } = self.trouble;
        let node = random.index(setting.nodes());
        let to = (node + 1 + random.index(setting.nodes() - 1)) % setting.nodes();
        let longest_ms = random.pick(&[20, 900]);
        let for_ms = random.between(1, longest_ms);
        match random.weighted(&[cut, isolate, end, end_owner, disk, pause, jump, wipe]) {
            0 => Fault::Cut { from: node, to },
            1 => Fault::Isolate { node },
            2 => {
                let (changes, with_machine) =
                    (random.pick(&[0, 1, 2, 3, 5, 9]), random.chance(700));
                Fault::End { node, changes, with_machine, for_ms }
            }
            3 => Fault::EndOwner { for_ms },
            4 => Fault::Disk {
                node,
                fail_permille: random.pick(&[0, 50, 300]),
                room_bytes: random.chance(self.full_permille).then(|| random.index(3_000)),
                for_ms,
            },
            5 => Fault::Pause { node, for_ms: random.between(20, 1_200) },
            6 => {
                let most_ms = random.pick(&[50, 300, 300, 10_000]);
                let by_ms = random.below(2 * most_ms) as i64 - most_ms as i64;
                Fault::Jump { node, by_ms }
            }
            _ => Fault::Wipe { node, for_ms, is_early: false },
        }
    }
}
