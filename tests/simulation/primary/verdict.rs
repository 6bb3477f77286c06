//! Judges what clients have seen by what one Redis would have answered.

use super::commands::Command;
use super::requests::{Caller, Request};
use headcount_testkit::linearizability::one_server::{OneServer, Operation};
use headcount_testkit::linearizability::{Call, Judgement, judge};

/// Checks all requests. The wall clocks have differed by at most `skew_ms`.
pub fn check(requests: &[Request], skew_ms: u64) -> Result<(), String> {
    let counts = |it: &&Request| it.executed.is_some() && it.caller != Caller::Withdrawn;
    let of = |key| requests.iter().filter(counts).filter(move |it| it.key == key);
    let delivered = delivered(requests);
    if let Some(twice) = delivered.windows(2).find(|two| two[0] == two[1]) {
        return Err(format!("element {} was delivered twice", twice[0]));
    }
    for key in ["id", "session", "lock", "queue", "jobs"] {
        // An element whose push got no reply may arrive just before the pop that finds it. Trying
        // all earlier moments would give the same verdict, after an endless search.
        let late_push = |value: u64| {
            let pushes =
                of(key).filter(|it| it.command == Command::Push(value) && it.answer().is_none());
            pushes.min_by_key(|it| it.ordinal)
        };
        let call_at = |it: &Request, time: fn(&Request) -> Option<u64>, answered: Option<_>| {
            // A command cannot take effect before it is executed, which shortens the search.
            let mut asked = time(it)?;
            let operation = match (it.command, answered) {
                (Command::ReadJob(_), _) | (Command::Push(_), None) => return None,
                (Command::Pop | Command::BlockingPop, None) => Operation::LatePop(it.executed?.1?),
                (Command::Pop | Command::BlockingPop, Some((at, Some(value)))) => {
                    let pushed = late_push(value).and_then(time);
                    let pushed = pushed.filter(|pushed| *pushed <= at);
                    asked = asked.max(pushed.unwrap_or(0));
                    pushed.map_or(Operation::Exact(it.command), |_| Operation::PopOfLatePush(value))
                }
                (Command::Lock(_) | Command::Unlock(_), None) if it.executed?.1.is_some() => {
                    Operation::LateLocking(it.command, it.ordinal)
                }
                (command, _) => Operation::Exact(command),
            };
            Some(Call::<OneServer> { asked, operation, answered })
        };
        let call = |it: &Request| call_at(it, |it| Some(it.executed?.0), it.answer());
        // The order of execution is one that real time allows, and is quick to check.
        let as_executed = |it: &Request| {
            call_at(it, |it| Some(it.ordinal), it.answer().map(|(_, reply)| (it.ordinal, reply)))
        };
        if matches!(
            judge(&Vec::from_iter(of(key).filter_map(as_executed))),
            Judgement::Linearizable
        ) {
            continue;
        }
        match judge(&of(key).filter_map(call).collect::<Vec<_>>()) {
            Judgement::Linearizable => {}
            other => return Err(format!("{key} is not linearizable: {other:?}")),
        }
    }
    check_jobs(&of("jobs").collect::<Vec<_>>())?;
    check_sessions(&of("session").collect::<Vec<_>>())?;
    check_leases(of("lease"), skew_ms)
}

/// The elements that clients have got from the queue, sorted.
pub fn delivered(requests: &[Request]) -> Vec<u64> {
    let pops =
        requests.iter().filter(|it| matches!(it.command, Command::Pop | Command::BlockingPop));
    let mut values: Vec<u64> = pops.filter_map(|it| it.answer()?.1).collect();
    values.sort_unstable();
    values
}

/// Each acknowledged job reaches a worker, unless it was on its way to one whose own node has
/// ended. One Redis loses such a job, too.
pub fn check_no_job_is_lost(requests: &[Request]) -> Result<(), String> {
    let mut taken = delivered(requests);
    let is_cut_short = |it: &&Request| it.command == Command::BlockingPop && it.has_lost_home;
    taken.extend(requests.iter().filter(is_cut_short).filter_map(|it| it.executed?.1));
    let is_lost = |it: &&Request| match it.command {
        Command::Push(job) => it.answer().is_some() && !taken.contains(&job),
        _ => false,
    };
    requests.iter().find(is_lost).map_or(Ok(()), |it| Err(format!("{:?} is lost", it.command)))
}

/// No job replaces an acknowledged one.
fn check_jobs(requests: &[&Request]) -> Result<(), String> {
    for read in requests {
        let (Command::ReadJob(id), Some((_, found))) = (read.command, read.answer()) else {
            continue;
        };
        let is_source = |it: &&&Request| {
            Some(it.command) == found.map(Command::AddJob)
                && it.answer().is_some_and(|it| it.1 == Some(id))
        };
        requests
            .iter()
            .find(is_source)
            .ok_or_else(|| format!("job {id} was replaced by {found:?}"))?;
    }
    Ok(())
}

/// A write without a reply may take effect late, but not over one that was acknowledged since.
fn check_sessions(requests: &[&Request]) -> Result<(), String> {
    for read in requests.iter().filter(|it| it.command == Command::Get) {
        let found = read.answer().and_then(|(_, value)| value).map(Command::Set);
        let Some(source) = requests.iter().find(|it| Some(it.command) == found) else { continue };
        let is_between = |it: &&&Request| {
            it.command != Command::Get
                && source.executed.is_some_and(|(at_ms, _)| at_ms < it.asked_ms)
                && it
                    .answer()
                    .is_some_and(|(at_ms, reply)| at_ms < read.asked_ms && reply.is_some())
        };
        if let Some(replaced) = requests.iter().find(is_between) {
            return Err(format!("{source:?} has replaced {replaced:?}"));
        }
    }
    Ok(())
}

/// A lock with an expiry time has one holder until that time, less the difference of the clocks.
fn check_leases<'r>(
    requests: impl Iterator<Item = &'r Request>,
    skew_ms: u64,
) -> Result<(), String> {
    let grant = |it: &Request| match (it.command, it.answer()?) {
        (Command::Lease(ms), (_, Some(_))) => Some((it.executed?.0, ms)),
        _ => None,
    };
    let mut grants: Vec<(u64, u64)> = requests.filter_map(grant).collect();
    grants.sort_unstable();
    let overlap = grants.windows(2).find(|two| two[1].0 + skew_ms < two[0].0 + two[0].1);
    overlap.map_or(Ok(()), |two| Err(format!("a lease had two holders: {two:?}")))
}
