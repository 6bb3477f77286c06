//! Acts for a target that runs 4b6f60f8, during a rolling upgrade.
//!
//! That release has no links. It accepts a *session* for each client, on which it executes RESP
//! with all permissions. So each channel gets a session, and a round's context becomes commands
//! that precede its requests.

use super::frame::ForwardingContext;
use super::target::{Executor, ServedChannel};
use headcount_base::NodeId;
use headcount_command::registry::{self, CommandEntry};
use headcount_command::request::permission;
use headcount_command::shared::script_lookup::find_by_digest;
use headcount_command::shared::sort_options::has_patterns;
use headcount_command::table::{CommandGroup, Flags, Reach, ScriptName};
use headcount_command::{Args, ResolvedRequest};
use headcount_net::Stream;
use headcount_node::{Account, Node};
use headcount_peer::open_session;
use headcount_resp::{Limits, Protocol, ReplyScanner, ReplyWriter, RequestParser};
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};

/// A script that is sent instead of a request which the old node cannot check. Its error takes the
/// place of the request's reply, also within a transaction.
const REFUSAL: &[u8] =
    b"return redis.error_reply('NOPERM the node that has the keys runs an older \
    release, which cannot check the permissions for this command. Upgrade it')";

/// Number of bytes for which there is room in each read.
const READ_BYTES: usize = 16 << 10;

/// Says why a node of f80affc or 7d72417, which accept not even sessions, cannot be a target.
pub(super) fn lacks_forwarding(node: NodeId, group: &str) -> String {
    format!(
        "node {node:08x} of group '{group}', which has the keys, runs a release without groups \
         and has to be upgraded"
    )
}

/// Returns an executor that has the node at this address execute the requests.
pub(crate) fn executor(node: Arc<Node>, address: String) -> Executor {
    Rc::new(move |mut channel| {
        let (node, address) = (node.clone(), address.clone());
        Box::pin(async move {
            channel.is_clean = true;
            if let Err(error) = relay(&node, &address, &mut channel).await {
                tracing::debug!("The session with {address} has ended: {error}");
            }
        })
    })
}

async fn relay(node: &Node, address: &str, channel: &mut ServedChannel) -> io::Result<()> {
    let mut session = open_session(node, address).await?;
    let client = channel.client().clone();
    let mut registered = None;
    let mut ended = async || {
        poll_fn(|context| {
            while client.wake.poll(context, &mut registered).is_ready() {}
            if client.killed() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    };
    loop {
        let mut requests = Vec::new();
        tokio::select! {
            biased;
            // The old node sends nothing between rounds, so its session has ended.
            _ = session.read_u8() => return Ok(()),
            () = ended() => return Ok(()),
            read = channel.read_buf(&mut requests) => read?,
        };
        while channel.has_input() {
            channel.read_buf(&mut requests).await?;
        }
        let (context, _) = channel.take_context().unwrap_or_default();
        let account = client.account().ok_or(io::ErrorKind::InvalidData)?;
        let round = SessionRequests::new(node, &context, &account, &mut requests)?;
        channel.is_clean = false;
        tokio::select! {
            done = round.exchange(&mut session, channel, &account) => done?,
            () = ended() => return Ok(()),
        }
        channel.is_clean = true;
    }
}

/// A round, translated into the commands that a node without links understands.
#[derive(Default)]
struct SessionRequests {
    /// The commands that set up the context, and their number.
    prefix: Vec<u8>,
    prefix_count: usize,
    requests: Vec<u8>,
    count: usize,
    /// Whether the last request may wait.
    may_wait: bool,
}

impl SessionRequests {
    fn new(
        node: &Node,
        context: &ForwardingContext,
        account: &Account,
        requests: &mut [u8],
    ) -> io::Result<SessionRequests> {
        let mut round = SessionRequests::default();
        round.prepare("hello", &[if context.is_resp3 { b"3" } else { b"2" }]);
        round.prepare("select", &[context.db.to_string().as_bytes()]);
        if !context.keeps_watch {
            round.prepare("unwatch", &[]);
        }
        let limits = Limits { max_bulk_len: usize::MAX, authenticated: true, ..Limits::default() };
        let (mut parser, mut consumed, mut spans) = (RequestParser::default(), 0, Vec::new());
        let invalid = |_| io::Error::from(io::ErrorKind::InvalidData);
        while parser.next(requests, &mut consumed, &limits, &mut spans).map_err(invalid)?.is_some()
        {
            round.add(node, account, Args::new(requests, &spans));
            spans.clear();
        }
        Ok(round)
    }

    fn prepare(&mut self, command: &'static str, arguments: &[&[u8]]) {
        let words = [&[registry::called(command).as_bytes()], arguments].concat();
        ReplyWriter::new(&mut self.prefix, Protocol::Resp2).request(&words);
        self.prefix_count += 1;
    }

    fn add(&mut self, node: &Node, account: &Account, args: Args<'_>) {
        let entry = registry::named(args);
        let by_digest = entry.filter(|entry| entry.command.script == Some(ScriptName::Digest));
        if let Some(script) = by_digest.and_then(|_| find_by_digest(&node.scripts, args.get(1)?)) {
            self.prepare("script", &[b"LOAD", &script.body]);
        }
        let words: Vec<&[u8]> = match entry.is_none_or(|entry| is_safe(entry, args, account)) {
            true => args.iter().collect(),
            false => vec![registry::called("eval").as_bytes(), REFUSAL, b"0"],
        };
        ReplyWriter::new(&mut self.requests, Protocol::Resp2).request(&words);
        self.count += 1;
        self.may_wait = entry.is_some_and(|entry| entry.command.flags.has(Flags::BLOCKING));
    }

    /// Sends the requests while it relays the replies, since the old node does not buffer all.
    async fn exchange(
        &self,
        session: &mut Stream,
        channel: &mut ServedChannel,
        account: &Arc<Account>,
    ) -> io::Result<()> {
        let (mut reader, mut writer) = split(session);
        let send = async {
            writer.write_all(&self.prefix).await?;
            writer.write_all(&self.requests).await?;
            writer.flush().await
        };
        let receive = async {
            let (mut input, mut start, mut scanner) = (Vec::new(), 0, ReplyScanner::default());
            let (mut index, total) = (0, self.prefix_count + self.count);
            while index < total {
                if let Some(length) = scanner.find_end(&input[start..]) {
                    if index >= self.prefix_count {
                        channel.write_all(&input[start..start + length]).await?;
                    }
                    (index, start) = (index + 1, start + length);
                    continue;
                }
                input.drain(..std::mem::take(&mut start));
                input.reserve(READ_BYTES);
                let is_waiting = self.may_wait && index + 1 == total && input.is_empty();
                tokio::select! {
                    biased;
                    read = reader.read_buf(&mut input) => if read? == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    },
                    // Only the end of the session makes the old node stop waiting.
                    () = channel.interrupted(account), if is_waiting => {
                        return Err(io::ErrorKind::Interrupted.into());
                    }
                }
            }
            Ok(())
        };
        tokio::try_join!(send, receive).map(drop)
    }
}

/// Whether a request does only what its user may do, although it runs with all permissions.
fn is_safe(entry: &'static CommandEntry, args: Args<'_>, account: &Account) -> bool {
    let request = ResolvedRequest::new(entry, args);
    match entry.command.reach {
        _ if account.is_unrestricted() || entry.command.group == CommandGroup::Transactions => true,
        Reach::Script | Reach::Token => false,
        Reach::Patterns if has_patterns(args) => permission::may_read_any_key(account, &request),
        _ => permission::check_rules(account, &request).is_ok(),
    }
}
