//! The end of a link at which requests are executed. Each channel is served like the connection of
//! a client, by a task of its own.
//!
//! The origin checks a client's permissions, and sends the rules of the client's user, so that user
//! need not exist on the target. The target checks the commands of scripts and transactions, and
//! blocked requests, against those rules. Such a denial appears in the ACL LOG of the target, and
//! not in that of the origin.

use super::frame::{
    ChannelTracking, ForwardingContext, KEEPS_POPS, LinkFrame, Permissions, WINDOW_BYTES, kind,
};
use super::pipe::{Duplex, Pipe};
use super::silence::Silence;
use hashbrown::HashMap;
use headcount_acl::{RuleContext, UnknownNames, User};
use headcount_base::NodeId;
use headcount_command::request::permission::catalog;
use headcount_node::{Account, ClientHandle, Node};
use headcount_replication::forwarding::Verdict;
use headcount_script::{Digest, Script};
use std::cell::{Cell, RefCell};
use std::future::{pending, poll_fn};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{self, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::JoinSet;

/// Capacity that the buffer of a channel keeps between rounds.
const KEPT_BYTES: usize = 4 << 10;

/// Executes the requests that arrive on a channel, until the channel ends.
pub(crate) type Executor = Rc<dyn Fn(ServedChannel) -> Pin<Box<dyn Future<Output = ()>>>>;

/// A link as its target sees it.
pub(super) struct LinkTarget {
    node: Arc<Node>,
    /// The origin's node id; `None` if it is this node, whose clients are registered already.
    origin: Option<NodeId>,
    executor: Executor,
    pipe: Rc<Pipe>,
    silence: Rc<Silence>,
    channels: RefCell<HashMap<u64, Rc<ChannelState>, foldhash::fast::FixedState>>,
    tasks: RefCell<JoinSet<()>>,
}

/// The state that a link shares with the task of a channel.
struct ChannelState {
    client: Arc<ClientHandle>,
    /// The requests of the current round, and how many of their bytes were read.
    input: RefCell<Vec<u8>>,
    read: Cell<usize>,
    /// The context of the current round, until it is taken.
    context: Cell<Option<ForwardingContext>>,
    /// The client's user, if it has changed since it was last taken.
    account: Cell<Option<Arc<Account>>>,
    /// The user that was taken last.
    taken_account: RefCell<Option<Arc<Account>>>,
    /// Whether the keys that the client reads are remembered for CLIENT TRACKING.
    remembers: Cell<bool>,
    /// The tickets of the blocking pops that end the current round and the next one.
    ticket: Cell<Option<u64>>,
    next_ticket: Cell<Option<u64>>,
    /// Bytes of replies that may still be sent.
    credit: Cell<usize>,
    is_cancelled: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

/// A channel as its executor sees it: it reads requests, and writes replies.
pub(crate) struct ServedChannel {
    id: u64,
    state: Rc<ChannelState>,
    pipe: Rc<Pipe>,
    silence: Rc<Silence>,
    node: Arc<Node>,
    /// The origin's node id; `None` if it is this node.
    pub(crate) origin: Option<NodeId>,
    /// Whether everything that was executed has been answered. The executor sets this before it
    /// drops the channel.
    pub(crate) is_clean: bool,
}

impl LinkTarget {
    pub(crate) fn new(node: Arc<Node>, origin: Option<NodeId>, executor: Executor) -> LinkTarget {
        let (pipe, silence, channels, tasks) = Default::default();
        LinkTarget { node, origin, executor, pipe, silence, channels, tasks }
    }

    /// Serves the link, and returns why it has ended. Its channels end when `self` is dropped.
    pub(crate) async fn run(&self, stream: impl Duplex + 'static) -> io::Error {
        let error = tokio::select! {
            biased;
            error = self.pipe.run(stream, |frame| self.receive(&frame)) => error,
            never = self.leave_at_shutdown() => match never {},
        };
        self.pipe.close();
        error
    }

    /// Lets the channels end when the server stops. The origin then closes the link.
    async fn leave_at_shutdown(&self) -> std::convert::Infallible {
        self.node.shutdown.wait().await;
        self.channels.borrow().values().for_each(|state| state.client.wake.notify_one());
        let next =
            |context: &mut task::Context<'_>| self.tasks.borrow_mut().poll_join_next(context);
        while poll_fn(next).await.is_some() {}
        self.pipe.send(kind::GOODBYE, 0, &(), &[]);
        pending().await
    }

    fn receive(&self, frame: &LinkFrame<'_>) -> io::Result<()> {
        match frame.kind {
            kind::READY => {
                self.pipe.send(kind::READY, 0, &KEEPS_POPS, &[]);
                if self.origin.is_some() && !frame.payload.is_empty() {
                    self.silence.note_echo();
                }
            }
            kind::ECHO => {
                self.silence.note_echo();
                let channels = self.channels.borrow();
                channels.values().filter_map(|it| it.waker.take()).for_each(Waker::wake);
            }
            kind::VERDICTS => self.receive_verdicts(frame)?,
            kind::OPEN => self.open(frame.channel),
            _ => self.receive_on_channel(frame)?,
        }
        Ok(())
    }

    fn receive_on_channel(&self, frame: &LinkFrame<'_>) -> io::Result<()> {
        // The origin may have abandoned the channel.
        let Some(state) = self.channels.borrow().get(&frame.channel).cloned() else {
            return Ok(());
        };
        match frame.kind {
            kind::ROUND => self.begin_round(frame, &state)?,
            kind::USER => {
                let account = account_of(frame.decode()?.0);
                // A blocked request is checked against the user that the client's handle names.
                state.client.edit_names(|names| names.account = Some(account.clone()));
                // One that this node has forwarded again follows the user with which it began.
                if let Some(taken) = &*state.taken_account.borrow()
                    && taken.name == account.name
                {
                    taken.replace(User::clone(&account.user()));
                }
                state.account.set(Some(account));
            }
            kind::SCRIPT => {
                let script = Script::new(frame.payload).map_err(|_| frame.invalid())?;
                self.node.scripts.add(Arc::new(script));
            }
            kind::TRACKING => {
                let ChannelTracking { client, remembers } = frame.decode()?.0;
                state.client.track_for(self.node.single_server.local_id(client));
                state.remembers.set(remembers);
            }
            kind::TICKET => state.next_ticket.set(Some(frame.decode()?.0)),
            kind::CREDIT => state.credit.set(state.credit.get().saturating_add(frame.decode()?.0)),
            kind::CANCEL => {
                state.is_cancelled.set(true);
                state.client.wake.notify_one();
            }
            kind::CLOSE => {
                self.channels.borrow_mut().remove(&frame.channel);
                state.client.kill();
            }
            _ => return Err(frame.invalid()),
        }
        state.waker.take().into_iter().for_each(Waker::wake);
        Ok(())
    }

    fn receive_verdicts(&self, frame: &LinkFrame<'_>) -> io::Result<()> {
        let cluster = self.node.cluster.as_ref().ok_or_else(|| frame.invalid())?;
        let (config, now_ms) = (self.node.config(), cluster.now().mono_ms);
        let (verdicts, _) = frame.decode::<Vec<Verdict>>()?;
        self.node.pops.with(|queue| {
            for verdict in verdicts {
                queue.receive(verdict, &config.cluster_member.group, now_ms);
            }
        });
        self.pipe.send(kind::VERDICTS, frame.channel, &(), &[]);
        Ok(())
    }

    fn open(&self, id: u64) {
        let (node, tasks) = (self.node.clone(), &mut *self.tasks.borrow_mut());
        let client = match self.origin {
            Some(origin) => node.clients.register_forwarded(origin),
            None => Arc::new(ClientHandle::forwarded(0, node.keyspace.me().node_id())),
        };
        let (input, read, context, account, credit, is_cancelled, waker) = Default::default();
        let state = ChannelState {
            client,
            input,
            read,
            context,
            account,
            taken_account: RefCell::default(),
            remembers: Cell::default(),
            ticket: Cell::default(),
            next_ticket: Cell::default(),
            credit,
            is_cancelled,
            waker,
        };
        let (state, pipe, origin) = (Rc::new(state), self.pipe.clone(), self.origin);
        self.channels.borrow_mut().insert(id, state.clone());
        let is_stopping = node.shutdown.requested().is_some();
        let (silence, is_clean) = (self.silence.clone(), is_stopping);
        let channel = ServedChannel { id, state, pipe, silence, node, origin, is_clean };
        if !is_stopping {
            while tasks.try_join_next().is_some() {}
            tasks.spawn_local((self.executor)(channel));
        }
    }

    fn begin_round(&self, frame: &LinkFrame<'_>, state: &ChannelState) -> io::Result<()> {
        let ((context, digests), requests) = frame.decode::<(ForwardingContext, &[u8])>()?;
        let (digests, _): (&[Digest], _) = digests.as_chunks();
        state.ticket.set(state.next_ticket.take());
        if digests.iter().any(|digest| self.node.scripts.find(digest).is_none()) {
            self.pipe.send(kind::NEEDS_SCRIPTS, frame.channel, &(), &[]);
        } else if self.origin.is_some() && self.node.is_loading() {
            // The origin looks for another node then.
            state.client.kill();
        } else {
            if context.is_mixed {
                self.silence.note_round(&self.pipe);
            }
            state.input.borrow_mut().extend_from_slice(requests);
            state.context.set(Some(context));
            state.credit.set(WINDOW_BYTES);
            state.is_cancelled.set(false);
        }
        Ok(())
    }
}

/// Creates the user that the origin has described. If its rules cannot be read, it may do nothing.
fn account_of(Permissions { name, rules }: Permissions) -> Arc<Account> {
    let context =
        RuleContext { catalog: catalog(), all_channels: false, unknown: UnknownNames::Kept };
    let with_rules = |rules: Vec<Vec<u8>>| {
        let mut user = User::new(false);
        let is_valid = rules.iter().all(|rule| user.set(rule, context).is_ok());
        if is_valid { user } else { User::new(false) }
    };
    Arc::new(Account::new(&name, rules.map_or_else(|| User::default_user(None), with_rules)))
}

impl ServedChannel {
    /// The client as this node lists it.
    pub(crate) fn client(&self) -> &Arc<ClientHandle> {
        &self.state.client
    }

    /// Takes the context of a round whose first bytes have just been read, and the client's user if
    /// that has changed.
    pub(crate) fn take_context(&self) -> Option<(ForwardingContext, Option<Arc<Account>>)> {
        let (context, account) = (self.state.context.take()?, self.state.account.take());
        if account.is_some() {
            self.state.taken_account.replace(account.clone());
        }
        Some((context, account))
    }

    /// Whether the keys that the round reads are remembered for CLIENT TRACKING.
    pub(crate) fn remembers(&self) -> bool {
        self.state.remembers.get()
    }

    /// The ticket of the blocking pop that ends the round, if it has one.
    pub(crate) fn ticket(&self) -> Option<u64> {
        self.state.ticket.get()
    }

    /// Whether the round's last request has to stop waiting.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.state.is_cancelled.get()
    }

    /// Waits until the client is killed in case its origin has given the round up.
    pub(crate) fn heard_from_origin(&self) -> impl Future<Output = ()> + use<> {
        self.silence.check(&self.pipe);
        let (silence, state) = (self.silence.clone(), self.state.clone());
        poll_fn(move |context| {
            if !silence.awaits_echo() {
                return Poll::Ready(());
            }
            state.waker.set(Some(context.waker().clone()));
            Poll::Pending
        })
    }

    /// Tells the origin that the round's last request has to block on another node, as `request`.
    pub(crate) fn resume(&self, request: &[u8]) {
        self.pipe.send(kind::RESUME, self.id, &(), request);
    }

    /// Sends as many bytes of replies as the credit allows. Fails with
    /// [`io::ErrorKind::WouldBlock`] if there is no credit.
    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(self.state.credit.get());
        if count == 0 {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.state.credit.set(self.state.credit.get() - count);
        self.pipe.send(kind::REPLIES, self.id, &(), &bytes[..count]);
        Ok(count)
    }
}

impl Drop for ServedChannel {
    fn drop(&mut self) {
        self.node.clients.remove(self.state.client.id);
        self.pipe.send(if self.is_clean { kind::CLOSED } else { kind::BROKEN }, self.id, &(), &[]);
    }
}

impl AsyncRead for ServedChannel {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut task::Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (state, input) = (&self.state, &mut *self.state.input.borrow_mut());
        let rest = input.get(state.read.get()..).filter(|_| !self.silence.awaits_echo());
        let Some(rest @ [_, ..]) = rest else {
            state.waker.set(Some(context.waker().clone()));
            return Poll::Pending;
        };
        let count = rest.len().min(buffer.remaining());
        buffer.put_slice(&rest[..count]);
        state.read.set(state.read.get() + count);
        if state.read.get() == input.len() {
            state.read.set(0);
            input.clear();
            input.shrink_to(KEPT_BYTES);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ServedChannel {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut task::Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.try_write(bytes).map_or_else(
            |_| {
                self.state.waker.set(Some(context.waker().clone()));
                Poll::Pending
            },
            |count| Poll::Ready(Ok(count)),
        )
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
