//! Runs a command on every node of the cluster (CLUSTER EACH, CLIENT LIST, SCRIPT KILL).

use super::blocked::encode;
use super::{Connection, End};
use crate::link::{Channel, ChannelEvent, TARGET_TIMEOUT};
use headcount_base::NodeId;
use headcount_command::request::merge::{error_text, is_error};
use headcount_command::{NOT_BUSY, OtherNodes};
use headcount_node::clients::flag;
use headcount_resp::{ErrorCode, ReplyToken, ReplyWriter, Words};
use std::future::poll_fn;
use std::rc::Rc;
use tokio::time::{Instant, timeout_at};

/// A node's reply, or what has gone wrong there.
type Outcome = Result<Vec<u8>, String>;

/// What has gone wrong with a node that gives no reply.
const UNREACHED: &str = "cannot be reached";
const SILENT: &str = "has not answered";

impl Connection<'_> {
    /// Sends a request to all nodes, and replies as this node does if it has succeeded on all.
    pub(super) async fn await_each(&mut self, request: &Words, silent: bool) -> Result<(), End> {
        match summary(self.ask_nodes(request, |_| true).await?) {
            Ok(_) if silent => Ok(()),
            Ok(own) => {
                self.reply(|reply| reply.written(&own));
                self.send().await
            }
            Err(error) => self.send_outcome(Err(error), silent).await,
        }
    }

    /// Adds the replies of the other nodes of the single-server view to this node's. One that fails
    /// is left out.
    pub(super) async fn await_others(&mut self, others: OtherNodes) -> Result<(), End> {
        let (OtherNodes { request, own, closes, silent }, single_server) =
            (others, &self.shared.node.single_server);
        let outcomes = self.ask_nodes(&request, |node| single_server.includes(node)).await?;
        let replies = outcomes.into_iter().filter_map(|(_, outcome)| outcome.ok());
        let replies: Vec<Vec<u8>> = std::iter::once(own).chain(replies).collect();
        if !silent {
            self.reply(|reply| join(&replies, reply));
        }
        self.send().await?;
        if closes { Err(self.close().await) } else { Ok(()) }
    }

    /// Sends SCRIPT KILL or FUNCTION KILL to the other nodes.
    pub(super) async fn await_kill(&mut self, request: &Words, silent: bool) -> Result<(), End> {
        let me = self.shared.node.keyspace.me().node_id();
        let outcomes = self.ask_nodes(request, |node| node != me).await?;
        self.send_outcome(summary_of_kill(outcomes), silent).await
    }

    /// Returns the outcome of a request on each node that `is_meant` selects, with the node's id.
    pub(super) async fn ask_nodes(
        &mut self,
        request: &Words,
        is_meant: impl Fn(NodeId) -> bool,
    ) -> Result<Vec<(NodeId, Outcome)>, End> {
        let (shared, request, context) = (self.shared, encode(request), self.context(false));
        let account = self.session.account.clone();
        // All links are opened first, because the request may change the secret that they need.
        let links = self.wait_for(flag::AWAITS_REPLY, shared.links.reach_all(is_meant)).await?;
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
        Ok(outcomes)
    }
}

async fn outcome(channel: Option<Rc<Channel>>, end: Instant) -> Outcome {
    let (channel, mut reply) = (channel.ok_or(UNREACHED)?, Vec::new());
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

/// Adds up integers and joins strings. Of other replies, a success is chosen if there is one.
fn join(replies: &[Vec<u8>], out: &mut ReplyWriter<'_>) {
    let (mut sum, mut text) = (None, None::<Vec<u8>>);
    for (token, _) in replies.iter().filter_map(|reply| ReplyToken::split(reply).ok()) {
        match token {
            ReplyToken::Integer(count) => sum = Some(count.saturating_add(sum.unwrap_or(0))),
            ReplyToken::Bulk(lines) | ReplyToken::Verbatim { text: lines, .. } => {
                text.get_or_insert_default().extend_from_slice(lines);
            }
            _ => {}
        }
    }
    match (sum, text) {
        (Some(sum), _) => out.integer(sum),
        (_, Some(text)) => out.verbatim(b"txt", &text),
        _ => out.written(replies.iter().min_by_key(|it| is_error(it)).map_or(&[], Vec::as_slice)),
    }
}

/// Succeeds if a node has killed its script. Otherwise the error is the refusal of a node that runs
/// a script, or NOTBUSY with the nodes that have given no reply.
fn summary_of_kill(outcomes: Vec<(NodeId, Outcome)>) -> Result<(), String> {
    let (mut refusal, mut not_busy) = (None, NOT_BUSY.to_owned());
    for (node, outcome) in outcomes {
        match outcome {
            Ok(_) => return Ok(()),
            Err(why) if why == UNREACHED || why == SILENT => {
                not_busy += &format!(" Node {node:08x} {why}, and may run one: kill it there.");
            }
            Err(text) if ErrorCode::NotBusy.matches(&text) => {}
            Err(text) => refusal = Some(text),
        }
    }
    Err(refusal.unwrap_or(not_busy))
}

/// Derives the reply from the outcomes on all nodes, of which this one is the first.
fn summary(outcomes: Vec<(NodeId, Outcome)>) -> Outcome {
    let failure = |(node, outcome): &(NodeId, Outcome)| {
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
