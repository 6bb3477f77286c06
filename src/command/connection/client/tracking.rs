//! Client-side caching: CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR.

use super::COMMON_FLAGS;
use crate::connection::BASE;
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_node::clients::flag;
use headcount_node::{Node, Overlap, Remember, TrackingOptions};

pub(crate) const TRACKING: Command = Command {
    name: "tracking",
    arity: -3,
    flags: COMMON_FLAGS,
    since: "6.0.0",
    summary: "Turns on or off the invalidation messages that keep a client's cache current.",
    complexity: "O(1), or more with some options",
    syntax: "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] \
             [OPTOUT] [NOLOOP]",
    run: tracking,
    ..BASE
};

pub(crate) const TRACKINGINFO: Command = Command {
    name: "trackinginfo",
    arity: 2,
    flags: COMMON_FLAGS,
    since: "6.2.0",
    summary: "Shows this connection's settings of CLIENT TRACKING.",
    run: trackinginfo,
    ..BASE
};

pub(crate) const CACHING: Command = Command {
    name: "caching",
    arity: 3,
    flags: COMMON_FLAGS,
    since: "6.0.0",
    summary: "Includes the next command's keys in tracking, or excludes them, under OPTIN or \
              OPTOUT.",
    syntax: "<YES | NO>",
    run: caching,
    ..BASE
};

pub(crate) const GETREDIR: Command = Command {
    name: "getredir",
    arity: 2,
    flags: COMMON_FLAGS,
    since: "6.0.0",
    summary: "Replies with the ID of the client that receives this connection's invalidation \
              messages.",
    run: getredir,
    ..BASE
};

const ONE_REDIRECT: CommandError =
    CommandError::fixed("ERR A client can only redirect to a single other client");
const NO_SUCH_CLIENT: CommandError =
    CommandError::fixed("ERR The client ID you want redirect to does not exist");
const PREFIX_WITHOUT_BCAST: CommandError =
    CommandError::fixed("ERR PREFIX option requires BCAST mode to be enabled");
const BCAST_STAYS: CommandError = CommandError::fixed(
    "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with \
     a different mode.",
);
const OPT_WITH_BCAST: CommandError =
    CommandError::fixed("ERR OPTIN and OPTOUT are not compatible with BCAST");
const OPT_BOTH: CommandError =
    CommandError::fixed("ERR You can't specify both OPTIN mode and OPTOUT mode");
const OPT_STAYS: CommandError = CommandError::fixed(
    "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with \
     a different mode.",
);
const NOT_TRACKING: CommandError = CommandError::fixed(
    "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
);
const NOT_OPTIN: CommandError = CommandError::fixed(
    "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.",
);
const NOT_OPTOUT: CommandError = CommandError::fixed(
    "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.",
);

/// The options after CLIENT TRACKING ON or OFF.
#[derive(Debug, Default)]
struct Words<'a> {
    redirect: u64,
    prefixes: Vec<&'a [u8]>,
    bcast: bool,
    optin: bool,
    optout: bool,
    noloop: bool,
}

impl<'a> Words<'a> {
    fn parse(words: Args<'a>, node: &Node) -> Result<Words<'a>, CommandError> {
        let mut parsed = Words::default();
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            match word.to_ascii_lowercase().as_slice() {
                b"bcast" => parsed.bcast = true,
                b"optin" => parsed.optin = true,
                b"optout" => parsed.optout = true,
                b"noloop" => parsed.noloop = true,
                b"redirect" => {
                    let id = rest.next().ok_or(CommandError::SYNTAX)?;
                    if parsed.redirect != 0 {
                        return Err(ONE_REDIRECT);
                    }
                    let id = parse_i64(id).ok_or(CommandError::NOT_INTEGER)?;
                    let is_known = |id: &u64| {
                        node.clients.get(*id).is_some() || node.single_server.is_remote_client(*id)
                    };
                    parsed.redirect =
                        u64::try_from(id).ok().filter(is_known).ok_or(NO_SUCH_CLIENT)?;
                }
                b"prefix" => parsed.prefixes.push(rest.next().ok_or(CommandError::SYNTAX)?),
                _ => return Err(CommandError::SYNTAX),
            }
        }
        Ok(parsed)
    }

    /// Returns the tracking options if they are compatible with each other and with those already
    /// in effect.
    fn options(&self, known: Option<&TrackingOptions>) -> Result<TrackingOptions, CommandError> {
        if !self.bcast && !self.prefixes.is_empty() {
            return Err(PREFIX_WITHOUT_BCAST);
        }
        if known.is_some_and(|known| known.is_broadcast != self.bcast) {
            return Err(BCAST_STAYS);
        }
        let remember = match (self.optin, self.optout) {
            (false, false) => Remember::Always,
            _ if self.bcast => return Err(OPT_WITH_BCAST),
            (true, true) => return Err(OPT_BOTH),
            (true, false) => Remember::IfAsked,
            (false, true) => Remember::UnlessAsked,
        };
        let before = known.map_or(Remember::Always, |known| known.remember);
        if remember != before && remember != Remember::Always && before != Remember::Always {
            return Err(OPT_STAYS);
        }
        Ok(TrackingOptions {
            redirect: self.redirect,
            is_broadcast: self.bcast,
            prefix_bytes: 0,
            remember,
            no_loop: self.noloop,
        })
    }

    /// Returns the prefixes to add. BCAST without a prefix covers all keys.
    fn prefixes(self) -> Vec<Box<[u8]>> {
        match self.prefixes.is_empty() {
            true => vec![Box::default()],
            false => self.prefixes.into_iter().map(Into::into).collect(),
        }
    }
}

fn refuse_overlap(overlap: &Overlap) -> CommandError {
    let [prefix, other] =
        [&overlap.prefix, &overlap.other].map(|text| String::from_utf8_lossy(text));
    let kind = if overlap.is_existing { "an existing" } else { "another provided" };
    CommandError::text(format!(
        "ERR Prefix '{prefix}' overlaps with {kind} prefix '{other}'. Prefixes for a single client must not overlap."
    ))
}

fn tracking(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let words = Words::parse(call.args.from(3), call.node)?;
    let (node, client) = (call.node, call.session.client.clone());
    match call.args[2].to_ascii_lowercase().as_slice() {
        b"on" => {
            let options = words.options(client.tracking().as_ref())?;
            if let Some(overlap) = node.tracking.overlap(&client, &words.prefixes) {
                return Err(refuse_overlap(&overlap));
            }
            call.session.modes.remember = (!options.is_broadcast).then_some(options.remember);
            let tell = |on| node.keyspace.observed.report_changes(on);
            node.tracking.begin(&client, options, words.prefixes(), tell);
            node.announce_tracking(&client);
        }
        b"off" => {
            (call.session.modes.remember, call.session.modes.caching) = (None, false);
            node.stop_tracking(&client);
        }
        _ => return Err(CommandError::SYNTAX),
    }
    call.reply.ok();
    Ok(())
}

fn caching(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let is_yes = match call.args[2].to_ascii_lowercase().as_slice() {
        _ if !call.session.client.has(flag::TRACKING) => return Err(NOT_TRACKING),
        b"yes" => true,
        b"no" => false,
        _ => return Err(CommandError::SYNTAX),
    };
    match (is_yes, call.session.modes.remember) {
        (true, Some(Remember::IfAsked)) | (false, Some(Remember::UnlessAsked)) => {}
        (true, _) => return Err(NOT_OPTIN),
        (false, _) => return Err(NOT_OPTOUT),
    }
    call.session.modes.caching = true;
    call.reply.ok();
    Ok(())
}

fn trackinginfo(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = call.session.client.tracking();
    let flags = flags(call, options.as_ref());
    let reply = &mut call.reply;
    reply.map(3);
    reply.bulk(b"flags");
    reply.set(flags.len());
    flags.iter().for_each(|flag| reply.bulk(flag.as_bytes()));
    reply.bulk(b"redirect");
    reply.integer(redirect(options.as_ref()));
    reply.bulk(b"prefixes");
    let prefixes = call.node.tracking.prefixes(&call.session.client);
    reply.array(prefixes.len());
    prefixes.iter().for_each(|prefix| reply.bulk(prefix));
    Ok(())
}

fn flags(call: &Call<'_, '_>, options: Option<&TrackingOptions>) -> Vec<&'static str> {
    let Some(options) = options else { return vec!["off"] };
    let caching = call.session.modes.caching;
    let (optin, optout) =
        (options.remember == Remember::IfAsked, options.remember == Remember::UnlessAsked);
    let is_broken = call.session.client.has(flag::TRACKING_BROKEN);
    let all = [
        (true, "on"),
        (options.is_broadcast, "bcast"),
        (optin, "optin"),
        (optin && caching, "caching-yes"),
        (optout, "optout"),
        (optout && caching, "caching-no"),
        (options.no_loop, "noloop"),
        (is_broken, "broken_redirect"),
    ];
    all.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| *name).collect()
}

/// Returns the client that receives the invalidations: 0 for the tracking client itself, -1 if
/// tracking is off.
fn redirect(options: Option<&TrackingOptions>) -> i64 {
    options.map_or(-1, |options| options.redirect.cast_signed())
}

fn getredir(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.integer(redirect(call.session.client.tracking().as_ref()));
    Ok(())
}
