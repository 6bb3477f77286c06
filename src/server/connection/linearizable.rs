//! Waits for the outcomes of commands on linearizable keys and of changes of voters.

use super::{Connection, End};
use headcount_base::Name;
use headcount_command::VotersOutcome;
use headcount_command::request::linearizable::PendingRequests;
use headcount_command::shared::backup_page::{PageOutcome, reply_registers};
use headcount_node::SubmittedOperations;
use headcount_node::clients::flag;
use headcount_paxos::Outcome;
use headcount_paxos::change::ChangeError;
use headcount_paxos::operation::Request;
use headcount_paxos::router::MembershipChangeError;
use headcount_resp::ErrorCode;
use std::time::Duration;
use tokio::sync::oneshot;

impl Connection<'_> {
    /// Submits the batch that the session has collected, waits for its outcomes, and sends the
    /// replies.
    pub(super) async fn await_linearizable(
        &mut self,
        mut pending: PendingRequests,
    ) -> Result<(), End> {
        let mut outcomes = self.agree_on(std::mem::take(&mut pending.requests)).await?;
        let second = self.agree_on(pending.second_phase(&outcomes)).await?;
        pending.conclude(&mut outcomes, second);
        self.reply(|reply| {
            pending.write(&outcomes, &self.shared.node, &self.shared.thread_stats, reply)
        });
        self.send().await
    }

    /// Submits requests to the consensus thread, and waits for their outcomes.
    async fn agree_on(&mut self, requests: Vec<(Name, Request)>) -> Result<Vec<Outcome>, End> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        let timeout_ms = self.shared.with_config(|config| config.linearizable.timeout_ms);
        let (count, timeout) = (requests.len(), Duration::from_millis(timeout_ms.into()));
        let (done, outcomes) = oneshot::channel();
        let consensus = self.shared.node.consensus.as_ref();
        let is_taken = consensus.is_some_and(|consensus| {
            consensus.ask(SubmittedOperations { requests, timeout, done })
        });
        let outcomes = self.wait_for(flag::AWAITS_REPLY, outcomes).await?;
        // There are no outcomes if the thread refused the batch, or ended after it had taken it. In
        // the latter case the operations may have been executed.
        let lost = if is_taken { Outcome::Unknown } else { Outcome::NoQuorum };
        Ok(outcomes.unwrap_or_else(|_| vec![lost; count]))
    }

    /// Waits for a page of linearizable keys and sends it.
    pub(super) async fn await_page(&mut self, page: PageOutcome, silent: bool) -> Result<(), End> {
        let page = self.wait_for(flag::AWAITS_REPLY, page).await?.ok().flatten();
        if !silent {
            self.reply(|reply| reply_registers(page, &self.shared.node, reply));
        }
        self.send().await
    }

    /// Waits for a change of voters and sends the reply.
    pub(super) async fn await_voters(
        &mut self,
        outcome: VotersOutcome,
        silent: bool,
    ) -> Result<(), End> {
        let outcome = self.wait_for(flag::AWAITS_REPLY, outcome).await?;
        // The outcome is missing if the consensus thread has ended before it could send one.
        let outcome = outcome.unwrap_or(Err(ChangeError::Unknown.into()));
        self.send_outcome(outcome.map_err(|error| format!("{} {error}", code(error))), silent).await
    }
}

/// The error code. As for writes to keys, it shows whether the change may still take effect.
fn code(error: MembershipChangeError) -> ErrorCode {
    match error {
        MembershipChangeError::Change(ChangeError::NoQuorum) => ErrorCode::NoQuorum,
        MembershipChangeError::Change(ChangeError::Unknown) | MembershipChangeError::InProgress => {
            ErrorCode::OutcomeUnknown
        }
        _ => ErrorCode::Generic,
    }
}
