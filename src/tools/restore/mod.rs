//! `headcount restore`: writes the keys of a backup to a running server.

mod groups;
mod key_batch;
mod libraries;
mod linearizable;
mod receipts;
mod summary;
mod tokens;

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use crate::backup::BackupError;
use crate::backup::{BackupInput, BackupKey, BackupReader, Gap, Section, describe_origin};
use crate::cli::RestoreOptions;
use crate::remote::{self, ProgressMeter, ask, is_lasting, longest_argument};
use groups::TargetGroups;
use headcount_base::derived_key::Derived;
use headcount_client::{Client, Reply};
use headcount_crdt::Tombstones;
use headcount_node::clock::unix_ms;
use headcount_replication::Payload;
use headcount_resp::{ErrorCode, KnownError};
use key_batch::{KeyBatch, KeyResult, LOST, MERGE, RestoredKey, SentKeys};
use linearizable::LinearizableRestore;
use receipts::Receipts;
use summary::{DELETED, RestoreSummary};

/// Time after which retries are given up, because the server's peers seem to be unreachable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Entries other than ordinary keys are sent once there are this many, or this many bytes.
const WAITING_ENTRIES: usize = 256;
const WAITING_BYTES: usize = 256 << 10;

const NO_DATABASE: &str = "the server has no such database";
const TOO_LONG: &str = "it is longer than the server's proto-max-bulk-len";
const MEMBER_AWAY: &str = "the server has not heard from all members. Start those that are down, or remove them by \
    CLUSTER FORGET. If the keys' group has lost its data since the backup, add --lost";
const NO_QUORUM: &str = "no majority of its voters can be reached. Start those that are down. If its group has lost its \
    data, run CLUSTER FAILOVER TAKEOVER on one of its new nodes, and restore again, with --lost";
const MAY_COUNT_TWICE: &str = "a node was removed since the backup, so a merge might count twice; `headcount restore \
    --new` overwrites the keys. If their group has lost its data since, see docs/operate/recovery.md#a-group-is-lost";
const CLOCK_AHEAD: &str = "they are dated after the server's clock, so they would win over later writes. If that clock is \
    right, `headcount restore --new` writes all keys as new ones";
const CANNOT_MERGE: &str = "the server keeps nothing on disk and has no peers, so it cannot merge a backup; \
    `headcount restore --new` writes the keys as new ones";

/// Runs `headcount restore`. Progress goes to standard error, the summary to standard output.
///
/// # Errors
/// Fails if the file or the server ended the restore, if the server refused some keys, or if the
/// backup is incomplete or had nothing to restore. The summary still lists what was restored.
pub fn restore(options: &RestoreOptions) -> Result<(), BackupError> {
    if options.file.is_none() && io::stdin().is_terminal() {
        return Err(BackupError::NoBackup);
    }
    let mut input = BackupInput::open(options.file.as_deref())?;
    input.verify()?;
    let mut client = remote::connect(&options.login).and_then(remote::check_release)?;
    let argument_bytes_max = longest_argument(&mut client)?;
    let groups = TargetGroups::look_up(&mut client, &options.groups)?;
    let mut reader = BackupReader::open(&input.name, io::BufReader::new(&input.file))?;
    let receipts = Receipts::of(&reader.header(), options);
    let is_lost = is_lost(&mut client, options, &groups, &receipts)?;
    let mut restore = Restore {
        client,
        is_new: options.new,
        is_lost,
        groups,
        argument_bytes_max,
        database: None,
        filling: KeyBatch::default(),
        in_flight: None,
        retries: Vec::new(),
        retrying_since: None,
        summary: RestoreSummary::new(options.new),
        section: Section::Keys,
        waiting: Vec::new(),
        linearizable: LinearizableRestore::new(reader.header().number, options.new),
    };
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(input.bytes));
    let mut needs_receipt = options.new;
    let read = reader.each(|key, offset| {
        if needs_receipt && Section::of(key) == Section::Keys && restore.groups.take(key.name) {
            needs_receipt = false;
            receipts.add(&mut restore.client)?;
        }
        progress.show(offset, || restore.summary.restored());
        restore.entry(key)
    });
    // Keys before the damaged part of a backup are valid, so they are restored.
    let result = match read {
        Err(error @ (BackupError::Damaged { .. } | BackupError::InvalidBlock { .. })) => {
            restore.send_waiting().and_then(|()| restore.finish()).and(Err(error))
        }
        Err(error) => Err(error),
        Ok(_) => restore.end_section(true),
    };
    progress.end();
    write!(io::stdout(), "{}", restore.summary.report(reader.offset(), begun.elapsed())).ok();
    let count = restore.summary.restored();
    result.map_err(|error| BackupError::Interrupted { error: error.into(), count })?;
    restore.check_effect(describe_origin(&reader.header()))?;
    if options.new { Ok(()) } else { receipts.add(&mut restore.client) }
}

/// Whether the keys are merged as into groups that have lost their data. Fails if a merge would
/// count twice in any case.
fn is_lost(
    client: &mut Client,
    options: &RestoreOptions,
    groups: &TargetGroups,
    receipts: &Receipts<'_>,
) -> Result<bool, BackupError> {
    if options.new || groups.are_lost() {
        return Ok(groups.are_lost());
    }
    let earlier = receipts.read(client)?;
    if !groups.has_loss() && earlier.has_overwritten {
        return Err(BackupError::Overwritten);
    }
    let is_repeated = options.lost && earlier.has_merged;
    if is_repeated {
        writeln!(io::stderr(), "--lost is ignored, because this backup was restored here before")
            .ok();
    }
    Ok(options.lost && !is_repeated)
}

/// A restore in progress. One batch is executed by the server while the next one is filled.
struct Restore {
    client: Client,
    is_new: bool,
    /// Whether the keys' groups had lost their data when the restore began.
    is_lost: bool,
    groups: TargetGroups,
    argument_bytes_max: usize,
    /// The selected database, and whether the server has it.
    database: Option<(u64, bool)>,
    filling: KeyBatch,
    in_flight: Option<SentKeys>,
    retries: Vec<Retry>,
    /// When the retries began that have not succeeded yet.
    retrying_since: Option<Instant>,
    summary: RestoreSummary,
    /// The section of the last entry.
    section: Section,
    /// The entries of that section that have not been sent, unless they are ordinary keys.
    waiting: Vec<Entry>,
    linearizable: LinearizableRestore,
}

/// A key, a record of tokens, or a function library.
struct Entry {
    name: Vec<u8>,
    payload: Vec<u8>,
}

/// Returns why a server has refused an [`Entry`].
fn explain(error: &[u8]) -> String {
    match KnownError::of(error) {
        Some(KnownError::PayloadAhead) => "they are dated after the server's clock".to_owned(),
        _ => String::from_utf8_lossy(error).into_owned(),
    }
}

/// A key that has to be sent again because of an error.
struct Retry {
    key: Entry,
    mode: Vec<u8>,
    error: Vec<u8>,
}

impl Restore {
    /// Fails if a key was refused, or if the backup was incomplete or the wrong one. A repeated
    /// restore succeeds, because the keys are as they should be.
    fn check_effect(&mut self, origin: String) -> Result<(), BackupError> {
        if self.summary.refusals() > 0 {
            return Err(BackupError::KeysRefused { count: self.summary.refusals() });
        }
        if let Some(gap) = self.summary.gap.take() {
            return Err(BackupError::Incomplete(gap));
        }
        let RestoreSummary { added, changed, expired, skipped, libraries, .. } = self.summary;
        if added + changed + expired + skipped + libraries + self.summary.linearizable.total() == 0
        {
            return Err(BackupError::Empty);
        }
        if let Some(group) = self.groups.without_keys() {
            return Err(BackupError::OtherGroup { group, origin });
        }
        // `--new` has had its effect on keys that existed, too.
        if added == 0
            && !self.is_new
            && let Some(group) = self.groups.still_lost(&mut self.client)?
        {
            return Err(BackupError::StillLost { group, origin });
        }
        Ok(())
    }

    fn entry(&mut self, entry: BackupKey<'_>) -> Result<(), BackupError> {
        let section = Section::of(entry);
        if section != self.section {
            // A gap follows the section that it has cut short.
            self.end_section(section != Section::Gaps)?;
            self.section = section;
        }
        let BackupKey { name, payload, .. } = entry;
        match section {
            Section::Keys => return self.key(entry),
            Section::Gaps => self.summary.gap = Some(Gap::of(entry)),
            // All groups have the libraries, so the others have kept them.
            Section::Libraries if self.groups.are_named => {}
            // These keys belong to their voters, and to no group.
            Section::Linearizable if self.groups.are_named => {
                self.summary.linearizable.skipped += 1
            }
            _ if name.len().max(payload.len()) > self.argument_bytes_max => {
                self.linearizable.is_unfinished |= section == Section::Linearizable;
                self.summary.refuse(name, TOO_LONG);
            }
            _ => self.waiting.push(Entry { name: name.to_vec(), payload: payload.to_vec() }),
        }
        let bytes: usize = self.waiting.iter().map(|entry| entry.payload.len()).sum();
        let is_full = self.waiting.len() >= WAITING_ENTRIES || bytes >= WAITING_BYTES;
        if is_full { self.send_waiting() } else { Ok(()) }
    }

    /// Restores the rest of a section, so that the server has it before the next one begins.
    fn end_section(&mut self, is_complete: bool) -> Result<(), BackupError> {
        self.send_waiting()?;
        match self.section {
            Section::Keys => self.finish(),
            Section::Linearizable if is_complete => self.linearizable.finish(&mut self.client),
            _ => Ok(()),
        }
    }

    fn send_waiting(&mut self) -> Result<(), BackupError> {
        let entries = std::mem::take(&mut self.waiting);
        let (runner, summary) = (&mut self.client, &mut self.summary);
        match self.section {
            _ if entries.is_empty() => Ok(()),
            Section::Tokens => tokens::restore(runner, &entries, summary),
            Section::Libraries => libraries::restore(runner, &entries, self.is_new, summary),
            _ => self.linearizable.restore(runner, &entries, summary),
        }
    }

    fn key(&mut self, key: BackupKey<'_>) -> Result<(), BackupError> {
        if !self.groups.take(key.name) {
            self.summary.skipped += 1;
        } else if !self.select(key.db)? {
            self.summary.refuse(key.name, NO_DATABASE);
        } else if key.name.len().max(key.payload.len()) > self.argument_bytes_max {
            self.summary.refuse(key.name, TOO_LONG);
        } else if self.is_new {
            self.replace(key);
        } else {
            let mode = if self.is_lost { LOST } else { MERGE };
            self.filling.push(RestoredKey { name: key.name, mode, payload: key.payload });
        }
        if self.filling.is_full() { self.send_filled() } else { Ok(()) }
    }

    /// Adds a key that replaces the existing one instead of being merged. RESTORE ignores the
    /// deadline in the payload in this case, so it is passed as an argument.
    fn replace(&mut self, key: BackupKey<'_>) {
        let now_ms = unix_ms();
        let payload = match Payload::decode(key.payload) {
            Ok(payload) => payload,
            Err(error) => return self.summary.refuse(key.name, &error.to_string()),
        };
        let expires_at_ms = payload.state.deadline_ms(payload.read_ms.get());
        if expires_at_ms.is_some_and(|expires_at_ms| expires_at_ms <= now_ms) {
            self.summary.expired += 1;
            return;
        }
        let mut digits = itoa::Buffer::new();
        let mode = digits.format(expires_at_ms.unwrap_or(0)).as_bytes();
        self.filling.push(RestoredKey { name: key.name, mode, payload: key.payload });
    }

    fn select(&mut self, db: u64) -> Result<bool, BackupError> {
        if let Some((selected, is_there)) = self.database
            && selected == db
        {
            return Ok(is_there);
        }
        self.finish()?;
        let reply = ask(&mut self.client, &[b"SELECT", db.to_string().as_bytes()])?;
        let is_there = !matches!(reply, Reply::Error(_));
        self.database = Some((db, is_there));
        Ok(is_there)
    }

    /// Sends all commands and waits for their replies.
    fn finish(&mut self) -> Result<(), BackupError> {
        self.send_filled()?;
        self.settle()
    }

    /// Completes the previous batch, and sends the current one.
    fn send_filled(&mut self) -> Result<(), BackupError> {
        self.settle()?;
        self.in_flight = Some(self.filling.send(&mut self.client)?);
        Ok(())
    }

    /// Reads all outstanding replies, and retries keys until they succeed or the time is up.
    fn settle(&mut self) -> Result<(), BackupError> {
        if let Some(sent) = self.in_flight.take() {
            self.read_replies(&sent)?;
        }
        while !self.retries.is_empty() {
            let retries = std::mem::take(&mut self.retries);
            if self.retrying_since.get_or_insert_with(Instant::now).elapsed() >= RETRY_TIMEOUT {
                return retries.iter().try_for_each(|it| self.refuse(&it.key.name, &it.error));
            }
            std::thread::sleep(RETRY_PAUSE);
            let keys =
                retries.iter().map(|Retry { key: Entry { name, payload }, mode, .. }| {
                    RestoredKey { name, mode, payload }
                });
            self.send_again(keys.collect(), self.filling.lacks_load)?;
            self.retrying_since.take_if(|_| self.retries.is_empty());
        }
        Ok(())
    }

    /// Sends keys and reads their replies. No other reply may be outstanding.
    fn send_again(&mut self, keys: Vec<RestoredKey<'_>>, singly: bool) -> Result<(), BackupError> {
        let mut batch = KeyBatch::default();
        batch.lacks_load = singly;
        keys.into_iter().for_each(|key| batch.push(key));
        let sent = batch.send(&mut self.client)?;
        self.read_replies(&sent)
    }

    fn read_replies(&mut self, sent: &SentKeys) -> Result<(), BackupError> {
        let mut results = sent.read(&mut self.client)?;
        // A refusal may end the restore, whose summary has to count the other keys of the batch.
        results.of_keys.sort_by_key(|(_, result)| matches!(result, KeyResult::Refused(_)));
        self.filling.lacks_load |= results.lacks_load;
        for (RestoredKey { name, mode, payload }, result) in results.of_keys {
            match result {
                KeyResult::Added => self.summary.added += 1,
                KeyResult::Changed => self.summary.changed += 1,
                KeyResult::Missing if has_expired(payload) => self.summary.expired += 1,
                KeyResult::Missing => self.note_deleted(name),
                KeyResult::Refused(error) if self.is_temporary(&error) => {
                    let key = Entry { name: name.to_vec(), payload: payload.to_vec() };
                    self.retries.push(Retry { key, mode: mode.to_vec(), error });
                }
                KeyResult::Refused(error) => self.refuse(name, &error)?,
            }
        }
        if results.unloaded.is_empty() { Ok(()) } else { self.send_again(results.unloaded, true) }
    }

    /// Counts a key that was deleted since the backup. The server deletes an outbox by itself once
    /// its events have reached their feed, so that is no failure.
    fn note_deleted(&mut self, name: &[u8]) {
        match Derived::Outbox.source(name) {
            Some(_) => self.summary.expired += 1,
            None => self.summary.refuse(name, DELETED),
        }
    }

    /// Whether a key is sent again after this error. A group that is down is waited for only if
    /// the user has named it or called it lost, and so has probably just started its nodes.
    fn is_temporary(&self, error: &[u8]) -> bool {
        match ErrorCode::of(error) {
            Some(ErrorCode::TryAgain | ErrorCode::NoQuorum) => true,
            Some(ErrorCode::Loading | ErrorCode::ClusterDown | ErrorCode::Unavailable) => {
                self.groups.are_named || self.is_lost
            }
            _ => false,
        }
    }

    /// Counts a key that the server has refused, with advice if there is any for the error. Fails
    /// if the server would refuse all further keys, too.
    fn refuse(&mut self, name: &[u8], error: &[u8]) -> Result<(), BackupError> {
        let text = String::from_utf8_lossy(error);
        if ErrorCode::NoQuorum.matches(error) {
            return Err(BackupError::Stopped {
                key: remote::shown(name),
                reason: NO_QUORUM.into(),
            });
        }
        if is_lasting(error) {
            return Err(BackupError::Stopped { key: remote::shown(name), reason: text.into() });
        }
        let reason = match KnownError::of(error) {
            Some(KnownError::PayloadTooOld) => {
                self.note_deleted(name);
                return Ok(());
            }
            Some(KnownError::PayloadOfRemovedNode) => MAY_COUNT_TWICE,
            Some(KnownError::PayloadAhead) => CLOCK_AHEAD,
            Some(KnownError::MergeNeedsTombstones) => CANNOT_MERGE,
            Some(KnownError::DeletionsUnknown) => MEMBER_AWAY,
            _ => &text,
        };
        self.summary.refuse(name, reason);
        Ok(())
    }
}

/// Whether the key, or each of its members, has expired since the backup.
fn has_expired(payload: &[u8]) -> bool {
    Payload::decode(payload).is_ok_and(|Payload { mut state, .. }| {
        let now_ms = unix_ms();
        state.purge_expired(now_ms, Tombstones::KEEP);
        state.kind(now_ms).is_none()
    })
}
