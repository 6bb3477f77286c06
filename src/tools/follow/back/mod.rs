//! `headcount follow --back`: keeps Redis or Valkey up to date from Headcount, by ordinary
//! commands.
//!
//! First all keys are compared, and what differs is written. Then every key that changes in
//! Headcount is written as a whole. A key that changes faster than it can be written is written
//! with its latest value only. After each interruption all keys are compared again, so nothing has
//! to be remembered.

mod changed_keys;
mod full_pass;
mod key_reader;
mod own_slots;
mod redis_writer;

use super::checkpoint;
use super::error::FollowError;
use super::left_out::LeftOut;
use super::until_signal::until_stopped;
use crate::cli::MigrateOptions;
use crate::remote::{self, RemoteError, ask, call, databases, grouped, keys, libraries};
use crate::transfer::{CHECKPOINT_PREFIX, is_checkpoint};
use changed_keys::{ChangeTracker, KeyName};
use full_pass::{FullPass, ServerPair};
use headcount_client::Reply;
use headcount_rdb::read_functions;
use headcount_resp::info_text::field;
use key_reader::{KeyRead, read_keys};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::thread;
use std::time::{Duration, Instant};

/// First and longest time between two attempts to reach the servers.
const RETRY: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// Time in which changes are collected, so that a counter is not written for each increment.
const PACE: Duration = Duration::from_millis(50);
/// Interval at which the state is shown and function libraries are compared.
const REPORT: Duration = Duration::from_secs(10);
/// Number of changed keys that are written at once.
const AT_ONCE: usize = 500;
/// Maximum rate in bytes per second at which a large key is written that changes all the time.
const KEY_BYTES_PER_S: f64 = 1e6;
/// Time within which another `headcount follow` would apply a change.
const CIRCLE: Duration = Duration::from_secs(1);

/// Runs `headcount follow --back` until it is interrupted.
///
/// # Errors
/// Fails if a server cannot be reached at first, if going on would destroy data, or if Redis has
/// refused anything.
pub fn back(options: &MigrateOptions) -> Result<(), FollowError> {
    until_stopped(options, run)
}

fn run(options: &MigrateOptions, left_out: &LeftOut) -> Result<Infallible, FollowError> {
    let redis = &options.source.target;
    eprintln!(
        "Copying Headcount's changes to {redis}. What other clients write there is overwritten"
    );
    let (mut has_begun, mut pause, mut reported) = (false, RETRY, String::new());
    loop {
        let mut is_in_step = false;
        let begun = BackSession::begin(options, left_out, !has_begun);
        has_begun |= begun.is_ok();
        let Err(error) = begun.and_then(|mut session| {
            let ended = session.run();
            is_in_step = session.is_in_step;
            ended
        });
        let is_temporary = match &error {
            FollowError::Remote(RemoteError::Loading(_)) => true,
            FollowError::Remote(_) | FollowError::NotWritten { .. } => has_begun,
            _ => false,
        };
        if !is_temporary {
            return Err(error);
        }
        if is_in_step {
            (pause, reported) = (RETRY, String::new());
        }
        let reason = error.to_string();
        if reported != reason {
            eprintln!("Interrupted: {reason}. Trying again");
            reported = reason;
        }
        thread::sleep(pause);
        pause = (2 * pause).min(RETRY_MAX);
    }
}

/// One connection to each server, and the work on them until one breaks.
struct BackSession<'o> {
    options: &'o MigrateOptions,
    tracker: ChangeTracker,
    servers: ServerPair<'o>,
    /// The comparison of all keys, while it runs.
    pass: Option<FullPass>,
    is_in_step: bool,
    /// The source code of the function libraries that were written.
    libraries: Vec<Vec<u8>>,
}

impl<'o> BackSession<'o> {
    fn begin(
        options: &'o MigrateOptions,
        left_out: &LeftOut,
        is_first: bool,
    ) -> Result<BackSession<'o>, FollowError> {
        // Checkpoints are tracked too, because one changes if another `follow` copies forwards.
        let (prefix, checkpoints) = (options.map.prefix.as_slice(), CHECKPOINT_PREFIX.as_bytes());
        let is_covered = checkpoints.starts_with(prefix);
        let prefixes: &[&[u8]] = match prefix {
            [] => &[],
            _ if is_covered => &[prefix],
            _ if prefix.starts_with(checkpoints) => &[checkpoints],
            _ => &[prefix, checkpoints],
        };
        let tracker = ChangeTracker::begin(&options.target, prefixes)?;
        let mut servers = ServerPair::connect(options, left_out.clone())?;
        if is_first {
            servers.report_limits()?;
        }
        let (pass, libraries) = (None, Vec::new());
        let mut session =
            BackSession { options, tracker, servers, pass, is_in_step: false, libraries };
        session.refuse_circle()?;
        session.servers.refuse_lost_data()?;
        session.pass = Some(FullPass::begin(&mut session.servers)?);
        Ok(session)
    }

    fn run(&mut self) -> Result<Infallible, FollowError> {
        self.write_libraries()?;
        let mut reported = Instant::now();
        loop {
            self.tracker.check()?;
            let begun = Instant::now();
            // A running comparison is not started again, or it might never end.
            if self.pass.is_none() && self.tracker.queue.lock().take_everything() {
                self.pass = Some(FullPass::begin(&mut self.servers)?);
            }
            if let Some(pass) = self.pass.take() {
                self.pass = pass.step(&mut self.servers)?;
            }
            let is_behind = self.write_changes()? == AT_ONCE || self.pass.is_some();
            self.requeue_refused();
            if !is_behind && self.tracker.queue.lock().len() == 0 {
                self.servers.redis.left_out.note_applied_until(begun);
            }
            if !is_behind && !self.is_in_step {
                self.is_in_step = true;
                let (redis, written) = (&self.options.source.target, self.servers.redis.written);
                eprintln!("In step with {redis}: {} had to be written", keys(written));
            }
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                self.write_libraries()?;
                if self.servers.refresh_slots()? {
                    self.tracker.queue.lock().record_everything();
                }
                self.report();
            }
            if !is_behind {
                thread::sleep(PACE.saturating_sub(begun.elapsed()));
            }
        }
    }

    fn report(&self) {
        if let Some(pass) = &self.pass {
            eprintln!("{} compared", keys(pass.compared()));
        }
        let written = grouped(self.servers.redis.written);
        let waiting = self.tracker.queue.lock().len();
        let suffix = self.servers.redis.left_out.suffix();
        eprintln!("{written} changes applied, {} waiting{suffix}", keys(waiting as u64));
    }

    /// Writes the first keys that have changed, and returns their number.
    fn write_changes(&mut self) -> Result<usize, FollowError> {
        let names = self.tracker.queue.lock().take(AT_ONCE, Instant::now());
        if names.is_empty() {
            return Ok(0);
        }
        for name in names.iter().filter(|name| is_checkpoint(name)) {
            if self.is_followed(name)? {
                return Err(FollowError::Circle(self.options.source.target.clone()));
            }
        }
        // The names do not say in which database the keys are.
        let ServerPair { headcount, redis_databases, map, .. } = &mut self.servers;
        let mut all: BTreeSet<u64> = databases(headcount)?.into_iter().collect();
        all.extend(redis_databases.iter().map(|db| map.database(*db)));
        for to in all {
            self.write_database(to, &names)?;
        }
        Ok(names.len())
    }

    /// Copies keys from one of Headcount's databases to Redis, and deletes those that it lacks.
    fn write_database(&mut self, to: u64, names: &[KeyName]) -> Result<(), FollowError> {
        let Some((own, theirs)) = self.servers.select(to, names.iter().map(|name| &**name))? else {
            return Ok(());
        };
        let (servers, queue) = (&mut self.servers, &self.tracker.queue);
        let (redis, mut missing) = (&mut servers.redis, Vec::new());
        read_keys(&mut servers.headcount, &own, |first, found| {
            let names = own.iter().zip(&theirs).skip(first);
            for ((own, name), found) in names.zip(found) {
                match found {
                    KeyRead::Missing => missing.push(name.clone()),
                    KeyRead::Limit => {
                        redis.leave_out_limit();
                        missing.push(name.clone());
                    }
                    KeyRead::Changing => {}
                    KeyRead::Found(header, value) => {
                        let bytes = redis.put(name, &value, header.expires_at_ms)?;
                        let pause = Duration::from_secs_f64(bytes as f64 / KEY_BYTES_PER_S);
                        if pause > PACE {
                            queue.lock().cool_down(&own[..].into(), Instant::now() + pause);
                        }
                    }
                }
            }
            Ok::<(), FollowError>(())
        })?;
        redis.delete(&missing)
    }

    /// Queues the keys again that Redis has refused to RESTORE.
    fn requeue_refused(&mut self) {
        let names = std::mem::take(&mut self.servers.redis.again);
        let mut queue = self.tracker.queue.lock();
        names.iter().for_each(|name| queue.record(&self.options.map.name(name)));
    }

    /// Writes the function libraries that have changed. None is deleted, because Headcount may have
    /// refused one when it was moved.
    fn write_libraries(&mut self) -> Result<(), FollowError> {
        let ServerPair { headcount, redis, .. } = &mut self.servers;
        let libraries = match libraries(headcount) {
            Err(RemoteError::Refused(_)) => return Ok(()),
            libraries => libraries?,
        };
        // This also keeps the connection from being closed for idleness.
        let payload = ask(&mut redis.client, &[b"FUNCTION", b"DUMP"])?;
        if libraries == self.libraries {
            return Ok(());
        }
        match payload {
            Reply::Bulk(payload) => {
                let known = read_functions(&payload).unwrap_or_default();
                for code in libraries.iter().filter(|code| !known.contains(code)) {
                    redis.load_library(code)?;
                }
            }
            _ => redis.refuse("it has no functions"),
        }
        self.libraries = libraries;
        Ok(())
    }

    /// Fails if `headcount follow` runs in the opposite direction. Redis sends published messages
    /// to its replicas too, so a message advances the checkpoint of a running `follow`.
    fn refuse_circle(&mut self) -> Result<(), FollowError> {
        let (source, map) = (&self.options.source.target, &self.options.map);
        let key = checkpoint::key_of(source, map);
        if !self.is_followed(&key)? {
            return Ok(());
        }
        let ServerPair { headcount, redis, .. } = &mut self.servers;
        let before = call(headcount, &[b"GET", &key])?;
        ask(&mut redis.client, &[b"PUBLISH", CHECKPOINT_PREFIX.as_bytes(), b"Is anybody there?"])?;
        let begun = Instant::now();
        while begun.elapsed() < CIRCLE {
            thread::sleep(PACE);
            if call(headcount, &[b"GET", &key])? != before {
                return Err(FollowError::Circle(source.clone()));
            }
        }
        Ok(())
    }

    /// Whether a key contains the checkpoint of a `headcount follow` from this Redis.
    fn is_followed(&mut self, key: &[u8]) -> Result<bool, FollowError> {
        let headcount = &mut self.servers.headcount;
        remote::select(headcount, 0)?;
        let Reply::Bulk(position) = ask(headcount, &[b"GET", key])? else { return Ok(false) };
        let position = String::from_utf8_lossy(&position);
        let named = format!("{CHECKPOINT_PREFIX}{}", self.options.source.target);
        // Redis gets a new id when its first replica connects, so it is not kept here.
        let info = remote::info(&mut self.servers.redis.client, "replication")?.unwrap_or_default();
        Ok(match field(&info, "master_replid") {
            "" => key.starts_with(named.as_bytes()),
            id => position.contains(id),
        })
    }
}
