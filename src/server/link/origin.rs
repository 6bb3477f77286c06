//! The end of a link at which clients send their requests.

use super::frame::{
    ChannelTracking, Digests, ECHOES, ForwardingContext, LinkFrame, Permissions, WINDOW_BYTES, kind,
};
use super::pipe::{Duplex, Pipe};
use hashbrown::HashMap;
use headcount_acl::User;
use headcount_base::NodeId;
use headcount_command::request::permission::catalog;
use headcount_node::Account;
use headcount_replication::forwarding::{ChannelEnd, Verdict};
use headcount_resp::ReplyScanner;
use headcount_script::Script;
use std::cell::{Cell, RefCell};
use std::io;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{self, Poll, Waker};
use tokio::sync::Notify;

/// Capacity that the buffer of a channel keeps between rounds.
const KEPT_BYTES: usize = 4 << 10;

thread_local! {
    /// The id of the thread's last channel. No id is used twice, so it can identify what the
    /// target holds for a client.
    static LAST_CHANNEL: Cell<u64> = const { Cell::new(0) };
}

/// A link to one target.
#[derive(Default)]
pub(crate) struct ForwardingLink {
    /// The target's node id; `None` if it is this node.
    pub(crate) target: Option<NodeId>,
    pipe: Pipe,
    channels: RefCell<HashMap<u64, Weak<Channel>, foldhash::fast::FixedState>>,
    /// Whether the target has said that it serves the link. A node that is stopping may complete
    /// the handshake and then close it, which would leave the effect of a round in doubt.
    is_connected: Cell<bool>,
    /// The numbers of the last frames with verdicts that were sent, and that were echoed.
    verdicts_sent: Cell<u64>,
    verdicts_echoed: Cell<u64>,
    /// Notified (all waiters) when the link is connected or closed, or verdicts are echoed.
    changed: Notify,
}

/// One client's channel in a link. Dropping it releases the client's state on the target.
pub(crate) struct Channel {
    pub(crate) id: u64,
    pub(crate) link: Rc<ForwardingLink>,
    /// The rules of the user as the target knows them.
    user: RefCell<Option<Arc<User>>>,
    /// The client's tracking as the target knows it.
    tracking: Cell<ChannelTracking>,
    inbox: RefCell<ChannelInbox>,
}

/// The input of a channel that its client has not consumed yet.
#[derive(Default)]
struct ChannelInbox {
    bytes: Vec<u8>,
    /// The start of the next reply in `bytes`.
    start: usize,
    scanner: ReplyScanner,
    /// Number of bytes that have arrived and for which the target has not got credit again.
    uncredited: usize,
    /// What the target has sent instead of the remaining replies.
    instead: Option<ChannelEvent>,
    ending: Option<ChannelEnd>,
    /// Whether anything has arrived since [`Channel::receive`] last found nothing.
    has_more: bool,
    waker: Option<Waker>,
}

/// The result of [`Channel::receive`].
pub(crate) enum ChannelEvent {
    Reply,
    /// The target has executed nothing of the round, because it lacks a script.
    NeedsScripts,
    /// The round's last request, in RESP, with which the client has to block on another node.
    Resume(Vec<u8>),
    Ended(ChannelEnd),
}

impl ForwardingLink {
    pub(super) fn new(target: Option<NodeId>) -> Rc<ForwardingLink> {
        Rc::new(ForwardingLink { target, ..ForwardingLink::default() })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.is_connected.get() && !self.is_closed()
    }

    pub(super) fn is_closed(&self) -> bool {
        self.pipe.is_closed()
    }

    /// Waits until the link is open or closed.
    pub(super) async fn settled(&self) {
        while !self.is_connected.get() && !self.is_closed() {
            self.changed.notified().await;
        }
    }

    /// Sends verdicts, and returns whether the target has them. A link that is still connecting
    /// has carried no pop, and sends nothing.
    pub(super) async fn send_verdicts(&self, verdicts: &[Verdict]) -> bool {
        if !self.is_connected.get() {
            return true;
        }
        let number = self.verdicts_sent.get() + 1;
        self.verdicts_sent.set(number);
        self.pipe.send(kind::VERDICTS, number, &verdicts, &[]);
        while self.verdicts_echoed.get() < number && !self.is_closed() {
            self.changed.notified().await;
        }
        self.verdicts_echoed.get() >= number
    }

    /// Transfers the link's frames. Returns why it has ended.
    pub(super) async fn run(&self, stream: impl Duplex + 'static) -> io::Error {
        self.pipe.send(kind::READY, 0, &ECHOES, &[]);
        self.pipe.run(stream, |frame| self.receive(&frame)).await
    }

    fn receive(&self, frame: &LinkFrame<'_>) -> io::Result<()> {
        if frame.kind == kind::READY {
            self.is_connected.set(true);
            self.changed.notify_waiters();
            return Ok(());
        }
        if frame.kind == kind::VERDICTS {
            self.verdicts_echoed.set(frame.channel);
            self.changed.notify_waiters();
            return Ok(());
        }
        if frame.kind == kind::ECHO {
            self.pipe.send(kind::ECHO, 0, &(), &[]);
            return Ok(());
        }
        if frame.kind == kind::GOODBYE {
            self.close(ChannelEnd::Closed);
            return Err(io::Error::other("the other node stops"));
        }
        // The client may have disconnected.
        let channel = self.channels.borrow().get(&frame.channel).and_then(Weak::upgrade);
        let Some(channel) = channel else { return Ok(()) };
        let inbox = &mut *channel.inbox.borrow_mut();
        match frame.kind {
            kind::REPLIES => {
                inbox.bytes.extend_from_slice(frame.payload);
                inbox.uncredited += frame.payload.len();
            }
            kind::NEEDS_SCRIPTS => inbox.instead = Some(ChannelEvent::NeedsScripts),
            kind::RESUME => inbox.instead = Some(ChannelEvent::Resume(frame.payload.to_vec())),
            kind::CLOSED => inbox.ending = Some(ChannelEnd::Closed),
            kind::BROKEN => inbox.ending = Some(ChannelEnd::Broken),
            _ => return Err(frame.invalid()),
        }
        inbox.wake();
        Ok(())
    }

    /// Has all clients that wait for replies on this link check whether they still have to.
    pub(super) fn wake_all(&self) {
        let channels = Vec::from_iter(self.channels.borrow().values().filter_map(Weak::upgrade));
        channels.iter().for_each(|channel| channel.inbox.borrow_mut().wake());
    }

    /// Closes the link, and ends all channels that have not ended yet.
    pub(super) fn close(&self, ending: ChannelEnd) {
        self.pipe.close();
        self.changed.notify_waiters();
        for channel in self.channels.take().values().filter_map(Weak::upgrade) {
            let inbox = &mut *channel.inbox.borrow_mut();
            inbox.ending.get_or_insert(ending);
            inbox.wake();
        }
    }
}

impl ChannelInbox {
    fn wake(&mut self) {
        self.has_more = true;
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

impl Channel {
    /// Opens a channel on a link, which has to be open.
    pub(crate) fn open(link: &Rc<ForwardingLink>) -> Rc<Channel> {
        LAST_CHANNEL.set(LAST_CHANNEL.get() + 1);
        let (id, link, (user, inbox)) = (LAST_CHANNEL.get(), link.clone(), Default::default());
        let channel = Rc::new(Channel { id, link, user, tracking: Cell::default(), inbox });
        channel.link.channels.borrow_mut().insert(id, Rc::downgrade(&channel));
        channel.link.pipe.send(kind::OPEN, id, &(), &[]);
        channel
    }

    pub(crate) fn is_open(&self) -> bool {
        self.inbox.borrow().ending.is_none()
    }

    /// Sends the client's user, unless the target has the user's current rules. Returns whether
    /// anything was sent.
    pub(crate) fn send_user(&self, account: &Account) -> bool {
        let user = account.user();
        if self.user.borrow().as_ref().is_some_and(|known| Arc::ptr_eq(known, &user)) {
            return false;
        }
        let rules = (!user.is_unrestricted()).then(|| user.permissions(catalog()));
        let permissions = Permissions { name: account.name.clone(), rules };
        self.link.pipe.send(kind::USER, self.id, &permissions, &[]);
        self.user.replace(Some(user));
        true
    }

    /// Keeps the target informed of the user's rules while a request waits there. Never returns.
    pub(crate) async fn follow_user(&self, account: &Account) -> std::convert::Infallible {
        loop {
            let changed = account.changed.notified();
            if self.send_user(account) {
                // The frame should be on its way before ACL SETUSER is answered.
                self.link.pipe.flush();
            }
            changed.await;
        }
    }

    /// Sends the client's tracking, unless the target has it.
    pub(crate) fn send_tracking(&self, tracking: ChannelTracking) {
        if self.tracking.replace(tracking) != tracking {
            self.link.pipe.send(kind::TRACKING, self.id, &tracking, &[]);
        }
    }

    /// Sends the ticket of the next round's blocking pop.
    pub(crate) fn send_ticket(&self, ticket: u64) {
        self.link.pipe.send(kind::TICKET, self.id, &ticket, &[]);
    }

    pub(crate) fn send_script(&self, script: &Script) {
        self.link.pipe.send(kind::SCRIPT, self.id, &(), &script.body);
    }

    /// Sends requests, which the target executes if it has all `scripts`. The last round has to be
    /// over.
    pub(crate) fn send_round(
        &self,
        context: &ForwardingContext,
        scripts: &[Arc<Script>],
        requests: &[u8],
    ) {
        let digests: Digests = scripts.iter().flat_map(|script| script.digest).collect();
        self.link.pipe.send(kind::ROUND, self.id, &(context, &digests[..]), requests);
        self.end_round();
    }

    /// Releases the replies of the last round.
    pub(crate) fn end_round(&self) {
        let inbox = &mut *self.inbox.borrow_mut();
        inbox.bytes.clear();
        inbox.bytes.shrink_to(KEPT_BYTES);
        (inbox.start, inbox.uncredited, inbox.scanner) = Default::default();
    }

    /// Unblocks the round's last request. The target still answers it.
    pub(crate) fn cancel(&self) {
        self.link.pipe.send(kind::CANCEL, self.id, &(), &[]);
    }

    /// Ends the channel without waiting for the replies to its round.
    pub(crate) fn abandon(&self) {
        self.inbox.borrow_mut().ending.get_or_insert(ChannelEnd::Broken);
        self.link.channels.borrow_mut().remove(&self.id);
        self.link.pipe.send(kind::CLOSE, self.id, &(), &[]);
    }

    /// Appends the next reply to `out`, or returns what has come instead. If nothing has, the
    /// caller waits for [`Channel::poll_more`].
    pub(crate) fn receive(&self, out: &mut Vec<u8>) -> Option<ChannelEvent> {
        let inbox = &mut *self.inbox.borrow_mut();
        let rest = inbox.bytes.get(inbox.start..).unwrap_or_default();
        if let Some(length) = inbox.scanner.find_end(rest) {
            out.extend_from_slice(&rest[..length]);
            inbox.start += length;
            return Some(ChannelEvent::Reply);
        }
        inbox.has_more = false;
        inbox.bytes.drain(..std::mem::take(&mut inbox.start));
        // Credit is given only for a reply that is awaited, so replies wait at the target while
        // the client does not read.
        if inbox.uncredited >= WINDOW_BYTES / 2 {
            let credit = std::mem::take(&mut inbox.uncredited);
            self.link.pipe.send(kind::CREDIT, self.id, &credit, &[]);
        }
        inbox.instead.take().or(inbox.ending.map(ChannelEvent::Ended))
    }

    /// Becomes ready when something has arrived since [`Channel::receive`] has returned `None`.
    pub(crate) fn poll_more(&self, context: &mut task::Context<'_>) -> Poll<()> {
        let inbox = &mut *self.inbox.borrow_mut();
        if inbox.has_more {
            return Poll::Ready(());
        }
        inbox.waker = Some(context.waker().clone());
        Poll::Pending
    }

    /// Returns the number of bytes that have arrived and have not been consumed.
    pub(crate) fn received_bytes(&self) -> usize {
        let inbox = self.inbox.borrow();
        inbox.bytes.len() - inbox.start
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.abandon();
    }
}
