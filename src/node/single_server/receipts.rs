//! The acknowledgements that the replies of a batch wait for.
//!
//! Messages are queued deep inside commands, also by the store's observer, which knows no session.
//! So they are noted for the thread, whose connection takes them before it yields.
//!
//! Messages are numbered within a pairing, and acknowledged once they are applied or in the inboxes
//! of their recipients. A connection holds back its replies and its forwarding round until its
//! messages are acknowledged, or their pairings have ended.

use super::SingleServerView;
use super::member::{Member, Tokens};
use headcount_base::NodeId;
use std::cell::RefCell;
use std::time::Duration;
use tokio::time::timeout;

/// Longest time for which replies wait for a peer.
const PATIENCE: Duration = Duration::from_secs(3);

thread_local! {
    static EXPECTED: RefCell<Receipts> = const { RefCell::new(Receipts(Vec::new())) };
}

/// The acknowledgements that a client waits for: at most one from each peer.
#[derive(Default)]
pub struct Receipts(Vec<Receipt>);

struct Receipt {
    node: NodeId,
    tokens: Tokens,
    sequence: u64,
}

impl Receipts {
    /// Takes the receipts for what this thread has queued since the last call.
    pub fn take() -> Receipts {
        EXPECTED.take()
    }

    /// Notes that this thread waits for all that is queued for a peer, or for its pairing to begin.
    pub(super) fn expect_from(member: &Member) {
        let Member { node, pairing, .. } = member;
        EXPECTED.with_borrow_mut(|Receipts(receipts)| {
            receipts.retain(|receipt| receipt.node != *node);
            receipts.push(Receipt {
                node: *node,
                tokens: pairing.tokens,
                sequence: pairing.queued,
            });
        });
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Receipt {
    fn is_owed_by(&self, member: &Member) -> bool {
        let pairing = &member.pairing;
        if self.tokens.are_complete() {
            let is_same = member.is_paired() && pairing.tokens == self.tokens;
            return is_same && pairing.acknowledged < self.sequence;
        }
        let is_pairing = !pairing.is_answered || member.is_paired() && !member.is_settled();
        pairing.tokens.own == self.tokens.own && is_pairing
    }
}

impl SingleServerView {
    /// Whether this thread has queued anything that its client has to wait for.
    #[inline]
    pub fn expects_receipts(&self) -> bool {
        self.is_on() && EXPECTED.with_borrow(|receipts| !receipts.is_empty())
    }

    /// Waits until the peers have acknowledged, or their pairings have ended. The pairing of a peer
    /// that takes too long is ended, so that no further client waits for it.
    pub async fn await_receipts(&self, Receipts(receipts): Receipts) {
        let is_owed = |receipt: &Receipt| {
            self.state.lock().members.get(&receipt.node).is_some_and(|it| receipt.is_owed_by(it))
        };
        let have_arrived = async {
            loop {
                let progressed = self.progressed.notified();
                if !receipts.iter().any(is_owed) {
                    break;
                }
                progressed.await;
            }
        };
        if timeout(PATIENCE, have_arrived).await.is_ok() {
            return;
        }
        for receipt in &receipts {
            if let Some(member) = self.state.lock().members.get_mut(&receipt.node) {
                member.pairing.is_broken |= member.is_paired() && receipt.is_owed_by(member);
            }
        }
        self.progressed.notify_waiters();
    }
}
