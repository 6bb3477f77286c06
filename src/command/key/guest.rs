//! GUEST: merges a write of an external writer, which is a server outside of the cluster.

use super::restore::value_in;
use crate::registry;
use crate::request::refusal::fits;
use crate::shared::hll_registers::merge;
use crate::table::class::ClassRule;
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{Args, Call, CommandError};
use headcount_base::double::parse_f64;
use headcount_base::number::{parse_i64, parse_u64};
use headcount_crdt::hll::{self, HllEncoding};
use headcount_resp::{ReplyWriter, Words};
use headcount_store::{
    End, EventClasses, ExternalChange, ExternalWriter, KeyRef, Kind, StringWriters,
};

pub(crate) const GUEST: Command = Command {
    name: "guest",
    class: ClassRule::COUNT,
    arity: -6,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::DANGEROUS),
    keys: &[KeySpec::first(&["RW", "access", "update"])],
    since: "headcount 0.1",
    summary: "Merges what clients of another server did to a key: it covers only what that server's clients had \
              written. `headcount follow` sends it.",
    complexity: "That of the command that the other server has run; O(N) to delete a key of N elements.",
    syntax: "key server-id age-ms deadline-ms change [arg [arg ...]]",
    run: guest,
    ..Command::routed(Route::ByKey)
};

const UNKNOWN: CommandError = CommandError::fixed(
    "ERR this change of a guest is unknown here: the server is older than the `headcount follow` that sends it",
);

const SHARED_BITS: CommandError = CommandError::fixed(
    "ERR clients of both servers have changed this key in place, so the old bits or elements stay. Delete the key here, too",
);

fn guest(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let node = parse_u64(&call.args[2]).and_then(|node| u32::try_from(node).ok());
    let node = node.filter(|node| *node > 0).ok_or(CommandError::NOT_INTEGER)?;
    let age_ms = parse_u64(&call.args[3]).ok_or(CommandError::NOT_INTEGER)?;
    let (name, args) = (call.args[5].to_ascii_lowercase(), call.args.from(6));
    // The age lets a count continue a member that has expired, which the external writer may be
    // about to renew or remove. It will do neither to a member that has no deadline there.
    let is_lasting = match &name[..] {
        b"hincrby" => args.get(2) == Some(b"lasting"),
        b"zincrby" => args.get(3) == Some(b"lasting"),
        _ => false,
    };
    let age_ms = if is_lasting { 0 } else { age_ms };
    let guest = ExternalWriter { node, age_ms, expires_at_ms: deadline(&call.args[4])? };
    let key = call.key(1);
    match &name[..] {
        b"revive" => revive(call, key, guest, args.get(0).ok_or(CommandError::SYNTAX)?)?,
        b"amend" => {
            let (from, to) = args.get(0).zip(args.get(1)).ok_or(CommandError::SYNTAX)?;
            amend(call, key, guest, from, to)?;
        }
        b"setbit" | b"bitfield" | b"pfadd" => run_in_place(call, key, guest, &name)?,
        _ => {
            let (change, class, event) = parse(&name, args)?;
            if let ExternalChange::Delete { unless_renewed } = change {
                check_deletable(call, key, guest, unless_renewed)?;
            }
            if call.keys.external().merge(key, guest, &change) {
                call.keys.notify(class, event, key);
            }
        }
    }
    call.reply.ok();
    Ok(())
}

/// Fails if the external writer's bits or registers would outlast its deletion, because they cannot
/// be told from those of local clients. A key that has expired there may end by its deadline here.
fn check_deletable(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    guest: ExternalWriter,
    has_expired: bool,
) -> Result<(), CommandError> {
    let (kind, deadline_ms) = call.keys.without_touching(|it| (it.kind(key), it.deadline(key)));
    let is_shared = kind? == Some(Kind::String)
        && call.keys.external().written(key, guest.node)? == StringWriters::InPlace;
    let ends = has_expired && deadline_ms?.flatten().is_some();
    if is_shared && !ends { Err(SHARED_BITS) } else { Ok(()) }
}

/// Creates the key again if it has expired here although the external writer has renewed it in
/// time. The payload is that of DUMP.
fn revive(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    guest: ExternalWriter,
    payload: &[u8],
) -> Result<(), CommandError> {
    if call.keys.external().has_writes(key, guest.node) {
        return Ok(());
    }
    let value = value_in(payload, key.name)?;
    for change in value.iter().flat_map(ExternalChange::creating) {
        call.keys.external().merge(key, guest, &change);
    }
    call.keys.notify(EventClasses::GENERIC, "restore", key);
    Ok(())
}

/// Runs a command that writes bits or HyperLogLog registers. A string that only the external writer
/// has written is still attributed to it afterwards.
fn run_in_place(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    guest: ExternalWriter,
    name: &[u8],
) -> Result<(), CommandError> {
    let words = Words::new([name, key.name].into_iter().chain(call.args.from(6).iter()));
    let args = Args::of(&words);
    let entry = registry::named(args).filter(|entry| fits(entry.command.arity, args.len()));
    let command = entry.ok_or(CommandError::SYNTAX)?.command;
    let is_new = call.keys.kind(key)?.is_none();
    if is_new {
        let text = if name == b"pfadd" { hll::empty() } else { Vec::new() };
        if !call.keys.external().merge(key, guest, &ExternalChange::Write { value: &text }) {
            return Ok(());
        }
    }
    let is_own = call.keys.external().written(key, guest.node)? == StringWriters::OnlyExternal;
    call.keys.external().write_cells_as(is_own.then_some(guest));
    let mut reply = Vec::new();
    let mut nested = Call {
        node: call.node,
        thread_stats: call.thread_stats,
        session: &mut *call.session,
        args,
        only_key: None,
        keys: &mut *call.keys,
        reply: ReplyWriter::new(&mut reply, call.reply.protocol()),
    };
    let result = (command.run)(&mut nested);
    call.keys.external().write_cells_as(None);
    if let Err(error) = result {
        if is_new {
            let delete = ExternalChange::Delete { unless_renewed: false };
            call.keys.external().merge(key, guest, &delete);
        }
        return Err(error);
    }
    if is_own && call.keys.external().written(key, guest.node)? != StringWriters::OnlyExternal {
        call.keys.external().attribute_string(key, guest);
    }
    Ok(())
}

/// Replaces one string of the external writer by another. If local clients have changed the string
/// in place, only the bits or HyperLogLog registers that differ are written. Fails if a register
/// would have to fall.
fn amend(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    guest: ExternalWriter,
    from: &[u8],
    to: &[u8],
) -> Result<(), CommandError> {
    match (call.keys.external().written(key, guest.node)?, hll::ranks(to), hll::form(to)) {
        (StringWriters::InPlace, Ok(ranks), Ok(form)) => {
            let falls = |old: &[u8]| old.iter().zip(ranks.iter()).any(|(old, new)| old > new);
            if hll::ranks(from).is_ok_and(|old| falls(&old[..])) {
                return Err(SHARED_BITS);
            }
            merge(call, key, hll::Registers::All(ranks), form == HllEncoding::Dense)?
        }
        (StringWriters::InPlace, ..) => {
            let bytes = |text: &[u8], at: usize| text.get(at).copied().unwrap_or_default();
            let bits = (0..from.len().max(to.len())).flat_map(|at| {
                let (before, after) = (bytes(from, at), bytes(to, at));
                (0..8u32).filter_map(move |bit| {
                    let mask = 0x80 >> bit;
                    let place = u32::try_from(at).ok()?.checked_mul(8)? + bit;
                    ((before ^ after) & mask != 0).then_some((place, after & mask != 0))
                })
            });
            let bits: Vec<(u32, bool)> = bits.collect();
            call.keys.put_bits(key, bits.iter().copied())?;
        }
        _ => {
            call.keys.external().merge(key, guest, &ExternalChange::Write { value: to });
        }
    }
    call.keys.notify(EventClasses::STRING, "set", key);
    Ok(())
}

/// Parses a deadline in Unix milliseconds; -1 means that there is none.
fn deadline(word: &[u8]) -> Result<Option<u64>, CommandError> {
    let at_ms = parse_i64(word).ok_or(CommandError::NOT_INTEGER)?;
    Ok(u64::try_from(at_ms).ok())
}

type Parsed<'a> = (ExternalChange<'a>, EventClasses, &'static str);

fn parse<'a>(name: &[u8], args: Args<'a>) -> Result<Parsed<'a>, CommandError> {
    let first = args.get(0);
    let generic = |change, event| Ok((change, EventClasses::GENERIC, event));
    match name {
        b"del" => generic(ExternalChange::Delete { unless_renewed: false }, "del"),
        b"expired" => generic(ExternalChange::Delete { unless_renewed: true }, "del"),
        b"pexpireat" => {
            let at_ms = deadline(first.ok_or(CommandError::SYNTAX)?)?;
            generic(
                ExternalChange::Expire { at_ms },
                if at_ms.is_some() { "expire" } else { "persist" },
            )
        }
        b"set" => {
            let text = first.ok_or(CommandError::SYNTAX)?;
            Ok((ExternalChange::Write { value: text }, EventClasses::STRING, "set"))
        }
        b"incrby" => {
            let by = integer(first)?;
            Ok((ExternalChange::Count { by }, EventClasses::STRING, "incrby"))
        }
        b"sadd" => Ok((ExternalChange::Add { names: some(args)? }, EventClasses::SET, "sadd")),
        b"srem" => remove(Kind::Set, some(args)?, EventClasses::SET, "srem"),
        b"hdel" => remove(Kind::Hash, some(args)?, EventClasses::HASH, "hdel"),
        b"zrem" => remove(Kind::SortedSet, some(args)?, EventClasses::SORTED_SET, "zrem"),
        b"hset" => {
            let fields = pairs(args)?.collect();
            Ok((ExternalChange::WriteFields { fields }, EventClasses::HASH, "hset"))
        }
        b"hincrby" => {
            let (name, by) = (first.ok_or(CommandError::SYNTAX)?, integer(args.get(1))?);
            Ok((ExternalChange::CountField { name, by }, EventClasses::HASH, "hincrby"))
        }
        b"zadd" => {
            let scores = pairs(args)?.map(|(score, name)| Ok((number(Some(score))?, name)));
            let scores = scores.collect::<Result<_, CommandError>>()?;
            Ok((ExternalChange::WriteScores { scores }, EventClasses::SORTED_SET, "zadd"))
        }
        b"zincrby" => {
            let name = first.ok_or(CommandError::SYNTAX)?;
            let (from, to) = (number(args.get(1))?, number(args.get(2))?);
            let change = ExternalChange::CountScore { name, from, to };
            Ok((change, EventClasses::SORTED_SET, "zincr"))
        }
        b"xput" => {
            let at_ms = deadline(first.ok_or(CommandError::SYNTAX)?)?;
            let parts = pairs(args.from(1))?.collect();
            Ok((ExternalChange::WriteParts { at_ms, parts }, EventClasses::STREAM, "xadd"))
        }
        b"xdrop" => remove(Kind::Stream, some(args)?, EventClasses::STREAM, "xdel"),
        b"sexpireat" => expire_members(Kind::Set, args, EventClasses::SET, "sexpire"),
        b"hexpireat" => expire_members(Kind::Hash, args, EventClasses::HASH, "hexpire"),
        b"zexpireat" => expire_members(Kind::SortedSet, args, EventClasses::SORTED_SET, "zexpire"),
        b"lpush" | b"rpush" | b"lpop" | b"rpop" | b"lsplice" => parse_list(name, args),
        _ => Err(UNKNOWN),
    }
}

fn parse_list<'a>(name: &[u8], args: Args<'a>) -> Result<Parsed<'a>, CommandError> {
    let texts = some(args)?;
    let (change, event) = match name {
        b"lpush" => (ExternalChange::Push { end: End::Left, values: texts }, "lpush"),
        b"rpush" => (ExternalChange::Push { end: End::Right, values: texts }, "rpush"),
        b"lpop" => (ExternalChange::Pop { end: End::Left, values: texts }, "lpop"),
        b"rpop" => (ExternalChange::Pop { end: End::Right, values: texts }, "rpop"),
        _ => {
            let count = |at| {
                let number = args.get(at).and_then(parse_u64);
                number
                    .and_then(|number| usize::try_from(number).ok())
                    .ok_or(CommandError::NOT_INTEGER)
            };
            let (skipped, removed) = (count(0)?, count(1)?);
            let texts = texts.get(2..).unwrap_or_default();
            let (removed, inserted) =
                texts.split_at_checked(removed).ok_or(CommandError::SYNTAX)?;
            let (removed, inserted) = (removed.to_vec(), inserted.to_vec());
            (ExternalChange::Splice { skipped, removed, inserted }, "linsert")
        }
    };
    Ok((change, EventClasses::LIST, event))
}

fn remove<'a>(
    kind: Kind,
    names: Vec<&'a [u8]>,
    class: EventClasses,
    event: &'static str,
) -> Result<Parsed<'a>, CommandError> {
    Ok((ExternalChange::Remove { kind, names }, class, event))
}

fn expire_members<'a>(
    kind: Kind,
    args: Args<'a>,
    class: EventClasses,
    event: &'static str,
) -> Result<Parsed<'a>, CommandError> {
    let at_ms = deadline(args.get(0).ok_or(CommandError::SYNTAX)?)?;
    let names = some(args.from(1))?;
    Ok((ExternalChange::ExpireMembers { kind, at_ms, names }, class, event))
}

/// Returns the arguments, or an error if there are none.
fn some(args: Args<'_>) -> Result<Vec<&[u8]>, CommandError> {
    if args.is_empty() { Err(CommandError::SYNTAX) } else { Ok(args.iter().collect()) }
}

fn pairs<'a>(args: Args<'a>) -> Result<impl Iterator<Item = (&'a [u8], &'a [u8])>, CommandError> {
    if args.is_empty() || !args.len().is_multiple_of(2) {
        return Err(CommandError::SYNTAX);
    }
    Ok((0..args.len() / 2).filter_map(move |at| args.get(2 * at).zip(args.get(2 * at + 1))))
}

fn integer(word: Option<&[u8]>) -> Result<i64, CommandError> {
    word.and_then(parse_i64).ok_or(CommandError::NOT_INTEGER)
}

fn number(word: Option<&[u8]>) -> Result<f64, CommandError> {
    let number = word.and_then(parse_f64).filter(|number| !number.is_nan());
    number.ok_or(CommandError::NOT_FLOAT)
}
