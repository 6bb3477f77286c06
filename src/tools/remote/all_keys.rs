//! Lists all keys of a server or, if its cluster has several groups of nodes, of the whole cluster.

use super::{CommandRunner, KeyPage, Pages, RemoteError, ask, connect, info};
use crate::cli::{Login, ServerAddress};
use headcount_base::{KEY_SLOTS, key_slot};
use headcount_client::Reply;
use headcount_resp::info_text::field;
use headcount_store::SlotSet;
use std::collections::BTreeMap;

/// The keys of a cluster, page by page.
pub(crate) struct AllKeys {
    /// The connection to the server that the user has named.
    first: Box<dyn CommandRunner>,
    extent: ListingScope,
    /// The groups whose keys have yet to be listed, each with the address of a node.
    groups: Vec<(Login, SlotSet)>,
    /// The group whose keys are being listed.
    group: Option<(Box<dyn CommandRunner>, SlotSet)>,
    pages: Option<Pages>,
}

/// Which keys are listed.
enum ListingScope {
    /// The keys of a cluster in which the first server has all keys.
    Undivided,
    /// The keys of the node groups that had these slots at the start.
    Groups(Vec<SlotSet>),
}

impl AllKeys {
    /// Lists the keys of the cluster to which a server belongs. All groups have to accept the
    /// login. Fails if the server cannot be used, or reaches no node of some group.
    pub(crate) fn connect(login: &Login) -> Result<AllKeys, RemoteError> {
        let mut first = Box::new(connect(login)?);
        let (mut extent, mut groups) = (ListingScope::Undivided, Vec::new());
        if !has_all_keys(&mut *first)? {
            let primaries = primaries(&mut *first)?;
            extent = ListingScope::Groups(primaries.values().cloned().collect());
            groups.extend(primaries.into_iter().map(|(at, slots)| (login_at(login, at), slots)));
        }
        Ok(AllKeys { first, extent, groups, group: None, pages: None })
    }

    /// Returns the next page, and a connection on which its keys can be read and its database is
    /// selected. Returns `None` after the last page. Fails if a server cannot be used, or if slots
    /// have moved since the start: their keys may have been missed.
    pub(crate) fn next_page(
        &mut self,
    ) -> Result<Option<(KeyPage, &mut dyn CommandRunner)>, RemoteError> {
        let Some(mut page) = self.scan()? else { return self.check_unmoved().map(|()| None) };
        let Some((runner, slots)) = &mut self.group else {
            return Ok(Some((page, &mut *self.first)));
        };
        // A node may have copies of keys that are moving.
        page.names.retain(|name| slots.contains(key_slot(name)));
        Ok(Some((page, &mut **runner)))
    }

    fn scan(&mut self) -> Result<Option<KeyPage>, RemoteError> {
        loop {
            if self.pages.is_none()
                && let Some((login, slots)) = self.groups.pop()
            {
                let client = connect(&login).map_err(|error| RemoteError::OfGroup(error.into()))?;
                self.group = Some((Box::new(client), slots));
            }
            let runner = self.group.as_mut().map_or(&mut self.first, |(runner, _)| runner);
            let pages = match &mut self.pages {
                Some(pages) => pages,
                none => {
                    // A scan of the primaries would repeat keys after a failover. A server that is
                    // in no cluster refuses the command, and does not need it.
                    ask(&mut **runner, &[b"READONLY"])?;
                    none.insert(Pages::of(&mut **runner)?)
                }
            };
            match pages.next(&mut **runner)? {
                None if !self.groups.is_empty() => self.pages = None,
                page => return Ok(page),
            }
        }
    }

    fn check_unmoved(&mut self) -> Result<(), RemoteError> {
        let is_unmoved = match &self.extent {
            ListingScope::Undivided => has_all_keys(&mut *self.first)?,
            ListingScope::Groups(before) => {
                primaries(&mut *self.first)?.values().all(|slots| before.contains(slots))
            }
        };
        if is_unmoved { Ok(()) } else { Err(RemoteError::KeysMoved) }
    }
}

/// Returns the login for a node of each group that has slots. Fails if a group has no node that
/// answers.
pub(super) fn group_logins(
    runner: &mut dyn CommandRunner,
    login: &Login,
) -> Result<Vec<Login>, RemoteError> {
    Ok(primaries(runner)?.into_keys().map(|address| login_at(login, address)).collect())
}

fn login_at(login: &Login, (host, port): (String, u16)) -> Login {
    Login { target: ServerAddress::Tcp { host, port }, ..login.clone() }
}

/// Whether a server has all keys, because it is in no cluster or its group has all slots.
pub(crate) fn has_all_keys(runner: &mut dyn CommandRunner) -> Result<bool, RemoteError> {
    Ok(match info(runner, "replication")? {
        Some(info) => !field(&info, "slots").parse().is_ok_and(|slots: usize| slots < KEY_SLOTS),
        None => ranges(runner)?.len() <= 1,
    })
}

fn ranges(runner: &mut dyn CommandRunner) -> Result<Vec<Reply>, RemoteError> {
    match ask(runner, &[b"CLUSTER", b"SLOTS"])? {
        Reply::Array(ranges) => Ok(ranges),
        _ => Ok(Vec::new()),
    }
}

/// Returns the slots of each node group, by the host and the port of its primary.
fn primaries(
    runner: &mut dyn CommandRunner,
) -> Result<BTreeMap<(String, u16), SlotSet>, RemoteError> {
    let mut slots: BTreeMap<(String, u16), Vec<u16>> = BTreeMap::new();
    for (address, range) in ranges(runner)?.iter().filter_map(primary_of) {
        slots.entry(address).or_default().extend(range);
    }
    if slots.values().map(Vec::len).sum::<usize>() != KEY_SLOTS {
        return Err(RemoteError::GroupAway);
    }
    Ok(slots.into_iter().map(|(address, slots)| (address, slots.into_iter().collect())).collect())
}

/// Reads an item of the reply of CLUSTER SLOTS.
fn primary_of(range: &Reply) -> Option<((String, u16), impl Iterator<Item = u16>)> {
    let Reply::Array(parts) = range else { return None };
    let [Reply::Integer(first), Reply::Integer(last), Reply::Array(node), ..] = &parts[..] else {
        return None;
    };
    let [Reply::Bulk(host), Reply::Integer(port), ..] = &node[..] else { return None };
    let number = |number: &i64| u16::try_from(*number).ok();
    let address = (String::from_utf8_lossy(host).into_owned(), number(port)?);
    Some((address, number(first)?..=number(last)?))
}
