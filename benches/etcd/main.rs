//! `etcd-increments SECONDS CLIENTS CONNECTIONS KEYS ADDRESS…` increments random keys of etcd by
//! compare-and-swap through its gRPC API and prints the results. The clients are spread evenly over
//! the connections, and the connections over the addresses.
//!
//! The program is as favourable to etcd as a client can be. Keys are read once, before the
//! measurement begins. An increment is then a single transaction, which returns the key's new state
//! if another client was faster. All clients share what they know about the keys.

mod grpc;
mod messages;

use grpc::Channel;
use messages::{Known, Swapped};
use rand::RngExt;
use std::cell::RefCell;
use std::error::Error;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};
use headcount_testkit::tally::LatencyStats;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::timeout;

/// State that all clients share. They run on one thread.
struct Shared {
    keys: Vec<Known>,
    tally: LatencyStats,
}

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [seconds, clients, connections, keys, addresses @ ..] = &words[..] else {
        return Err("etcd-increments SECONDS CLIENTS CONNECTIONS KEYS ADDRESS…".into());
    };
    let span = Duration::from_secs_f64(seconds.parse()?);
    let (clients, keys) = ((clients.parse()?, connections.parse()?), keys.parse()?);
    let addresses: Vec<SocketAddr> =
        addresses.iter().map(|address| address.parse()).collect::<Result<_, _>>()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let tally = LocalSet::new().block_on(&runtime, run(span, clients, keys, &addresses))?;
    println!("{}", tally.sum());
    Ok(())
}

async fn run(
    span: Duration,
    (clients, connections): (usize, usize),
    keys: usize,
    addresses: &[SocketAddr],
) -> Result<LatencyStats, Box<dyn Error>> {
    let mut channels = Vec::new();
    for address in addresses.iter().cycle().take(connections) {
        channels.push(Channel::open(*address).await?);
    }
    let keys = read(channels.first_mut().ok_or("no connection")?, keys).await?;
    let shared = Rc::new(RefCell::new(Shared { keys, tally: LatencyStats::default() }));
    let mut tasks = JoinSet::new();
    for channel in channels.iter().cycle().take(clients) {
        let (channel, shared) = (channel.clone(), shared.clone());
        tasks
            .spawn_local(async move { count(channel, &shared).await.map_err(|it| it.to_string()) });
    }
    // A client task ends only with an error.
    if let Ok(Some(ended)) = timeout(span, tasks.join_next()).await {
        ended??;
    }
    let tally = shared.borrow().tally.clone();
    Ok(tally)
}

fn name(key: usize) -> String {
    format!("exact:{key:012}")
}

/// Reads the state of all keys.
async fn read(channel: &mut Channel, count: usize) -> Result<Vec<Known>, Box<dyn Error>> {
    let request = messages::range(name(0).as_bytes(), name(count).as_bytes());
    let response = channel.call("etcdserverpb.KV/Range", &request).await?;
    let mut keys = vec![Known::default(); count];
    for (found, known) in messages::read_range(&response) {
        let number: usize = str::from_utf8(&found[b"exact:".len()..])?.parse()?;
        keys[number] = known;
    }
    Ok(keys)
}

async fn count(mut channel: Channel, shared: &RefCell<Shared>) -> Result<(), Box<dyn Error>> {
    loop {
        let key = rand::rng().random_range(0..shared.borrow().keys.len());
        let begun = Instant::now();
        loop {
            let known = shared.borrow().keys[key];
            let request = messages::increment(name(key).as_bytes(), known);
            let response = channel.call("etcdserverpb.KV/Txn", &request).await?;
            let mut shared = shared.borrow_mut();
            let (is_done, latest) =
                match messages::read_swapped(&response).ok_or("no TxnResponse")? {
                    Swapped::Done { revision } => {
                        (true, Known { mod_revision: revision, value: known.value + 1 })
                    }
                    Swapped::Failed(latest) => (false, latest),
                };
            if latest.mod_revision > shared.keys[key].mod_revision {
                shared.keys[key] = latest;
            }
            if is_done {
                shared.tally.add(begun.elapsed());
                break;
            }
            shared.tally.conflicts += 1;
        }
    }
}
