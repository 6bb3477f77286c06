//! Keeps a list of members up to date, by the key's events and by scans of the key.

use super::list::MemberList;
use super::names::{Budget, Names, ScannedNames};
use crate::error::Failure;
use crate::internal_connection::{InternalConnection, unexpected};
use crate::recorded;
use axum::http::StatusCode;
use headcount_base::{EntryId, Name};
use headcount_client::Reply;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Interval at which events are read.
const INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of events that are read at a time.
const EVENTS_MAX: usize = 500;
/// About how many members one command of a scan returns.
const SCAN_COUNT: &[u8] = b"1000";
/// The pause after a scan is so many times as long as the scan, which limits its share of the CPU.
const PAUSE_FACTOR: u32 = 50;
/// The shortest pause between scans. Without faults, a change has its event long before it ends.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Reads one key for all viewers of its list.
pub(super) struct ListReader<'a> {
    connection: InternalConnection,
    key: &'a str,
    list: &'a watch::Sender<MemberList>,
    budget: &'a Budget,
    /// The id of the last entry that was read.
    last_id: EntryId,
    /// The members in which the last scan differed from the list, and that had no event since.
    differing: Names,
    next_scan: Instant,
}

impl<'a> ListReader<'a> {
    /// Fills the list with the present members.
    pub(super) async fn start(
        mut connection: InternalConnection,
        key: &'a str,
        list: &'a watch::Sender<MemberList>,
        budget: &'a Budget,
    ) -> Result<ListReader<'a>, Failure> {
        // The id is read first, so that the events of changes during the scan are applied.
        let last_id = highest_id(&mut connection, key).await?;
        let (differing, next_scan) = (Names::new(budget), Instant::now());
        let mut reader =
            ListReader { connection, key, list, budget, last_id, differing, next_scan };
        let members = reader.scan().await?;
        list.send_modify(|list| (list.members, list.status) = (members, Some(Ok(()))));
        Ok(reader)
    }

    /// Applies new events, compares the list with the key if it is time, and waits for more events.
    pub(super) async fn step(&mut self) -> Result<(), Failure> {
        let entries =
            recorded::after(&mut self.connection, self.key, self.last_id, EVENTS_MAX).await?;
        let has_more = entries.len() == EVENTS_MAX;
        for entry in entries {
            self.last_id = entry.id;
            if let Some(event) = entry.event {
                self.differing.remove(&event.member);
                self.change(|list| list.apply(event))?;
            }
        }
        if has_more {
            return Ok(());
        }
        if Instant::now() >= self.next_scan {
            self.compare().await?;
        }
        tokio::time::sleep(INTERVAL).await;
        Ok(())
    }

    /// Corrects the members that differ from the key for the second time.
    async fn compare(&mut self) -> Result<(), Failure> {
        let present = self.scan().await?;
        let (mut differing, mut wrong) = (Names::new(self.budget), Vec::new());
        for member in present.symmetric_difference(&self.list.borrow().members) {
            if self.differing.contains(member) {
                wrong.push(member.clone());
            } else {
                differing.insert(member)?;
            }
        }
        self.differing = differing;
        if !wrong.is_empty() {
            self.change(|list| wrong.into_iter().try_for_each(|member| list.correct(&member)))?;
            // A stream that was deleted may have begun again with lower ids.
            self.last_id = self.last_id.min(highest_id(&mut self.connection, self.key).await?);
        }
        Ok(())
    }

    /// Changes the list, and wakes its viewers.
    fn change(
        &self,
        change: impl FnOnce(&mut MemberList) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut result = Ok(());
        self.list.send_modify(|list| result = change(list));
        result
    }

    /// Returns the members of the key, and schedules the next scan.
    async fn scan(&mut self) -> Result<Names, Failure> {
        let (started, mut members) = (Instant::now(), ScannedNames::new(self.budget));
        // A key that has become another type has no members.
        if let Some(mut scan) = Scan::of(&mut self.connection, self.key).await? {
            while let Some(page) = scan.next_page(&mut self.connection, SCAN_COUNT).await? {
                members.add(page)?;
            }
        }
        let members = members.finish().await?;
        let pause = (started.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        self.next_scan = Instant::now() + pause;
        Ok(members)
    }
}

/// Fails unless the key can have members, and the user may run the commands of a reader.
///
/// Public pages show counts through users who may read the key. They must not reveal its members,
/// so not even the list is sent without the permission for the key's events.
pub(super) async fn check_access(
    connection: &mut InternalConnection,
    key: &str,
) -> Result<(), Failure> {
    let id = highest_id(connection, key).await?;
    recorded::after(connection, key, id, 1).await?;
    let reason = "WRONGTYPE only sets, hashes and sorted sets have members";
    let scan = Scan::of(connection, key).await?;
    let mut scan = scan.ok_or_else(|| Failure::new(StatusCode::CONFLICT, reason))?;
    scan.next_page(connection, b"1").await.map(drop)
}

async fn highest_id(connection: &mut InternalConnection, key: &str) -> Result<EntryId, Failure> {
    Ok(recorded::latest(connection, key, 1).await?.pop().map(|entry| entry.id).unwrap_or_default())
}

/// A scan of the members of a set, hash or sorted set.
struct Scan<'a> {
    command: &'static [u8],
    key: &'a [u8],
    /// The cursor of the next page; `None` after the last.
    cursor: Option<String>,
}

impl<'a> Scan<'a> {
    /// Begins a scan; returns `None` if the key has a type without members.
    async fn of(
        connection: &mut InternalConnection,
        key: &'a str,
    ) -> Result<Option<Scan<'a>>, Failure> {
        let reply = connection.call(&[b"TYPE", key.as_bytes()]).await?;
        let Reply::Simple(kind) = &reply else { return Err(unexpected(&reply)) };
        let command = match &kind[..] {
            b"set" | b"none" => b"SSCAN",
            b"hash" => b"HSCAN",
            b"zset" => b"ZSCAN",
            _ => return Ok(None),
        };
        let cursor = (kind != b"none").then(|| "0".to_owned());
        Ok(Some(Scan { command, key: key.as_bytes(), cursor }))
    }

    async fn next_page(
        &mut self,
        connection: &mut InternalConnection,
        count: &[u8],
    ) -> Result<Option<Vec<Name>>, Failure> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        let mut words = vec![self.command, self.key, cursor.as_bytes(), b"COUNT", count];
        if self.command == b"HSCAN" {
            words.push(b"NOVALUES");
        }
        let (mut members, has_scores, mut is_score) = (Vec::new(), self.command == b"ZSCAN", false);
        let visit = |item: &[u8]| {
            members.extend((!is_score).then(|| Name::from_slice(item)));
            is_score ^= has_scores;
        };
        self.cursor = connection.scan(&words, visit).await?;
        Ok(Some(members))
    }
}
