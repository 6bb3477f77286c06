//! `headcount status`: the whole cluster on one screen.
//!
//! Only one node is asked, which knows the health of all (see `node::health`). So no other client
//! port has to be reachable, and a node that hangs delays nothing.

mod screen;
mod style;
mod table;

use crate::cli::{Login, StatusOptions};
use crate::remote::{self, RemoteError};
use headcount_client::Client;
use headcount_node::health::{NodeOverview, NodeState, Overview, Verdict};
use serde_json::json;
use std::convert::Infallible;
use std::io::{self, IsTerminal, Write};
use std::thread;
use std::time::{Duration, Instant};
use style::{Style, Tone};
use thiserror::Error;

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Time within which a node that is not up either comes back or becomes a problem.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(3);
const SETTLE_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Why the status was not shown. The text is shown to the user.
#[derive(Debug, Error)]
pub enum StatusError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("Cannot write the output: {0}")]
    Output(#[from] io::Error),
}

/// Runs `headcount status`, and returns whether all is well. With `--watch`, it returns only
/// errors.
///
/// # Errors
/// Fails if the server cannot be asked. With `--watch`, that is an error only at the start.
pub fn run(options: &StatusOptions) -> Result<bool, StatusError> {
    let mut server = StatusConnection { login: &options.login, client: None };
    let first = if options.watch { server.ask() } else { server.ask_until_settled() };
    if first.is_err() && options.json {
        io::stdout().write_all(format(options, &first).as_bytes())?;
    }
    let overview = first?;
    if options.watch {
        match watch(options, &mut server, overview)? {}
    }
    let is_well = overview.is_well();
    io::stdout().write_all(format(options, &Ok(overview)).as_bytes())?;
    Ok(is_well)
}

/// Shows the status repeatedly, also while the server is unreachable.
fn watch(
    options: &StatusOptions,
    server: &mut StatusConnection<'_>,
    first: Overview,
) -> io::Result<Infallible> {
    let is_redrawn = io::stdout().is_terminal() && !options.json;
    let mut answer = Ok(first);
    loop {
        let text = format(options, &answer);
        // Overwriting each line, instead of clearing the screen first, avoids flicker.
        let text = match is_redrawn {
            true => format!("\x1b[H{}\x1b[J", text.replace('\n', "\x1b[K\n")),
            false if options.json => text,
            false => text + "\n",
        };
        io::stdout().write_all(text.as_bytes())?;
        io::stdout().flush()?;
        thread::sleep(WATCH_INTERVAL);
        answer = server.ask();
    }
}

/// Formats an answer of the server, or the error in its place.
fn format(options: &StatusOptions, answer: &Result<Overview, RemoteError>) -> String {
    let style = Style::of_stdout();
    match (answer, options.json) {
        // Serialising plain structures into memory cannot fail.
        (Ok(overview), true) => serde_json::to_string(overview).unwrap_or_default() + "\n",
        (Ok(overview), false) => screen::draw(overview, options.login.tls.is_some(), style),
        (Err(error), true) => {
            format!("{}\n", json!({ "status": "unknown", "error": error.to_string() }))
        }
        (Err(error), false) => format!("{}\n", style.paint(Tone::Bad, &error.to_string())),
    }
}

/// The node that is asked, with a connection that is opened again after an error.
struct StatusConnection<'l> {
    login: &'l Login,
    client: Option<Client>,
}

impl StatusConnection<'_> {
    fn connect(&self) -> Result<Client, RemoteError> {
        remote::connect_for_info(self.login).and_then(remote::check_release)
    }

    fn ask(&mut self) -> Result<Overview, RemoteError> {
        let mut client = self.client.take().map_or_else(|| self.connect(), Ok)?;
        let mut overview = remote::overview(&mut client)?;
        self.client = Some(client);
        // A server without peers announces no address.
        for node in overview.nodes.iter_mut().filter(|node| node.is_self) {
            if node.address.is_none() && node.tls_address.is_none() {
                let address = if self.login.tls.is_some() {
                    &mut node.tls_address
                } else {
                    &mut node.address
                };
                *address = Some(self.login.target.to_string());
            }
        }
        Ok(overview)
    }

    /// Asks again while a node is not up and the problems may not explain that yet.
    fn ask_until_settled(&mut self) -> Result<Overview, RemoteError> {
        let has_just_failed = |node: &NodeOverview| {
            !matches!(node.state, NodeState::Up | NodeState::Loading)
                && node
                    .last_contact_ms
                    .is_some_and(|ms| Duration::from_millis(ms) <= SETTLE_TIMEOUT)
        };
        let begun = Instant::now();
        loop {
            let overview = self.ask()?;
            let is_unexplained = !overview.is_well() && overview.problems.status == Verdict::Ok;
            let is_open = is_unexplained || overview.nodes.iter().any(has_just_failed);
            if !is_open || begun.elapsed() >= SETTLE_TIMEOUT {
                return Ok(overview);
            }
            thread::sleep(SETTLE_POLL_INTERVAL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_node::health::ClusterTotals;

    #[test]
    fn regions_and_tunnels_follow_the_nodes() {
        let mut overview = json!(Overview {
            problems: Default::default(),
            time_ms: Default::default(),
            totals: ClusterTotals::of(&[], &[]),
            groups: Vec::new(),
            nodes: Vec::new(),
            moves: Vec::new(),
            prefixes: Default::default(),
            regions: Vec::new(),
            region_links: Vec::new(),
            tunnels: Vec::new(),
        });
        overview["region_links"] = json!([
            { "from": "eu", "to": "us", "round_trip_ms": 80, "lag_ms": 130, "bytes_per_second": 1536 },
            { "from": "us", "to": "eu" },
        ]);
        overview["tunnels"] =
            json!([{ "from": "00000001", "to": "00000002", "relay": "00000003" }]);
        let overview = serde_json::from_value(overview).expect("an overview");
        let screen = screen::draw(&overview, false, Style::default());
        let expected = "
REGIONS   ROUND TRIP     LAG   TRAFFIC
eu -> us       80 ms  130 ms  1.5 kB/s
us -> eu           ?       ?         ?

TUNNEL                THROUGH
00000001 -> 00000002  00000003
";
        assert!(screen.ends_with(expected), "{screen}");
    }
}
