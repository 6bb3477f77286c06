//! The comparison of all keys by which `headcount follow --back` begins.

use super::key_reader::{KeyRead, read_keys};
use super::own_slots::own_slots;
use super::redis_writer::RedisWriter;
use crate::cli::{KeyMap, MigrateOptions};
use crate::follow::error::FollowError;
use crate::follow::left_out::LeftOut;
use crate::remote::{self, KeyPage, Pages, ask, ask_each, config_value, databases, shown};
use crate::transfer::{KeyDigest, digests, is_checkpoint};
use headcount_base::key_slot;
use headcount_client::{Client, Reply};
use headcount_store::SlotSet;
use std::collections::BTreeSet;

/// Number of keys that show whether Headcount still has its data. SCAN returns keys in the order of
/// their hashes, so the first ones are a random sample.
const SAMPLE: u64 = 10_000;

/// Names in Headcount, and those of the same keys in Redis.
type NamePairs = (Vec<Vec<u8>>, Vec<Vec<u8>>);

/// Connections to both servers, and which keys belong together.
pub(crate) struct ServerPair<'o> {
    pub(crate) headcount: Client,
    pub(crate) redis: RedisWriter,
    pub(crate) map: &'o KeyMap,
    /// Redis's databases that may have keys.
    pub(crate) redis_databases: BTreeSet<u64>,
    /// Slots whose keys this Redis has, if it is a node of a cluster.
    slots: Option<SlotSet>,
}

impl<'o> ServerPair<'o> {
    pub(crate) fn connect(
        options: &'o MigrateOptions,
        left_out: LeftOut,
    ) -> Result<ServerPair<'o>, FollowError> {
        let mut headcount = remote::connect(&options.target)?;
        if !remote::has_all_keys(&mut headcount)? {
            return Err(FollowError::Divided(options.target.target.clone()));
        }
        // Reading all keys must not change which ones are evicted.
        ask(&mut headcount, &[b"CLIENT", b"NO-TOUCH", b"ON"])?;
        let mut redis = RedisWriter::connect(options, left_out)?;
        let slots = own_slots(&mut redis.client, &options.source.target)?;
        let redis_databases = databases(&mut redis.client)?.into_iter().collect();
        Ok(ServerPair { headcount, redis, map: &options.map, redis_databases, slots })
    }

    /// Reports what cannot be copied to Redis.
    pub(crate) fn report_limits(&mut self) -> Result<(), FollowError> {
        let redis = &self.redis.target;
        let prefix = config_value(&mut self.headcount, "linearizable-prefix")?;
        if let Some(prefix) = prefix.filter(|prefix| !prefix.is_empty()) {
            let prefix = shown(&prefix);
            eprintln!("Linearizable keys, which begin with {prefix}, are not written to {redis}");
        }
        Ok(())
    }

    /// Asks again which slots Redis has. Returns whether they have changed.
    pub(crate) fn refresh_slots(&mut self) -> Result<bool, FollowError> {
        if self.slots.is_none() {
            return Ok(false);
        }
        let slots = own_slots(&mut self.redis.client, &self.redis.target)?;
        let has_changed = slots != self.slots;
        self.slots = slots;
        Ok(has_changed)
    }

    /// Selects one of Headcount's databases and its counterpart in Redis. Returns the names that
    /// are copied, or `None` if there are no such databases.
    pub(crate) fn select<'n>(
        &mut self,
        to: u64,
        names: impl Iterator<Item = &'n [u8]>,
    ) -> Result<Option<NamePairs>, FollowError> {
        let Some(from) = self.map.source_database(to) else { return Ok(None) };
        if !remote::select(&mut self.headcount, to)? || !self.redis.select(from)? {
            return Ok(None);
        }
        self.redis_databases.insert(from);

        let is_in =
            |name: &&[u8]| self.slots.as_ref().is_none_or(|slots| slots.contains(key_slot(name)));
        let pair = |name| {
            let there = self.map.source_name(name).filter(is_in)?;
            Some((<[u8]>::to_vec(name), there.to_vec()))
        };
        Ok(Some(names.filter(|name| !is_checkpoint(name)).filter_map(pair).unzip()))
    }

    /// Writes those keys of a page of Headcount that differ.
    fn write_differences(&mut self, page: &KeyPage) -> Result<(), FollowError> {
        let names = page.names.iter().map(Vec::as_slice);
        let Some((own, theirs)) = self.select(page.db, names)? else { return Ok(()) };
        let redis = &mut self.redis;
        read_keys(&mut self.headcount, &own, |first, found| {
            redis.flush()?;
            let names = theirs.get(first..first + found.len()).unwrap_or_default();
            let there = digests(&mut redis.client, names)?;
            for ((name, found), there) in names.iter().zip(found).zip(there) {
                if matches!(found, KeyRead::Limit) {
                    redis.leave_out_limit();
                }
                let KeyRead::Found(header, value) = found else { continue };
                let here = KeyDigest::of(&header.kind, &value, header.ttl_ms);
                // Deadlines of members are not compared, but always written.
                let has_deadlines = value.rdb_elements().any(|it| it.deadline_ms().is_some());
                if has_deadlines || !there.is_some_and(|there| there.is_like(&here)) {
                    redis.put(name, &value, header.expires_at_ms)?;
                }
            }
            Ok::<(), FollowError>(())
        })?;
        redis.flush()
    }

    /// Returns those keys of a page of Redis that Headcount could have and does not have.
    fn extra(&mut self, page: &KeyPage) -> Result<Vec<Vec<u8>>, FollowError> {
        let to = self.map.database(page.db);
        if self.map.source_database(to) != Some(page.db)
            || !remote::select(&mut self.headcount, to)?
        {
            return Ok(Vec::new());
        }
        let names: Vec<&Vec<u8>> = page.names.iter().filter(|name| self.map.takes(name)).collect();
        let own: Vec<_> = names.iter().map(|name| self.map.name(name)).collect();

        let missing = names.into_iter().zip(ask_each(&mut self.headcount, b"EXISTS", &own)?);
        let missing = missing.filter(|(_, reply)| *reply == Reply::Integer(0));
        let missing: Vec<Vec<u8>> = missing.map(|(name, _)| name.clone()).collect();
        self.redis.deletable(&missing)
    }

    /// Fails if Headcount lacks most keys of Redis. It may have restarted without its data, and the
    /// copy in Redis must not be lost, too.
    pub(crate) fn refuse_lost_data(&mut self) -> Result<(), FollowError> {
        let (mut looked, mut missing) = (0, 0);
        let mut pages = Pages::of(&mut self.redis.client)?;
        while looked < SAMPLE
            && let Some(page) = pages.next(&mut self.redis.client)?
        {
            looked += page.names.iter().filter(|name| self.map.takes(name)).count() as u64;
            missing += self.extra(&page)?.len() as u64;
        }
        match 2 * missing > looked {
            true => {
                Err(FollowError::LostData { server: self.redis.target.clone(), missing, looked })
            }
            false => Ok(()),
        }
    }
}

/// A comparison that proceeds page by page, so that changes can be written in between.
pub(crate) struct FullPass {
    pages: Pages,
    /// Whether the pages are Redis's, to find keys that Headcount does not have.
    finds_extra: bool,
    compared: u64,
}

impl FullPass {
    pub(crate) fn begin(servers: &mut ServerPair<'_>) -> Result<FullPass, FollowError> {
        let pages = Pages::of(&mut servers.headcount)?;
        Ok(FullPass { pages, finds_extra: false, compared: 0 })
    }

    /// Number of Headcount's keys that were compared.
    pub(crate) fn compared(&self) -> u64 {
        self.compared
    }

    /// Compares the next page. Returns `None` at the end.
    pub(crate) fn step(
        mut self,
        servers: &mut ServerPair<'_>,
    ) -> Result<Option<FullPass>, FollowError> {
        if self.finds_extra {
            let Some(page) = self.pages.next(&mut servers.redis.client)? else { return Ok(None) };
            let extra = servers.extra(&page)?;
            servers.redis.unlink(&extra)?;
        } else if let Some(page) = self.pages.next(&mut servers.headcount)? {
            self.compared += page.names.len() as u64;
            servers.write_differences(&page)?;
        } else {
            self.pages = Pages::of(&mut servers.redis.client)?;
            self.finds_extra = true;
        }
        Ok(Some(self))
    }
}
