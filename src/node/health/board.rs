//! The current problems, when each began, and what else has to be remembered between two checks.

use super::facts::{Facts, Measured};
use super::moves::Tracker;
use super::overview::Overview;
use super::problem::{Problems, Severity};
use super::rises::{Event, Rises, Series};
use super::users::DigestCache;
use super::{
    Problem, away, conflicts, disk, garbage, groups, key_counts, memory, peers, placement,
    recording, service, settings, tokens, tunnels,
};
use crate::Node;
use headcount_acl::Catalog;
use headcount_base::UnixMs;
use headcount_config::KeyLevels;
use headcount_replication::{HealthReport, Remedy, WorstProblem};
use headcount_system::free_disk_bytes;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest time between two reports of this node to its peers.
const REPORTED_EVERY_MS: u64 = 5_000;
/// Age up to which a connection may be one on which no report was sent yet.
const NEW_CONNECTION_MS: u64 = 2_000;
/// Longest wait for a pause between scripts, in which the keys are counted.
const SCRIPT_WAIT: Duration = Duration::from_millis(100);

/// Returns a problem if there is one of its kind. [`Facts`] has the current state of the node, and
/// [`Rises`] the latest events.
pub(crate) type Check = fn(&Facts, &Rises) -> Option<Problem>;

/// The problems that were found last.
#[derive(Default)]
pub struct Board(Mutex<BoardState>);

#[derive(Default)]
struct BoardState {
    rises: Rises,
    /// The errors that clients got, by their codes.
    errors: Rises<String>,
    /// When each kind of problem began.
    since_ms: BTreeMap<Cow<'static, str>, UnixMs>,
    problems: Problems,
    /// The value of `maxmemory` at the last check.
    maxmemory_bytes: u64,
    /// The levels of the keys at the last check, and when they have changed.
    levels: Option<KeyLevels>,
    prefixes_changed_ms: UnixMs,
    user_digests: DigestCache,
    measured: Measured,
    moves: Tracker,
    /// The last report to the peers, and its time.
    reported: (HealthReport, UnixMs),
}

impl Board {
    /// Looks for problems, and reports to the peers if it is time to. The server calls this every
    /// second. It may wait for the disk, for keys and for the replication engine.
    pub fn check(&self, node: &Node, catalog: &Catalog, is_resting: bool) {
        if node.cluster.is_some() {
            let mut cache = std::mem::take(&mut self.0.lock().user_digests);
            let users = cache.refresh(&node.access, catalog, &node.config().cluster_secret);
            let mut state = self.0.lock();
            (state.user_digests, state.measured.users) = (cache, Some(users));
        }
        let free_bytes = node.disk().and_then(|_| free_disk_bytes(&node.config().dir));
        let folders_aside = node.disk().map(|_| headcount_log::folders_aside(&node.config().dir));
        self.0.lock().measured.free_bytes = free_bytes;
        self.0.lock().measured.folders_aside = folders_aside.unwrap_or_default();
        self.0.lock().measured.sample_memory(is_resting);
        let (facts, _) = self.refresh(node, SCRIPT_WAIT);
        let report = self.0.lock().next_report(&facts);
        if let Some((cluster, report)) = node.cluster.as_ref().zip(report) {
            cluster.send_health_report(&report);
        }
    }

    /// Looks for problems, and describes the cluster. The caller must hold no key.
    pub fn overview(&self, node: &Node) -> Overview {
        self.0.lock().measured.sample_memory(false);
        let (facts, problems) = self.refresh(node, Duration::ZERO);
        Overview::of(&facts, problems)
    }

    fn refresh(&self, node: &Node, script_wait: Duration) -> (Facts, Problems) {
        // Measurements that may block are made before the lock is taken, because the HTTP thread
        // takes it too.
        let status = node.cluster.as_ref().map(|cluster| cluster.status_without_keys());
        let reports = node.cluster.as_ref().and_then(|cluster| cluster.health_reports());
        let keys = key_counts::count(&node.keyspace, status.as_ref(), script_wait);
        let mut state = self.0.lock();
        state.measured.update(status.as_ref(), reports, keys);
        let mut facts = Facts::of(node, status, &state.measured);
        (facts.moves, facts.stall) = state.moves.follow(&facts);
        facts.prefixes_changed_ms = state.follow_prefixes(&facts);
        state.update(&facts);
        (facts, state.problems.clone())
    }

    /// The problems that were found last.
    pub fn problems(&self) -> Problems {
        self.0.lock().problems.clone()
    }

    /// The errors that clients got, by code: how many, and when the last one was noticed. The
    /// latest come first.
    pub fn errors(&self) -> Vec<Value> {
        let state = self.0.lock();
        let last_ms = |series: Option<Series>| series.map_or(UnixMs::ZERO, |series| series.last_ms);
        let counts = state.errors.counts();
        let mut errors: Vec<_> =
            counts.map(|(code, count, series)| (last_ms(series), count, code)).collect();
        errors.sort_by_key(|(last_ms, count, _)| Reverse((*last_ms, *count)));
        let shown = errors.into_iter().map(
            |(last_ms, count, code)| json!({ "code": code, "count": count, "last_ms": last_ms }),
        );
        shown.collect()
    }
}

impl BoardState {
    /// Returns when the level of any key was last seen to change, or 0.
    fn follow_prefixes(&mut self, facts: &Facts) -> UnixMs {
        if self.levels.replace(facts.levels.clone()).is_some_and(|last| last != facts.levels) {
            self.prefixes_changed_ms = facts.now_ms;
        }
        self.prefixes_changed_ms
    }

    fn update(&mut self, facts: &Facts) {
        for (code, count) in &facts.errors {
            self.errors.note(code.clone(), *count, facts.now_ms);
        }
        for (event, count) in &facts.events {
            self.rises.note(*event, *count, facts.now_ms);
        }
        if facts.config.maxmemory_bytes != self.maxmemory_bytes {
            // Writes that were refused at the old limit say nothing about the new one.
            self.rises.end(Event::OutOfMemory);
            self.maxmemory_bytes = facts.config.maxmemory_bytes;
        }
        let find = |checks: &[Check]| {
            checks.iter().filter_map(|check| check(facts, &self.rises)).collect::<Vec<_>>()
        };
        let mut problems = find(
            &[
                service::CHECKS,
                memory::CHECKS,
                disk::CHECKS,
                away::OWN_CHECKS,
                conflicts::CHECKS,
                recording::CHECKS,
                tokens::CHECKS,
                peers::OWN_CHECKS,
            ]
            .concat(),
        );
        problems.iter_mut().for_each(|problem| problem.is_own = true);
        problems.extend(find(&[groups::OUTAGES, peers::CHECKS, away::CHECKS].concat()));
        let consequences = find(service::CONSEQUENCES).into_iter();
        problems.extend(consequences.map(|problem| Problem { is_own: true, ..problem }));
        problems.extend(find(&[groups::CHECKS, garbage::CHECKS].concat()));
        problems.extend(find(&[tunnels::CHECKS, settings::CHECKS, placement::CHECKS].concat()));
        self.since_ms.retain(|kind, _| problems.iter().any(|problem| problem.kind == *kind));
        for problem in &mut problems {
            let noticed_ms = problem.since_ms.min(facts.now_ms);
            problem.since_ms = *self.since_ms.entry(problem.kind.clone()).or_insert(noticed_ms);
        }
        problems.retain(|problem| facts.now_ms.since(problem.since_ms) >= problem.patience_ms);
        self.problems.replace(problems, facts.now_ms);
    }

    /// Returns this node's report to its peers, if they need one.
    fn next_report(&mut self, facts: &Facts) -> Option<HealthReport> {
        let status = facts.cluster.as_ref()?;
        let mut report = facts.reports.get(&status.node)?.clone();
        let is_own = |it: &&Problem| it.is_own && it.severity > Severity::Hint;
        if let Some(problem) = self.problems.list.iter().find(is_own).cloned() {
            let Problem { kind, severity, title, effect, advice, command, docs, since_ms, .. } =
                problem;
            report.problem =
                Some(WorstProblem { is_critical: severity == Severity::Critical, title, since_ms });
            let remedy = Remedy { kind: kind.into(), effect, advice, command, docs: docs.into() };
            report.details.iter_mut().for_each(|details| details.remedy = Some(remedy.clone()));
        }
        let (last, last_ms) = &self.reported;
        // The memory of an idle node changes all the time, by a few bytes. So does its traffic,
        // which these reports are a part of.
        let (memory_bytes, regions) = (last.memory_bytes, last.regions.clone());
        let has_changed = *last != HealthReport { memory_bytes, regions, ..report.clone() }
            || !last.regions.keys().eq(report.regions.keys());
        let mut ages_ms = status.peers.iter().filter_map(|peer| peer.out_age_ms);
        let must_send = has_changed
            || facts.now_ms.abs_diff(*last_ms) >= REPORTED_EVERY_MS
            || ages_ms.any(|age_ms| age_ms < NEW_CONNECTION_MS);
        must_send.then(|| {
            self.reported = (report.clone(), facts.now_ms);
            report
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::NodeId;
    use headcount_config::Config;
    use headcount_replication::RegionStatistics;

    fn kinds(state: &BoardState) -> Vec<(&str, u64)> {
        state.problems.list.iter().map(|problem| (&*problem.kind, problem.since_ms.get())).collect()
    }

    #[test]
    fn an_idle_node_reports_every_five_seconds() {
        let mut state = BoardState::default();
        let mut must_send = |now_s: u64, memory_bytes, clients, connected_ms| {
            let mut peer = peers::tests::peer(1);
            peer.out_age_ms = Some(connected_ms);
            let mut facts =
                Facts { now_ms: UnixMs::from_seconds(now_s), ..peers::tests::facts(vec![peer]) };
            let link = RegionStatistics { bytes_per_second: now_s, ..RegionStatistics::default() };
            let regions = [("us".to_owned(), link)].into();
            facts.reports.insert(
                NodeId::new(0),
                HealthReport { memory_bytes, clients, regions, ..HealthReport::default() },
            );
            state.next_report(&facts).is_some()
        };
        let sent: Vec<u64> =
            (10..=20).filter(|now_s| must_send(*now_s, *now_s, 1, 60_000)).collect();
        assert_eq!(sent, [10, 15, 20]);
        assert!(must_send(21, 0, 2, 60_000), "something has changed");
        assert!(must_send(22, 0, 2, 500), "the peer has just connected");
    }

    #[test]
    fn a_problem_keeps_the_time_when_it_began() {
        let mut state = BoardState::default();
        let healthy = Facts { now_ms: UnixMs::new(10_000), ..Facts::healthy() };
        state.update(&healthy);
        assert_eq!(kinds(&state), []);
        let failing = |now_ms| Facts {
            now_ms,
            log_failure: Some("No space left on device".to_owned()),
            certificate_expiry: Some(headcount_net::Expiry { at_s: 1, name: String::new() }),
            ..Facts::healthy()
        };
        state.update(&failing(UnixMs::new(11_000)));
        state.update(&failing(UnixMs::new(12_000)));
        assert_eq!(kinds(&state), [("certificate", 1_000), ("log-fails", 11_000)]);
        state.update(&healthy);
        state.update(&failing(UnixMs::new(20_000)));
        assert_eq!(kinds(&state)[1], ("log-fails", 20_000));
    }

    #[test]
    fn events_are_a_problem_for_a_while() {
        let mut state = BoardState::default();
        let facts = |now_ms, refused| Facts {
            now_ms,
            events: vec![(Event::RefusedClient, refused)],
            ..Facts::healthy()
        };
        state.update(&facts(UnixMs::new(1_000), 0));
        assert_eq!(kinds(&state), []);
        state.update(&facts(UnixMs::new(2_000), 1));
        state.update(&facts(UnixMs::new(30_000), 1));
        assert_eq!(kinds(&state), [("clients-refused", 2_000)]);
        let title = &state.problems.list[0].title;
        assert!(!title.contains("all "), "most connections are free again: {title}");
        state.update(&facts(UnixMs::new(70_000), 1));
        assert_eq!(kinds(&state), []);
    }

    #[test]
    fn a_higher_limit_ends_full_memory_at_once() {
        let mut state = BoardState::default();
        let facts = |now_ms, refused, limit_mb: u64| {
            let config = Config { maxmemory_bytes: limit_mb << 20, ..Config::default() };
            let events = vec![(Event::OutOfMemory, refused)];
            Facts { now_ms, events, config: config.into(), ..Facts::healthy() }
        };
        state.update(&facts(UnixMs::new(1_000), 0, 2));
        state.update(&facts(UnixMs::new(2_000), 1, 2));
        state.update(&facts(UnixMs::new(3_000), 1, 2));
        assert_eq!(kinds(&state), [("memory-full", 2_000)]);
        state.update(&facts(UnixMs::new(4_000), 1, 3));
        assert_eq!(kinds(&state), []);
    }
}
