//! Measures the bytes that cross between regions for each write.

use super::deployment::{Deployment, Plan};
use super::requests::{call, pace};
use crate::Extent;
use crate::tools::server::redis_programs;
use crate::tools::table;
use headcount_testkit::certificates::Authority;
use headcount_testkit::random::Random;
use std::io;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

pub const PER_S: usize = 2_000;
const COUNTERS: usize = 1_000;
const USERS: usize = 10_000;
/// The load runs for this long before its bytes are counted.
const WARM_UP_S: u64 = 2;
const PIPELINE: usize = 500;

/// The name of each setup of Headcount, and the node groups of the nodes in each region.
const SETUPS: [(&str, &[&str]); 3] = [
    ("3 nodes", &["main"]),
    ("9 nodes, three groups", &["main", "b", "c"]),
    ("9 nodes, one group", &["main"; 3]),
];

pub fn compare(extent: &Extent) -> io::Result<String> {
    let (authority, mut rows) = (Authority::new(), Vec::new());
    let mut add_row = |name: &str, start: &dyn Fn(Option<&Authority>) -> io::Result<Deployment>| {
        let [incr, heartbeat] = costs(&start(None)?, extent)?;
        let [tls_incr, tls_heartbeat] = costs(&start(Some(&authority))?, extent)?;
        let row = vec![name.to_owned(), incr, heartbeat, tls_incr, tls_heartbeat];
        println!("{}", row.join("  "));
        rows.push(row);
        io::Result::Ok(())
    };
    for program in redis_programs() {
        let version = Deployment::redis(&program, None)?.servers[0].version()?;
        add_row(&version, &|tls| Deployment::redis(&program, tls))?;
    }
    for (name, groups) in SETUPS {
        add_row(name, &|tls| Deployment::headcount(Plan { groups, tls, ..Plan::THREE_NODES }))?;
    }
    Ok(format!(
        "## Traffic\n\n\
         Bytes of TCP payload between regions for each write, at {PER_S} writes a second. An INCR goes to a random one of {COUNTERS} \
         counters. A\nheartbeat renews a random one of {USERS} members, by SADDEX or in Redis by ZADD. Each node has written each of \
         them before.\n\n{}",
        table(&["", "INCR", "heartbeat", "INCR with TLS", "heartbeat with TLS"], &rows)
    ))
}

/// Returns the bytes for an INCR and for a heartbeat.
fn costs(servers: &Deployment, extent: &Extent) -> io::Result<[String; 2]> {
    let heartbeat = |user| match servers.is_redis {
        true => {
            let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
            format!("ZADD online {now_ms} user:{user}")
        }
        false => format!("SADDEX online 600 user:{user}"),
    };
    Ok([
        cost(servers, extent, COUNTERS, |key| format!("INCR views:{key}"))?,
        cost(servers, extent, USERS, heartbeat)?,
    ])
}

/// Returns the bytes for a request, which gets a random number below `count`.
fn cost(
    servers: &Deployment,
    extent: &Extent,
    count: usize,
    request: impl Fn(usize) -> String,
) -> io::Result<String> {
    let (mut writers, mut random) = (servers.writers()?, Random::new(1, 0));
    for lines in (0..count).map(&request).collect::<Vec<_>>().chunks(PIPELINE) {
        writers.iter_mut().try_for_each(|writer| call(writer, lines).map(drop))?;
    }
    sleep(Duration::from_secs(1));
    let mut run = |seconds| pace(&mut writers, PER_S, seconds, || request(random.index(count)));
    run(WARM_UP_S)?;
    let before = servers.far_bytes();
    let writes = run(extent.regions_s)?.len();
    Ok(format!("{:.0}", (servers.far_bytes() - before) as f64 / writes as f64))
}
