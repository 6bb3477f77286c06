//! FAILOVER, which any node of the group accepts: behind one address, clients cannot choose.

use super::BASE;
use crate::shared::failover::fail_over;
use crate::table::{Command, Flags, Reach};
use crate::{Args, Call, CommandError};
use headcount_base::NodeId;
use headcount_base::number::parse_i64;
use headcount_replication::{ClientAddress, Status};

pub(crate) const FAILOVER: Command = Command {
    name: "failover",
    arity: -1,
    flags: Flags::ADMIN.or(Flags::NOSCRIPT).or(Flags::STALE),
    reach: Reach::Engine,
    since: "6.2.0",
    summary: "Makes the primary of this node's group hand over to another node.",
    syntax: "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]",
    run: failover,
    ..BASE
};

const NO_REPLICAS: CommandError = CommandError::fixed("ERR FAILOVER requires connected replicas.");

/// A hand-over has its own time limits, and never leaves out a write. So TIMEOUT and FORCE are
/// only checked.
#[derive(Default)]
struct Options<'a> {
    to: Option<(&'a [u8], i64)>,
    has_timeout: bool,
    is_forced: bool,
}

fn failover(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() == 2 && call.args[1].eq_ignore_ascii_case(b"abort") {
        return Err(CommandError::fixed("ERR No failover in progress."));
    }
    let options = parse(call.args)?;
    let status = call.node.cluster.as_ref().ok_or(NO_REPLICAS)?.status_without_keys();
    if options.is_forced && !(options.has_timeout && options.to.is_some()) {
        return Err(CommandError::fixed(
            "ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
        ));
    }
    let Some(to) = options.to else { return fail_over(call, &status.group, None, NO_REPLICAS) };
    let unknown = CommandError::fixed("ERR FAILOVER target HOST and PORT is not a replica.");
    let unfit = CommandError::fixed("ERR FAILOVER target replica is not online.");
    fail_over(call, &status.group, Some(replica_at(&status, to).ok_or(unknown)?), unfit)
}

fn parse(args: Args<'_>) -> Result<Options<'_>, CommandError> {
    let (mut options, mut words) = (Options::default(), args.from(1).iter());
    let integer = |word: Option<&[u8]>| {
        parse_i64(word.ok_or(CommandError::SYNTAX)?).ok_or(CommandError::NOT_INTEGER)
    };
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case(b"timeout") && !options.has_timeout {
            options.has_timeout = integer(words.next())? > 0;
            if !options.has_timeout {
                return Err(CommandError::fixed("ERR FAILOVER timeout must be greater than 0"));
            }
        } else if word.eq_ignore_ascii_case(b"to") && options.to.is_none() {
            options.to = Some((words.next().ok_or(CommandError::SYNTAX)?, integer(words.next())?));
        } else if word.eq_ignore_ascii_case(b"force") && !options.is_forced {
            options.is_forced = true;
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    Ok(options)
}

/// The node of this group that clients reach at an address, unless it is the primary.
fn replica_at(status: &Status, (host, port): (&[u8], i64)) -> Option<NodeId> {
    let is_there = |it: &ClientAddress| {
        it.host.as_bytes().eq_ignore_ascii_case(host)
            && port != 0
            && [it.port, it.tls_port].map(i64::from).contains(&port)
    };
    let peers = status.peers.iter().filter(|peer| peer.group == status.group);
    let mut all =
        peers.map(|peer| (peer.node, &peer.clients)).chain([(status.node, &status.clients)]);
    let (node, _) = all.find(|(_, address)| is_there(address))?;
    (status.roster.primary_of(&status.group) != Some(node)).then_some(node)
}
