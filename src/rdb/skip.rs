//! Skips values of types that Headcount does not support, so that the entries after them can be
//! imported.

use super::error::{Damage, Problem};
use super::input::{ByteSource, RdbInput, Result};

const TIME_BYTES: u64 = 8;

/// Layout of a value that is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SkippedValue {
    Module,
    /// A sparse array (Redis 8.8).
    Array,
    /// A set of paths, each with fields (Valkey 9.2).
    PathHash,
    /// A script with its interval and arguments (KeyDB).
    Cron,
    Length,
    LengthAndText,
}

impl<S: ByteSource> RdbInput<S> {
    pub(crate) fn skip_value(&mut self, skipped: SkippedValue) -> Result<(), S> {
        match skipped {
            SkippedValue::Module => self.skip_module(),
            SkippedValue::Array => self.skip_array(),
            SkippedValue::PathHash => self.skip_each(|path| {
                path.skip_text()?;
                path.skip_each(RdbInput::skip_two_texts)
            }),
            SkippedValue::Cron => {
                self.skip_text()?;
                self.skip(2 * TIME_BYTES)?;
                self.skip_each(RdbInput::skip_text)?;
                self.skip_each(RdbInput::skip_text)
            }
            SkippedValue::Length => self.skip_lengths(1),
            SkippedValue::LengthAndText => {
                self.skip_lengths(1)?;
                self.skip_text()
            }
        }
    }

    /// Skips module data, a sequence of parts that each begin with their type.
    pub(crate) fn skip_module(&mut self) -> Result<(), S> {
        loop {
            let offset = self.offset();
            match self.length()? {
                0 => return Ok(()),
                1 | 2 => drop(self.length()?),
                3 => self.skip(4)?,
                4 => self.skip(8)?,
                5 => self.skip_text()?,
                part => {
                    return Err(Damage { offset, problem: Problem::ModulePart(part) }.into());
                }
            }
        }
    }

    fn skip_array(&mut self) -> Result<(), S> {
        let count = self.length()?;
        if self.length()? == 1 {
            self.skip_lengths(1)?;
        }
        for _ in 0..count {
            self.skip_lengths(1)?;
            let offset = self.offset();
            match self.length()? {
                0 | 3 => self.skip_text()?,
                1 | 2 => self.skip(8)?,
                part => {
                    return Err(Damage { offset, problem: Problem::ArrayPart(part) }.into());
                }
            }
        }
        Ok(())
    }

    pub(crate) fn skip_two_texts(&mut self) -> Result<(), S> {
        self.skip_text()?;
        self.skip_text()
    }

    pub(crate) fn skip_lengths(&mut self, count: usize) -> Result<(), S> {
        for _ in 0..count {
            self.length()?;
        }
        Ok(())
    }

    /// Reads a count and calls `skip` that many times.
    pub(crate) fn skip_each(
        &mut self,
        mut skip: impl FnMut(&mut Self) -> Result<(), S>,
    ) -> Result<(), S> {
        for _ in 0..self.length()? {
            skip(self)?;
        }
        Ok(())
    }
}
