//! CLUSTER VOTER: the nodes that vote on linearizable keys.

use super::{ADMINISTRATION, BASE, cluster};
use crate::table::{Command, Flags};
use crate::{After, Args, Call, CommandError, subcommand_refused};
use headcount_base::Name;
use headcount_config::parse_address;
use headcount_node::{Consensus, RequestedMembershipChange};
use headcount_paxos::router::{MembershipChange, Voter, VoterRole};
use headcount_resp::KnownError;
use std::time::Duration;
use tokio::sync::oneshot;

pub(crate) const VOTER: Command = Command {
    name: "voter",
    arity: -3,
    flags: ADMINISTRATION.or(Flags::NOSCRIPT).or(Flags::NO_MULTI),
    since: "headcount 0.1",
    summary: "Lists, adds or removes the voters for linearizable keys.",
    complexity: "O(N) for N linearizable keys",
    syntax: "LIST | ADD host:port | REMOVE host:port | REMOVE voter-id",
    run: voter,
    ..BASE
};

const NO_PREFIX: CommandError = CommandError::fixed(KnownError::NoLinearizableKeys.text());
const LEAVING: CommandError =
    CommandError::fixed("ERR that node is leaving the cluster, and cannot become a voter");
const ENDED: CommandError = CommandError::fixed("ERR linearizable keys are not served any more");

fn voter(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    let change = change(call.args)?;
    if let Some(MembershipChange::Add(address)) = &change
        && cluster.engine.lock().leadership.is_leaving_at(&String::from_utf8_lossy(address))
    {
        return Err(LEAVING);
    }
    let consensus = call.node.consensus.as_deref().ok_or(NO_PREFIX)?;
    match change {
        None => list(call, consensus),
        Some(change) => begin(call, consensus, change)?,
    }
    Ok(())
}

/// Parses the requested membership change. Returns `None` for LIST.
fn change(args: Args<'_>) -> Result<Option<MembershipChange>, CommandError> {
    let name = |word: &[u8]| Name::from_slice(word);
    match (args[2].to_ascii_lowercase().as_slice(), args.get(3), args.len()) {
        (b"list", _, 3) => Ok(None),
        (b"add", Some(word), 4) => {
            let address = parse_address(word).ok_or_else(|| {
                let word = String::from_utf8_lossy(word);
                CommandError::text(format!("ERR Invalid node address specified: {word}"))
            })?;
            Ok(Some(MembershipChange::Add(name(address.as_bytes()))))
        }
        (b"remove", Some(word), 4) => {
            let address = parse_address(word);
            let word = address.map_or_else(|| word.to_ascii_lowercase(), String::into_bytes);
            Ok(Some(MembershipChange::Remove(name(&word))))
        }
        _ => Err(subcommand_refused("CLUSTER", &args[1])),
    }
}

fn list(call: &mut Call<'_, '_>, consensus: &Consensus) {
    let voters = consensus.stats().members;
    call.reply.array(voters.len());
    for Voter { node, address, is_reachable, role } in voters {
        let role = match role {
            VoterRole::Stays => "voter",
            VoterRole::Joins => "joining",
            VoterRole::Leaves => "leaving",
        };
        let id = format!("{:016x}", node.0);
        let reached: &[u8] = if is_reachable { b"yes" } else { b"no" };
        call.reply.map(4);
        for (name, text) in [
            ("id", id.as_bytes()),
            ("address", &*address),
            ("reached", reached),
            ("state", role.as_bytes()),
        ] {
            call.reply.bulk(name.as_bytes());
            call.reply.bulk(text);
        }
    }
}

/// Submits the change to the consensus thread. The connection waits for the outcome.
fn begin(
    call: &mut Call<'_, '_>,
    consensus: &Consensus,
    change: MembershipChange,
) -> Result<(), CommandError> {
    let timeout = Duration::from_millis(call.node.config().linearizable.timeout_ms.into());
    let (done, outcome) = oneshot::channel();
    if !consensus.change(RequestedMembershipChange { change, timeout, done }) {
        return Err(ENDED);
    }
    call.session.after = After::AwaitVoters { outcome, silent: call.session.is_silent() };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{refusal, with_words};

    #[test]
    fn wishes_name_addresses_or_ids() {
        let requested_change = |request| with_words(request, |args| change(args).ok());
        let name = |text: &str| Name::from_slice(text.as_bytes());
        assert_eq!(requested_change("cluster voter list"), Some(None));
        let add = MembershipChange::Add(name("[::1]:7000"));
        assert_eq!(requested_change("cluster voter ADD [0::1]:7000"), Some(Some(add)));
        let remove = |text| Some(Some(MembershipChange::Remove(name(text))));
        assert_eq!(requested_change("cluster voter remove node-1:7000"), remove("node-1:7000"));
        assert_eq!(
            requested_change("cluster voter remove 00000000000000AB"),
            remove("00000000000000ab")
        );
        assert_eq!(refusal("cluster voter add x", change), "ERR Invalid node address specified: x");
        for request in ["cluster voter add", "cluster voter list x", "cluster voter become king"] {
            assert_eq!(
                refusal(request, change),
                "ERR unknown subcommand or wrong number of arguments for 'voter'. Try CLUSTER HELP."
            );
        }
    }
}
