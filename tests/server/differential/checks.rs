//! Derives from Headcount's replies what Redis has to execute, and what it has to reply.
//!
//! Redis gets the commands that Headcount has executed. It does not get those that Headcount has
//! refused, or of which an error says that nothing was done, so an effect of theirs shows as a
//! difference in later replies or in the data. Each write that has ended with UNKNOWN is a *doubt*,
//! and the caller guesses whether it has taken effect. On three nodes each watched key is one, too.

use std::collections::BTreeSet;

use headcount_client::Reply;

use super::Command;
use super::history::{Event, Exchange, History, READER};
use super::steps::{NEAR_TAG, TAGS};
use crate::support::{print, words};
use crate::topology::exceptions::{self, Case, Treatment};
use crate::topology::faults::Effect;
use crate::topology::keys::{self, name};
use crate::topology::{Topology, has_code};

/// Deletes the keys that begin with ARGV[1] if ARGV[2] is `true`, and otherwise all other keys.
const FLUSH_GROUP: &str = "for _, key in ipairs(redis.call('keys', '*')) do \
    if tostring(key:sub(1, #ARGV[1]) == ARGV[1]) == ARGV[2] then redis.call('del', key) end end";

/// A command for Redis.
pub struct Check<'h> {
    /// The index of the event in the history.
    pub event: usize,
    pub client: usize,
    pub command: Command,
    pub expected: Expected<'h>,
}

pub enum Expected<'h> {
    Anything,
    /// Headcount's reply to a command that it has executed.
    Reply(&'h Reply),
    /// Headcount's reply to a command after MULTI.
    Queued(&'h Reply),
    /// Headcount's reply to EXEC, and the commands. Those that are `None` are unchecked.
    Transaction(&'h Reply, Vec<Option<&'h Command>>),
    /// The reply to KEYS has no names but these.
    KeysAmong(&'h BTreeSet<Vec<u8>>),
    /// Headcount's reply is wrong for this reason, whatever Redis says.
    Wrong(String),
}

/// Something that may or may not have happened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// A write has taken effect on the far node.
    Far,
    /// The effect is on the near node: its part of a split command, or SELECT in a transaction.
    Near,
    /// A watched key has existed only on another node, and only between two calls of WAIT.
    Unseen,
}

/// Returns the checks and the doubts. `guesses` says for each doubt whether it has happened; those
/// that it lacks have not.
pub fn derive<'h>(
    topology: Topology,
    history: &'h History,
    guesses: &[bool],
) -> (Vec<Check<'h>>, Vec<Doubt>) {
    let mut deriver = Deriver {
        topology,
        guesses,
        sessions: Default::default(),
        is_failing: false,
        event: 0,
        client: 0,
        checks: Vec::new(),
        doubts: Vec::new(),
    };
    for (at, event) in history.events.iter().enumerate() {
        deriver.event = at;
        deriver.event(event);
    }
    (deriver.checks, deriver.doubts)
}

/// What is known about the connection of a client.
#[derive(Default)]
struct Session<'h> {
    db: Option<&'h [u8]>,
    /// The commands since MULTI, or `None` outside a transaction.
    queued: Option<Vec<&'h Command>>,
    /// The hash tags of the watched keys and the queued commands.
    tags: BTreeSet<&'static str>,
    /// The hash tags of keys whose WATCH has failed, which may count for the transaction or not.
    doubtful_tags: BTreeSet<&'static str>,
    is_watching: bool,
    may_have_lost_watch: bool,
    watched: Vec<WatchedKey<'h>>,
    /// Whether a peer has written to a watched key in a way that always counts as a change.
    may_see_change: bool,
}

struct WatchedKey<'h> {
    db: &'h [u8],
    name: &'h [u8],
    /// Whether the key is guessed to be [`Doubt::Unseen`], so that Redis does not watch it.
    is_unseen: bool,
}

struct Deriver<'h, 'g> {
    topology: Topology,
    guesses: &'g [bool],
    sessions: [Session<'h>; READER + 1],
    /// Whether the far node has failed and not recovered yet.
    is_failing: bool,
    event: usize,
    client: usize,
    checks: Vec<Check<'h>>,
    doubts: Vec<Doubt>,
}

impl<'h> Deriver<'h, '_> {
    fn event(&mut self, event: &'h Event) {
        match event {
            Event::Exchange(exchange) => {
                self.check_unseen_keys(exchange.client);
                self.client = exchange.client;
                self.exchange(exchange);
            }
            Event::Keys { db, names } => {
                self.client = READER;
                self.tell(&format!("SELECT {db}"));
                self.check(words::split("KEYS *"), Expected::KeysAmong(names));
            }
            Event::Fault(_) => {
                self.is_failing = true;
                self.sessions.iter_mut().for_each(|it| it.may_have_lost_watch |= it.is_watching);
            }
            Event::FaultEnded => {}
            Event::Recovered => self.is_failing = false,
            Event::Failure(text) => self.wrong(text),
        }
    }

    fn exchange(&mut self, exchange: &'h Exchange) {
        let Exchange { command, reply, is_pipelined, .. } = exchange;
        if Effect::of(reply).is_some() && !self.is_failing {
            return self.wrong("the far node is running, and the near one has reached it");
        }
        if *is_pipelined && has_code(reply, "CLUSTERDOWN") {
            return self.wrong("libraries would send the whole pipeline again");
        }
        let is_in_multi = self.session().queued.is_some();
        match name(command).as_str() {
            "EXEC" if is_in_multi => self.exec(command, reply),
            "DISCARD" if is_in_multi => {
                self.end_transaction();
                self.check(command.clone(), Expected::Reply(reply));
            }
            "WATCH" if is_in_multi => {
                self.check(command.clone(), Expected::Queued(reply));
            }
            _ if is_in_multi => self.queue(command, reply),
            _ => self.execute(command, reply),
        }
    }

    fn execute(&mut self, command: &'h Command, reply: &'h Reply) {
        let treatment = self.treatment(command, false);
        if let Some(Treatment::Refused(code)) = treatment {
            if !has_code(reply, code) {
                self.wrong(&format!("the reply has to be {code}"));
            }
            return;
        }
        let (name, is_ok) = (name(command), !matches!(reply, Reply::Error(_)));
        let effect = Effect::of(reply);
        let may_lose_watch = self.is_failing || self.topology == Topology::MovingSlots;
        let session = self.session();
        match name.as_str() {
            "MULTI" if is_ok => session.queued = Some(Vec::new()),
            "SELECT" if is_ok => session.db = Some(&command[1]),
            "UNWATCH" if is_ok => drop(self.end_transaction()),
            "WATCH" if is_ok || effect.is_some() => {
                session.is_watching = true;
                session.may_have_lost_watch |= may_lose_watch;
                let known = if is_ok { &mut session.tags } else { &mut session.doubtful_tags };
                known.extend(tags(command));
            }
            _ => {}
        }
        match effect {
            Some(Effect::Unknown) if keys::may_write(command) => self.doubt(command),
            Some(_) => {}
            None if is_unchecked(treatment) => {}
            None if name == "WATCH" && is_ok => self.watch(command, reply),
            None => {
                self.note_for_watchers(command);
                self.check(command.clone(), Expected::Reply(reply));
            }
        }
    }

    fn watch(&mut self, command: &'h Command, reply: &'h Reply) {
        let db = self.session().db.unwrap_or(b"0");
        for name in &command[1..] {
            let is_unseen =
                exceptions::has_kind(self.topology, "unseen key") && self.guess(Doubt::Unseen);
            self.session().watched.push(WatchedKey { db, name, is_unseen });
            if !is_unseen {
                self.check(vec![command[0].clone(), name.clone()], Expected::Reply(reply));
            }
        }
    }

    /// Before a command of the client `next`, checks that no key is unseen which exists by now: at
    /// all if its watcher is next, and otherwise if WAIT has delivered it.
    fn check_unseen_keys(&mut self, next: usize) {
        let has_waited = std::mem::replace(&mut self.client, READER) != next;
        let sessions = self.sessions.iter().enumerate().filter(|(at, _)| has_waited || *at == next);
        let unseen = sessions.flat_map(|(_, it)| &it.watched).filter(|key| key.is_unseen);
        for (db, name) in unseen.map(|key| (key.db, key.name)).collect::<Vec<_>>() {
            self.check(vec![b"SELECT".to_vec(), db.to_vec()], Expected::Anything);
            self.check(
                vec![b"EXISTS".to_vec(), name.to_vec()],
                Expected::Reply(&Reply::Integer(0)),
            );
        }
    }

    /// Notes that the clients of other nodes may take a command for a change of its key.
    fn note_for_watchers(&mut self, command: &Command) {
        let case = Case { path: "", command, kinds: &["watched by a peer"] };
        if exceptions::find(self.topology, case).is_some_and(|it| it.kind == Some(case.kinds[0])) {
            let others = self.sessions.iter_mut().enumerate().filter(|(at, _)| *at != self.client);
            for (_, session) in others {
                let is_written =
                    |key: &WatchedKey<'_>| command.get(1).is_some_and(|it| it == key.name);
                session.may_see_change |= session.watched.iter().any(is_written);
            }
        }
    }

    fn queue(&mut self, command: &'h Command, reply: &'h Reply) {
        let is_refused = match self.treatment(command, true) {
            Some(Treatment::Refused(code)) => has_code(reply, code),
            _ => Effect::of(reply) == Some(Effect::None),
        };
        if is_refused {
            // An unknown command makes Redis discard the transaction, too.
            return self.tell("REFUSED");
        }
        if *reply == Reply::Simple(b"QUEUED".to_vec()) {
            let session = self.session();
            session.tags.extend(tags(command));
            session.queued.iter_mut().for_each(|queued| queued.push(command));
        }
        self.check(command.clone(), Expected::Queued(reply));
    }

    fn exec(&mut self, command: &'h Command, reply: &'h Reply) {
        let Session { queued, tags, doubtful_tags, may_have_lost_watch, may_see_change, .. } =
            self.end_transaction();
        let queued = queued.unwrap_or_default();
        let treatments: Vec<_> = queued.iter().map(|it| self.treatment(it, true)).collect();
        let refuses_slots = exceptions::has_kind(self.topology, "several slots");
        let mut codes: Vec<&str> = treatments.iter().filter_map(|it| refusal_code(*it)).collect();
        codes.extend((refuses_slots && tags.len() > 1).then_some("CROSSSLOT"));
        if !codes.is_empty() && matches!(reply, Reply::Array(_)) {
            return self.wrong(&format!("the transaction has to be refused with {codes:?}"));
        }
        codes.extend((tags.union(&doubtful_tags).count() > 1).then_some("CROSSSLOT"));
        let is_refused = has_code(reply, "EXECABORT")
            && codes.iter().any(|code| {
                // As in Redis, the reason of EXECABORT keeps every code but ERR.
                let mark =
                    if *code == "ERR" { "is not allowed while several groups" } else { code };
                print::text(reply).contains(&format!(" {mark} "))
            });
        let has_lost_watch =
            may_have_lost_watch && exceptions::has_kind(self.topology, "lost WATCH");
        let is_aborted =
            matches!(reply, Reply::Null | Reply::NullArray) && (has_lost_watch || may_see_change);
        match Effect::of(reply) {
            Some(Effect::Unknown) => return self.doubt_transaction(&queued),
            Some(Effect::None) => return self.tell("DISCARD"),
            None if is_refused || is_aborted => return self.tell("DISCARD"),
            None => {}
        }
        if matches!(reply, Reply::Array(_)) {
            self.session().db = selected(&queued).or(self.session().db);
            queued.iter().for_each(|command| self.note_for_watchers(command));
        }
        let checked = |(command, treatment): (&&'h Command, Option<&Treatment>)| {
            (!is_unchecked(treatment)).then_some(*command)
        };
        let commands = queued.iter().zip(treatments).map(checked).collect();
        self.check(command.clone(), Expected::Transaction(reply, commands));
    }

    /// Forgets the transaction and the watches of the client, and returns them.
    fn end_transaction(&mut self) -> Session<'h> {
        let db = self.session().db;
        std::mem::replace(self.session(), Session { db, ..Session::default() })
    }

    /// Lets Redis execute those parts of a write that are guessed to have taken effect.
    fn doubt(&mut self, command: &Command) {
        for doubt in [Doubt::Near, Doubt::Far] {
            if let Some(part) = part(command, doubt)
                && self.guess(doubt)
            {
                self.check(part, Expected::Anything);
            }
        }
    }

    fn doubt_transaction(&mut self, queued: &[&'h Command]) {
        let has_run = self.guess(Doubt::Far);
        self.tell(if has_run { "EXEC" } else { "DISCARD" });
        if let Some(db) = selected(queued) {
            if self.guess(Doubt::Near) {
                self.session().db = Some(db);
            }
            let db = self.session().db.unwrap_or(b"0");
            self.check(vec![b"SELECT".to_vec(), db.to_vec()], Expected::Anything);
        }
    }

    fn guess(&mut self, doubt: Doubt) -> bool {
        self.doubts.push(doubt);
        self.guesses.get(self.doubts.len() - 1) == Some(&true)
    }

    fn treatment(&self, command: &Command, is_in_multi: bool) -> Option<&'static Treatment> {
        let has_several_slots = tags(command).len() > 1 && !keys::is_split(command);
        let kinds = [("in MULTI", is_in_multi), ("several slots", has_several_slots)];
        let kinds: Vec<&str> = kinds.iter().filter(|it| it.1).map(|it| it.0).collect();
        let case = Case { path: "", command, kinds: &kinds };
        let treatment = &exceptions::find(self.topology, case)?.treatment;
        Some(treatment)
    }

    fn session(&mut self) -> &mut Session<'h> {
        &mut self.sessions[self.client]
    }

    fn check(&mut self, command: Command, expected: Expected<'h>) {
        self.checks.push(Check { event: self.event, client: self.client, command, expected });
    }

    fn tell(&mut self, line: &str) {
        self.check(words::split(line), Expected::Anything);
    }

    fn wrong(&mut self, reason: &str) {
        self.check(words::split("PING"), Expected::Wrong(reason.to_owned()));
    }
}

fn is_unchecked(treatment: Option<&Treatment>) -> bool {
    matches!(treatment, Some(Treatment::Unchecked | Treatment::Local))
}

fn refusal_code(treatment: Option<&Treatment>) -> Option<&str> {
    if let Treatment::Refused(code) = treatment? { Some(code) } else { None }
}

/// Returns the hash tags of a command's keys. No other word begins with one.
fn tags(command: &Command) -> BTreeSet<&'static str> {
    let is_used = |tag: &&str| command.iter().any(|word| word.starts_with(tag.as_bytes()));
    TAGS.into_iter().filter(is_used).collect()
}

/// Returns the database that the last valid SELECT of a transaction names.
fn selected<'h>(queued: &[&'h Command]) -> Option<&'h [u8]> {
    let is_valid =
        |command: &&&Command| name(command) == "SELECT" && matches!(&command[1][..], [b'0'..=b'9']);
    queued.iter().rfind(is_valid).map(|command| &command[1][..])
}

/// Returns what one of the two groups does for a write, if it does anything.
fn part(command: &Command, doubt: Doubt) -> Option<Command> {
    let is_near = doubt == Doubt::Near;
    if name(command) == "FLUSHDB" && command.len() == 1 {
        let words = ["EVAL", FLUSH_GROUP, "0", NEAR_TAG, &is_near.to_string()];
        return Some(words.map(|word| word.as_bytes().to_vec()).to_vec());
    }
    let step = if name(command) == "MSET" { 2 } else { 1 };
    if !keys::is_split(command) || !(command.len() - 1).is_multiple_of(step) {
        return (!is_near).then(|| command.clone());
    }
    let own = command[1..].chunks(step);
    let own = own.filter(|words| words[0].starts_with(NEAR_TAG.as_bytes()) == is_near);
    let part: Command = command[..1].iter().chain(own.flatten()).cloned().collect();
    (part.len() > 1).then_some(part)
}
