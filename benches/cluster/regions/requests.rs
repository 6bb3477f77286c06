//! Sends requests, each of which is a line of words. An error reply fails the benchmark.

use headcount_client::{Client, Reply};
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Pause between the pipelines of a paced load.
const STEP: Duration = Duration::from_millis(1);

/// Sends a pipeline, and returns its replies.
pub fn call(client: &mut Client, lines: &[String]) -> io::Result<Vec<Reply>> {
    send(client, lines)?;
    receive(client, lines.len())
}

fn send(client: &mut Client, lines: &[String]) -> io::Result<()> {
    let words: Vec<Vec<&str>> = lines.iter().map(|line| line.split(' ').collect()).collect();
    client.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>())
}

fn receive(client: &mut Client, count: usize) -> io::Result<Vec<Reply>> {
    let checked = |_| match client.receive()? {
        Reply::Error(text) => Err(io::Error::other(String::from_utf8_lossy(&text).into_owned())),
        reply => Ok(reply),
    };
    (0..count).map(checked).collect()
}

/// Sends `per_s` requests a second in total, to the clients' servers in turn, and returns all
/// replies. Requests that are late are sent together, so their number is the same on any machine.
pub fn pace(
    clients: &mut [Client],
    per_s: usize,
    seconds: u64,
    mut request: impl FnMut() -> String,
) -> io::Result<Vec<Reply>> {
    let (start, total, mut replies) = (Instant::now(), per_s * seconds as usize, Vec::new());
    while replies.len() < total {
        sleep(STEP);
        let due = total.min((start.elapsed().as_secs_f64() * per_s as f64) as usize);
        let mut pipelines = vec![Vec::new(); clients.len()];
        (replies.len()..due).for_each(|nth| pipelines[nth % clients.len()].push(request()));
        for (client, lines) in clients.iter_mut().zip(&pipelines) {
            send(client, lines)?;
        }
        for (client, lines) in clients.iter_mut().zip(&pipelines) {
            replies.extend(receive(client, lines.len())?);
        }
    }
    Ok(replies)
}

/// Returns the time that a pipeline takes in milliseconds, and its last reply.
pub fn time_ms(client: &mut Client, lines: &[String]) -> io::Result<(f64, Reply)> {
    let start = Instant::now();
    let last = call(client, lines)?.pop().unwrap_or(Reply::Null);
    Ok((start.elapsed().as_secs_f64() * 1_000.0, last))
}

/// Formats milliseconds, with a decimal only where it matters. No time is shown as zero.
pub fn format_ms(ms: f64) -> String {
    if ms < 10.0 { format!("{:.1}", ms.max(0.1)) } else { format!("{ms:.0}") }
}
