//! What one Redis does with ids, sessions, locks and queues.

use super::Model;
use std::collections::VecDeque;

/// The numbers are unique values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    Incr,
    Get,
    Set(u64),
    Del,
    /// SET with NX.
    Lock(u64),
    /// DELIFEQ.
    Unlock(u64),
    /// SET with NX and this PX.
    Lease(u64),
    Push(u64),
    Pop,
    /// BLPOP, which waits until its client gives up.
    BlockingPop,
    /// A script that draws an id and stores a job under it, as BullMQ's does.
    AddJob(u64),
    ReadJob(u64),
}

pub type Reply = Option<u64>;

/// One key: a list, or a string as a list of one element. A lock that was taken without a reply has
/// a second element, which tells when that was.
pub struct OneServer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Exact(Command),
    /// An element whose push got no reply may show up anywhere in its list.
    LatePush(u64),
    /// A [`Operation::LatePush`], and right after it the pop that gets its element.
    PopOfLatePush(u64),
    /// A pop without a reply may remove the element that it found, and no other.
    LatePop(u64),
    /// A lock or unlock that has succeeded at this time, but got no reply. It may also replace or
    /// release a lock that was taken earlier without a reply, but never one that was granted.
    LateLocking(Command, u64),
}

impl Model for OneServer {
    type State = VecDeque<u64>;
    type Operation = Operation;
    type Reply = Reply;

    fn initial() -> VecDeque<u64> {
        VecDeque::new()
    }

    fn apply(state: &VecDeque<u64>, operation: &Operation) -> (VecDeque<u64>, Reply) {
        let (old, all) = (state.front().copied(), || state.iter().copied());
        let next = old.unwrap_or(0) + 1;
        let command = match *operation {
            Operation::Exact(command) => command,
            Operation::LatePush(value) => {
                return ([value].into_iter().chain(all()).collect(), None);
            }
            Operation::PopOfLatePush(value) => return (state.clone(), Some(value)),
            Operation::LatePop(value) => {
                return (all().skip_while(|it| *it == value).collect(), None);
            }
            Operation::LateLocking(command, time) => {
                let overrides = state.get(1).is_some_and(|taken| *taken < time);
                match command {
                    Command::Lock(value) if overrides || old.is_none() => {
                        return ([value, time].into(), Some(1));
                    }
                    Command::Unlock(_) if overrides => Command::Del,
                    other => other,
                }
            }
        };
        match command {
            Command::Incr | Command::AddJob(_) => ([next].into(), Some(next)),
            Command::Get => (state.clone(), old),
            Command::Lock(_) if old.is_some() => (state.clone(), None),
            Command::Unlock(value) if old != Some(value) => (state.clone(), None),
            Command::Set(value) | Command::Lock(value) => ([value].into(), Some(1)),
            Command::Del | Command::Unlock(_) => ([].into(), old.map(|_| 1)),
            Command::Push(value) => (all().chain([value]).collect(), Some(1)),
            Command::Pop | Command::BlockingPop => (all().skip(1).collect(), old),
            Command::Lease(_) | Command::ReadJob(_) => {
                unreachable!("these have checks of their own")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Call, Judgement, judge};
    use super::Command::{Get, Lock, Unlock};
    use super::Operation::{Exact, LateLocking};
    use super::*;

    /// Whether a lock that was read as held by 1 can be read as `after`, given one more command.
    fn is_allowed(first: Operation, late: Operation, after: Reply) -> bool {
        let granted = matches!(first, Exact(_)).then_some((1, Some(1)));
        let read = |asked, reply| (asked, Exact(Get), Some((asked + 1, reply)));
        let calls = [(0, first, granted), read(2, Some(1)), (4, late, None), read(6, after)];
        let calls = calls.map(|(asked, operation, answered)| Call::<OneServer> {
            asked,
            operation,
            answered,
        });
        matches!(judge(&calls), Judgement::Linearizable)
    }

    #[test]
    fn a_command_without_a_reply_overrides_only_an_earlier_lock_without_one() {
        for (command, after) in [(Lock(2), Some(2)), (Unlock(2), None)] {
            let late = LateLocking(command, 20);
            assert!(is_allowed(LateLocking(Lock(1), 10), late, after));
            assert!(!is_allowed(LateLocking(Lock(1), 30), late, after));
            assert!(!is_allowed(Exact(Lock(1)), late, after));
        }
    }
}
