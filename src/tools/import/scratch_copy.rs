//! Copies the keys of a scratch server to the target server.

use super::error::ImportError;
use super::key_writer::Writer;
use crate::remote::Local;
use crate::remote::{KeyPage, Page, Pages, RemoteError, call, libraries, scan, texts, unexpected};
use headcount_base::number::parse_i64;
use headcount_client::Reply;
use headcount_node::clock::unix_ms;
use headcount_rdb::{Element, Key, Kind};
use headcount_store::{KeyRef, Value, stream_elements};

/// Number of elements that are read from a key at once.
const PAGE: usize = 1_000;

/// A transfer of all data from one server to another.
pub struct Transfer<'a, 'l> {
    pub from: &'a mut Local,
    pub writer: &'a mut Writer<'l>,
}

impl Transfer<'_, '_> {
    pub fn run(&mut self) -> Result<(), ImportError> {
        for code in libraries(self.from)? {
            self.writer.library(&code)?;
        }
        let (mut pages, mut selected) = (Pages::of(self.from)?, None);
        while let Some(KeyPage { db, names }) = pages.next(self.from)? {
            let is_there = match selected {
                Some((known, is_there)) if known == db => is_there,
                _ => self.writer.select(db)?,
            };
            selected = Some((db, is_there));
            for name in names {
                if self.writer.takes(&name) {
                    self.key(name, is_there)?;
                }
            }
        }
        self.writer.finish()
    }

    fn key(&mut self, name: Vec<u8>, is_there: bool) -> Result<(), ImportError> {
        let deadline_ms = self.integer(&[b"PEXPIRETIME", &name])?;
        let deadline_ms = Some(deadline_ms).filter(|deadline_ms| *deadline_ms >= 0);
        let summary = self.writer.summary();
        if deadline_ms.is_some_and(|deadline_ms| deadline_ms <= unix_ms().cast_signed()) {
            summary.expired += 1;
            return Ok(());
        }
        if !is_there {
            summary.refuse(&name, "the server has no such database");
            return Ok(());
        }
        let kind = match self.ask(&[b"TYPE", &name])? {
            Reply::Simple(of) if of == b"string" => Kind::String,
            Reply::Simple(of) if of == b"set" => Kind::Set,
            Reply::Simple(of) if of == b"zset" => Kind::SortedSet,
            Reply::Simple(of) if of == b"hash" => Kind::Hash,
            Reply::Simple(of) if of == b"list" => Kind::List,
            Reply::Simple(of) if of == b"stream" => Kind::Stream,
            other => return Err(unexpected(&other).into()),
        };
        let key = Key { name, kind, deadline_ms };
        self.writer.begin();
        match kind {
            Kind::String => self.text(&key)?,
            Kind::List | Kind::SortedSet => self.by_rank(&key)?,
            Kind::Stream => self.stream(&key)?,
            _ => self.by_cursor(&key)?,
        }
        self.writer.end(&key)?;
        if kind != Kind::String {
            // Deleting a collection once it has been copied keeps it from taking memory twice.
            self.ask(&[b"DEL", &key.name])?;
        }
        Ok(())
    }

    fn text(&mut self, key: &Key) -> Result<(), ImportError> {
        match self.ask(&[b"GETDEL", &key.name])? {
            Reply::Bulk(text) => self.writer.element(key, Element::Text(&text)),
            other => Err(unexpected(&other).into()),
        }
    }

    fn stream(&mut self, key: &Key) -> Result<(), ImportError> {
        let of = KeyRef::new(self.from.db(), &key.name);
        let Some((Value::Stream(parts), _)) = self.from.open(of).value(of) else { return Ok(()) };
        stream_elements(&parts).try_for_each(|it| self.writer.element(key, Element::Stream(it)))
    }

    /// Copies the elements of a list or sorted set by their rank.
    fn by_rank(&mut self, key: &Key) -> Result<(), ImportError> {
        for first in (0..).step_by(PAGE) {
            let (from, to) = (first.to_string(), (first + PAGE - 1).to_string());
            let (from, to) = (from.as_bytes(), to.as_bytes());
            let reply = match key.kind {
                Kind::List => self.ask(&[b"LRANGE", &key.name, from, to])?,
                _ => self.ask(&[b"ZRANGE", &key.name, from, to, b"WITHSCORES"])?,
            };
            let Reply::Array(found) = reply else { return Err(unexpected(&reply).into()) };
            let found = texts(found);
            if found.is_empty() {
                break;
            }
            if key.kind == Kind::List {
                for member in &found {
                    self.writer.element(key, Element::Member { member, deadline_ms: None })?;
                }
                continue;
            }
            for pair in found.chunks_exact(2) {
                if let [member, score] = pair {
                    let score = std::str::from_utf8(score).ok().and_then(|text| text.parse().ok());
                    let score = score.unwrap_or_default();
                    self.writer.element(key, Element::Scored { member, score })?;
                }
            }
        }
        Ok(())
    }

    /// Copies the elements of a set or hash, with their deadlines.
    fn by_cursor(&mut self, key: &Key) -> Result<(), ImportError> {
        let command: &[u8] = if key.kind == Kind::Set { b"SSCAN" } else { b"HSCAN" };
        let (mut cursor, count) = (b"0".to_vec(), PAGE.to_string());
        loop {
            let page = self.scan(&[command, &key.name, &cursor, b"COUNT", count.as_bytes()])?;
            if key.kind == Kind::Set {
                for member in &page.found {
                    let left_ms = self.integer(&[b"PTTL", &key.name, member])?;
                    let deadline_ms = Local::deadline_ms(left_ms);
                    self.writer.element(key, Element::Member { member, deadline_ms })?;
                }
            } else {
                self.fields(key, &page.found)?;
            }
            cursor = page.cursor;
            if cursor == b"0" {
                return Ok(());
            }
        }
    }

    /// Copies fields. `found` alternates between names and values.
    fn fields(&mut self, key: &Key, found: &[Vec<u8>]) -> Result<(), ImportError> {
        let count = (found.len() / 2).to_string();
        let mut command: Vec<&[u8]> = vec![b"HPEXPIRETIME", &key.name, b"FIELDS", count.as_bytes()];
        command.extend(found.iter().step_by(2).map(Vec::as_slice));
        let Reply::Array(deadlines) = self.ask(&command)? else { return Ok(()) };
        for (pair, deadline) in found.chunks_exact(2).zip(deadlines) {
            let deadline_ms = match deadline {
                Reply::Integer(deadline_ms @ 0..) => Some(deadline_ms),
                _ => None,
            };
            if let [name, value] = pair {
                self.writer.element(key, Element::Field { name, value, deadline_ms })?;
            }
        }
        Ok(())
    }

    fn ask(&mut self, command: &[&[u8]]) -> Result<Reply, RemoteError> {
        call(self.from, command)
    }

    fn scan(&mut self, command: &[&[u8]]) -> Result<Page, RemoteError> {
        scan(self.from, command)
    }

    fn integer(&mut self, command: &[&[u8]]) -> Result<i64, RemoteError> {
        match self.ask(command)? {
            Reply::Integer(number) => Ok(number),
            Reply::Bulk(digits) => Ok(parse_i64(&digits).unwrap_or(-1)),
            other => Err(unexpected(&other)),
        }
    }
}
