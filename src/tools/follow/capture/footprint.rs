//! The footprint of a command: the part of its keys that it can change. Without it, a large
//! collection would have to be compared as a whole after each command.

use headcount_base::number::parse_u64;
use headcount_command::Args;

/// What a command can change in its keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Footprint {
    /// A string is written as a whole.
    Text,
    /// An integer is incremented.
    Count,
    /// The members or fields at these arguments are added, changed or removed.
    Members(Vec<usize>),
    /// Only the deadlines of the members or fields at these arguments change.
    MemberDeadlines(Vec<usize>),
    /// The member or field at this argument is incremented.
    CountMember(usize),
    /// Elements are pushed or popped at the ends of a list.
    ListEnds,
    /// Only the deadline of the key changes.
    Deadline,
    /// The parts of a stream that the arguments name change.
    StreamParts,
    /// Bits or HyperLogLog registers are written. Headcount merges the command itself.
    OverlayCells,
    /// Anything may change.
    Any,
}

impl Footprint {
    /// Returns the footprint of a command, whose `name` is in lower case.
    pub(crate) fn of(name: &str, args: Args<'_>) -> Footprint {
        let every = |from: usize, step: usize| {
            Footprint::Members((from..args.len()).step_by(step).collect())
        };
        match name {
            "set" | "setnx" | "getset" | "append" | "setrange" | "mset" | "msetnx" | "msetex"
            | "incrbyfloat" => Footprint::Text,
            "incr" | "decr" | "incrby" | "decrby" | "increx" => Footprint::Count,
            "sadd" | "srem" | "hdel" | "zrem" => every(2, 1),
            "smove" => Footprint::Members(vec![3]),
            "hset" | "hmset" | "hsetnx" => every(2, 2),
            "hincrby" => Footprint::CountMember(2),
            "hincrbyfloat" => Footprint::Members(vec![2]),
            "zincrby" => Footprint::CountMember(3),
            "zadd" => scored(args),
            "hexpire" | "hpexpire" | "hexpireat" | "hpexpireat" | "hpersist" | "hgetex" => {
                fields(args, 1).map_or(Footprint::Any, Footprint::MemberDeadlines)
            }
            "hgetdel" => fields(args, 1).map_or(Footprint::Any, Footprint::Members),
            "hsetex" => fields(args, 2).map_or(Footprint::Any, Footprint::Members),
            "lpush" | "rpush" | "lpushx" | "rpushx" | "lpop" | "rpop" | "ltrim" | "lmove"
            | "blmove" | "rpoplpush" | "brpoplpush" => Footprint::ListEnds,
            "expire" | "pexpire" | "expireat" | "pexpireat" | "persist" | "getex" => {
                Footprint::Deadline
            }
            "setbit" | "bitfield" | "pfadd" => Footprint::OverlayCells,
            "xadd" | "xtrim" | "xdel" | "xdelex" | "xack" | "xackdel" | "xclaim" | "xnack"
            | "xsetid" | "xgroup" => stream(args),
            _ => Footprint::Any,
        }
    }
}

/// Returns the footprint of ZADD, whose members follow the options, each after its score.
fn scored(args: Args<'_>) -> Footprint {
    let is = |at: usize, option: &str| args[at].eq_ignore_ascii_case(option.as_bytes());
    let options = ["nx", "xx", "gt", "lt", "ch", "incr"];
    let first = (2..args.len()).find(|at| !options.iter().any(|option| is(*at, option)));
    let first = first.unwrap_or(args.len());
    match (2..first).any(|at| is(at, "incr")) {
        true => Footprint::CountMember((first + 1).min(args.len() - 1)),
        false => Footprint::Members((first + 1..args.len()).step_by(2).collect()),
    }
}

/// Returns the footprint of a stream command. Some also remove parts that they do not name.
fn stream(args: Args<'_>) -> Footprint {
    let removes_more = |word: &[u8]| {
        let removers = ["destroy", "delconsumer", "delref", "acked"];
        removers.iter().any(|remover| word.eq_ignore_ascii_case(remover.as_bytes()))
    };
    if args.iter().any(removes_more) { Footprint::Any } else { Footprint::StreamParts }
}

/// Returns the indexes of the fields after `FIELDS number`. Options may follow the fields.
fn fields(args: Args<'_>, step: usize) -> Option<Vec<usize>> {
    let option = (2..args.len()).find(|at| args[*at].eq_ignore_ascii_case(b"fields"))?;
    let count = usize::try_from(parse_u64(args.get(option + 1)?)?).ok()?;
    Some((option + 2..args.len()).step_by(step).take(count).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_resp::Words;

    #[test]
    fn members_are_found_among_the_arguments() {
        for (command, expected) in [
            ("SADD s a b", Footprint::Members(vec![2, 3])),
            ("HSET h a 1 b 2", Footprint::Members(vec![2, 4])),
            ("ZADD z NX CH 1 a 2 b", Footprint::Members(vec![5, 7])),
            ("ZADD z INCR 1 a", Footprint::CountMember(4)),
            ("HPEXPIREAT h 99 FIELDS 2 a b", Footprint::MemberDeadlines(vec![5, 6])),
            ("HSETEX h PXAT 99 FIELDS 2 a 1 b 2", Footprint::Members(vec![6, 8])),
            ("HSETEX h FIELDS 1 a 1 PXAT 99", Footprint::Members(vec![4])),
            ("SUNIONSTORE s a b", Footprint::Any),
        ] {
            let words = Words::new(command.split(' ').map(str::as_bytes));
            let name = command.split(' ').next().unwrap_or_default().to_lowercase();
            assert_eq!(Footprint::of(&name, Args::of(&words)), expected, "{command}");
        }
    }
}
