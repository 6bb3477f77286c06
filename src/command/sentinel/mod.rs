//! SENTINEL: the subcommands by which clients find a primary. Every node acts as a Sentinel that
//! monitors its own cluster under any name.

mod events;
mod fields;
mod instances;

pub use events::announce_primary;

use super::shared::cluster_members::has_tls_ports;
use super::shared::failover::fail_over;
use super::table::{Command, CommandGroup, Flags, Reach, Route};
use super::{Call, CommandError};
use instances::Instances;

pub(crate) const ROWS: &[Command] = &[Command {
    name: "sentinel",
    arity: -2,
    flags: Flags::NONE,
    summary: "Commands by which Sentinel clients find the primary.",
    complexity: "See each subcommand",
    syntax: "",
    subcommands: &[
        FAILOVER,
        GET_MASTER_ADDR_BY_NAME,
        HELP,
        MASTER,
        MASTERS,
        REPLICAS,
        SENTINELS,
        SLAVES,
    ],
    ..BASE
}];

/// Defaults for the rows of this family. A node that is loading answers, so that clients find
/// another one.
///
/// The commands are administrative, as in Sentinel. So `-@dangerous` denies them together with
/// INFO, without which StackExchange.Redis takes a server that answers MASTERS for a Sentinel.
const BASE: Command = Command {
    arity: 3,
    flags: Flags::ADMIN.or(Flags::NOSCRIPT).or(Flags::LOADING).or(Flags::STALE),
    reach: Reach::Engine,
    group: CommandGroup::Cluster,
    since: "2.8.4",
    complexity: "O(N) for N nodes",
    syntax: "master-name",
    ..Command::routed(Route::Local)
};

const FAILOVER: Command = Command {
    name: "failover",
    summary: "Makes the primary hand over to another node, whatever the name.",
    run: failover,
    ..BASE
};

const GET_MASTER_ADDR_BY_NAME: Command = Command {
    name: "get-master-addr-by-name",
    summary: "Tells the host and port of the primary, whatever the name.",
    run: master_address,
    ..BASE
};

const HELP: Command =
    Command { since: "6.2.0", group: CommandGroup::Cluster, ..super::table::help::HELP };

const MASTER: Command = Command {
    name: "master",
    summary: "Describes the primary, whatever the name.",
    run: master,
    ..BASE
};

const MASTERS: Command = Command {
    name: "masters",
    arity: 2,
    summary: "Describes the primary under each name that is configured or has been asked for.",
    syntax: "",
    run: masters,
    ..BASE
};

const REPLICAS: Command = Command {
    name: "replicas",
    since: "5.0.0",
    summary: "Describes the other nodes of the primary's group, under report-replica-role.",
    run: replicas,
    ..BASE
};

const SENTINELS: Command = Command {
    name: "sentinels",
    summary: "Describes all other nodes as Sentinels.",
    run: sentinels,
    ..BASE
};

const SLAVES: Command = Command { name: "slaves", since: "2.8.0", ..REPLICAS };

fn failover(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    const UNFIT: CommandError = CommandError::fixed("NOGOODSLAVE No suitable replica to promote");
    named_instances(call);
    let status = call.node.cluster.as_ref().ok_or(UNFIT)?.status_without_keys();
    let mut groups = status.groups().into_iter().map(|group| group.name);
    let group = groups.find(|group| status.roster.primary_of(group).is_some()).ok_or(UNFIT)?;
    fail_over(call, group, None, UNFIT)
}

/// Predis asks the next Sentinel only after this error code. It gives up on nil and other errors.
const NO_PRIMARY: CommandError =
    CommandError::fixed("IDONTKNOW This node knows of no primary yet. Ask another node");

fn master_address(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let primary = named_instances(call).primary;
    if !primary.is_online {
        return Err(NO_PRIMARY);
    }
    call.reply.array(2);
    call.reply.bulk(primary.host.as_bytes());
    call.reply.bulk_integer(primary.port.into());
    Ok(())
}

fn master(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (instances, name) = (named_instances(call), call.args[2].to_vec());
    fields::write_master(call, &name, &instances);
    Ok(())
}

fn masters(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (instances, names) = (instances(call), call.node.sentinel.names(&call.node.config()));
    call.reply.array(names.len());
    for name in names {
        fields::write_master(call, name.as_bytes(), &instances);
    }
    Ok(())
}

fn replicas(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let Instances { primary, replicas, .. } = named_instances(call);
    call.reply.array(replicas.len());
    for replica in &replicas {
        fields::write_replica(call, replica, &primary);
    }
    Ok(())
}

fn sentinels(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let sentinels = named_instances(call).sentinels;
    call.reply.array(sentinels.len());
    for sentinel in &sentinels {
        fields::write_sentinel(call, sentinel);
    }
    Ok(())
}

fn instances(call: &Call<'_, '_>) -> Instances {
    let uses_tls = has_tls_ports(call.node, call.session);
    match &call.node.cluster {
        Some(cluster) => Instances::of_cluster(call.node, &cluster.status_without_keys(), uses_tls),
        None => Instances::alone(call.node, &call.session.client.laddr, uses_tls),
    }
}

/// Returns the instances for a request with a master name. From now on, changes of the primary are
/// announced under that name.
fn named_instances(call: &Call<'_, '_>) -> Instances {
    let (state, instances) = (&call.node.sentinel, instances(call));
    state.remember(&call.args[2]);
    // The primary may change before the timer first looks at it.
    let uses_tls = has_tls_ports(call.node, call.session);
    let is_in_minority = call.node.cluster.as_ref().is_some_and(|it| it.primary.is_in_minority());
    if instances.primary.is_online && !is_in_minority {
        state.announced.lock()[usize::from(uses_tls)]
            .get_or_insert_with(|| instances.primary.address());
    }
    state.begin_use();
    instances
}
