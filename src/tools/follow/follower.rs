//! `headcount follow`: copies the data of a running Redis or Valkey, and then merges its changes.
//!
//! To Headcount the source is one more writer. So `follow` keeps a true copy of the source's data,
//! as a replica does, and hands over what each command has changed in it (`effects`, `edits`). The
//! copy and the stream since then are also on disk (`folder`), so that a restart goes on where the
//! last run has ended. Headcount stores that position together with the changes (`position`).

use super::checkpoint::{Position, Progress, Stored};
use super::error::MigrateError;
use super::external_writes::{Batch, Edits};
use super::full_sync::{Changed, Existing, hand_over, load, write_difference};
use super::left_out::LeftOut;
use super::source::identity::{Identity, recognise};
use super::source::monitor::Observer;
use super::source::replica_link::{Beginning, Source};
use super::spool::rebuild::{rebuild, renew};
use super::spool::segment::Segment;
use super::spool::{Folder, RDB, STREAM};
use super::stream_applier::{Applier, EffectSink, Step};
use super::stream_receiver::{Shared, receive};
use super::transaction_writer::{Handover, Written};
use super::until_signal::until_stopped;
use crate::cli::MigrateOptions;
use crate::import::{Loaded, stream_db};
use crate::remote::{RemoteError, grouped};
use headcount_node::clock::unix_ms;
use headcount_store::allocator::purge;
use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Time between two attempts to reach the source.
const RETRY: Duration = Duration::from_secs(1);
/// Interval at which `follow` checks whether Headcount has all changes.
const LOOK: Duration = Duration::from_millis(50);
/// Interval at which the state is shown.
const REPORT: Duration = Duration::from_secs(10);
/// Fewer missing keys are never taken for a loss of the source's data.
const LOST_MIN: u64 = 10;
/// Interval at which Headcount gets the position if nothing has changed for it. Changes before that
/// are read again after a restart, and old ones are removed at some point.
const NOTE: Duration = Duration::from_secs(1);
/// Time that a step waits for changes.
const WAIT: Duration = Duration::from_millis(50);

/// Why a replica in a Redis Cluster is not copied. Its keys would count twice.
const OF_ANOTHER: &str = "it is a replica in its cluster now. Its keys belong to a master: run a `headcount follow` for that one";

/// Runs `headcount follow` until it is interrupted.
///
/// # Errors
/// Fails if one of the servers refuses what is needed, if the changes since an earlier run are no
/// longer known, or if anything was left out.
pub fn follow(options: &MigrateOptions) -> Result<(), MigrateError> {
    until_stopped(options, run)
}

fn run(options: &MigrateOptions, left_out: &LeftOut) -> Result<Infallible, MigrateError> {
    let mut handover = Handover::connect(options, left_out.clone())?;
    let mut guest = None;
    if handover.stored == Stored::Nothing && !options.again {
        guest = recognise(&Identity::of(&options.source), &mut handover, options)?;
    }
    let folder = Folder::open(options, handover.stored.copy())?;
    left_out.keep_in(folder.left_out_file());
    let mut follower = Follower {
        options,
        handover,
        folder,
        observer: Observer::start(&options.source),
        applier: None,
        guest: guest.unwrap_or_default(),
        renewal: None,
        keeps_all: false,
        complete_until_ms: 0,
        made_after_ms: 0,
        noted: Instant::now(),
    };
    if !options.again {
        follower.resume()?;
    }
    let (mut was_reached, mut said) = (false, String::new());
    loop {
        let position = follower.applier.as_ref().and(follower.folder.end());
        let connected = Source::connect(&options.source, position.as_ref());
        was_reached |= connected.is_ok();
        let followed = connected.and_then(|(source, beginning)| match beginning {
            Beginning::Changes(position) => follower.continue_stream(source, position),
            Beginning::Everything(_) if Identity::of(&options.source).is_cluster_replica => {
                Err(MigrateError::NotReady(OF_ANOTHER.to_owned()))
            }
            Beginning::Everything(position) => follower.copy(source, position),
        });
        let reason = match followed {
            Ok(None) => continue,
            Ok(Some(error)) => error.to_string(),
            Err(MigrateError::Remote(error @ RemoteError::Loading(_))) => error.to_string(),
            Err(MigrateError::Remote(error)) if was_reached => error.to_string(),
            Err(MigrateError::NotReady(reason)) => reason,
            // The disk may have room again later.
            Err(error @ MigrateError::Folder { .. }) if follower.applier.is_some() => {
                error.to_string()
            }
            Err(error) => return Err(error),
        };
        if reason != said {
            eprintln!("Not connected to {}: {reason}", options.source.target);
            said = reason;
        }
        thread::sleep(RETRY);
    }
}

struct Follower<'o> {
    options: &'o MigrateOptions,
    handover: Handover<'o>,
    folder: Folder,
    observer: Observer,
    /// The copy of the source's data; `None` until Headcount has all data for the first time.
    applier: Option<Applier>,
    /// The node id under which Headcount merges what the source writes.
    guest: u32,
    /// Stores the data as of now when its changes take too much room.
    renewal: Option<JoinHandle<Result<(), MigrateError>>>,
    /// Whether old changes stay in the folder, because removing them has failed.
    keeps_all: bool,
    /// The time (Unix ms) up to which the folder had all changes of the source when the last
    /// connection ended.
    complete_until_ms: u64,
    /// A time (Unix ms) before which the source has not made the changes that are not applied yet.
    made_after_ms: u64,
    /// When Headcount last got a position.
    noted: Instant,
}

impl Follower<'_> {
    /// Rebuilds the copy as of the position that Headcount has stored. Without one, everything is
    /// copied.
    fn resume(&mut self) -> Result<(), MigrateError> {
        self.applier = match &self.handover.stored {
            Stored::Nothing => None,
            Stored::Earlier => return Err(MigrateError::Gone(self.folder.path().to_owned())),
            // The first copy was not completed.
            Stored::Progress(progress) if progress.place.segment == 0 => None,
            Stored::Progress(progress) => {
                (self.guest, self.made_after_ms) = (progress.guest, progress.made_after_ms);
                let memory_max_bytes = self.options.memory_max_bytes;
                Some(rebuild(&self.folder, progress, memory_max_bytes)?)
            }
        };
        Ok(())
    }

    /// Continues after changes that are in the folder already.
    fn continue_stream(
        &mut self,
        source: Source,
        position: Position,
    ) -> Result<Option<RemoteError>, MigrateError> {
        eprintln!("Continuing at byte {} of the changes", grouped(position.offset));
        if self.observer.produced_after(position.offset).is_none() {
            // This run has not asked the source yet.
            let written_ms = self.folder.last().and_then(|last| last.written_ms());
            self.observer.begin(written_ms.unwrap_or_default(), &position);
        }
        self.observer.rename(&position.id);
        self.folder.rename_source(&position.id).map_err(|error| self.folder.io_error(error))?;
        let Some(segment) = self.folder.last().cloned() else { return Ok(None) };
        self.follow_stream(source, &segment, |_| Ok(()))
    }

    fn segment(
        &self,
        number: u64,
        source: Option<Position>,
        db: Option<u64>,
    ) -> Result<Arc<Segment>, MigrateError> {
        let path = self.folder.file(number, STREAM);
        let segment = Segment::create(path, number, source, db);
        segment.map(Arc::new).map_err(|error| self.folder.io_error(error))
    }

    /// Receives all data, and brings Headcount to its state. What has changed meanwhile follows.
    fn copy(
        &mut self,
        mut source: Source,
        position: Position,
    ) -> Result<Option<RemoteError>, MigrateError> {
        let begun_ms = unix_ms();
        let before = self.folder.end().and_then(|end| self.observer.produced_after(end.offset));
        let written_ms = self.folder.last().and_then(|last| last.written_ms());
        self.complete_until_ms = before.or(written_ms).unwrap_or_default();
        self.observer.begin(begun_ms, &position);
        eprintln!("Receiving all data of {}", self.options.source.target);
        let arrived = self.folder.path().join("arriving");
        self.receive_data(&mut source, &arrived)?;
        let db = stream_db(&arrived)?;
        if self.applier.is_none() {
            self.folder.start_anew(&position.id).map_err(|error| self.folder.io_error(error))?;
            let data = self.folder.file(1, RDB);
            fs::rename(&arrived, &data).map_err(|error| self.folder.io_error(error))?;
            let segment = self.segment(1, Some(position), Some(db))?;
            self.folder.add(segment.clone());
            return self.follow_stream(source, &segment, |this| this.begin(&data));
        }
        // The difference between the earlier data and the new is a segment of its own.
        let number = self.folder.next_number();
        let segment = self.segment(number + 1, Some(position), Some(db))?;
        let behind = segment.clone();
        self.follow_stream(source, &segment, |this| this.note_difference(&arrived, number, behind))
    }

    fn receive_data(&mut self, source: &mut Source, into: &Path) -> Result<(), MigrateError> {
        let file = File::create(into).map_err(|error| self.folder.io_error(error))?;
        let mut out = BufWriter::with_capacity(1 << 20, file);
        let received = source.receive_data(&mut out);
        let received = received.and_then(|()| out.flush().map_err(MigrateError::Write));
        received.map_err(|error| match error {
            MigrateError::Write(error) => self.folder.io_error(error),
            error => error,
        })
    }

    /// Hands all data over for the first time.
    fn begin(&mut self, data: &Path) -> Result<(), MigrateError> {
        let (copy, loaded) = load(data, &self.options.map, self.options.memory_max_bytes)?;
        eprint!("{}", loaded.report);
        self.handover.left_out.clear();
        self.count_missing(&loaded);
        let mut applier = Applier::new(copy);
        while self.hand_over(&mut applier)? != Written::Done {}
        self.applier = Some(applier);
        purge();
        Ok(())
    }

    fn count_missing(&self, loaded: &Loaded) {
        for (reason, keys) in &loaded.missing {
            self.handover.left_out.at_least(reason, *keys);
        }
    }

    /// Hands all data over. This has to be repeated if Headcount has lost a part meanwhile, or has
    /// executed the last transaction of a `headcount follow` that was killed.
    fn hand_over(&mut self, applier: &mut Applier) -> Result<Written, MigrateError> {
        let stored = self.handover.stored.clone();
        let existing = match &stored {
            Stored::Nothing if self.guest > 0 => Existing::OfGuest,
            Stored::Progress(earlier) => {
                // The guest stays the same. If this copy is interrupted, too, the next one can
                // still delete what the earlier one has written.
                self.guest = earlier.guest;
                match !self.options.again && self.handover.has_other_copy(self.guest)? {
                    true => Existing::OfGuest,
                    false => Existing::Replaced,
                }
            }
            _ => {
                self.guest = rand::random::<u32>().max(1);
                Existing::Replaced
            }
        };
        let written =
            hand_over(&mut self.handover, &mut applier.copy, self.options, self.guest, existing)?;
        if written != Written::Done {
            return Ok(written);
        }
        if let Some(segment) = self.folder.segment(1) {
            applier.begin(segment);
        }
        let progress = self.progress(applier);
        self.handover.write(&Batch::default(), Some(&progress))
    }

    /// Compares the new data with the copy, which has to have everything that had arrived before.
    fn note_difference(
        &mut self,
        data: &Path,
        number: u64,
        behind: Arc<Segment>,
    ) -> Result<(), MigrateError> {
        while self.step(Duration::ZERO)? == Step::Applied {}
        let (mut after, loaded) = load(data, &self.options.map, self.options.memory_max_bytes)?;
        self.count_missing(&loaded);
        let Some(applier) = &mut self.applier else { return Ok(()) };
        let part = self.folder.path().join("difference");
        let segment = Segment::create(part.clone(), number, None, None);
        let segment = segment.map_err(|error| self.folder.io_error(error))?;
        let changed = write_difference(&mut applier.copy, &mut after, &segment)?;
        if changed.missing > changed.looked / 2 && changed.missing >= LOST_MIN {
            let server = self.options.source.target.clone();
            let Changed { missing, looked, .. } = changed;
            let position = self.handover.key();
            return Err(MigrateError::SourceLostData { server, missing, looked, position });
        }
        segment.set_open(false);
        // Under its own name the segment is complete. Only then does the new stream count, whose
        // segment follows it.
        let renamed = fs::rename(part, self.folder.file(number, STREAM));
        renamed.map_err(|error| self.folder.io_error(error))?;
        let id = behind.source.as_ref().map(|source| source.id.clone()).unwrap_or_default();
        self.folder.rename_source(&id).map_err(|error| self.folder.io_error(error))?;
        self.folder.add(Arc::new(segment));
        self.folder.add(behind);
        eprintln!(
            "The other server has sent all its data again. Keys that have changed since: {}",
            grouped(changed.keys)
        );
        // The file has served its purpose, and the next one replaces it anyway.
        let _ = fs::remove_file(data);
        drop(after);
        purge();
        Ok(())
    }

    /// Receives the stream in a thread of its own. Runs `prepare`, and then applies the stream
    /// until the connection breaks. Returns the error, or `None` if everything has to be copied
    /// again.
    fn follow_stream(
        &mut self,
        source: Source,
        segment: &Segment,
        prepare: impl FnOnce(&mut Self) -> Result<(), MigrateError>,
    ) -> Result<Option<RemoteError>, MigrateError> {
        let shared = Shared::default();
        let begins_at = segment.source.as_ref().map_or(0, |source| source.offset);
        shared.applied.store(begins_at, Relaxed);
        segment.set_open(true);
        thread::scope(|scope| {
            let receiver = scope.spawn(|| receive(source, segment, &shared));
            let applied = prepare(self).and_then(|()| self.apply_stream(segment, &shared));
            shared.must_end.store(true, Relaxed);
            let reason = receiver.join().unwrap_or_else(|panic| resume_unwind(panic));
            applied.map(|()| reason)
        })
    }

    /// Applies the stream until its segment ends, or until Headcount has lost the data.
    fn apply_stream(&mut self, segment: &Segment, shared: &Shared) -> Result<(), MigrateError> {
        let (mut looked, mut reported, mut is_in_step) = (Instant::now(), Instant::now(), false);
        let mut produced = None;
        loop {
            let step = self.step(WAIT)?;
            let Some(applier) = &mut self.applier else { return Ok(()) };
            let is_here = applier.place.segment == segment.number;
            if step == Step::End && is_here {
                return Ok(());
            }
            let begins_at = segment.source.as_ref().map_or(0, |source| source.offset);
            let applied = begins_at + if is_here { applier.place.offset } else { 0 };
            shared.applied.store(applied, Relaxed);
            if std::mem::take(&mut applier.is_asked) {
                shared.is_asked.store(true, Relaxed);
            }
            if looked.elapsed() < LOOK {
                continue;
            }
            // Under load something is always in flight. So Headcount counts as up to date if it has
            // what the source had produced at the last check.
            let has_all = match produced {
                Some(produced) => applied >= produced,
                None => {
                    let is_silent = self.observer.is_silent();
                    is_silent && step == Step::Idle && shared.is_drained.load(Relaxed)
                }
            };
            if !is_in_step && is_here && has_all {
                is_in_step = true;
                let (source, suffix) =
                    (&self.options.source.target, self.handover.left_out.suffix());
                eprintln!("In step with {source}{suffix}: clients can change over");
            }
            (looked, produced) = (Instant::now(), self.observer.produced());
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                let behind = produced.map(|produced| produced.saturating_sub(applied));
                let behind =
                    behind.unwrap_or_else(|| segment.len() - applied.saturating_sub(begins_at));
                let (applied, suffix) =
                    (grouped(self.handover.applied), self.handover.left_out.suffix());
                eprintln!("{applied} changes applied, {} bytes behind{suffix}", grouped(behind));
                self.renew_if_overgrown();
            }
        }
    }

    /// Stores the data as of now if its changes take too much room, and removes old ones when it is
    /// done.
    fn renew_if_overgrown(&mut self) {
        if let Some(renewal) = self.renewal.take_if(|renewal| renewal.is_finished()) {
            let renewed = renewal.join().unwrap_or_else(|panic| resume_unwind(panic));
            let removed = renewed.and_then(|()| {
                self.folder.remove_old().map_err(|error| self.folder.io_error(error))
            });
            if let Err(error) = removed {
                eprintln!("Cannot remove old changes, so they take more and more room: {error}");
                self.keeps_all = true;
            }
        }
        if self.renewal.is_none()
            && !self.keeps_all
            && self.folder.is_overgrown()
            && let Some(place) = self.applier.as_ref().map(|applier| applier.place)
        {
            let folder = self.folder.clone();
            self.renewal = Some(thread::spawn(move || renew(&folder, place)));
        }
    }

    /// Applies the next changes, and continues with the next segment at the end of one.
    fn step(&mut self, wait: Duration) -> Result<Step, MigrateError> {
        let Some(applier) = &mut self.applier else { return Ok(Step::End) };
        let Some(segment) = self.folder.segment(applier.place.segment).cloned() else {
            return Ok(Step::End);
        };
        let made_after_ms = match &segment.source {
            Some(source) => self.observer.produced_after(source.offset + applier.place.offset),
            None => Some(self.complete_until_ms),
        };
        // The observer knows nothing of what an earlier run or connection has left in the folder.
        let made_after_ms = made_after_ms.unwrap_or(self.made_after_ms);
        let age_ms = unix_ms().saturating_sub(made_after_ms);
        let mut edits = Edits::new(&self.options.map, self.guest, age_ms);
        let evicts = self.observer.evicts();
        let effects = EffectSink { edits: &mut edits, evicts, left_out: &self.handover.left_out };
        let step = applier.step(&segment, u64::MAX, wait, Some(effects))?;
        if step == Step::Applied {
            self.made_after_ms = made_after_ms;
        }
        if step == Step::End
            && let Some(next) = self.folder.segment(segment.number + 1)
        {
            applier.begin(next);
            return Ok(Step::Applied);
        }
        let edits = edits.take();
        if !edits.is_empty() || self.noted.elapsed() >= NOTE {
            let progress = self.applier.as_ref().map(|applier| self.progress(applier));
            self.noted = Instant::now();
            if edits.is_empty()
                && progress.clone().map(Stored::Progress).as_ref() == Some(&self.handover.stored)
            {
                return Ok(step);
            }
            if self.handover.write(&edits, progress.as_ref())? == Written::FellBack {
                self.fall_back()?;
            }
        }
        Ok(step)
    }

    /// Continues from the state with which Headcount was restarted.
    fn fall_back(&mut self) -> Result<(), MigrateError> {
        eprintln!("Headcount has lost its latest writes: applying the changes since then again");
        // The copy is ahead of Headcount, so it must not be used if rebuilding it fails.
        self.applier = None;
        self.resume()
    }

    fn progress(&self, applier: &Applier) -> Progress {
        let segment = self.folder.segment(applier.place.segment);
        let source = segment.and_then(|segment| segment.source.clone()).unwrap_or_default();
        Progress {
            source: Position {
                offset: source.offset + applier.place.offset,
                db: applier.copy.db().into(),
                ..source
            },
            guest: self.guest,
            copy: self.folder.id,
            place: applier.place,
            made_after_ms: self.made_after_ms,
        }
    }
}
