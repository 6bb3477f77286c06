//! Clients that rely on a promise and check whether it was kept.

mod applications;
mod counters;
mod deletions;
mod histories;
mod quotas;
mod registers;
mod tokens;
pub mod transactions;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::JoinHandle;

use headcount_client::Reply;

use super::machines::Machines;
use super::profile::{Profile, Stream, Theme};
use super::session::{Answer, Session};
use super::timeline::Timeline;
use crate::support::linearizability::one_server::OneServer;
use crate::support::linearizability::{ExactKey, History};

/// A client that works while faults are inflicted.
pub trait Client: Send {
    /// Sends a few commands.
    fn step(&mut self);

    /// Returns the promises that were broken. Called after all faults have been undone and all
    /// nodes have converged.
    fn judge(&mut self, healed: &mut Healed) -> Vec<String>;
}

/// A cluster after its faults.
pub struct Healed {
    pub sessions: Vec<Session>,
    pub timeline: Timeline,
    /// The history of the linearizable keys that clients share.
    pub history: History<ExactKey>,
    /// The same for the keys of `primary-quorum`.
    pub on_primary: History<OneServer>,
}

impl Healed {
    /// Returns the value of a key on a node, or a text that says why there is none.
    pub fn get(&mut self, node: usize, key: &str) -> String {
        match self.sessions[node].ask(&["GET", key]) {
            Answer::Reply(Reply::Bulk(text)) => String::from_utf8_lossy(&text).into_owned(),
            Answer::Reply(Reply::Null) => "nil".to_owned(),
            other => format!("{other:?}"),
        }
    }
}

/// The running clients, each on a thread of its own.
pub struct Load {
    is_over: Arc<AtomicBool>,
    threads: Vec<JoinHandle<(Box<dyn Client>, u64)>>,
}

impl Load {
    pub fn start(machines: &Machines, profile: &Profile) -> Load {
        let is_over = Arc::new(AtomicBool::new(false));
        let work = |mut client: Box<dyn Client>| {
            let is_over = Arc::clone(&is_over);
            std::thread::spawn(move || {
                let mut steps = 0;
                while !is_over.load(Relaxed) {
                    client.step();
                    steps += 1;
                }
                (client, steps)
            })
        };
        let threads = clients(machines, profile).into_iter().map(work).collect();
        Load { is_over, threads }
    }

    pub fn end(mut self) -> Vec<Box<dyn Client>> {
        self.is_over.store(true, Relaxed);
        let threads = std::mem::take(&mut self.threads);
        let ended = threads.into_iter().map(|thread| thread.join().expect("a client"));
        let (clients, steps): (_, Vec<u64>) = ended.unzip();
        println!("  steps of the clients: {steps:?}");
        clients
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.is_over.store(true, Relaxed);
    }
}

/// Returns the clients whose promises hold under the faults of this profile.
fn clients(machines: &Machines, profile: &Profile) -> Vec<Box<dyn Client>> {
    let mut streams = (0..).map(|number| (number, profile.random(Stream::Clients, number)));
    let mut next = || streams.next().expect("numbers do not end");
    let mut clients: Vec<Box<dyn Client>> = Vec::new();
    for _ in 0..2 {
        clients.push(Box::new(counters::Counters::new(machines, next())));
    }
    if profile.has_right_clocks() {
        for _ in 0..if profile.theme == Theme::Restarts { 3 } else { 1 } {
            clients.push(Box::new(deletions::Deletions::new(machines, next())));
        }
        clients.push(Box::new(registers::Registers::new(machines, next())));
    }
    if profile.theme == Theme::Disks {
        for node in (0..machines.count()).cycle().take(3 * machines.count()) {
            clients.push(Box::new(tokens::Tokens::new(machines, node, next().0)));
        }
    }
    if profile.theme == Theme::Primary {
        for _ in 0..2 * machines.count() {
            clients.push(Box::new(applications::Applications::new(machines, next())));
        }
    }
    if profile.is_linearizable() {
        for _ in 0..4 {
            clients.push(Box::new(histories::Histories::new(machines, next())));
        }
        for _ in 0..2 {
            clients.push(Box::new(quotas::Quotas::new(machines, next())));
        }
    }
    clients
}
