//! Reads append-only files: commands in the form in which clients send them, and timestamp lines
//! that begin with `#`. The file may begin with an RDB file (Redis 4 to 6).
//!
//! The field `aof-preamble` or `aof-base` of that RDB file is 1. Redis 7 and later keep several
//! files in a folder. A manifest lists them, one on each line: `file NAME seq NUMBER type TYPE`.
//! The type is `b` (base), `i` (incremental) or `h` (history, which is not read).

use super::error::{Damage, Problem};
use super::input::{ByteSource, RdbInput, Result};
use super::reader::Reader;
use super::text::TEXT_BYTES_MAX;
use headcount_base::number::parse_u64;
use std::ops::Range;

/// Beginning of a timestamp line.
const TIME: &[u8] = b"#TS:";
/// Maximum length of a line that holds a number. A longer one is damage.
const LINE_BYTES_MAX: usize = 32;
/// Maximum number of arguments of a command, as in Redis.
const WORDS_MAX: u64 = i32::MAX as u64;
/// Maximum total length of a command's arguments, because a replay stores their positions in 32
/// bits.
const COMMAND_BYTES_MAX: u64 = u32::MAX as u64;

/// A data file of Redis or Valkey. [`DataFile::open`] detects its format.
pub enum DataFile<S> {
    Rdb(Box<Reader<S>>),
    Log(CommandReader<S>),
}

impl<S: ByteSource> DataFile<S> {
    /// Detects the format by the first bytes of the file. `is_named_log` means that the file's name
    /// is that of an append-only file, which may be empty.
    ///
    /// # Errors
    /// Returns the source's error, or fails if the file has neither format.
    pub fn open(source: S, is_named_log: bool) -> Result<DataFile<S>, S> {
        let mut input = RdbInput::new(source);
        let is_log = input.begins_with(b"*")?
            || input.begins_with(TIME)?
            || is_named_log && input.peek()?.is_none();
        match is_log {
            true => Ok(DataFile::Log(CommandReader::new(input))),
            false => Reader::continue_from(input).map(Box::new).map(DataFile::Rdb),
        }
    }
}

/// Reads the commands of an append-only file.
pub struct CommandReader<S> {
    input: RdbInput<S>,
    /// The arguments of the last command, concatenated. `words` holds their ranges.
    bytes: Vec<u8>,
    words: Vec<Range<usize>>,
    /// Position of the last command in the file.
    begins_at: u64,
}

impl<S: ByteSource> CommandReader<S> {
    fn new(input: RdbInput<S>) -> CommandReader<S> {
        CommandReader { input, bytes: Vec::new(), words: Vec::new(), begins_at: 0 }
    }

    /// Reads the commands that follow an RDB file, which must have been read to its end.
    pub fn after(reader: Reader<S>) -> CommandReader<S> {
        CommandReader::new(reader.into_input())
    }

    /// Returns the number of bytes read so far.
    pub fn offset(&self) -> u64 {
        self.input.offset()
    }

    /// Returns the position of the last command, or of the one whose reading failed.
    pub fn begins_at(&self) -> u64 {
        self.begins_at
    }

    /// Reads the next command, whose arguments [`CommandReader::words`] then returns. Returns
    /// `false` at the end of the file.
    ///
    /// # Errors
    /// Returns the source's error, or the position of damage. [`Problem::CutShort`] means that the
    /// file ends within the command.
    pub fn next_command(&mut self) -> Result<bool, S> {
        self.bytes.clear();
        self.words.clear();
        loop {
            self.begins_at = self.input.offset();
            match self.input.peek()? {
                None => return Ok(false),
                Some(b'#') => self.skip_line()?,
                Some(_) => break,
            }
        }
        let count = self.number(b'*', 1..=WORDS_MAX)?;
        for _ in 0..count {
            let start = self.bytes.len();
            let room = COMMAND_BYTES_MAX.saturating_sub(start as u64).min(TEXT_BYTES_MAX);
            let len = self.number(b'$', 0..=room)?;
            self.input.append(len, &mut self.bytes)?;
            self.words.push(start..self.bytes.len());
            self.input.skip(2)?;
        }
        Ok(true)
    }

    /// Returns the arguments of the last command. The first one is the command's name.
    pub fn words(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.words.iter().map(|word| self.bytes.get(word.clone()).unwrap_or_default())
    }

    fn skip_line(&mut self) -> Result<(), S> {
        while self.input.byte()? != b'\n' {}
        Ok(())
    }

    /// Reads a line that consists of `mark` and a number within `range`.
    fn number(&mut self, mark: u8, range: std::ops::RangeInclusive<u64>) -> Result<u64, S> {
        let offset = self.input.offset();
        let mut line = [0; LINE_BYTES_MAX];
        let mut len = 0;
        loop {
            match self.input.byte()? {
                b'\n' => break,
                byte => match line.get_mut(len) {
                    Some(place) => *place = byte,
                    None => return Err(Damage { offset, problem: Problem::Command }.into()),
                },
            }
            len += 1;
        }
        let line = line.get(..len).unwrap_or_default();
        let digits = line.strip_prefix(&[mark]).and_then(|line| line.strip_suffix(b"\r"));
        let number = digits.and_then(parse_u64).filter(|number| range.contains(number));
        Ok(number.ok_or(Damage { offset, problem: Problem::Command })?)
    }
}
