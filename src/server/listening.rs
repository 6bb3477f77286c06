//! The listeners of a running server: the acceptor waits for clients there, and CONFIG SET replaces
//! them from any thread.

use super::listeners::{Arrival, ListenError, Listeners};
use headcount_config::Config;
use parking_lot::Mutex;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// Listeners that can be replaced while the acceptor waits for clients.
pub(crate) struct Listening {
    listeners: Mutex<Listeners>,
    /// Wakes the acceptor after the sockets were replaced.
    replaced: Notify,
    /// The acceptor's runtime, to which the sockets belong.
    runtime: Handle,
}

impl Listening {
    /// Must be called in the acceptor's runtime.
    pub(crate) fn new(listeners: Listeners) -> Listening {
        let (listeners, replaced) = (Mutex::new(listeners), Notify::new());
        Listening { listeners, replaced, runtime: Handle::current() }
    }

    pub(crate) async fn accept(&self) -> io::Result<Arrival> {
        loop {
            let mut replaced = pin!(self.replaced.notified());
            let arrival = poll_fn(|context| self.poll_accept(context, replaced.as_mut())).await;
            if let Some(arrival) = arrival {
                return arrival;
            }
        }
    }

    /// Ready with `None` when the listeners were replaced.
    fn poll_accept(
        &self,
        context: &mut Context<'_>,
        replaced: Pin<&mut Notified<'_>>,
    ) -> Poll<Option<io::Result<Arrival>>> {
        match replaced.poll(context) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => self.listeners.lock().poll_accept(context).map(Some),
        }
    }

    /// Listens on the TCP addresses of `config` instead of the previous ones. If that fails, the
    /// previous ones are bound again.
    pub(crate) fn rebind_tcp(&self, config: &Config) -> Result<(), ListenError> {
        let addresses = Listeners::resolve(config)?;
        let _inside = self.runtime.enter();
        let mut listeners = self.listeners.lock();
        let rebound = listeners.rebind_tcp(&addresses, config);
        self.replaced.notify_one();
        rebound
    }

    /// The addresses that the server listens on, for the log.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.listeners.lock().addresses()
    }

    pub(crate) fn close(&self) {
        self.listeners.lock().close();
    }
}
