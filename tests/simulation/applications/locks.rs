//! Workers compete for a lock with an expiry time, and each holder draws a fencing token by INCR.
//! The lock has one holder at a time, the tokens increase, and somebody gets it in the end.

use super::primary_client::{Answer, POLL_MS, Request};
use super::scenario::{Scenario, User};
use crate::primary::commands::Command;

const LEASES_MS: [u64; 3] = [300, 1_000, 4_000];

#[derive(Default)]
pub struct Locks {
    request: Option<Request>,
    /// When the last holder's lease began, and when it ends.
    held_ms: (u64, u64),
    /// Whether that holder has yet to draw its token.
    needs_token: bool,
    last_token: u64,
}

impl Locks {
    fn receive(
        &mut self,
        scenario: &Scenario,
        request: &Request,
        reply: u64,
    ) -> Result<(), String> {
        if let Command::Lease(lease_ms) = request.command {
            let is_free = request.sent_ms + scenario.slack_ms() >= self.held_ms.1;
            (self.held_ms, self.needs_token) =
                ((request.sent_ms, request.sent_ms + lease_ms), true);
            return request.demand(scenario, is_free, "has two holders");
        }
        let is_new = reply > self.last_token;
        (self.last_token, self.needs_token) = (reply, false);
        request.demand(scenario, is_new, "has gone back")
    }
}

impl User for Locks {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let Some(request) = self.request.take() else {
            self.request = match self.needs_token {
                true => Request::send(scenario, "token", Command::Incr),
                false => {
                    let lease = Command::Lease(scenario.random.pick(&LEASES_MS));
                    Request::send(scenario, "lock", lease)
                }
            };
            return Ok(Some(scenario.now_ms() + POLL_MS));
        };
        match request.answer(scenario) {
            Answer::Waiting => {
                self.request = Some(request);
                return Ok(Some(scenario.now_ms() + POLL_MS));
            }
            Answer::Replied(Some(reply)) => self.receive(scenario, &request, reply)?,
            Answer::Replied(None) | Answer::Unknown => {}
        }
        let has_work = self.held_ms.0 < scenario.end_ms;
        Ok(has_work.then(|| scenario.now_ms() + scenario.random.between(1, 800)))
    }
}
