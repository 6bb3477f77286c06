//! The commands of the applications, with their classes as `src/command/table` has them.

use crate::primary::commands::{Command, Reply};
use crate::primary::work::{Execution, Work};
use headcount_crdt::{Deadline, MemberDeadline};
use headcount_replication::forwarding::Class;
use headcount_store::{KeyRef, Kind, Missing, Mode};

/// The only member that a set can have.
const MEMBER: &[u8] = b"member";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Plain(Command),
    /// SADD, SREM and SISMEMBER.
    Add,
    Remove,
    Contains,
    Watch,
    /// A transaction that sets the watched key to this value.
    Exec(u64),
}

impl Operation {
    pub fn class(self) -> Class {
        match self {
            Operation::Plain(Command::Incr) | Operation::Add => Class::Count,
            Operation::Plain(Command::Get) | Operation::Contains => Class::Read,
            Operation::Plain(Command::Set(_) | Command::Del | Command::Push(_))
            | Operation::Remove => Class::Update,
            Operation::Plain(_) | Operation::Watch | Operation::Exec(_) => Class::Decision,
        }
    }

    fn writes(self) -> bool {
        self.class() != Class::Read && self != Operation::Watch
    }

    fn is_repeatable(self) -> bool {
        !self.writes() || matches!(self, Operation::Plain(Command::Set(_)))
    }
}

/// What WATCH has found. No value is written twice, so an equal one means an unchanged key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watch {
    at: (usize, u32),
    value: Reply,
}

/// Commands of one pipeline that travel together. None has a higher class than the first.
#[derive(Clone, Debug)]
pub struct Part {
    /// The end of the key's name.
    pub number: u64,
    pub operations: Vec<Operation>,
    pub replies: Vec<Reply>,
    pub watch: Option<Watch>,
}

impl Part {
    fn execute_one(&mut self, operation: Operation, execution: Execution) -> Reply {
        let key = KeyRef::new(0, execution.name.as_bytes());
        let open = || execution.keyspace.open(key, Mode::Exclusive, execution.now_ms);
        let look = || Watch { at: execution.at, value: Command::Get.execute(execution) };
        let is_kept = execution.keeps_origin && open().kind(key) == Ok(Some(Kind::String));
        let has_succeeded = match operation {
            Operation::Plain(Command::Set(value)) if is_kept => {
                open().update_string(key, value.to_string().as_bytes(), Deadline::Clear);
                true
            }
            Operation::Plain(mut command) => return command.execute(execution),
            Operation::Add => {
                let deadline = MemberDeadline::Set(None);
                open().edit_set(key, Missing::Create, |it| it.insert(MEMBER, deadline))
                    == Ok(Some(true))
            }
            Operation::Remove => {
                open().edit_set(key, Missing::Skip, |it| it.remove(MEMBER)) == Ok(Some(true))
            }
            Operation::Contains => {
                open().set(key).expect("a set").is_some_and(|it| it.contains(MEMBER))
            }
            Operation::Watch => {
                self.watch = Some(look());
                true
            }
            Operation::Exec(value) => {
                self.watch == Some(look()) && Command::Set(value).execute(execution).is_some()
            }
        };
        has_succeeded.then_some(1)
    }
}

impl Work for Part {
    const IS_BY_CLASS: bool = true;

    fn class(&self) -> Class {
        self.operations[0].class()
    }

    fn writes(&self) -> bool {
        self.operations.iter().any(|it| it.writes())
    }

    fn is_repeatable(&self) -> bool {
        self.operations.iter().all(|it| it.is_repeatable())
    }

    fn blocks(&self) -> bool {
        self.operations == [Operation::Plain(Command::BlockingPop)]
    }

    fn watcher(&self) -> Option<(usize, u32)> {
        self.watch.map(|it| it.at)
    }

    fn execute(&mut self, execution: Execution) -> Reply {
        let execution =
            Execution { name: &format!("{}:{}", execution.name, self.number), ..execution };
        let operations = self.operations.clone().into_iter();
        self.replies = operations.map(|it| self.execute_one(it, execution)).collect();
        *self.replies.last()?
    }
}
