//! Asks the server about the groups for which a backup is restored.

use crate::backup::BackupError;
use crate::remote::{self, CommandRunner};
use headcount_base::{FIRST_GROUP, key_slot};
use headcount_client::Reply;
use headcount_resp::info_text::{field, numbered, part};
use headcount_store::SlotSet;
use std::time::{Duration, Instant};

/// The time within which a node hears that another group has restored its data.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
const REPORT_PAUSE: Duration = Duration::from_millis(100);

/// The node groups that a restore is meant for: those that the user has named, or else those that
/// have lost their data.
pub(crate) struct TargetGroups {
    groups: Vec<TargetGroup>,
    pub(crate) are_named: bool,
}

struct TargetGroup {
    name: String,
    /// The slots that the group has now.
    slots: SlotSet,
    /// Whether the group had lost its data when the restore began.
    is_lost: bool,
    /// Whether the backup has a key in these slots.
    has_keys: bool,
}

impl TargetGroups {
    /// Fails if the server cannot be asked, or if a named group is unknown or has no slots.
    pub(crate) fn look_up(
        runner: &mut dyn CommandRunner,
        named: &[String],
    ) -> Result<TargetGroups, BackupError> {
        let are_named = !named.is_empty();
        let info = match remote::ask(runner, &[b"INFO", b"replication"])? {
            Reply::Bulk(info) => String::from_utf8_lossy(&info).into_owned(),
            other if are_named => return Err(remote::unexpected(&other).into()),
            // Without `--group` the user need not be allowed to run INFO.
            _ => String::new(),
        };
        let lost = lost_in(&info);
        let groups = if are_named { named } else { &lost }.iter().map(|name| {
            let (slots, is_lost) = (slots_in(&info, name)?, lost.contains(name));
            Ok(TargetGroup { name: name.clone(), slots, is_lost, has_keys: false })
        });
        Ok(TargetGroups { groups: groups.collect::<Result<_, BackupError>>()?, are_named })
    }

    /// Whether the user has named only groups that have lost their data.
    pub(crate) fn are_lost(&self) -> bool {
        self.are_named && self.groups.iter().all(|group| group.is_lost)
    }

    /// Whether any of the groups has lost its data.
    pub(crate) fn has_loss(&self) -> bool {
        self.groups.iter().any(|group| group.is_lost)
    }

    /// Notes a key of the backup, and returns whether it is to be restored.
    pub(crate) fn take(&mut self, key: &[u8]) -> bool {
        let mut is_taken = !self.are_named;
        for group in self.groups.iter_mut().filter(|group| group.slots.contains(key_slot(key))) {
            (group.has_keys, is_taken) = (true, true);
        }
        is_taken
    }

    /// Returns a named group of which the backup has no key.
    pub(crate) fn without_keys(&self) -> Option<String> {
        let group = self.groups.iter().find(|group| self.are_named && !group.has_keys);
        group.map(|group| group.name.clone())
    }

    /// Returns a group that had lost its data, unless the restore has ended the loss of any.
    pub(crate) fn still_lost(
        &self,
        runner: &mut dyn CommandRunner,
    ) -> Result<Option<String>, BackupError> {
        let (lost, begun) = (|| self.groups.iter().filter(|group| group.is_lost), Instant::now());
        while lost().any(|group| group.has_keys) && begun.elapsed() < REPORT_TIMEOUT {
            let reported = lost_in(&remote::info(runner, "replication")?.unwrap_or_default());
            if lost().any(|group| !reported.contains(&group.name)) {
                return Ok(None);
            }
            std::thread::sleep(REPORT_PAUSE);
        }
        Ok(lost().next().map(|group| group.name.clone()))
    }
}

fn lost_in(info: &str) -> Vec<String> {
    field(info, "data_lost_in").split_terminator(',').map(str::to_owned).collect()
}

fn slots_in(info: &str, group: &str) -> Result<SlotSet, BackupError> {
    let known = numbered(info, "group").map(|line| (part(line, "name"), part(line, "ranges")));
    let mut known: Vec<(&str, &str)> = known.collect();
    if known.is_empty() {
        // A server without `cluster-port` has all slots.
        known.push((FIRST_GROUP, "0-16383"));
    }
    let Some((_, ranges)) = known.iter().find(|(name, _)| *name == group) else {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        return Err(BackupError::NoGroup { group: group.to_owned(), known: names.join(", ") });
    };
    if ranges.is_empty() {
        return Err(BackupError::NoSlots(group.to_owned()));
    }
    let ranges = ranges.split_whitespace().filter_map(|range| range.split_once('-'));
    let ranges = ranges.filter_map(|(first, last)| first.parse().ok().zip(last.parse().ok()));
    Ok(ranges.flat_map(|(first, last): (u16, u16)| first..=last).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: &str = "group:main\r\n\
        group0:name=main,nodes=1,slots=3,arriving=0,ranges=0-1 5-5\r\n\
        group1:name=b,nodes=0,slots=3,arriving=0,ranges=2-4\r\n\
        group2:name=c,nodes=1,slots=0,arriving=0,ranges=\r\n";

    fn slots(info: &str, group: &str) -> Result<Vec<u16>, String> {
        slots_in(info, group).map(|it| it.iter().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn groups_are_found_by_their_names() {
        assert_eq!(slots(INFO, "main"), Ok(vec![0, 1, 5]));
        assert_eq!(slots(INFO, "b"), Ok(vec![2, 3, 4]));
        assert_eq!(slots("role:master\r\n", "main").map(|slots| slots.len()), Ok(16_384));
    }

    #[test]
    fn a_group_that_would_get_no_key_is_refused() {
        let unknown = "There is no group 'B'. The groups are main, b, c".to_owned();
        assert_eq!(slots(INFO, "B"), Err(unknown));
        assert!(slots(INFO, "c").is_err_and(|error| error.starts_with("Group 'c' has no slots")));
    }
}
