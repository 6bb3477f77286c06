//! What the nodes of a cluster share about a user that a command has changed, and whether that
//! change or a node's own files are in force.
//!
//! The shared set has three kinds of members:
//!
//! - `NAME change MS RULES`: the user has had these rules since this Unix time. No rules mean that
//!   the user is deleted. The greatest member wins.
//! - `NAME file DIGEST`: the change overrides a file that says this about the user. The digest is
//!   the XXH3 of the line's rules or of `requirepass`, or 0 if the file has no line.
//! - `NAME saved NODE`: this node has written the user to its file.
//!
//! A change holds on a node unless that node's file was edited after the change. The node tells
//! that by the digest, because a file has no reliable time. The digest is of the line's words and
//! not of its permissions, because a new release has other commands in its categories. A node that
//! runs while a change arrives applies the change in any case, and adds its own digests. ACL SAVE
//! and CONFIG REWRITE add the digests of what they write.

use std::collections::{BTreeMap, BTreeSet};

/// The digest that a user has in files without that user.
pub const NOT_IN_FILE: u64 = 0;

/// The latest change of a user. Of two changes, the greater one wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UserChange {
    /// When the change was made, in Unix milliseconds.
    pub at_ms: u64,
    /// All rules of the user, as ACL LIST shows them. They are empty if the user is deleted.
    pub rules: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserHistory {
    pub change: Option<UserChange>,
    /// The digests of what files have said about the user, and what the change overrides.
    pub files: BTreeSet<u64>,
    /// The nodes that have saved the user in their files.
    pub savers: BTreeSet<u32>,
}

impl UserHistory {
    /// Parses the members of the shared set, by the names of their users.
    pub fn of_members(members: &[Vec<u8>]) -> BTreeMap<Vec<u8>, UserHistory> {
        let mut all = BTreeMap::<Vec<u8>, UserHistory>::new();
        for member in members {
            let mut words = member.splitn(4, |byte| *byte == b' ');
            let [name, kind, number, rules] = [(); 4].map(|()| words.next().unwrap_or_default());
            let Some(number) = str::from_utf8(number).ok().and_then(|it| it.parse().ok()) else {
                continue;
            };
            let history = all.entry(name.to_vec()).or_default();
            match kind {
                b"change" => {
                    let change = UserChange { at_ms: number, rules: rules.to_vec() };
                    history.change = history.change.take().max(Some(change));
                }
                b"file" => _ = history.files.insert(number),
                b"saved" => history.savers.extend(u32::try_from(number)),
                _ => {}
            }
        }
        all
    }

    /// Returns the members that stand in the shared set for the user with this name. A deleted user
    /// that no file has had needs none.
    pub fn to_members(&self, name: &[u8]) -> Vec<Vec<u8>> {
        let was_in_file = self.files.iter().any(|digest| *digest != NOT_IN_FILE);
        let Some(change) = self.change.as_ref().filter(|it| was_in_file || !it.rules.is_empty())
        else {
            return Vec::new();
        };
        let member = |text: String, rules: &[u8]| [name, text.as_bytes(), rules].concat();
        let files = self.files.iter().map(|digest| member(format!(" file {digest}"), b""));
        let savers = self.savers.iter().map(|node| member(format!(" saved {node}"), b""));
        files
            .chain(savers)
            .chain([member(format!(" change {} ", change.at_ms), &change.rules)])
            .collect()
    }

    /// Returns the change, unless a node's files were edited after it. These files have the
    /// `digests` for the user, and the `node` has read them at `read_ms`.
    pub fn in_force(&self, digests: &[u64], node: u32, read_ms: u64) -> Option<&UserChange> {
        let is_removed = digests == [NOT_IN_FILE] && self.savers.contains(&node);
        let is_edited = is_removed || !digests.iter().all(|digest| self.files.contains(digest));
        self.change.as_ref().filter(|change| change.at_ms >= read_ms || !is_edited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(rules: &str, files: &[u64], savers: &[u32]) -> UserHistory {
        let change = Some(UserChange { at_ms: 50, rules: rules.into() });
        UserHistory {
            change,
            files: files.iter().copied().collect(),
            savers: savers.iter().copied().collect(),
        }
    }

    #[test]
    fn the_stored_members_are_these_and_the_later_change_wins() {
        let mut members = history("on ~a b", &[7], &[2]).to_members(b"ann");
        assert_eq!(members, ["ann file 7", "ann saved 2", "ann change 50 on ~a b"].map(Vec::from));
        members.push(b"ann change 9 off".to_vec());
        assert_eq!(UserHistory::of_members(&members)[&b"ann"[..]], history("on ~a b", &[7], &[2]));
    }

    #[test]
    fn a_deleted_user_is_remembered_only_if_a_file_has_had_it() {
        assert!(history("", &[NOT_IN_FILE], &[]).to_members(b"ann").is_empty());
        assert_eq!(history("", &[7], &[]).to_members(b"ann").len(), 2);
    }

    #[test]
    fn a_file_that_is_edited_after_a_change_wins() {
        let history = history("on", &[NOT_IN_FILE, 7], &[2]);
        let holds = |digest, node, read_ms| history.in_force(&[digest], node, read_ms).is_some();
        assert!(holds(7, 1, 60) && holds(NOT_IN_FILE, 1, 60), "the file is as it was");
        assert!(holds(8, 1, 40), "the change is later than the start");
        assert!(!holds(8, 1, 60), "the user's line was edited");
        assert!(!holds(NOT_IN_FILE, 2, 60), "the user's line was saved, and then removed");
    }
}
