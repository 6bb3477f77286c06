//! Reads an RDB file as a sequence of entries.
//!
//! Redis does not document these opcodes. The notation is that of `types`.
//!
//! | server | opcode | meaning | layout |
//! |---|---|---|---|
//! | Redis Enterprise | 107 | how recently the next key was used | length |
//! | Redis Enterprise | 121 | a slot | length |
//! | Redis | 241 | the next key is not to be evicted | |
//! | Redis | 242 | a template of field names | length: its number; n × (string) |
//! | Redis | 243 | module metadata of the next key | n × (4 bytes; parts as in a module's value) |
//! | Valkey | 243 | slots that were being imported | string; n × (two lengths) |
//! | both | 244 | the sizes of a cluster slot | three lengths |
//!
//! KeyDB stores the deadlines of set members after their key, in pairs of information fields
//! (opcode 250): the member, and the time in milliseconds. Headcount writes the same fields for
//! sets, sorted sets and hashes. It writes a limit as up to three fields: the name, the deadline if
//! there is one, and the DUMP payload.

use super::error::{Damage, Problem};
use super::functions::FUNCTION2;
use super::input::{ByteSource, RdbInput, Result};
use super::kind::{Kind, ModuleName};
use super::skip::SkippedValue;
use super::types::{Dialect, Type, type_of};
use super::value::{Element, Encoding, ValueReader};
use headcount_base::number::{parse_i64, parse_u64};

/// RDB versions of Redis 1.0 to 8.12.
pub(crate) const REDIS_VERSIONS: std::ops::RangeInclusive<u32> = 1..=17;
/// RDB versions of Valkey 9.0 to 10.0.
pub(crate) const VALKEY_VERSIONS: std::ops::RangeInclusive<u32> = 80..=82;
/// First RDB version with a checksum.
const CHECKED_VERSION: u32 = 5;
/// Opcode of an information field (AUX in Redis): a name and a value that describe the file.
pub(super) const FIELD: u8 = 250;

// The information fields that carry data, which Redis ignores.
pub(super) const MEMBER_NAME: &[u8] = b"keydb-subexpire-key";
pub(super) const MEMBER_DEADLINE: &[u8] = b"keydb-subexpire-when";
pub(super) const LIMIT_NAME: &[u8] = b"headcount-limit-name";
pub(super) const LIMIT_DEADLINE: &[u8] = b"headcount-limit-deadline";
pub(super) const LIMIT_PAYLOAD: &[u8] = b"headcount-limit-payload";

/// An entry of an RDB file. Size hints and access times are skipped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// Selects the database of the keys that follow.
    Database(u64),
    /// A key. [`Reader::next_element`] returns the elements of its value.
    Key(Key),
    /// Deadline of a member of the last key, as a Unix time in milliseconds.
    MemberDeadline { member: Vec<u8>, deadline_ms: i64 },
    /// A limit of Headcount, with its DUMP payload.
    Limit { key: Key, payload: Vec<u8> },
    /// Source code of a function library.
    Library(Vec<u8>),
    /// Data that a module stores besides keys.
    ModuleData(ModuleName),
}

/// A key without its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    pub name: Vec<u8>,
    pub kind: Kind,
    /// Deadline as a Unix time in milliseconds, which may have passed.
    pub deadline_ms: Option<i64>,
}

/// Sequential reader of an RDB file.
pub struct Reader<S> {
    input: RdbInput<S>,
    dialect: Dialect,
    value: ValueReader,
    deadline_ms: Option<i64>,
    /// Name of the member or limit to which the next information field belongs.
    member: Vec<u8>,
    /// Whether the file is the first part of an append-only file.
    begins_log: bool,
    /// See [`Reader::stream_db`].
    stream_db: Option<u64>,
    /// Whether the opcode that ends a file has been read.
    is_over: bool,
}

impl<S: ByteSource> Reader<S> {
    /// Reads the header and the information fields of a file.
    ///
    /// # Errors
    /// Returns the source's error, or fails if the version is not supported.
    pub fn open(source: S) -> Result<Reader<S>, S> {
        Reader::continue_from(RdbInput::new(source))
    }

    /// Does the work of [`Reader::open`] on an input of which nothing has been consumed.
    pub(super) fn continue_from(mut input: RdbInput<S>) -> Result<Reader<S>, S> {
        let dialect = dialect(&mut input)?;
        let mut reader = Reader::new(dialect, input);
        reader.fields()?;
        Ok(reader)
    }

    /// Creates a reader of entries that have no header, as in a payload.
    pub(super) fn new(dialect: Dialect, input: RdbInput<S>) -> Reader<S> {
        let (value, member) = (ValueReader::new(), Vec::new());
        let (begins_log, stream_db, is_over) = (false, None, false);
        Reader { input, dialect, value, deadline_ms: None, member, begins_log, stream_db, is_over }
    }

    /// Reads the type of a payload's value and any opcodes before it. Unlike in a file, no key name
    /// follows the type.
    pub(super) fn nameless_value(&mut self) -> Result<Kind, S> {
        loop {
            let offset = self.input.offset();
            let code = self.input.byte()?;
            match type_of(self.dialect, code) {
                Some(of) => return self.value(of),
                None => drop(self.opcode(code, offset)?),
            }
        }
    }

    /// Returns the number of bytes read so far.
    pub fn offset(&self) -> u64 {
        self.input.offset()
    }

    /// Returns whether the file is the first part of an append-only file, according to its
    /// information fields.
    pub fn begins_log(&self) -> bool {
        self.begins_log
    }

    /// Returns the database that the next command of the sender's stream concerns. A server that is
    /// itself a replica names it in the file only.
    pub fn stream_db(&self) -> Option<u64> {
        self.stream_db
    }

    /// Returns whether the input ends here. Call this after the last entry of a file or the value
    /// of a payload.
    ///
    /// # Errors
    /// Returns the source's error, or fails if a payload contains damage after its value.
    pub fn is_at_end(&mut self) -> Result<bool, S> {
        // KeyDB ends its payloads with an information field for the version of the value.
        if !self.is_over {
            self.fields()?;
        }
        Ok(self.input.peek()?.is_none())
    }

    /// Returns the input that follows the last entry.
    pub(super) fn into_input(self) -> RdbInput<S> {
        self.input
    }

    /// Reads the next entry and skips unread elements of the previous value. Returns `None` at the
    /// end of the file, once the checksum has been verified if there is one.
    pub fn next_entry(&mut self) -> Result<Option<Entry>, S> {
        while self.next_element()?.is_some() {}
        while !self.is_over {
            let offset = self.input.offset();
            let code = self.input.byte()?;
            if let Some(of) = type_of(self.dialect, code) {
                return self.key(of).map(Some);
            }
            if let Some(entry) = self.opcode(code, offset)? {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// Reads the next element of the last key's value. Returns `None` after the last element, and
    /// for values of unsupported types, which are skipped.
    pub fn next_element(&mut self) -> Result<Option<Element<'_>>, S> {
        self.value.next(&mut self.input)
    }

    fn key(&mut self, of: Type) -> Result<Entry, S> {
        let mut name = Vec::new();
        self.input.text(&mut name)?;
        let kind = self.value(of)?;
        Ok(Entry::Key(Key { name, kind, deadline_ms: self.deadline_ms.take() }))
    }

    /// Prepares [`Reader::next_element`] to read a value of this type.
    fn value(&mut self, of: Type) -> Result<Kind, S> {
        let (kind, encoding) = match of {
            Type::Value(kind, encoding) => (kind, encoding),
            Type::Module => {
                let name = ModuleName::of(self.input.length()?);
                (Kind::Module(name), Encoding::Skipped(SkippedValue::Module))
            }
        };
        self.value.begin(encoding);
        Ok(kind)
    }

    /// Reads the data of an opcode. Returns `None` if it only describes the file or the next key.
    fn opcode(&mut self, opcode: u8, offset: u64) -> Result<Option<Entry>, S> {
        let input = &mut self.input;
        match (opcode, self.dialect) {
            // Redis Enterprise: how recently the next key was used (107), and a slot (121).
            (107 | 121, Dialect::Redis(_)) => input.skip_lengths(1)?,
            // The next key is exempt from eviction.
            (241, Dialect::Redis(_)) => {}
            // Field names that several hashes share.
            (242, Dialect::Redis(_)) => self.value.templates.add(input)?,
            // Module data that is attached to the next key.
            (243, Dialect::Redis(_)) => input.skip_each(|class| {
                class.skip(4)?;
                class.skip_module()
            })?,
            // Slots that were being imported.
            (243, Dialect::Valkey(_)) => {
                input.skip_text()?;
                input.skip_each(|slots| slots.skip_lengths(2))?;
            }
            // A cluster slot, its number of keys and how many of these expire.
            (244, _) => input.skip_lengths(3)?,
            (FUNCTION2, _) => {
                let mut code = Vec::new();
                input.text(&mut code)?;
                return Ok(Some(Entry::Library(code)));
            }
            (247, _) => {
                let name = ModuleName::of(input.length()?);
                // The data begins with a number that says whether to load it before or after the
                // keys. It is encoded like the rest of the data, so both are skipped together.
                input.skip_module()?;
                return Ok(Some(Entry::ModuleData(name)));
            }
            // Idle time and access frequency.
            (248, _) => input.skip_lengths(1)?,
            (249, _) => input.skip(1)?,
            (FIELD, _) => return self.field(),
            // The number of keys in the database and how many of these expire.
            (251, _) => input.skip_lengths(2)?,
            (252, _) => self.deadline_ms = Some(i64::from_le_bytes(input.array()?)),
            (253, _) => {
                let seconds = i32::from_le_bytes(input.array()?);
                self.deadline_ms = Some(i64::from(seconds) * 1_000);
            }
            (254, _) => return Ok(Some(Entry::Database(input.length()?))),
            (255, _) => self.end()?,
            (6, _) => return Err(Damage { offset, problem: Problem::OldModule }.into()),
            _ => return Err(Damage { offset, problem: Problem::Opcode(opcode) }.into()),
        }
        Ok(None)
    }

    /// Reads a sequence of information fields.
    fn fields(&mut self) -> Result<(), S> {
        while self.input.peek()? == Some(FIELD) {
            self.input.skip(1)?;
            self.field()?;
        }
        Ok(())
    }

    /// Reads an information field, which describes how the file was written. KeyDB and Headcount
    /// also store data as such fields.
    fn field(&mut self) -> Result<Option<Entry>, S> {
        let offset = self.input.offset();
        let (mut name, mut value) = (Vec::new(), Vec::new());
        self.input.text(&mut name)?;
        self.input.text(&mut value)?;
        match name.as_slice() {
            b"aof-preamble" | b"aof-base" => self.begins_log |= value != b"0",
            b"repl-stream-db" => self.stream_db = parse_u64(&value),
            MEMBER_NAME | LIMIT_NAME => self.member = value,
            LIMIT_DEADLINE => self.deadline_ms = parse_i64(&value),
            LIMIT_PAYLOAD => {
                let name = std::mem::take(&mut self.member);
                let key = Key { name, kind: Kind::Limit, deadline_ms: self.deadline_ms.take() };
                return Ok(Some(Entry::Limit { key, payload: value }));
            }
            MEMBER_DEADLINE => {
                let deadline_ms = parse_i64(&value);
                let deadline_ms =
                    deadline_ms.ok_or(Damage { offset, problem: Problem::MemberDeadline })?;
                let member = std::mem::take(&mut self.member);
                return Ok(Some(Entry::MemberDeadline { member, deadline_ms }));
            }
            _ => {}
        }
        Ok(None)
    }

    fn end(&mut self) -> Result<(), S> {
        self.is_over = true;
        if matches!(self.dialect, Dialect::Redis(..CHECKED_VERSION)) {
            return Ok(());
        }
        let computed = self.input.checksum();
        let offset = self.input.offset();
        let stored = u64::from_le_bytes(self.input.array()?);
        // Files that were written with `rdbchecksum no` have a checksum of 0.
        if stored != 0 && stored != computed {
            return Err(Damage { offset, problem: Problem::Checksum { stored, computed } }.into());
        }
        Ok(())
    }
}

/// Reads the signature and the version of a file.
fn dialect<S: ByteSource>(input: &mut RdbInput<S>) -> Result<Dialect, S> {
    let damage = |problem| Damage { offset: 0, problem };
    let magic: [u8; 9] = input.array()?;
    let number = |digits: &[u8]| {
        let is_number = digits.iter().all(u8::is_ascii_digit);
        let text = std::str::from_utf8(digits).ok().filter(|_| is_number);
        text.and_then(|text| text.parse().ok())
    };
    if magic.starts_with(b"VCS") {
        return Err(damage(Problem::CompressedWhole).into());
    }
    let (dialect, version) = if let Some(digits) = magic.strip_prefix(b"VALKEY") {
        (Dialect::Valkey as fn(u32) -> Dialect, number(digits))
    } else {
        let digits = magic.strip_prefix(b"REDIS").ok_or(damage(Problem::NotRdb))?;
        (Dialect::Redis as fn(u32) -> Dialect, number(digits))
    };
    let dialect = dialect(version.ok_or(damage(Problem::NotRdb))?);
    match dialect.is_read() {
        true => Ok(dialect),
        false => Err(damage(Problem::Version(dialect)).into()),
    }
}

impl Dialect {
    /// Returns whether this version is supported.
    fn is_read(self) -> bool {
        match self {
            Dialect::Redis(version) => REDIS_VERSIONS.contains(&version),
            Dialect::Valkey(version) => VALKEY_VERSIONS.contains(&version),
        }
    }

    /// Determines the dialect of a payload, which states only a version. The versions of Redis and
    /// Valkey do not overlap.
    pub(crate) fn of_payload(version: u16) -> Option<Dialect> {
        let version = u32::from(version);
        [Dialect::Redis(version), Dialect::Valkey(version)].into_iter().find(|it| it.is_read())
    }
}
