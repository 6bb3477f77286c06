//! CLIENT LIST and CLIENT INFO.

use super::{ADMIN_FLAGS, COMMON_FLAGS, all_nodes};
use crate::connection::BASE;
use crate::shared::client_line::{Class, line};
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_node::clock;

pub(crate) const LIST: Command = Command {
    name: "list",
    arity: -2,
    flags: ADMIN_FLAGS,
    since: "2.4.0",
    summary: "Describes each connected client in one line of text.",
    complexity: "O(N) for N connected clients",
    syntax: "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]",
    tips: &["nondeterministic_output"],
    run: list,
    ..BASE
};

pub(crate) const INFO: Command = Command {
    name: "info",
    arity: 2,
    flags: COMMON_FLAGS,
    since: "6.2.0",
    summary: "Describes this connection in the format of CLIENT LIST.",
    tips: &["nondeterministic_output"],
    run: info,
    ..BASE
};

/// The clients that CLIENT LIST is asked for.
#[derive(Debug, PartialEq, Eq)]
enum ClientSelection {
    All,
    Class(Class),
    /// Clients by id, in this order, and repeated if an id is.
    Ids(Vec<u64>),
}

fn list(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let find = |id| call.node.clients.get(all_nodes::local_id(call, id));
    let listed = match parse(call.args)? {
        ClientSelection::All => all_nodes::clients(call, None),
        ClientSelection::Class(class) => {
            let mut of_class = all_nodes::clients(call, None);
            of_class.retain(|client| Class::of(client) == class);
            of_class
        }
        ClientSelection::Ids(ids) => ids.into_iter().filter_map(find).collect(),
    };
    let now_ms = clock::unix_ms();
    let mut text = String::new();
    // Killed clients are left out, although their thread may not have closed them yet.
    for client in listed.into_iter().filter(|client| !client.killed()) {
        // The id is the first field.
        let [own, shown] =
            [client.id, all_nodes::shown_id(call, client.id)].map(|id| id.to_string());
        text.push_str(&line(&client, now_ms).replacen(&own, &shown, 1));
        text.push('\n');
    }
    all_nodes::reply(call, |reply| {
        reply.verbatim(b"txt", text.as_bytes());
        Ok(())
    })
}

fn parse(args: Args<'_>) -> Result<ClientSelection, CommandError> {
    let option = args.get(2).unwrap_or_default().to_ascii_lowercase();
    match (option.as_slice(), args.len()) {
        (_, 2) => Ok(ClientSelection::All),
        (b"type", 4) => class(&args[3]).map(ClientSelection::Class),
        (b"id", 4..) => {
            let invalid = || CommandError::fixed("ERR Invalid client ID");
            // A negative id is replaced by 0, which no client has.
            let id = |text| parse_i64(text).map(|id| u64::try_from(id).unwrap_or(0));
            let ids: Option<Vec<u64>> = args.from(3).iter().map(id).collect();
            ids.map(ClientSelection::Ids).ok_or_else(invalid)
        }
        _ => Err(CommandError::SYNTAX),
    }
}

/// Parses the class of CLIENT LIST TYPE and CLIENT KILL TYPE.
pub(crate) fn class(name: &[u8]) -> Result<Class, CommandError> {
    let shown = String::from_utf8_lossy(name);
    let unknown = || CommandError::text(format!("ERR Unknown client type '{shown}'"));
    Class::from_name(name).ok_or_else(unknown)
}

fn info(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut text = line(&call.session.client, clock::unix_ms());
    text.push('\n');
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}
