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

/// One key: a list, or a string as a list of one element.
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
