//! `headcount compare`: finds keys that differ between two servers while both are written to.

mod field_expiry;

use crate::cli::{KeyMap, MigrateOptions};
use crate::remote::{
    self, AllKeys, CommandBatch, KeyPage, Pages, RemoteError, ask_each, call, grouped, keys, shown,
};
use crate::transfer::{digests, is_checkpoint};
use field_expiry::HashPair;
use headcount_client::{Client, Reply};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::panic::resume_unwind;
use std::thread;
use std::time::Duration;

/// Number of times that a difference is looked at again, because a change may be on its way.
const LOOKS: usize = 5;
const PAUSE: Duration = Duration::from_secs(1);
/// Number of keys that are listed.
const LISTED: usize = 20;
/// Number of random keys that are asked for at once.
const DRAWN_AT_ONCE: u64 = 500;
/// Number of differences after which no more are looked for, because each takes memory.
const DIFFERENCES_MAX: usize = 1_000_000;

/// Why a comparison has failed. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum CompareError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("{} different", keys(*.0))]
    Different(u64),
}

/// How a key differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    Missing,
    Extra,
    Value,
}

/// Runs `headcount compare`.
///
/// # Errors
/// Fails if keys differ, or if a server cannot be asked.
pub fn compare(options: &MigrateOptions) -> Result<(), CompareError> {
    let mut comparison = ServerComparison {
        source: remote::connect_redis(&options.source)?,
        target: remote::connect(&options.target)?,
        map: &options.map,
        compared: BTreeMap::new(),
        limits: 0,
        is_first_look: true,
    };
    let mut suspects = BTreeMap::new();
    if let Some(count) = options.sample {
        for KeyPage { db, names } in sample(&mut comparison.source, count)? {
            comparison.look(db, &names, &mut suspects)?;
        }
    } else {
        let mut pages = Pages::of(&mut comparison.source)?;
        while suspects.len() < DIFFERENCES_MAX
            && let Some(KeyPage { db, names }) = pages.next(&mut comparison.source)?
        {
            comparison.look(db, &names, &mut suspects)?;
        }
        comparison.look_for_extra(AllKeys::connect(&options.target)?, &mut suspects)?;
        if suspects.len() >= DIFFERENCES_MAX {
            let found = grouped(suspects.len() as u64);
            eprintln!("Stopped after {found} differences; the other keys are not compared");
        }
    }
    comparison.is_first_look = false;
    for _ in 0..LOOKS {
        if suspects.is_empty() {
            break;
        }
        thread::sleep(PAUSE);
        let mut by_db: BTreeMap<u64, Vec<Vec<u8>>> = BTreeMap::new();
        for (db, name) in std::mem::take(&mut suspects).into_keys() {
            by_db.entry(db).or_default().push(name);
        }
        for (db, names) in by_db {
            for names in names.chunks(500) {
                comparison.look(db, names, &mut suspects)?;
            }
        }
    }
    report(&comparison, &suspects);
    match suspects.len() as u64 {
        0 => Ok(()),
        count => Err(CompareError::Different(count)),
    }
}

/// Keys that differ, with the type of each.
type Suspects = BTreeMap<(u64, Vec<u8>), (Difference, String)>;

struct ServerComparison<'o> {
    source: Client,
    target: Client,
    map: &'o KeyMap,
    /// Number of keys of the source by type; counted at the first look.
    compared: BTreeMap<String, u64>,
    /// Number of limits in Headcount. Redis has no such type, so they are no difference.
    limits: u64,
    is_first_look: bool,
}

impl ServerComparison<'_> {
    /// Selects a database of the source and the one that belongs to it. Returns whether the source
    /// and the target have them.
    fn select(&mut self, db: u64) -> Result<(bool, bool), CompareError> {
        let is_here = remote::select(&mut self.source, db)?;
        Ok((is_here, remote::select(&mut self.target, self.map.database(db))?))
    }

    fn look(
        &mut self,
        db: u64,
        names: &[Vec<u8>],
        suspects: &mut Suspects,
    ) -> Result<(), CompareError> {
        let (is_here, is_there) = self.select(db)?;
        let names: Vec<Vec<u8>> =
            names.iter().filter(|name| self.map.takes(name)).cloned().collect();
        let mapped: Vec<Vec<u8>> =
            names.iter().map(|name| self.map.name(name).into_owned()).collect();
        let (source, target) = (&mut self.source, &mut self.target);
        // A database that does not exist is like an empty one.
        let read = |runner: &mut Client, exists: bool, names: &[Vec<u8>]| match exists {
            true => digests(runner, names),
            false => Ok(vec![None; names.len()]),
        };
        let (here, there) = thread::scope(|scope| {
            let there = scope.spawn(|| read(target, is_there, &mapped));
            let here = read(source, is_here, &names);
            (here, there.join().unwrap_or_else(|panic| resume_unwind(panic)))
        });
        let (here, there) = (here?, there?);
        let mut hashes = Vec::new();
        for (((name, mapped), here), there) in names.iter().zip(&mapped).zip(here).zip(there) {
            let kind = here.as_ref().or(there.as_ref()).map(|content| content.kind.clone());
            let Some(kind) = kind else { continue };
            if self.is_first_look && here.is_some() {
                *self.compared.entry(kind.clone()).or_default() += 1;
            }
            let difference = match (&here, &there) {
                (Some(here), Some(there)) if !here.is_like(there) => Difference::Value,
                (Some(here), Some(_)) if here.fields > 0 => {
                    hashes.push(HashPair {
                        in_source: name,
                        in_target: mapped,
                        fields: here.fields,
                    });
                    continue;
                }
                (Some(_), None) => Difference::Missing,
                (None, Some(_)) if kind == "limit" => {
                    self.limits += 1;
                    continue;
                }
                (None, Some(_)) => Difference::Extra,
                _ => continue,
            };
            suspects.insert((db, name.clone()), (difference, kind));
        }
        for name in field_expiry::differing(&mut self.source, &mut self.target, &hashes)? {
            suspects.insert((db, name.to_vec()), (Difference::Value, "hash".to_owned()));
        }
        Ok(())
    }

    /// Looks for keys that only the target has, in the databases that belong to the source.
    fn look_for_extra(
        &mut self,
        mut all: AllKeys,
        suspects: &mut Suspects,
    ) -> Result<(), CompareError> {
        while suspects.len() < DIFFERENCES_MAX
            && let Some((KeyPage { db: to, names }, _)) = all.next_page()?
        {
            let Some(db) = self.map.source_database(to) else { continue };
            let names = names.iter().filter(|name| !is_checkpoint(name));
            let names: Vec<Vec<u8>> =
                names.filter_map(|name| Some(self.map.source_name(name)?.to_vec())).collect();
            let (is_here, _) = self.select(db)?;

            let replies = match is_here {
                true => ask_each(&mut self.source, b"EXISTS", &names)?,
                false => vec![Reply::Integer(0); names.len()],
            };
            let extra = names.iter().zip(replies).filter(|(_, reply)| *reply == Reply::Integer(0));
            let extra: Vec<Vec<u8>> = extra.map(|(name, _)| name.clone()).collect();
            self.look(db, &extra, suspects)?;
        }
        Ok(())
    }
}

/// Draws keys at random. One may be drawn several times.
fn sample(source: &mut Client, count: u64) -> Result<Vec<KeyPage>, CompareError> {
    let mut drawn = Vec::new();
    for db in remote::databases(source)? {
        call(source, &[b"SELECT", db.to_string().as_bytes()])?;
        let (mut names, mut left) = (BTreeSet::new(), count);
        while left > 0 {
            let page = left.min(DRAWN_AT_ONCE);
            left -= page;
            let ask = CommandBatch::from_iter((0..page).map(|_| [&b"RANDOMKEY"[..]]));
            names.extend(remote::bulk_strings(ask.run(source)?));
        }
        drawn.push(KeyPage { db, names: names.into_iter().collect() });
    }
    Ok(drawn)
}

fn report(comparison: &ServerComparison<'_>, suspects: &Suspects) {
    // Errors of writing are ignored, because the exit code has the result, too.
    let mut out = io::stdout().lock();
    for (kind, count) in &comparison.compared {
        let different = suspects.values().filter(|(_, of)| of == kind).count() as u64;
        let _ = writeln!(out, "{kind:8} {:>12}  {} different", grouped(*count), grouped(different));
    }
    if comparison.limits > 0 {
        let count = grouped(comparison.limits);
        let _ = writeln!(out, "{:8} {count:>12}  not compared: Redis has no such type", "limit");
    }
    for ((db, name), (difference, _)) in suspects.iter().take(LISTED) {
        let what = match difference {
            Difference::Missing => "is missing",
            Difference::Extra => "is only in Headcount",
            Difference::Value => "differs",
        };
        let _ = writeln!(out, "db {db}: {} {what}", shown(name));
    }
    if let Some(more) = (suspects.len() as u64).checked_sub(LISTED as u64).filter(|more| *more > 0)
    {
        let _ = writeln!(out, "and {}", keys(more));
    }
}
