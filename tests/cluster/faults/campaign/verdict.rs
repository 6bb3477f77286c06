//! What must be true after all faults.

use std::time::{Duration, Instant};

use super::clients::{Client, Healed};
use super::machines::{Machines, info};
use super::session::{Answer, Session};
use crate::agreement::pause_after;
use crate::support::linearizability::History;
use crate::support::slowness;

/// Maximum time after the last fault until all nodes have the same data.
const HEALED: Duration = Duration::from_secs(10);
/// Maximum number of failures shown for each client.
const SHOWN_MAX: usize = 2;

/// Returns the promises that were broken, each with the part of the history that shows it.
pub fn failures(machines: &Machines, clients: Vec<Box<dyn Client>>) -> Vec<String> {
    let timeout = Duration::from_secs(20);
    let sessions = (0..machines.count()).map(|node| machines.session(node, timeout)).collect();
    let (timeline, history) = (machines.timeline.clone(), History::default());
    let mut healed = Healed { sessions, timeline, history, on_primary: History::default() };
    let mut failures: Vec<String> = disagreement(&mut healed.sessions).into_iter().collect();
    for mut client in clients {
        let found = client.judge(&mut healed);
        let more = found.len().saturating_sub(SHOWN_MAX);
        failures.extend(found.into_iter().take(SHOWN_MAX));
        if more > 0 {
            failures.push(format!("and {more} more like these"));
        }
    }
    let violation = healed.history.violation().or_else(|| healed.on_primary.violation());
    failures.extend(violation.map(|why| format!("not linearizable: {why}")));
    failures
}

/// Returns the nodes' own status reports if they do not converge in time.
fn disagreement(sessions: &mut [Session]) -> Option<String> {
    let begun = Instant::now();
    loop {
        let asked = Instant::now();
        let digests: Vec<_> = sessions.iter_mut().map(|it| it.tell("DEBUG DIGEST")).collect();
        let is_answered = matches!(digests[0], Answer::Reply(_));
        if is_answered && digests.windows(2).all(|pair| pair[0] == pair[1]) {
            return None;
        }
        if asked - begun > HEALED * slowness() {
            let infos: Vec<_> = sessions.iter_mut().map(|it| info(it, "replication")).collect();
            return Some(format!(
                "after {:?} digests differ: {digests:?}\n{}",
                asked - begun,
                infos.join("\n")
            ));
        }
        std::thread::sleep(pause_after(asked));
    }
}
