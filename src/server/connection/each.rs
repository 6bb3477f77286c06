//! Runs a command on every node of the cluster (CLUSTER EACH).

use super::blocked::encode;
use super::{Connection, End};
use crate::link::{Channel, ChannelEvent, TARGET_TIMEOUT};
use headcount_command::request::merge::{error_text, is_error};
use headcount_node::clients::flag;
use headcount_resp::Words;
use std::future::poll_fn;
use std::rc::Rc;
use tokio::time::{Instant, timeout_at};

/// A node's reply, or what has gone wrong there.
type Outcome = Result<Vec<u8>, String>;

impl Connection<'_> {
    /// Sends a request to all nodes, and replies as this node does if it has succeeded on all.
    pub(super) async fn await_each(&mut self, request: &Words, silent: bool) -> Result<(), End> {
        let (shared, request, context) = (self.shared, encode(request), self.context(false));
        let account = self.session.account.clone();
        // All links are opened first, because the request may change the secret that they need.
        let links = self.wait_for(flag::AWAITS_REPLY, shared.links.reach_all()).await?;
        let send = |link| {
            let channel = Channel::open(link);
            channel.send_user(&account);
            channel.send_round(&context, &[], &request);
            channel
        };
        let sent: Vec<_> = links.iter().map(|(node, it)| (*node, it.as_ref().map(send))).collect();
        let (end, mut outcomes) = (Instant::now() + TARGET_TIMEOUT, Vec::new());
        // The wait goes on if the client is killed, as by the deletion of its user. Closing the
        // channels would keep some nodes from executing the request.
        for (node, channel) in sent {
            outcomes.push((node, outcome(channel, end).await));
        }
        match summary(outcomes) {
            Ok(_) if silent => Ok(()),
            Ok(own) => {
                self.reply(|reply| reply.written(&own));
                self.send().await
            }
            Err(error) => self.send_outcome(Err(error), silent).await,
        }
    }
}

async fn outcome(channel: Option<Rc<Channel>>, end: Instant) -> Outcome {
    const SILENT: &str = "has not answered";
    let (channel, mut reply) = (channel.ok_or("cannot be reached")?, Vec::new());
    loop {
        match channel.receive(&mut reply) {
            Some(ChannelEvent::Reply) if is_error(&reply) => return Err(error_text(&reply)),
            Some(ChannelEvent::Reply) => return Ok(reply),
            Some(_) => return Err(SILENT.to_owned()),
            None => {
                let more = poll_fn(|context| channel.poll_more(context));
                timeout_at(end, more).await.map_err(|_| SILENT)?;
            }
        }
    }
}

/// Derives the reply from the outcomes on all nodes, of which this one is the first.
fn summary(outcomes: Vec<(u32, Outcome)>) -> Outcome {
    let failure = |(node, outcome): &(u32, Outcome)| {
        outcome.as_ref().err().map(|why| format!("node {node:08x}: {why}"))
    };
    let failures: Vec<String> = outcomes.iter().filter_map(failure).collect();
    let is_common_error = |own: &Outcome| {
        own.as_ref().is_err_and(|text| text.starts_with("ERR"))
            && outcomes.iter().all(|(_, outcome)| outcome == own)
    };
    match outcomes.first() {
        Some((_, own)) if failures.is_empty() || is_common_error(own) => own.clone(),
        _ => Err(format!(
            "ERR the command has succeeded on {} of {} nodes, and is safe to repeat; {}",
            outcomes.len() - failures.len(),
            outcomes.len(),
            failures.join("; ")
        )),
    }
}
