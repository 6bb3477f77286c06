//! COUNTER.INFO: which nodes contributed to a counter, and which peers have confirmed it. For a
//! limit, it returns the reservations of each node and each holder.

use super::BASE;
use crate::table::class::ClassRule;
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_base::decimal::Decimal;
use headcount_base::{NodeId, UnixMs};
use headcount_replication::CounterReport;
use headcount_resp::ReplyWriter;
use headcount_store::{AccessError, KeyRef, Kind, LimitReport};

pub(crate) const COUNTER_INFO: Command = Command {
    name: "counter.info",
    class: ClassRule::COUNT,
    arity: -2,
    flags: Flags::READONLY,
    keys: &[KeySpec::first(&["RO", "access"])],
    route: Route::ByKey,
    since: "headcount 0.1",
    summary: "Shows a counter or hash field with the contribution of each node and what each peer \
              has not yet confirmed. For a limit, shows who has taken what.",
    complexity: "O(N) for N nodes; for a field, O(N) for N fields in the hash",
    syntax: "key [field]",
    run: counter_info,
    ..BASE
};

/// Implements COUNTER.INFO.
fn counter_info(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() > 3 {
        return Err(CommandError::arity(COUNTER_INFO.name));
    }
    let (key, field) = (call.key(1), call.args.get(2));
    if field.is_none() && limit_info(call, key)? {
        return Ok(());
    }
    let report = match &call.node.cluster {
        Some(cluster) => {
            let engine = cluster.engine.lock();
            let (state, is_dirty) = call
                .with_key(key, |keys| (keys.states().replicated(key), keys.states().is_dirty(key)));
            state.and_then(|it| engine.counter_report(it, is_dirty, key, field, cluster.now()))
        }
        None => report_without_engine(call, key, field),
    };
    match report {
        Some(report) => write(&mut call.reply, &report),
        None if is_of_other_type(call, key, field) => return Err(CommandError::WRONG_TYPE),
        None => call.reply.null(),
    }
    Ok(())
}

/// Writes the report of a limit. Returns false if the key has another type.
fn limit_info(call: &mut Call<'_, '_>, key: KeyRef<'_>) -> Result<bool, CommandError> {
    let now_ms = call.now_ms();
    let report = match call.with_key(key, |keys| keys.limit_report(key)) {
        Err(AccessError::WrongType) => return Ok(false),
        report => report?,
    };
    let Some(report) = report else { return Ok(false) };
    let cluster = call.node.cluster.as_ref();
    let heard_ms = cluster
        .map(|cluster| cluster.engine.lock().peers.heard_ms(cluster.now()))
        .unwrap_or_default();
    write_limit(&mut call.reply, &report, &heard_ms, now_ms);
    Ok(true)
}

fn write_limit(
    reply: &mut ReplyWriter<'_>,
    report: &LimitReport,
    heard_ms: &[(NodeId, Option<u64>)],
    now_ms: u64,
) {
    let integer = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    let in_use: u128 = report.nodes.iter().map(|(_, amount)| amount).sum();
    reply.map(4);
    reply.bulk(b"value");
    reply.bulk(in_use.to_string().as_bytes());
    reply.bulk(b"contributions");
    let amounts = report.nodes.iter().map(|(node, amount)| (NodeId::new(*node), amount));
    by_node(reply, &amounts.collect::<Vec<_>>(), |reply, amount| {
        reply.bulk(amount.to_string().as_bytes())
    });
    reply.bulk(b"names");
    reply.map(report.names.len());
    for (name, held, node) in &report.names {
        reply.bulk(name);
        reply.array(3);
        reply.integer(integer(held.amount));
        reply.integer(integer(held.expires_at_ms.saturating_sub(now_ms)));
        reply.bulk(format!("{node:08x}").as_bytes());
    }
    reply.bulk(b"heard_ms");
    by_node(reply, heard_ms, write_heard);
}

/// Reports a counter on a node without a replication engine, which has neither peers nor a disk.
fn report_without_engine(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    field: Option<&[u8]>,
) -> Option<CounterReport> {
    let now_ms = call.now_ms();
    let state = call.with_key(key, |keys| keys.states().whole(key))?;
    match field {
        None => CounterReport::of(&state, UnixMs::new(now_ms)),
        Some(field) => CounterReport::of_field(state, field, UnixMs::new(now_ms)),
    }
}

/// Whether the key exists but has another type than the request expects.
fn is_of_other_type(call: &mut Call<'_, '_>, key: KeyRef<'_>, field: Option<&[u8]>) -> bool {
    let wanted = if field.is_some() { Kind::Hash } else { Kind::String };
    call.with_key(key, |keys| keys.kind(key))
        .is_ok_and(|kind| kind.is_some_and(|kind| kind != wanted))
}

fn write(reply: &mut ReplyWriter<'_>, report: &CounterReport) {
    reply.map(5);
    reply.bulk(b"value");
    reply.bulk(&report.value);
    reply.bulk(b"base");
    match &report.base {
        Some(base) => reply.bulk(base),
        None => reply.null(),
    }
    reply.bulk(b"contributions");
    by_node(reply, &report.contributions, number);
    reply.bulk(b"unconfirmed");
    by_node(reply, &report.unconfirmed, |reply, part| optional(reply, part.as_ref(), number));
    reply.bulk(b"heard_ms");
    by_node(reply, &report.heard_ms, write_heard);
}

fn write_heard(reply: &mut ReplyWriter<'_>, ago_ms: &Option<u64>) {
    optional(reply, ago_ms.as_ref(), |reply, ago_ms| {
        reply.integer(i64::try_from(*ago_ms).unwrap_or(i64::MAX));
    });
}

/// Writes a map whose keys are node ids, in the 8 hexadecimal digits of `cluster-node-id`.
fn by_node<T>(
    reply: &mut ReplyWriter<'_>,
    rows: &[(NodeId, T)],
    value: impl Fn(&mut ReplyWriter<'_>, &T),
) {
    reply.map(rows.len());
    for (node, row) in rows {
        reply.bulk(format!("{node:08x}").as_bytes());
        value(reply, row);
    }
}

/// Writes a number as a string, as GET does, because it may exceed 64 bits.
fn number(reply: &mut ReplyWriter<'_>, number: &Decimal) {
    reply.bulk(number.to_string().as_bytes());
}

fn optional<T>(
    reply: &mut ReplyWriter<'_>,
    value: Option<&T>,
    write: impl Fn(&mut ReplyWriter<'_>, &T),
) {
    match value {
        Some(value) => write(reply, value),
        None => reply.null(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_resp::Protocol;

    fn written(protocol: Protocol, report: &CounterReport) -> String {
        let mut out = Vec::new();
        write(&mut ReplyWriter::new(&mut out, protocol), report);
        String::from_utf8_lossy(&out).replace("\r\n", " ")
    }

    #[test]
    fn a_report_is_a_map_of_maps() {
        let report = CounterReport {
            value: b"17".to_vec(),
            base: Some(b"10".to_vec()),
            contributions: vec![
                (NodeId::new(0xa), Decimal::from(9)),
                (NodeId::new(0xb), Decimal::from(-2)),
            ],
            unconfirmed: vec![(NodeId::new(0xb), Some(Decimal::from(4))), (NodeId::new(0xc), None)],
            heard_ms: vec![(NodeId::new(0xb), Some(12)), (NodeId::new(0xc), None)],
        };
        assert_eq!(
            written(Protocol::Resp3, &report),
            "%5 $5 value $2 17 $4 base $2 10 \
             $13 contributions %2 $8 0000000a $1 9 $8 0000000b $2 -2 \
             $11 unconfirmed %2 $8 0000000b $1 4 $8 0000000c _ \
             $8 heard_ms %2 $8 0000000b :12 $8 0000000c _ "
        );
        assert!(
            written(Protocol::Resp2, &CounterReport::default()).starts_with("*10 $5 value $0  ")
        );
    }
}
