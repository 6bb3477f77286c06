//! Starts the consensus thread, unless the configuration does not fit the data in `dir`.

use super::{Work, hidden_keys, now};
use headcount_base::Name;
use headcount_config::Config;
use headcount_consensus::{FOLDER, VoterLog, is_voters};
use headcount_node::{Consensus, Node};
use headcount_paxos::message::VoterRecord;
use headcount_paxos::router::{BootstrapConfig, Router, RouterIdentity};
use headcount_paxos::settings::{PaxosSettings, TokenLimits};
use headcount_paxos::{NodeId, ProcessId};
use std::collections::BTreeSet;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::JoinHandle;
use xxhash_rust::xxh3::xxh3_64;

/// Why a node refuses to start because of linearizable keys.
#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    #[error(
        "linearizable-prefix needs `appendonly yes`: a voter must not forget its promises in a crash"
    )]
    NoDisk,
    #[error("linearizable-prefix needs linearizable-voters on a node that has a cluster-port")]
    NoVoters,
    #[error(
        "linearizable-voters needs a cluster-port: without one, this node cannot reach the other voters"
    )]
    NoPort,
    #[error("linearizable-voters: {0}")]
    Quorums(#[from] headcount_paxos::configuration::QuorumError),
    #[error("Cannot start with the log of linearizable keys in {0}")]
    Unreadable(String),
    #[error(
        "linearizable-voters or the quorum sizes have changed since the first start, but the voters have not all reached \
         each other yet. Restore the old values. Or stop all voters and remove their folders {FOLDER}, which have no keys yet"
    )]
    OtherVoters,
    #[error(
        "linearizable-prefix has changed since the first start. Restore the old prefixes. Without the folder {FOLDER} the \
         node would start, but would lose its linearizable keys"
    )]
    OtherPrefixes,
    #[error(
        "linearizable-prefix would hide ordinary keys with \"{prefix}\" in database {db} ({count} in all). Choose a prefix \
         that no key has. Or RENAME these keys on a node that runs without the prefix, then start with the prefix and \
         SET their values"
    )]
    HiddenKeys { prefix: String, db: u16, count: u64 },
    #[error("Cannot start: {0}")]
    Io(#[from] io::Error),
}

/// Creates the state that connections and peers share with the thread, or returns `None` if no key
/// is linearizable.
///
/// # Errors
/// The configuration lacks a directive that linearizable keys need, or the prefixes of such keys in
/// `dir`.
pub fn make_consensus(config: &Config) -> Result<Option<Arc<Consensus>>, ConsensusError> {
    let linearizable = &config.linearizable;
    if linearizable.prefixes.is_empty() {
        let folder = config.dir.join(FOLDER);
        let has_keys = folder.is_dir() && is_voters(&folder);
        return if has_keys { Err(ConsensusError::OtherPrefixes) } else { Ok(None) };
    }
    if !config.appendonly {
        return Err(ConsensusError::NoDisk);
    }
    if config.cluster_port != 0 && linearizable.voters.is_empty() {
        return Err(ConsensusError::NoVoters);
    }
    if config.cluster_port == 0 && !linearizable.voters.is_empty() {
        return Err(ConsensusError::NoPort);
    }
    Ok(Some(Arc::new(Consensus::new(linearizable.prefixes.clone()))))
}

/// Returns the configured voters and quorums. Without a cluster port, `address` is the only voter.
fn bootstrap_config(config: &Config, address: &Name) -> Result<BootstrapConfig, ConsensusError> {
    let named = config.linearizable.voters.iter().map(|it| Name::from_slice(it.as_bytes()));
    let mut voters: BTreeSet<Name> = named.collect();
    if config.cluster_port == 0 {
        voters = [address.clone()].into();
    }
    let majority = voters.len() / 2 + 1;
    let size = |configured: u16| if configured == 0 { majority } else { configured.into() };
    let (read, write) =
        (size(config.linearizable.read_quorum), size(config.linearizable.write_quorum));
    let ids = (0..voters.len() as u64).map(NodeId).collect();
    // The voters' ids are unknown until they have met, so placeholders serve to check the quorums.
    headcount_paxos::configuration::VoterSet::new(ids, read, write)?;
    Ok(BootstrapConfig { voters, read, write })
}

/// Hash of the linearizable prefixes, which must be the same on all nodes.
fn rules(config: &Config) -> u64 {
    let mut prefixes = config.linearizable.prefixes.clone();
    prefixes.sort_unstable();
    xxh3_64(format!("{prefixes:?}").as_bytes())
}

/// Combines two hashes. The upper half covers the prefixes, which can never change. The lower half
/// covers the configured voters and quorums, which matter until a configuration is known.
fn bootstrap_hash(rules: u64, bootstrap_config: &BootstrapConfig) -> u64 {
    rules >> 32 << 32 | bootstrap_config.hash() >> 32
}

/// Checks the current configuration file against the hash in the voter's log.
fn check_bootstrap_hash(
    recorded: u64,
    bootstrap_hash: u64,
    have_voters_met: bool,
) -> Result<(), ConsensusError> {
    if recorded >> 32 != bootstrap_hash >> 32 {
        Err(ConsensusError::OtherPrefixes)
    } else if recorded != bootstrap_hash && !have_voters_met {
        Err(ConsensusError::OtherVoters)
    } else {
        Ok(())
    }
}

pub(crate) struct ConsensusThread {
    consensus: Arc<Consensus>,
    thread: JoinHandle<Result<bool, ConsensusError>>,
}

impl ConsensusThread {
    /// Opens the log and starts the thread. Other nodes reach this one at `address`. Fails if the
    /// log cannot be read or belongs to another configuration, or the system cannot start a thread.
    pub(crate) fn start(
        node: &Arc<Node>,
        address: &str,
    ) -> Result<Option<ConsensusThread>, ConsensusError> {
        let Some(consensus) = node.consensus.clone() else { return Ok(None) };
        let (config, address) = (node.config(), Name::from_slice(address.as_bytes()));
        let bootstrap_config = bootstrap_config(&config, &address)?;
        let rules = rules(&config);
        let bootstrap_hash = bootstrap_hash(rules, &bootstrap_config);
        let folder = config.dir.join(FOLDER);
        let is_first_start = !folder.exists();
        let (store, records) =
            VoterLog::open(&folder, bootstrap_hash).map_err(ConsensusError::Unreadable)?;
        let have_voters_met = (records.iter())
            .any(|record| matches!(record, VoterRecord::Configuration(it) if it.number > 0));
        check_bootstrap_hash(store.voter.bootstrap_hash, bootstrap_hash, have_voters_met)?;
        let process = ProcessId { node: NodeId(store.voter.node), start: rand::random() };
        let identity = RouterIdentity { process, address, rules };
        let mut router = Router::new(identity, bootstrap_config, settings(&config), rand::random());
        router.restore(records, now());
        let mut work = Work::new(consensus.clone(), router, store);
        // INFO names the voter before the thread's first update.
        consensus.set_stats(work.stats());
        if !have_voters_met {
            hidden_keys::hold_clients(node);
        }
        let node = node.clone();
        let work = move || {
            let checked =
                if have_voters_met { Ok(true) } else { hidden_keys::check(&node, &work.consensus) };
            if matches!(checked, Ok(true)) {
                return Ok(run(work));
            }
            let is_closed = work.close();
            // No other node knows of this log, which would tie the node to its prefixes.
            if is_first_start {
                std::fs::remove_dir_all(folder)?;
            }
            checked.map(|_| is_closed)
        };
        let thread = std::thread::Builder::new().name("consensus".to_owned()).spawn(work)?;
        Ok(Some(ConsensusThread { consensus, thread }))
    }

    /// Stops the thread. Returns false if its log could not be closed, and an error if the thread
    /// has refused the start.
    pub(crate) fn stop(self) -> Result<bool, ConsensusError> {
        self.consensus.end();
        self.thread.join().unwrap_or(Ok(false))
    }
}

/// Works until the node ends. Returns whether the log was closed.
fn run(mut work: Work) -> bool {
    if catch_unwind(AssertUnwindSafe(|| work.run())).is_err() {
        tracing::error!(
            "Commands on linearizable keys fail until the server is restarted, because their thread has panicked. \
             This is a bug: please report it"
        );
        work.consensus.end();
    }
    work.close()
}

fn settings(config: &Config) -> PaxosSettings {
    let linearizable = &config.linearizable;
    let tokens = TokenLimits {
        max: linearizable.tokens_max as usize,
        age_ms: u64::from(linearizable.token_retention_s) * 1000,
    };
    PaxosSettings { tokens, lease_ms: linearizable.lease_ms.into(), ..PaxosSettings::default() }
}
