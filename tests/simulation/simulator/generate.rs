//! Generates random commands.

use super::clients::MEMBERS;
use super::keys::{
    HASH_KEY_IDS, KeyId, NAMED, PAIR_KEY_IDS, TYPED_KEY_IDS, Use, key_id_of, use_of,
};
use super::plan::{Command, MemberTtl};
use crate::random::Random;
use headcount_crdt::Deadline;

/// The relative weight of each kind of command.
#[derive(Clone, Copy, Debug)]
pub struct Mix {
    pub count: u32,
    pub set: u32,
    pub insert: u32,
    pub remove: u32,
    pub expire: u32,
    pub delete: u32,
    /// COPY, RENAME and commands such as SUNIONSTORE.
    pub copy: u32,
    /// FLUSHDB, FLUSHALL and SWAPDB.
    pub whole: u32,
    pub pair: u32,
    /// All commands on lists, sorted sets, hashes, bitmaps and HyperLogLogs.
    pub typed: u32,
    /// The only use of the keys of these commands, if they are not mixed. Members, streams and
    /// limits are in no mixture.
    pub only: Option<Use>,
    /// Whether all commands are those of `delivery`.
    pub is_delivery: bool,
}

impl Mix {
    pub const NONE: Mix = Mix {
        count: 0,
        set: 0,
        insert: 0,
        remove: 0,
        expire: 0,
        delete: 0,
        copy: 0,
        whole: 0,
        pair: 0,
        typed: 0,
        only: None,
        is_delivery: false,
    };

    pub const ALL: Mix = Mix {
        count: 30,
        set: 8,
        insert: 20,
        remove: 8,
        expire: 14,
        delete: 8,
        copy: 4,
        whole: 1,
        pair: 5,
        typed: 15,
        ..Mix::NONE
    };
}

/// Draws commands on a few keys.
pub struct Commands {
    mix: Mix,
    names: Vec<usize>,
    typed: Vec<KeyId>,
    /// Maximum time to a deadline, except for deadlines that no run reaches.
    ttl_max_ms: u64,
}

/// Number of keys in use whose types have their own oracle.
const TYPED_IN_USE: usize = 3;
/// A time to live that no run reaches, in milliseconds.
pub const NEVER_REACHED_MS: u64 = 1_000_000_000;

impl Commands {
    /// Chooses the keys in use: `names` in each of databases 0 and 1.
    pub fn new(random: &mut Random, mix: Mix, names: usize, ttl_max_ms: u64) -> Commands {
        let mut all: Vec<usize> = (0..NAMED).collect();
        while all.len() > names {
            all.remove(random.index(all.len()));
        }
        let is_in_mix = |key_id: &KeyId| match mix.only {
            Some(only) => use_of(*key_id) == only,
            None => !matches!(use_of(*key_id), Use::Members | Use::Entries | Use::Limits),
        };
        let mut typed: Vec<KeyId> = TYPED_KEY_IDS.filter(is_in_mix).collect();
        while mix.typed > 0 && typed.len() > TYPED_IN_USE {
            typed.remove(random.index(typed.len()));
        }
        Commands { mix, names: all, typed, ttl_max_ms }
    }

    /// Draws a command. The oracle knows the exact value only of strings and sets without
    /// deadlines, so half of them get none, and none at all does in a mix without EXPIRE.
    pub fn draw(&self, random: &mut Random) -> Command {
        let lasts = |key_id: KeyId| self.mix.expire == 0 || (key_id % NAMED).is_multiple_of(2);
        match self.draw_any(random) {
            Command::Set { key_id, text, ends: Deadline::At(_) } if lasts(key_id) => {
                Command::Set { key_id, text, ends: Deadline::Clear }
            }
            Command::Insert { key_id, members, .. } if lasts(key_id) => {
                Command::Insert { key_id, members, ends: MemberTtl::Keep }
            }
            Command::Expire { key_id, .. } if lasts(key_id) => {
                Command::Expire { key_id, in_ms: None }
            }
            Command::ExpireMember { key_id, member, .. } if lasts(key_id) => {
                Command::ExpireMember { key_id, member, in_ms: None }
            }
            other => other,
        }
    }

    fn draw_any(&self, random: &mut Random) -> Command {
        let mix = &self.mix;
        if mix.is_delivery {
            return Command::Delivery { dice: random.next() };
        }
        let weights = [
            mix.count, mix.set, mix.insert, mix.remove, mix.expire, mix.delete, mix.copy,
            mix.whole, mix.pair, mix.typed,
        ];
        let sort = random.weighted(&weights);
        if sort == weights.len() - 1 {
            let (key_id, dice) = (random.pick(&self.typed), random.next());
            return Command::Typed { key_id, dice, ttl_max_ms: self.ttl_max_ms };
        }
        if matches!(sort, 0 | 1 | 3 | 4 | 5) && random.chance(150) {
            let key_id = random.pick(&HASH_KEY_IDS);
            return self.of_hash(random, sort, key_id);
        }
        // None of the keys in use fits this kind of command.
        let Some(key_id) = self.key_id(random, sort) else { return Command::CountPair };
        match sort {
            0 => self.count(random, key_id),
            1 => self.set(random, key_id),
            2 => self.insert(random, key_id),
            3 if random.chance(300) => Command::Pop { key_id, pick: random.below(8) as u8 },
            3 => Command::Remove { key_id, member: random.below(u64::from(MEMBERS)) as u8 },
            4 => self.expire(random, key_id),
            5 => Command::Delete { key_id },
            6 => self.copy(random, key_id),
            7 => self.whole(random),
            _ => self.pair(random),
        }
    }

    /// Draws a key that suits this kind of command.
    fn key_id(&self, random: &mut Random, sort: usize) -> Option<KeyId> {
        let fits = |key_id: KeyId| match sort {
            0 => !matches!(use_of(key_id), Use::Set),
            1 => !matches!(use_of(key_id), Use::Set),
            2 | 3 => matches!(use_of(key_id), Use::Set | Use::Mixed),
            _ => true,
        };
        let names: Vec<usize> =
            self.names.iter().copied().filter(|name| fits(key_id_of(0, *name))).collect();
        if names.is_empty() {
            return None;
        }
        let db = u16::from(random.chance(250));
        Some(key_id_of(db, random.pick(&names)))
    }

    fn count(&self, random: &mut Random, key_id: KeyId) -> Command {
        let down = random.chance(300);
        match use_of(key_id) {
            Use::Number if random.chance(500) => Command::CountFloat { key_id, down },
            _ if random.chance(30) => Command::CountZero { key_id },
            _ => Command::Count { key_id, down },
        }
    }

    fn set(&self, random: &mut Random, key_id: KeyId) -> Command {
        let texts: &[&str] = match use_of(key_id) {
            Use::Counter | Use::Number => &["7", "-100", "0", "1000"],
            _ => &["7", "text", "word", "-3"],
        };
        if !matches!(use_of(key_id), Use::Counter | Use::Number) && random.chance(300) {
            return Command::Append { key_id };
        }
        let ends = match random.below(10) {
            0..5 => Deadline::Clear,
            5..8 => Deadline::Keep,
            _ => Deadline::At(self.ttl(random)),
        };
        Command::Set { key_id, text: random.pick(texts), ends }
    }

    fn of_hash(&self, random: &mut Random, sort: usize, key_id: KeyId) -> Command {
        match sort {
            0 if random.chance(300) => Command::CountFloat { key_id, down: random.chance(300) },
            0 => self.count(random, key_id),
            1 => {
                let text = random.pick(&["7", "-100", "0", "1000"]);
                Command::Set { key_id, text, ends: Deadline::Keep }
            }
            3 => Command::Remove { key_id, member: 0 },
            4 => self.expire(random, key_id),
            _ => Command::Delete { key_id },
        }
    }

    fn insert(&self, random: &mut Random, key_id: KeyId) -> Command {
        if random.chance(200) {
            let in_ms = random.chance(700).then(|| self.ttl(random));
            let member = random.below(u64::from(MEMBERS)) as u8;
            return Command::ExpireMember { key_id, member, in_ms };
        }
        let ends = match random.below(10) {
            0..5 => MemberTtl::Keep,
            5..8 => MemberTtl::In(Some(self.ttl(random))),
            8 => MemberTtl::In(None),
            _ => MemberTtl::IfNew(self.ttl(random)),
        };
        Command::Insert { key_id, members: mask(random), ends }
    }

    fn expire(&self, random: &mut Random, key_id: KeyId) -> Command {
        Command::Expire { key_id, in_ms: random.chance(800).then(|| self.ttl(random)) }
    }

    /// Copies only between keys with the same use, so that each keeps the values it is meant for.
    fn copy(&self, random: &mut Random, key_id: KeyId) -> Command {
        if use_of(key_id) == Use::Set && random.chance(400) {
            return Command::Store { key_id, members: mask(random) };
        }
        let others = (0..2u16).flat_map(|db| self.names.iter().map(move |n| key_id_of(db, *n)));
        let others: Vec<KeyId> =
            others.filter(|other| *other != key_id && use_of(*other) == use_of(key_id)).collect();
        let to = random.pick(&others);
        match random.chance(500) {
            true => Command::Copy { from: key_id, to },
            false => Command::Rename { from: key_id, to },
        }
    }

    fn whole(&self, random: &mut Random) -> Command {
        match random.below(5) {
            0 => Command::FlushAll,
            1 | 2 => Command::Swap,
            _ => Command::Flush { db: random.below(3) as u16 },
        }
    }

    fn pair(&self, random: &mut Random) -> Command {
        match random.below(14) {
            0..5 => Command::SetPair { number: random.below(1_000) as u32 },
            5..9 => Command::CountPair,
            9 => Command::DeletePair,
            touched => Command::TouchPair { key_id: PAIR_KEY_IDS[touched as usize % 2] },
        }
    }

    fn ttl(&self, random: &mut Random) -> u64 {
        match self.ttl_max_ms == 0 || random.chance(100) {
            true => NEVER_REACHED_MS,
            false => random.between(1, self.ttl_max_ms),
        }
    }
}

/// Draws a mask with one or more members.
fn mask(random: &mut Random) -> u8 {
    let one = 1 << random.below(u64::from(MEMBERS));
    match random.chance(300) {
        true => one | random.below(1 << MEMBERS) as u8,
        false => one,
    }
}
