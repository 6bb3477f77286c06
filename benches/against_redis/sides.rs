//! The servers that are compared: they run at the same time, and take turns with the same load.

use super::tools::server::Server;
use super::tools::{median, spread};
use std::io;

/// Every server writes a log, as they do where counts matter.
const FLAGS: [&str; 2] = ["--appendonly", "yes"];

/// The peers that `REDIS_SERVER` names, and Headcount as the last one.
pub struct Sides {
    pub servers: Vec<Server>,
}

impl Sides {
    /// Starts new servers.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn start() -> io::Result<Sides> {
        let mut servers = Server::peers_with(&FLAGS)?;
        servers.push(Server::headcount_with(&FLAGS)?);
        Ok(Sides { servers })
    }

    /// Returns the names and versions of the servers, such as `redis 8.8.0`.
    ///
    /// # Errors
    /// Fails if a server does not respond.
    pub fn names(&self) -> io::Result<Vec<String>> {
        self.servers.iter().map(Server::version).collect()
    }

    /// Measures each server once in each round. Each round begins with another one, so that none
    /// benefits from the order.
    ///
    /// # Errors
    /// Fails if `measure` does.
    pub fn take_turns(
        &self,
        rounds: usize,
        mut measure: impl FnMut(usize, &Server) -> io::Result<f64>,
    ) -> io::Result<Costs> {
        let count = self.servers.len();
        let mut costs = vec![Vec::new(); count];
        for round in 0..rounds {
            for turn in 0..count {
                let side = (round + turn) % count;
                costs[side].push(measure(round, &self.servers[side])?);
            }
        }
        Ok(Costs(costs))
    }
}

/// What each server took in each round: one list for each, of which Headcount's is the last.
pub struct Costs(pub Vec<Vec<f64>>);

impl Costs {
    /// Returns the median of each server.
    fn medians(&self) -> Vec<f64> {
        self.0.iter().map(|costs| median(costs)).collect()
    }

    /// Returns the given costs as ratios to those of the better peer, round by round.
    pub fn ratios(&self, ours: &[f64]) -> Vec<f64> {
        let peers = self.0.split_last().map_or(&[][..], |(_, peers)| peers);
        let best = peers.iter().min_by(|one, other| median(one).total_cmp(&median(other)));
        ours.iter().zip(best.into_iter().flatten()).map(|(ours, theirs)| ours / theirs).collect()
    }

    /// Returns the columns with the medians and Headcount's ratio to the better peer.
    pub fn columns(&self) -> Vec<String> {
        let medians = self.medians().into_iter().map(|cost| format!("{cost:.3}"));
        medians.chain([spread(&self.own_ratios())]).collect()
    }

    fn own_ratios(&self) -> Vec<f64> {
        self.ratios(self.0.last().map_or(&[], |ours| ours))
    }
}
