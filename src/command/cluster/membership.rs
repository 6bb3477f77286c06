//! CLUSTER MEET, FORGET and RESET, which change the members of the cluster.

use super::{ADMINISTRATION, BASE, cluster, status};
use crate::table::{Command, Flags};
use crate::{After, Args, Call, CommandError, subcommand_refused};
use headcount_base::NodeId;
use headcount_base::number::parse_i64;
use headcount_config::peer_address;
use headcount_paxos::router::Voter;
use headcount_replication::Status;

/// Length of a node id in Redis. Headcount pads its 32-bit ids with zeros to this length.
const MAX_ID_DIGITS: usize = 40;

const NEEDED_FOR_PRIMARY: CommandError = CommandError::fixed(
    "NOQUORUM the node was not removed: without it, its group reaches no majority of its voters. \
     Start the voters that are down, and take nodes out by `headcount leave`. If they are lost for \
     good, first run CLUSTER FAILOVER TAKEOVER on a node of that group",
);
const NEEDED_FOR_LINEARIZABLE_KEYS: CommandError = CommandError::fixed(
    "NOQUORUM the node was not removed: without it, too few voters of linearizable keys are \
     reachable. Start those that CLUSTER VOTER LIST shows as not reached, and take nodes out by \
     `headcount leave`",
);

pub(crate) const MEET: Command = Command {
    name: "meet",
    arity: -4,
    flags: ADMINISTRATION.or(Flags::NO_ASYNC_LOADING),
    summary: "Introduces this node to the node at an address, so that both are in one cluster.",
    syntax: "ip port [cluster-bus-port]",
    run: meet,
    ..BASE
};

pub(crate) const FORGET: Command = Command {
    name: "forget",
    arity: 3,
    flags: ADMINISTRATION.or(Flags::NO_ASYNC_LOADING),
    summary: "Takes a node out of the cluster.",
    syntax: "node-id",
    run: forget,
    ..BASE
};

pub(crate) const RESET: Command = Command {
    name: "reset",
    arity: -2,
    flags: ADMINISTRATION.or(Flags::NOSCRIPT),
    summary: "Makes a node without keys leave its cluster.",
    complexity: "O(N) for N nodes",
    syntax: "[HARD | SOFT]",
    run: reset,
    ..BASE
};

/// Implements CLUSTER MEET. The client waits briefly for the first attempt to connect, so that the
/// reply can contain the reason if the handshake fails. A node that cannot be reached is dialled
/// until it answers.
fn meet(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    let address = address_to_dial(call.args)?;
    let outcome = cluster.meetings.wait_for(&address);
    let is_dialled = cluster.change(|engine, _| engine.peers.meet(&address));
    if !is_dialled || call.session.execution.in_exec {
        call.reply.ok();
        return Ok(());
    }
    call.session.after = After::AwaitMeeting { outcome, silent: call.session.is_silent() };
    Ok(())
}

/// Returns the address that CLUSTER MEET names. Peers connect to the `cluster-port`, which
/// corresponds to Redis's bus port. If the optional bus port is missing, `port` is the
/// `cluster-port`.
fn address_to_dial(args: Args<'_>) -> Result<String, CommandError> {
    if args.len() > 5 {
        return Err(subcommand_refused("CLUSTER", &args[1]));
    }
    let port_of = |what: &str, word: &[u8]| {
        let invalid =
            || format!("ERR Invalid TCP {what} port specified: {}", String::from_utf8_lossy(word));
        parse_i64(word).ok_or_else(|| CommandError::text(invalid()))
    };
    let port = port_of("base", &args[3])?;
    let bus_port = args.get(4).map(|word| port_of("bus", word)).transpose()?;
    let in_range = |port: i64| u16::try_from(port).ok().filter(|port| *port != 0);
    let dialled = in_range(port).and_then(|port| bus_port.map_or(Some(port), in_range));
    let host = std::str::from_utf8(&args[2]).ok();
    dialled.zip(host).and_then(|(port, host)| peer_address(host, port)).ok_or_else(|| {
        let host = String::from_utf8_lossy(&args[2]);
        CommandError::text(format!("ERR Invalid node address specified: {host}:{port}"))
    })
}

fn forget(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    let word = &call.args[2];
    let unknown =
        || CommandError::text(format!("ERR Unknown node {}", String::from_utf8_lossy(word)));
    let node = node_id(word).ok_or_else(unknown)?;
    let status = status(call)?;
    if node == status.node {
        return Err(CommandError::fixed("ERR I tried hard but I can't forget myself..."));
    }
    if is_needed_for_linearizable_keys(call, &status, node) {
        return Err(NEEDED_FOR_LINEARIZABLE_KEYS);
    }
    cluster.change(|engine, _| match engine.leadership.is_needed_for_majority(node) {
        true => Err(NEEDED_FOR_PRIMARY),
        false => engine.forget(node).then_some(()).ok_or_else(unknown),
    })?;
    if call.session.execution.in_exec {
        call.reply.ok();
    } else {
        let silent = call.session.is_silent();
        call.session.after = After::AwaitFewerVoters { removed: node, silent };
    }
    Ok(())
}

/// Whether a member is a voter of linearizable keys, and the other voters that can be reached are
/// no quorum. Voters are known by their addresses, so a member whose address another node has taken
/// over is none.
fn is_needed_for_linearizable_keys(call: &Call<'_, '_>, status: &Status, node: NodeId) -> bool {
    let peer = status.peers.iter().find(|peer| peer.node == node);
    let Some((consensus, peer)) = call.node.consensus.as_deref().zip(peer) else { return false };
    let is_replaced = status.address == peer.address
        || status.peers.iter().any(|it| it.node != node && it.address == peer.address);
    let stats = consensus.stats();
    let is_it = |voter: &Voter| *voter.address == *peer.address.as_bytes();
    // The consensus thread takes a second to miss a voter whose process has ended.
    let connected = status.peers.iter().filter(|it| it.is_reached()).map(|it| &it.address);
    let connected: Vec<&String> = connected.chain([&status.address]).collect();
    let is_up = |voter: &Voter| {
        voter.is_reachable && connected.iter().any(|it| *voter.address == *it.as_bytes())
    };
    let reachable = stats.members.iter().filter(|it| is_up(it) && !is_it(it)).count();
    !is_replaced
        && stats.members.iter().any(is_it)
        && reachable < stats.read_quorum.max(stats.write_quorum)
}

/// Parses a node id, either in the 40 digits of CLUSTER NODES or in the 8 of INFO.
pub(crate) fn node_id(word: &[u8]) -> Option<NodeId> {
    let digits = std::str::from_utf8(word).ok()?;
    let fits = digits.len() <= MAX_ID_DIGITS && digits.bytes().all(|it| it.is_ascii_hexdigit());
    u32::from_str_radix(digits, 16).ok().filter(|_| fits).map(NodeId::new)
}

/// Implements CLUSTER RESET: the node leaves the cluster and continues without peers. As in Redis,
/// it must have no keys.
fn reset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    let hard = is_hard(call.args)?;
    if !(0..call.node.keyspace.databases()).all(|db| call.keys.listing().is_empty(db)) {
        let text = "ERR CLUSTER RESET can't be called with master nodes containing keys";
        return Err(CommandError::fixed(text));
    }
    let keyspace = call.unlocked_keyspace()?;
    cluster.change(|engine, now| engine.reset(keyspace, hard, now));
    call.reply.ok();
    Ok(())
}

fn is_hard(args: Args<'_>) -> Result<bool, CommandError> {
    if args.len() > 3 {
        return Err(subcommand_refused("CLUSTER", &args[1]));
    }
    match args.get(2).map(<[u8]>::to_ascii_lowercase).as_deref() {
        None | Some(b"soft") => Ok(false),
        Some(b"hard") => Ok(true),
        Some(_) => Err(CommandError::SYNTAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{refusal, with_words};

    fn dialled(request: &str) -> Option<String> {
        with_words(request, |args| address_to_dial(args).ok())
    }

    #[test]
    fn the_cluster_port_is_dialled() {
        assert_eq!(dialled("cluster meet 10.0.0.1 7000").as_deref(), Some("10.0.0.1:7000"));
        assert_eq!(dialled("cluster meet ::1 7000").as_deref(), Some("[::1]:7000"));
        // Host names are accepted too, although Redis accepts only addresses.
        assert_eq!(dialled("cluster meet node-1 7000").as_deref(), Some("node-1:7000"));
        assert_eq!(dialled("cluster meet ::1 6379 16379").as_deref(), Some("[::1]:16379"));
    }

    // The expected texts are those of redis-server 7.0.15.
    #[test]
    fn invalid_addresses_are_refused() {
        let error = |request: &str| refusal(request, address_to_dial);
        assert_eq!(error("cluster meet a b"), "ERR Invalid TCP base port specified: b");
        assert_eq!(error("cluster meet a 1 b"), "ERR Invalid TCP bus port specified: b");
        for port in ["0", "70000", "-1"] {
            let expected = format!("ERR Invalid node address specified: 127.0.0.1:{port}");
            assert_eq!(error(&format!("cluster meet 127.0.0.1 {port}")), expected);
        }
        assert_eq!(
            error("cluster meet 127.0.0.1 1 0"),
            "ERR Invalid node address specified: 127.0.0.1:1"
        );
        assert_eq!(error("cluster meet a/b 1"), "ERR Invalid node address specified: a/b:1");
        assert_eq!(
            error("cluster Meet a 1 2 3"),
            "ERR unknown subcommand or wrong number of arguments for 'Meet'. Try CLUSTER HELP."
        );
    }

    #[test]
    fn node_ids_may_have_8_or_40_digits() {
        for word in ["ab", "000000AB", "00000000000000000000000000000000000000ab"] {
            assert_eq!(node_id(word.as_bytes()), Some(NodeId::new(0xab)), "{word}");
        }
        for word in ["", "x", "+1", "100000000", "6e03803ed4a0a07f3b41cf84c9d76ae53e6aa972"] {
            assert_eq!(node_id(word.as_bytes()), None, "{word}");
        }
    }

    #[test]
    fn a_reset_is_soft_or_hard() {
        let hard = |request| with_words(request, |args| is_hard(args).ok());
        assert_eq!(hard("cluster reset"), Some(false));
        assert_eq!(hard("cluster reset Soft"), Some(false));
        assert_eq!(hard("cluster reset HARD"), Some(true));
        assert_eq!(refusal("cluster reset x", is_hard), "ERR syntax error");
        assert_eq!(
            refusal("cluster reset hard soft", is_hard),
            "ERR unknown subcommand or wrong number of arguments for 'reset'. Try CLUSTER HELP."
        );
    }
}
