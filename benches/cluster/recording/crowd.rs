//! Measures events in a large set of which many members come and go.

use super::RECORDED;
use crate::Extent;
use crate::group::Group;
use crate::lag::percentiles;
use crate::poll::{PATIENCE, until};
use crate::tools::load::{Load, Numbers, Request, numbered};
use crate::tools::{short, table};
use headcount_client::{Client, Reply};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

const SEEN: &str = "hc:seen:{online}";
/// So many visitors join at each step, and expire after their stay.
const VISITORS: usize = 10;
const STEP: Duration = Duration::from_millis(2);
const STAY: Duration = Duration::from_secs(1);
const LOOK: Duration = Duration::from_millis(20);
/// Number of members whose leaves a new recorder has to find.
const MISSED: usize = 1_000;

/// Returns the table of results.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let length = Duration::from_millis(20 * extent.turn_ms as u64);
    let row = |name: String, times_ms| [&[name][..], &percentiles(times_ms)].concat();
    let (mut rows, mut takeovers_ms) = (Vec::new(), Vec::new());
    for (nodes, name) in [(1, "one node"), (3, "three nodes")] {
        let rest = |_| {
            sleep(length);
            Ok(())
        };
        let ((), plain_ms) = with_visitors(&start(nodes, &[], extent)?, rest)?;
        let group = start(nodes, &RECORDED, extent)?;
        let (lags_ms, waits_ms) =
            with_visitors(&group, |begun| read_events(&group, begun, length))?;
        rows.push(row(format!("{name}: an event is read"), lags_ms));
        rows.push(row(format!("{name}: SADDEX is answered"), waits_ms));
        rows.push(row(format!("{name}: the same without the directives"), plain_ms));
    }
    for _ in 0..extent.repeats {
        takeovers_ms.push(take_over_ms(start(3, &RECORDED, extent)?)?);
    }
    rows.push(row("three nodes: a new recorder has caught up".to_owned(), takeovers_ms));
    Ok(format!(
        "On nodes without a log, a set has {} members, and in each second 5k others join and 5k expire, for {} s. An event's time is from the \
         SADDEX or the deadline to the reply of XREAD, on three nodes at one that does not record. For the last row, \
         {MISSED} members are removed, the recorder is killed at once, and their leaves are awaited; {} times.\n\n{}",
        short(extent.keys),
        length.as_secs(),
        extent.repeats,
        table(&["milliseconds until", "p50", "p99", "most"], &rows)
    ))
}

/// Starts nodes with a full set. The recorder is the last of them, and has announced all members.
fn start(nodes: usize, flags: &[&str], extent: &Extent) -> io::Result<Group> {
    let mut group =
        if nodes == 1 { Group::alone(false, flags) } else { Group::nodes(nodes, flags) }?;
    let request = &Request::new(&["SADDEX", "online", "3600", "user:#"]);
    group.take(&Load { request, numbers: Numbers::RISING, pipeline: 64, requests: extent.keys })?;
    let all = Reply::Integer(extent.keys as i64);
    until(PATIENCE, LOOK, || {
        Ok(flags.is_empty() || group.servers[0].call(&["HLEN", SEEN])? == all)
    })?;
    group.settle()?;
    group.wait_for_comparisons()?;
    group.servers.sort_by_cached_key(|server| server.info("events_recorder").ok());
    Ok(group)
}

/// Runs `work` while visitors come and go. Also returns how long each SADDEX took, in milliseconds.
fn with_visitors<T>(
    group: &Group,
    work: impl FnOnce(Instant) -> io::Result<T>,
) -> io::Result<(T, Vec<f64>)> {
    let (clients, begun, is_over) = (group.clients()?, Instant::now(), AtomicBool::new(false));
    scope(|threads| {
        let visitors = threads.spawn(|| visit(clients, begun, &is_over));
        let result = work(begun);
        is_over.store(true, Relaxed);
        Ok((result?, visitors.join().map_err(|_| io::Error::other("the load panicked"))??))
    })
}

/// A visitor's name begins with the time of its SADDEX, in microseconds since `begun`.
fn visit(mut clients: Vec<Client>, begun: Instant, is_over: &AtomicBool) -> io::Result<Vec<f64>> {
    let (mut waits_ms, mut due) = (Vec::new(), begun);
    for node in (0..clients.len()).cycle().take_while(|_| !is_over.load(Relaxed)) {
        let sent = Instant::now();
        let mut words = vec!["SADDEX".to_owned(), "online".to_owned(), STAY.as_secs().to_string()];
        words.extend((0..VISITORS).map(|nth| format!("{}.{nth}", (sent - begun).as_micros())));
        clients[node].call(&words)?;
        waits_ms.push(sent.elapsed().as_secs_f64() * 1e3);
        due += STEP;
        sleep(due.saturating_duration_since(Instant::now()));
    }
    Ok(waits_ms)
}

/// Returns how late each event was read, in milliseconds.
fn read_events(group: &Group, begun: Instant, length: Duration) -> io::Result<Vec<f64>> {
    let mut client = Client::connect(group.servers[0].address())?;
    let (mut lags_ms, mut last) = (Vec::new(), "$".to_owned());
    while begun.elapsed() < length {
        let reply =
            client.call(&["XREAD", "BLOCK", "0", "STREAMS", "hc:events:{online}", &last])?;
        let now_ms = begun.elapsed().as_secs_f64() * 1e3;
        for entry in strings(reply).get(1..).unwrap_or_default().chunks(9) {
            let [id, _, _, _, member, _, event, _, _] = entry else {
                return Err(io::Error::other("an entry is no event"));
            };
            let sent_ms = member.parse::<f64>().map_err(io::Error::other)? / 1e3;
            let stay_ms = if event == "leave" { STAY.as_secs_f64() * 1e3 } else { 0.0 };
            lags_ms.push(now_ms - sent_ms - stay_ms);
            last.clone_from(id);
        }
    }
    Ok(lags_ms)
}

/// Removes members and kills the recorder, so that only a comparison of the whole set finds them.
fn take_over_ms(mut group: Group) -> io::Result<f64> {
    let members: Vec<String> = (0..MISSED).map(|nth| numbered("user:#", nth)).collect();
    let members: Vec<&str> = members.iter().map(String::as_str).collect();
    let recorder = group.servers.pop();
    let call = |words: [&str; 2]| group.servers[0].call(&[&words[..], &members].concat());
    let have_left = || Ok(strings(call(["HMGET", SEEN])?).iter().all(|it| it.starts_with("leave")));
    let (took, _) = with_visitors(&group, |begun| {
        call(["SREM", "online"])?;
        drop(recorder);
        until(PATIENCE, LOOK, have_left).map(|()| begun.elapsed())
    })?;
    Ok(took.as_secs_f64() * 1e3)
}

fn strings(reply: Reply) -> Vec<String> {
    match reply {
        Reply::Array(items) => items.into_iter().flat_map(strings).collect(),
        Reply::Bulk(bytes) => vec![String::from_utf8_lossy(&bytes).into_owned()],
        _ => vec![String::new()],
    }
}
