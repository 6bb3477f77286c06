//! Asks the server about the groups that `headcount restore --group` names.

use crate::backup::BackupError;
use crate::remote::{self, Link};
use headcount_base::FIRST_GROUP;
use headcount_client::Reply;
use headcount_resp::info_text::{field, numbered, part};
use headcount_store::SlotSet;

/// What the cluster knows of the node groups that the user has named.
pub(crate) struct NamedGroups {
    /// The slots that the groups have now.
    pub(crate) slots: SlotSet,
    /// Whether all of the groups have lost their data, and have not restored it yet.
    pub(crate) are_lost: bool,
}

/// Returns what the cluster knows of these groups. Fails if the server cannot be asked, or if a
/// group is unknown or has no slots.
pub(crate) fn look_up(link: &mut dyn Link, groups: &[String]) -> Result<NamedGroups, BackupError> {
    let info = match remote::call(link, &[b"INFO", b"replication"])? {
        Reply::Bulk(info) => String::from_utf8_lossy(&info).into_owned(),
        other => return Err(remote::unexpected(&other).into()),
    };
    let is_lost = |group: &String| field(&info, "data_lost_in").split(',').any(|it| it == group);
    Ok(NamedGroups { slots: slots_in(&info, groups)?, are_lost: groups.iter().all(is_lost) })
}

fn slots_in(info: &str, groups: &[String]) -> Result<SlotSet, BackupError> {
    let known = numbered(info, "group").map(|line| (part(line, "name"), part(line, "ranges")));
    let mut known: Vec<(&str, &str)> = known.collect();
    if known.is_empty() {
        // A server without `cluster-port` has all slots.
        known.push((FIRST_GROUP, "0-16383"));
    }
    let mut slots = Vec::new();
    for group in groups {
        let Some((_, ranges)) = known.iter().find(|(name, _)| name == group) else {
            let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
            return Err(BackupError::NoGroup { group: group.clone(), known: names.join(", ") });
        };
        if ranges.is_empty() {
            return Err(BackupError::NoSlots(group.clone()));
        }
        let ranges = ranges.split_whitespace().filter_map(|range| range.split_once('-'));
        let ranges = ranges.filter_map(|(first, last)| first.parse().ok().zip(last.parse().ok()));
        slots.extend(ranges.flat_map(|(first, last): (u16, u16)| first..=last));
    }
    Ok(slots.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: &str = "group:main\r\n\
        group0:name=main,nodes=1,slots=3,arriving=0,ranges=0-1 5-5\r\n\
        group1:name=b,nodes=0,slots=3,arriving=0,ranges=2-4\r\n\
        group2:name=c,nodes=1,slots=0,arriving=0,ranges=\r\n";

    fn slots(info: &str, groups: &[&str]) -> Result<Vec<u16>, String> {
        let groups: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
        slots_in(info, &groups).map(|it| it.iter().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn groups_are_found_by_their_names() {
        assert_eq!(slots(INFO, &["main"]), Ok(vec![0, 1, 5]));
        assert_eq!(slots(INFO, &["b", "main"]), Ok(vec![0, 1, 2, 3, 4, 5]));
        assert_eq!(slots("role:master\r\n", &["main"]).map(|slots| slots.len()), Ok(16_384));
    }

    #[test]
    fn a_group_that_would_get_no_key_is_refused() {
        let unknown = "There is no group 'B'. The groups are main, b, c".to_owned();
        assert_eq!(slots(INFO, &["b", "B"]), Err(unknown));
        assert!(
            slots(INFO, &["c"]).is_err_and(|error| error.starts_with("Group 'c' has no slots"))
        );
    }
}
