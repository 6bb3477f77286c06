//! Commands that wait, such as WAIT, BLPOP and SHUTDOWN.
//!
//! Only the connection of the command waits. While it waits for peers or keys, it keeps reading, so
//! that it notices a client that disconnects, and buffers the requests that arrive.
//!
//! The end of the input counts as a disconnection. A blocked client that closes only its sending
//! direction therefore gets no reply.

use super::blocked::encode;
use super::{Connection, End, add};
use crate::io_buffers::append_input;
use crate::link::ServedChannel;
use crate::workers::WorkerState;
use headcount_base::NodeId;
use headcount_command::{After, Batch, Counts, Drains, SHUTDOWN_REFUSED, ScriptRequest};
use headcount_config::AppendFsync;
use headcount_node::clients::flag;
use headcount_node::clock::unix_ms;
use headcount_node::{Disk, Met, Unblock};
use headcount_resp::ReplyWriter;
use headcount_store::Keyspace;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How long CLUSTER MEET waits for the other node to answer.
const MEETING: Duration = Duration::from_secs(3);

/// How long CLUSTER FORGET waits for the change of the voters, and how often it checks for that.
const DROPPING_VOTER: Duration = Duration::from_secs(5);
const VOTERS_POLL: Duration = Duration::from_millis(10);

/// How long a node that shuts down waits for a request that is in progress.
const FINISHING: Duration = Duration::from_millis(1500);

/// The interval at which a connection checks whether its flush has ended.
const FLUSH_POLL: Duration = Duration::from_millis(5);

const SNAPSHOT_FAILED: &str = "ERR the snapshot failed; see the server's log";

impl Connection<'_> {
    /// Does the work that the last command left to the connection, such as waiting.
    pub(super) async fn finish_command(&mut self) -> Result<(), End> {
        match std::mem::take(&mut self.session.after) {
            // `forward_round` has run already, and needs nothing more.
            After::Nothing | After::Repeat | After::AwaitForwarding => Ok(()),
            // Connections do not ask for the values of INFO.
            After::TakeInfo(_) => Ok(()),
            After::Close | After::Shutdown => Err(self.close().await),
            // `sleep` has run already, before the reply was sent.
            After::SleepMs(_) => Ok(()),
            // Boxed, because few connections wait and the others need no room for these futures.
            After::AwaitConfirmed(wait) => Box::pin(self.await_confirmed(wait)).await,
            After::AwaitSynced(wait) => Box::pin(self.await_synced(*wait)).await,
            After::AwaitLinearizable(pending) => Box::pin(self.await_linearizable(pending)).await,
            After::AwaitVoters { outcome, silent } => {
                Box::pin(self.await_voters(outcome, silent)).await
            }
            After::AwaitPage { page, silent } => Box::pin(self.await_page(page, silent)).await,
            After::AwaitMeeting { outcome, silent } => {
                Box::pin(self.await_meeting(outcome, silent)).await
            }
            After::AwaitFewerVoters { removed, silent } => {
                Box::pin(self.await_fewer_voters(removed, silent)).await
            }
            After::AwaitEach { request, silent } => {
                Box::pin(self.await_each(&request, silent)).await
            }
            After::AwaitOthers(others) => Box::pin(self.await_others(*others)).await,
            After::AwaitKill { request, silent } => {
                Box::pin(self.await_kill(&request, silent)).await
            }
            After::AwaitScript { request, silent } => {
                Box::pin(self.await_script(request, silent)).await
            }
            After::AwaitKeys { waiter, timeout_ms, silent } => {
                Box::pin(self.await_keys(waiter, timeout_ms, silent)).await
            }
            After::AwaitShutdown { refusals, silent } => {
                Box::pin(self.await_shutdown(refusals, silent)).await
            }
            After::AwaitFlush { saves, silent } => Box::pin(self.await_flush(saves, silent)).await,
            After::AwaitSnapshot { number, may_fail, silent } => {
                Box::pin(self.await_snapshot(number, may_fail, silent)).await
            }
        }
    }

    /// Waits for something that the server does for the client, or until the connection has to end.
    /// Meanwhile the client has the flag `waits`, so that it does not count as idle.
    pub(super) async fn wait_for<T>(
        &mut self,
        waits: u32,
        awaited: impl Future<Output = T>,
    ) -> Result<T, End> {
        self.session.client.set_flag(waits, true);
        let ended = tokio::select! {
            done = awaited => Ok(done),
            end = self.stay() => Err(end),
        };
        self.session.client.end_wait(waits);
        ended
    }

    /// Like [`Connection::wait_for`], for work that may have taken effect. A node of a cluster that
    /// shuts down still answers it, or the client would repeat it on another node.
    pub(super) async fn finish<T>(
        &mut self,
        waits: u32,
        awaited: impl Future<Output = T>,
    ) -> Result<T, End> {
        let mut awaited = pin!(awaited);
        match self.wait_for(waits, &mut awaited).await {
            Err(End::Ended) if self.shared.node.cluster.is_some() && self.events.is_stopping() => {
                Box::pin(timeout(FINISHING, awaited)).await.map_err(|_| End::Ended)
            }
            other => other,
        }
    }

    /// Waits for something for which a client asked to be blocked. Ends early if CLIENT UNBLOCK
    /// says so, or the client disconnects.
    pub(super) async fn wait_or_unblock(
        &mut self,
        awaited: impl Future<Output = ()>,
    ) -> Result<Option<Unblock>, End> {
        let client = self.session.client.clone();
        client.begin_waiting();
        let ended = tokio::select! {
            () = awaited => Ok(()),
            ended = self.listen() => ended,
        };
        let unblocked = client.end_waiting();
        ended.map(|()| unblocked)
    }

    /// Waits for the end of CLIENT PAUSE.
    pub(super) async fn await_unpause(&mut self, writes: bool) -> Result<(), End> {
        let pause = &self.shared.node.pause;
        self.wait_for(flag::BLOCKED, pause.ended(writes)).await
    }

    /// Waits for DEBUG SLEEP, before its reply and those of earlier requests are sent.
    pub(super) async fn sleep(&mut self) -> Result<(), End> {
        let After::SleepMs(duration_ms) = self.session.after else { return Ok(()) };
        let held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        let slept = tokio::time::sleep(Duration::from_millis(duration_ms));
        self.wait_for(flag::AWAITS_REPLY, slept).await?;
        self.shared.io_buffers.borrow_mut().replies.bytes = held;
        Ok(())
    }

    /// Runs a script on the script thread, and sends its reply. Once a script exceeds
    /// `busy-reply-threshold`, those that wait in the queue are answered with BUSY.
    async fn await_script(
        &mut self,
        mut request: Box<ScriptRequest>,
        silent: bool,
    ) -> Result<(), End> {
        if !silent && !self.requests.is_empty() {
            let WorkerState { node, thread_stats, config, .. } = self.shared;
            let (config, next) = (&mut config.borrow_mut(), self.requests.iter(&self.input));
            Batch::new(node, thread_stats, config, unix_ms()).add_further(
                &mut request,
                &self.session,
                next,
            );
        }
        let ran = self.shared.scripts.run(*request, &self.shared.node);
        let done = self.finish(flag::BLOCKED, ran).await?;
        if let Some(request) = &done.moved {
            if self.deferred.bytes.is_empty() {
                self.session.drains.as_primary.take();
            }
            self.repeat(encode(request), silent);
            return Ok(());
        }
        add(&self.session.client.activity.commands, done.further);
        self.requests.take(done.further);
        self.input.drain(..self.requests.done_bytes());
        self.requests.remove_done();
        self.await_receipts(done.receipts).await;
        if self.session.forwarding.origin.is_some() || self.shared.node.single_server.is_on() {
            // The script thread does not say whether a transaction has changed a library.
            self.spread_libraries().await?;
        }
        self.session.drains.wrote = self.session.drains.wrote.max(done.drains.wrote);
        self.session.drains.dumped = self.session.drains.dumped.max(done.drains.dumped);
        self.session.drains.note_as_primary(done.drains.class.get(), done.drains.as_primary.get());
        self.put_back_deferred();
        if !silent {
            self.shared.io_buffers.borrow_mut().replies.bytes.extend_from_slice(&done.reply);
        }
        if self.session.drains.as_primary.get().is_some() && !done.closes && self.may_defer() {
            self.defer_replies();
            return Ok(());
        }
        self.await_disk().await?;
        self.send().await?;
        if done.closes { Err(self.close().await) } else { Ok(()) }
    }

    /// Replies to CLUSTER MEET. As in Redis, the reply is OK if the other node cannot be reached
    /// yet; it is an error if one of the two nodes refuses the connection.
    async fn await_meeting(
        &mut self,
        outcome: oneshot::Receiver<Met>,
        silent: bool,
    ) -> Result<(), End> {
        let met = self.wait_for(flag::AWAITS_REPLY, timeout(MEETING, outcome)).await?;
        self.send_outcome(met.map_or(Ok(()), |met| met.unwrap_or(Ok(()))), silent).await
    }

    /// Replies to CLUSTER FORGET once the primary has dropped the removed node from the voters.
    /// That needs a majority of the old voters, which the stop of the next node could take away.
    async fn await_fewer_voters(&mut self, removed: NodeId, silent: bool) -> Result<(), End> {
        let cluster = self.shared.node.cluster.clone();
        let dropped = async {
            while cluster.as_ref().is_some_and(|it| it.engine.lock().leadership.is_voter(removed)) {
                tokio::time::sleep(VOTERS_POLL).await;
            }
        };
        // The node is removed even if the time passes.
        _ = self.wait_for(flag::AWAITS_REPLY, timeout(DROPPING_VOTER, dropped)).await?;
        self.send_outcome(Ok(()), silent).await
    }

    /// Replies OK, or counts the error and replies with it.
    pub(super) async fn send_outcome(
        &mut self,
        outcome: Result<(), String>,
        silent: bool,
    ) -> Result<(), End> {
        match outcome {
            _ if silent => {}
            Ok(()) => self.reply(|reply| reply.ok()),
            Err(error) => {
                self.shared.node.stats.error(&error);
                self.reply(|reply| reply.error(&error));
            }
        }
        self.send().await
    }

    /// Appends the reply of a command that has waited to the thread's buffer.
    pub(super) fn reply(&self, write: impl FnOnce(&mut ReplyWriter<'_>)) {
        let replies = &mut self.shared.io_buffers.borrow_mut().replies.bytes;
        write(&mut ReplyWriter::new(replies, self.session.protocol));
    }

    /// Replies to FLUSHDB or FLUSHALL when all keys are deleted.
    async fn await_flush(&mut self, saves: bool, silent: bool) -> Result<(), End> {
        let node = self.shared.node.clone();
        let Some(cluster) = &node.cluster else { return Ok(()) };
        cluster.await_peers();
        while node.keyspace.is_flushing() {
            self.wait_for(flag::AWAITS_REPLY, tokio::time::sleep(FLUSH_POLL)).await?;
        }
        self.session.drains.wrote = cluster.progress.ticket();
        if let Some(disk) = node.disk().filter(|_| saves) {
            self.await_disk().await?;
            let number = disk.snapshots.request_another();
            disk.request_write();
            return self.await_snapshot(number, true, silent).await;
        }
        if !silent {
            self.reply(|reply| reply.ok());
        }
        self.await_disk().await?;
        self.send().await
    }

    /// Replies to SAVE when the snapshot with this number has ended.
    async fn await_snapshot(
        &mut self,
        number: u64,
        may_fail: bool,
        silent: bool,
    ) -> Result<(), End> {
        let Some(disk) = self.shared.node.disk() else { return Ok(()) };
        let is_saved = self.wait_for(flag::AWAITS_REPLY, disk.snapshots.done(number)).await?;
        match is_saved || may_fail {
            _ if silent => {}
            true => self.reply(|reply| reply.ok()),
            false => self.reply(|reply| reply.error(SNAPSHOT_FAILED)),
        }
        self.send().await
    }

    /// Replies to SHUTDOWN if the server refuses to stop. If the server does stop, the connection
    /// ends without a reply.
    async fn await_shutdown(&mut self, refusals: u64, silent: bool) -> Result<(), End> {
        let node = self.shared.node.clone();
        self.wait_for(flag::AWAITS_REPLY, node.shutdown.refused(refusals)).await?;
        if !silent {
            self.reply(|reply| reply.error(SHUTDOWN_REFUSED));
        }
        self.send().await
    }

    /// Whether the script `overrun`, which had exceeded `busy-reply-threshold` before the requests
    /// ran, still runs. Then their replies reveal no data, and must not wait for its writes.
    pub(super) fn was_busy(&self, overrun: Option<u64>) -> bool {
        overrun.is_some() && overrun == self.shared.node.keyspace.locks.held_up_by()
    }

    /// Holds the replies back until the writes that they reveal are on disk. Replies of a primary
    /// also wait for its followers, and for the client's own node.
    ///
    /// With `appendfsync always` these are all writes that the client made or can have seen; all
    /// that wait share one fsync. While the disk fails, only clients that have written wait, so
    /// reads go on. With `everysec` and `no`, only the client's own writes count, and only have to
    /// be in the kernel. With `everysec` it also waits if the disk lags by seconds. What DUMP
    /// returns must be on disk in any case.
    pub(super) async fn await_disk(&mut self) -> Result<(), End> {
        if self.session.drains.as_primary.get().is_some() {
            Box::pin(self.await_majority()).await?;
        }
        if self.session.forwarding.is_mixed && self.is_origin_behind() {
            Box::pin(self.await_origin()).await?;
        }
        let Some(disk) = self.shared.node.disk() else { return Ok(()) };
        disk.sync_if_grown();
        if self.shared.io_buffers.borrow().replies.bytes.is_empty() {
            return Ok(());
        }
        let Drains { wrote, dumped, .. } = self.session.drains;
        let keyspace = &self.shared.node.keyspace;
        let awaited = match self.shared.with_config(|config| config.appendfsync) {
            _ if disk.cluster.progress.logged() < dumped => {
                DiskCondition::Logged(dumped.max(wrote))
            }
            AppendFsync::Always => {
                let Some(drain) = disk.holds_back(keyspace, wrote) else { return Ok(()) };
                DiskCondition::Written(drain)
            }
            AppendFsync::EverySec if disk.is_lagging(wrote, Instant::now) => {
                DiskCondition::CaughtUp
            }
            _ if disk.put_in_kernel(keyspace, wrote) => return Ok(()),
            AppendFsync::EverySec | AppendFsync::No => DiskCondition::InKernel,
        };
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        self.finish(flag::AWAITS_REPLY, awaited.wait(disk, keyspace, wrote)).await?;
        self.put_back_held();
        Ok(())
    }

    /// Returns replies that waited for the disk to the thread's buffer, before any later reply.
    pub(super) fn put_back_held(&mut self) {
        if !self.held.is_empty() {
            let held = std::mem::take(&mut self.held);
            self.shared.io_buffers.borrow_mut().replies.bytes = held;
        }
    }

    /// Buffers input until CLIENT UNBLOCK ends the waiting, or the connection ends.
    pub(super) async fn listen(&mut self) -> Result<(), End> {
        loop {
            if self.events.must_end() {
                return Err(End::Ended);
            }
            if self.stream.channel().is_some_and(ServedChannel::is_cancelled) {
                self.session.client.unblock(Unblock::TimeOut);
            }
            if self.session.client.is_unblocked() {
                return Ok(());
            }
            self.send_messages().await?;
            match poll_fn(|context| self.poll_read(context)).await? {
                None => {}
                Some(0) => return Err(self.close().await),
                Some(count) => {
                    self.keep(count);
                    self.check_input()?;
                }
            }
        }
    }

    /// Appends the first `count` bytes of the thread's input buffer to the connection's own.
    pub(super) fn keep(&mut self, count: usize) {
        add(&self.session.client.activity.read_bytes, count);
        self.shared.thread_stats.read(count);
        self.session.drains.counts.set(Counts::Missing);
        let input = &self.shared.io_buffers.borrow().input;
        append_input(&mut self.input, input.get(..count).unwrap_or_default(), 0);
    }
}

/// The condition of the disk that replies wait for.
enum DiskCondition {
    /// This drain is durable, or the disk fails and the client's own writes are durable.
    Written(u64),
    /// Everything in this drain that has to be logged is durable; the disk thread syncs at once.
    Logged(u64),
    /// The disk no longer lags.
    CaughtUp,
    /// The kernel has the client's writes.
    InKernel,
}

impl DiskCondition {
    async fn wait(self, disk: &Disk, keyspace: &Keyspace, wrote: u64) {
        match self {
            DiskCondition::Written(drain) => disk.written(drain, wrote).await,
            DiskCondition::Logged(drain) => disk.logged(drain).await,
            DiskCondition::CaughtUp => {
                disk.stats.delayed.fetch_add(1, Relaxed);
                disk.caught_up(wrote).await;
                disk.in_kernel(keyspace, wrote).await;
            }
            DiskCondition::InKernel => disk.in_kernel(keyspace, wrote).await,
        }
    }
}

/// Returns after `timeout_ms` milliseconds; 0 means never.
pub(super) async fn elapsed(timeout_ms: u64) {
    match timeout_ms {
        0 => pending().await,
        timeout_ms => tokio::time::sleep(Duration::from_millis(timeout_ms)).await,
    }
}
