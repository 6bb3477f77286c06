//! A small specification of a linearizable key.

use super::Model;

/// A key that holds a text or does not exist.
pub struct ExactKey;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    Get,
    Set {
        text: String,
        when: When,
    },
    /// INCRBY, or INCREX with an upper bound. An increment beyond the bound changes nothing.
    Add {
        by: i64,
        max: Option<i64>,
    },
    Append(String),
    Delete,
}

/// The conditions NX and XX of SET.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    Always,
    Absent,
    Present,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Nil,
    Done,
    Text(String),
    Integer(i64),
    /// The operation was refused and changed nothing.
    Refused,
}

impl Model for ExactKey {
    type State = Option<String>;
    type Operation = Operation;
    type Reply = Reply;

    fn initial() -> Option<String> {
        None
    }

    fn apply(state: &Option<String>, operation: &Operation) -> (Option<String>, Reply) {
        match operation {
            Operation::Get => {
                let reply = state.clone().map_or(Reply::Nil, Reply::Text);
                (state.clone(), reply)
            }
            Operation::Set { text, when } => match (when, state) {
                (When::Absent, Some(_)) | (When::Present, None) => (state.clone(), Reply::Nil),
                _ => (Some(text.clone()), Reply::Done),
            },
            Operation::Add { by, max } => add(state, *by, *max),
            Operation::Append(more) => {
                let text = state.clone().unwrap_or_default() + more;
                let length = text.len() as i64;
                (Some(text), Reply::Integer(length))
            }
            Operation::Delete => (None, Reply::Integer(i64::from(state.is_some()))),
        }
    }
}

fn add(state: &Option<String>, by: i64, max: Option<i64>) -> (Option<String>, Reply) {
    let before = state.as_deref().map_or(Ok(0), str::parse::<i64>);
    let sum = before.ok().and_then(|before| before.checked_add(by));
    match sum.filter(|sum| max.is_none_or(|max| *sum <= max)) {
        Some(sum) => (Some(sum.to_string()), Reply::Integer(sum)),
        None => (state.clone(), Reply::Refused),
    }
}
