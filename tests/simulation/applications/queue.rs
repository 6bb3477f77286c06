//! A queue of jobs. No job is delivered twice, and none is lost unless a pop got no reply.

use super::primary_client::{Answer, POLL_MS, Request};
use super::scenario::{Scenario, User};
use crate::primary::commands::Command;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Queue {
    request: Option<Request>,
    last_job: u64,
    /// The jobs whose push was answered, and that no worker has got.
    waiting: BTreeSet<u64>,
    delivered: BTreeSet<u64>,
    /// The pops without a reply, each of which may have taken a job.
    unanswered_pops: usize,
}

impl Queue {
    fn next_command(&mut self, scenario: &mut Scenario) -> Command {
        if scenario.now_ms() >= scenario.end_ms || scenario.random.chance(450) {
            return Command::Pop;
        }
        self.last_job += 1;
        Command::Push(self.last_job)
    }
}

impl User for Queue {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let Some(request) = self.request.take() else {
            let command = self.next_command(scenario);
            self.request = Request::send(scenario, "queue", command);
            return Ok(Some(scenario.now_ms() + POLL_MS));
        };
        match (request.command, request.answer(scenario)) {
            (_, Answer::Waiting) => {
                self.request = Some(request);
                return Ok(Some(scenario.now_ms() + POLL_MS));
            }
            (Command::Push(job), Answer::Replied(_)) => _ = self.waiting.insert(job),
            (Command::Push(_), Answer::Unknown) => {}
            (_, Answer::Unknown) => self.unanswered_pops += 1,
            (_, Answer::Replied(Some(job))) => {
                self.waiting.remove(&job);
                let is_new = self.delivered.insert(job);
                request.demand(scenario, is_new, &format!("delivers job {job} twice"))?;
            }
            (_, Answer::Replied(None)) => {
                let is_empty = self.waiting.len() <= self.unanswered_pops;
                request.demand(scenario, is_empty, &format!("has lost {:?}", self.waiting))?;
                if request.sent_ms >= scenario.end_ms {
                    return Ok(None);
                }
            }
        }
        Ok(Some(scenario.now_ms() + scenario.random.between(1, 600)))
    }
}
