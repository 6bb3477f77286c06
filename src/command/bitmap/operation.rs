//! BITOP.

use crate::{Call, CommandError};
use headcount_crdt::vector::combine;
use headcount_store::EventClasses;
use std::ops::ControlFlow;

const ONE_SOURCE: CommandError =
    CommandError::fixed("ERR BITOP NOT must be called with a single source key.");

/// The bitwise operation that BITOP performs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    And,
    Or,
    Xor,
    Not,
    /// The bits of the first string that no other has.
    Diff,
    /// The bits of the other strings that the first does not have.
    Diff1,
    /// The bits of the first string that some other has too.
    AndOr,
    /// The bits that exactly one string has.
    One,
}

impl Operation {
    fn parse(word: &[u8]) -> Option<Operation> {
        Some(match word.to_ascii_lowercase().as_slice() {
            b"and" => Operation::And,
            b"or" => Operation::Or,
            b"xor" => Operation::Xor,
            b"not" => Operation::Not,
            b"diff" => Operation::Diff,
            b"diff1" => Operation::Diff1,
            b"andor" => Operation::AndOr,
            b"one" => Operation::One,
            _ => return None,
        })
    }

    fn check_sources(self, count: usize) -> Result<(), CommandError> {
        let name = match self {
            Operation::Not if count != 1 => return Err(ONE_SOURCE),
            Operation::Diff => "DIFF",
            Operation::Diff1 => "DIFF1",
            Operation::AndOr => "ANDOR",
            _ => return Ok(()),
        };
        if count > 1 {
            return Ok(());
        }
        let text = format!("ERR BITOP {name} must be called with at least two source keys.");
        Err(CommandError::text(text))
    }
}

/// Stores the result in the destination, as SET does, or deletes the destination if the result is
/// empty.
pub(super) fn bitop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let operation = Operation::parse(&call.args[1]).ok_or(CommandError::SYNTAX)?;
    operation.check_sources(call.args.len() - 3)?;
    let mut bits = Bits::default();
    for index in 3..call.args.len() {
        // The first string is taken as it is.
        let operation = if index == 3 { Operation::Or } else { operation };
        let mut end = 0;
        call.keys.read_pieces(
            call.key(index),
            |len| 0..len,
            |offset, piece| {
                end = offset + piece.len();
                bits.add(operation, offset, piece);
                ControlFlow::Continue(())
            },
        )?;
        if operation == Operation::And {
            // A shorter string counts as padded with zeros.
            bits.result[end..].fill(0);
        }
    }
    let result = bits.finish(operation);
    call.keys.notify_missed(true);
    let key = call.key(2);
    if result.is_empty() {
        let was_there = call.keys.delete(key);
        call.keys.notify_deleted(was_there, key);
    } else {
        call.keys.put_raw(key, &result);
        call.keys.notify(EventClasses::STRING, "set", key);
    }
    call.reply.integer(result.len() as i64);
    Ok(())
}

/// The strings that were read so far, combined.
#[derive(Default)]
struct Bits {
    result: Vec<u8>,
    /// For DIFF, DIFF1 and ANDOR: the bits of all strings but the first. For ONE: the bits that
    /// several strings have. May be shorter than `result`, and then counts as padded with zeros.
    others: Vec<u8>,
}

impl Bits {
    /// Adds a piece of a string, which begins at `offset`.
    fn add(&mut self, operation: Operation, offset: usize, piece: &[u8]) {
        let end = offset + piece.len();
        if operation == Operation::Or && self.result.len() == offset {
            return self.result.extend_from_slice(piece);
        }
        self.result.resize(end.max(self.result.len()), 0);
        let result = &mut self.result[offset..end];
        match operation {
            Operation::And => combine(result, piece, |byte, other| byte & other),
            Operation::Or => combine(result, piece, |byte, other| byte | other),
            Operation::Xor => combine(result, piece, |byte, other| byte ^ other),
            Operation::Not => {}
            Operation::Diff | Operation::Diff1 | Operation::AndOr => {
                self.others.resize(end.max(self.others.len()), 0);
                combine(&mut self.others[offset..], piece, |read, other| read | other);
            }
            Operation::One => {
                self.others.resize(end.max(self.others.len()), 0);
                for ((byte, other), read) in
                    result.iter_mut().zip(piece).zip(&mut self.others[offset..])
                {
                    *read |= *byte & other;
                    *byte |= other;
                }
            }
        }
    }

    fn finish(self, operation: Operation) -> Vec<u8> {
        let Bits { mut result, mut others } = self;
        if matches!(operation, Operation::Diff1 | Operation::AndOr) {
            others.resize(result.len(), 0);
        }
        match operation {
            Operation::And | Operation::Or | Operation::Xor => {}
            Operation::Not => result.iter_mut().for_each(|byte| *byte = !*byte),
            Operation::Diff | Operation::One => {
                combine(&mut result, &others, |byte, it| byte & !it)
            }
            Operation::Diff1 => combine(&mut result, &others, |byte, other| !byte & other),
            Operation::AndOr => combine(&mut result, &others, |byte, other| byte & other),
        }
        result
    }
}
