//! ONCE counts once on the node that gets the retry, whatever has happened to the node and its
//! disk.

use std::thread::sleep;
use std::time::Duration;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::session::{Answer, Session};
use crate::faults::campaign::timeline::Timeline;

/// Increments its own key through one node, and retries each increment with the same token until it
/// is answered.
pub struct Tokens {
    key: String,
    node: usize,
    session: Session,
    timeline: Timeline,
    /// Number of tokens that were answered.
    answered: i64,
    /// Times of the attempts with the present token that were not answered.
    unknown: Vec<Duration>,
    /// The last token that was answered after failed attempts, with the times of these.
    retried: Option<(i64, Vec<Duration>)>,
    last: i64,
    failures: Vec<String>,
}

impl Tokens {
    pub fn new(machines: &Machines, node: usize, number: usize) -> Tokens {
        Tokens {
            key: format!("once:{number}"),
            node,
            session: machines.session(node, Duration::from_secs(1)),
            timeline: machines.timeline.clone(),
            answered: 0,
            unknown: Vec::new(),
            retried: None,
            last: 0,
            failures: Vec::new(),
        }
    }
}

impl Client for Tokens {
    fn step(&mut self) {
        let token = format!("{}:{}", self.key, self.answered + 1);
        let asked = self.timeline.now();
        match self.session.tell(&format!("ONCE {token} INCR {}", self.key)) {
            Answer::Unknown => self.unknown.push(asked),
            Answer::Refused(_) => sleep(Duration::from_millis(10)),
            answer => {
                let number = answer.integer().unwrap_or(i64::MIN);
                if !self.unknown.is_empty() {
                    let unknown = std::mem::take(&mut self.unknown);
                    self.retried = Some((self.answered + 1, unknown));
                }
                if number != self.last + 1 {
                    self.failures.push(format!(
                        "token {token} on node {} was answered {number} after {} at {:.3} s; the last retry: {:?}",
                        self.node,
                        self.last,
                        asked.as_secs_f64(),
                        self.retried,
                    ));
                }
                (self.last, self.answered) = (number, self.answered + 1);
            }
        }
        sleep(Duration::from_millis(3));
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        let value = healed.get(self.node, &self.key);
        let most = self.answered + i64::from(!self.unknown.is_empty());
        if !value.parse().is_ok_and(|value| (self.answered..=most).contains(&value)) {
            let (key, answered) = (&self.key, self.answered);
            self.failures.push(format!("{key} is {value} after {answered} tokens"));
        }
        std::mem::take(&mut self.failures)
    }
}
