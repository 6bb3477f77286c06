//! Runs both systems in turns and formats the results.

use super::Extent;
use super::etcd::Etcd;
use super::tools::{median, spread, table};
use super::voters::Voters;
use headcount_testkit::tally::Sum;
use std::fmt::Write;
use std::io;
use std::time::Duration;

/// Maximum number of connections. Additional clients share them, as the tasks of one program do
/// with gRPC, ioredis or redis-rs.
const CONNECTIONS_MAX: usize = 256;

/// A load of clients that each wait for a reply before they send the next increment. They are
/// spread evenly over all nodes.
pub struct Load {
    pub keys: usize,
    pub clients: usize,
    pub span: Duration,
}

impl Load {
    pub fn connections(&self) -> usize {
        self.clients.min(CONNECTIONS_MAX)
    }

    /// Returns the number of clients that use the connection with this index.
    pub fn clients_of(&self, connection: usize) -> usize {
        (connection..self.clients).step_by(self.connections()).count()
    }
}

/// A cluster of three nodes that is measured.
pub trait Side {
    /// Runs a load and returns its results.
    ///
    /// # Errors
    /// Fails if a node ends or returns an error.
    fn run(&self, load: &Load) -> io::Result<Sum>;

    /// Returns the CPU time that the nodes have used so far, in nanoseconds.
    ///
    /// # Errors
    /// Fails if a node has ended.
    fn cpu_ns(&self) -> io::Result<u64>;
}

/// Results for one number of clients, with one element for each turn.
#[derive(Default)]
struct Series {
    per_s: Vec<f64>,
    p50_ms: Vec<f64>,
    p99_ms: Vec<f64>,
    p999_ms: Vec<f64>,
    cpu_us: Vec<f64>,
    /// Average number of attempts per increment.
    tries: Vec<f64>,
}

impl Series {
    fn turn(&mut self, side: &dyn Side, load: &Load) -> io::Result<()> {
        let before_ns = side.cpu_ns()?;
        let sum = side.run(load)?;
        let (used_ns, done) = (side.cpu_ns()? - before_ns, sum.done as f64);
        self.per_s.push(done / load.span.as_secs_f64());
        self.p50_ms.push(sum.p50_ms);
        self.p99_ms.push(sum.p99_ms);
        self.p999_ms.push(sum.p999_ms);
        self.cpu_us.push(used_ns as f64 / 1e3 / done);
        self.tries.push(1.0 + sum.conflicts as f64 / done);
        Ok(())
    }

    fn row(&self, name: &str, clients: usize) -> Vec<String> {
        let mut row = vec![name.to_owned(), clients.to_string()];
        row.push(format!("{:.0}", median(&self.per_s)));
        let latencies = [&self.p50_ms, &self.p99_ms, &self.p999_ms];
        row.extend(latencies.map(|ms| format!("{:.1}", median(ms))));
        row.push(format!("{:.0}", median(&self.cpu_us)));
        row.push(format!("{:.2}", median(&self.tries)));
        row
    }
}

/// Returns the tables of results.
///
/// # Errors
/// Fails if a node ends or returns an error.
pub fn compare(keys: usize, extent: &Extent) -> io::Result<String> {
    let voters = Voters::start()?;
    let etcd = Etcd::start()?;
    let mut sides: Vec<(&str, &dyn Side, Vec<Series>)> = vec![("headcount", &voters, vec![])];
    if let Some(etcd) = &etcd {
        sides.push(("etcd", etcd, vec![]));
    }
    for (_, _, all) in &mut sides {
        all.resize_with(extent.clients.len(), Series::default);
    }
    for turn in 0..extent.turns {
        for (at, &clients) in extent.clients.iter().enumerate() {
            let load = Load { keys, clients, span: extent.turn };
            // The order rotates, so that no side benefits from it.
            for nth in 0..sides.len() {
                let which = (nth + turn) % sides.len();
                let (name, side, all) = &mut sides[which];
                all[at].turn(*side, &load)?;
                println!("{}", all[at].row(name, clients).join("  "));
            }
        }
    }
    let sides: Vec<_> = sides.into_iter().map(|(name, _, all)| (name, all)).collect();
    report(keys, extent, &sides).map_err(io::Error::other)
}

fn report(
    keys: usize,
    extent: &Extent,
    sides: &[(&str, Vec<Series>)],
) -> Result<String, std::fmt::Error> {
    let (seconds, turns) = (extent.turn.as_secs_f64(), extent.turns);
    let what = if keys == 1 { "one key".to_owned() } else { format!("{keys} keys at random") };
    let mut text = format!(
        "## Counting on {what}\n\n\
         Increments of so many clients that each wait for the reply, spread evenly over all three nodes, each with a \
         connection of its own, but for more than {CONNECTIONS_MAX}: these share so many connections. \
         {turns} turns of {seconds} s. Numbers are medians of the turns: increments a second, milliseconds until they are \
         acknowledged, µs of CPU time of all three nodes, and tries (etcd's clients try again when another was faster) \
         for each increment.\n\n"
    );
    let head = ["", "clients", "per second", "p50 ms", "p99 ms", "p99.9 ms", "cpu µs", "tries"];
    let rows = sides.iter().flat_map(|(name, all)| {
        let rows = all.iter().zip(&extent.clients);
        rows.map(move |(series, clients)| series.row(name, *clients))
    });
    text += &table(&head, &rows.collect::<Vec<_>>());
    let [ours, theirs] = sides else {
        text += "\nThere was no `etcd` in PATH to compare with.\n";
        return Ok(text);
    };
    let ratios: Vec<f64> =
        (0..turns).map(|turn| best(&ours.1, turn) / best(&theirs.1, turn)).collect();
    write!(
        text,
        "\nThe best number of clients of either side, headcount by etcd, in each turn: the median (least–most) is {}.\n",
        spread(&ratios)
    )?;
    Ok(text)
}

fn best(all: &[Series], turn: usize) -> f64 {
    all.iter().map(|series| series.per_s[turn]).fold(0.0, f64::max)
}
