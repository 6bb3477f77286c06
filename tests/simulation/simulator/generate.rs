//! Generates random commands.

use super::clients::MEMBERS;
use super::keys::{HASH_PLACES, NAMED, PAIR_PLACES, Place, TYPED_PLACES, Use, place_of, use_of};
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
    typed: Vec<Place>,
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
        let is_in_mix = |place: &Place| match mix.only {
            Some(only) => use_of(*place) == only,
            None => !matches!(use_of(*place), Use::Members | Use::Entries | Use::Limits),
        };
        let mut typed: Vec<Place> = TYPED_PLACES.filter(is_in_mix).collect();
        while mix.typed > 0 && typed.len() > TYPED_IN_USE {
            typed.remove(random.index(typed.len()));
        }
        Commands { mix, names: all, typed, ttl_max_ms }
    }

    pub fn draw(&self, random: &mut Random) -> Command {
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
            let (place, dice) = (random.pick(&self.typed), random.next());
            return Command::Typed { place, dice, ttl_max_ms: self.ttl_max_ms };
        }
        if matches!(sort, 0 | 1 | 3 | 4 | 5) && random.chance(150) {
            let place = random.pick(&HASH_PLACES);
            return self.of_hash(random, sort, place);
        }
        // None of the keys in use fits this kind of command.
        let Some(place) = self.place(random, sort) else { return Command::CountPair };
        match sort {
            0 => self.count(random, place),
            1 => self.set(random, place),
            2 => self.insert(random, place),
            3 if random.chance(300) => Command::Pop { place, pick: random.below(8) as u8 },
            3 => Command::Remove { place, member: random.below(u64::from(MEMBERS)) as u8 },
            4 => self.expire(random, place),
            5 => Command::Delete { place },
            6 => self.copy(random, place),
            7 => self.whole(random),
            _ => self.pair(random),
        }
    }

    /// Draws a key that suits this kind of command.
    fn place(&self, random: &mut Random, sort: usize) -> Option<Place> {
        let fits = |place: Place| match sort {
            0 => !matches!(use_of(place), Use::Set),
            1 => !matches!(use_of(place), Use::Set),
            2 | 3 => matches!(use_of(place), Use::Set | Use::Mixed),
            _ => true,
        };
        let names: Vec<usize> =
            self.names.iter().copied().filter(|name| fits(place_of(0, *name))).collect();
        if names.is_empty() {
            return None;
        }
        let db = u16::from(random.chance(250));
        Some(place_of(db, random.pick(&names)))
    }

    fn count(&self, random: &mut Random, place: Place) -> Command {
        let down = random.chance(300);
        match use_of(place) {
            Use::Number if random.chance(500) => Command::CountFloat { place, down },
            _ if random.chance(30) => Command::CountZero { place },
            _ => Command::Count { place, down },
        }
    }

    fn set(&self, random: &mut Random, place: Place) -> Command {
        let texts: &[&str] = match use_of(place) {
            Use::Counter | Use::Number => &["7", "-100", "0", "1000"],
            _ => &["7", "text", "word", "-3"],
        };
        if !matches!(use_of(place), Use::Counter | Use::Number) && random.chance(300) {
            return Command::Append { place };
        }
        let ends = match random.below(10) {
            0..5 => Deadline::Clear,
            5..8 => Deadline::Keep,
            _ => Deadline::At(self.ttl(random)),
        };
        Command::Set { place, text: random.pick(texts), ends }
    }

    fn of_hash(&self, random: &mut Random, sort: usize, place: Place) -> Command {
        match sort {
            0 if random.chance(300) => Command::CountFloat { place, down: random.chance(300) },
            0 => self.count(random, place),
            1 => {
                let text = random.pick(&["7", "-100", "0", "1000"]);
                Command::Set { place, text, ends: Deadline::Keep }
            }
            3 => Command::Remove { place, member: 0 },
            4 => self.expire(random, place),
            _ => Command::Delete { place },
        }
    }

    fn insert(&self, random: &mut Random, place: Place) -> Command {
        if random.chance(200) {
            let in_ms = random.chance(700).then(|| self.ttl(random));
            let member = random.below(u64::from(MEMBERS)) as u8;
            return Command::ExpireMember { place, member, in_ms };
        }
        let ends = match random.below(10) {
            0..5 => MemberTtl::Keep,
            5..8 => MemberTtl::In(Some(self.ttl(random))),
            8 => MemberTtl::In(None),
            _ => MemberTtl::IfNew(self.ttl(random)),
        };
        Command::Insert { place, members: mask(random), ends }
    }

    fn expire(&self, random: &mut Random, place: Place) -> Command {
        Command::Expire { place, in_ms: random.chance(800).then(|| self.ttl(random)) }
    }

    /// Copies only between keys with the same use, so that each keeps the values it is meant for.
    fn copy(&self, random: &mut Random, place: Place) -> Command {
        if use_of(place) == Use::Set && random.chance(400) {
            return Command::Store { place, members: mask(random) };
        }
        let others = (0..2u16).flat_map(|db| self.names.iter().map(move |n| place_of(db, *n)));
        let others: Vec<Place> =
            others.filter(|other| *other != place && use_of(*other) == use_of(place)).collect();
        let to = random.pick(&others);
        match random.chance(500) {
            true => Command::Copy { from: place, to },
            false => Command::Rename { from: place, to },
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
            touched => Command::TouchPair { place: PAIR_PLACES[touched as usize % 2] },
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
