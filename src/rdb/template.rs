//! Hashes that share their field names (Redis 8.10). A file stores the names once, as a numbered
//! template, and each hash stores only its values.

use super::error::{Damage, Problem};
use super::input::{ByteSource, RdbInput, Result};
use super::packed::{PackedFormat, PackedValue};
use super::value::{TemplateForm, packed};
use headcount_base::number::parse_u64;
use std::collections::HashMap;
use std::sync::Arc;

type Names = Arc<[Vec<u8>]>;

/// The templates of a file by their numbers.
#[derive(Debug, Default)]
pub(crate) struct Templates(HashMap<u64, Names>);

#[derive(Debug)]
pub(crate) struct Templated {
    names: Names,
    /// Number of values read so far.
    read: usize,
    /// The packed values and their position in the file, or `None` if the values are stored one by
    /// one.
    packed: Option<(PackedValue, u64)>,
}

impl Templates {
    pub(crate) fn add<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<(), S> {
        let (number, names) = (input.length()?, names(input)?);
        self.0.insert(number, names);
        Ok(())
    }

    pub(crate) fn open<S: ByteSource>(
        &self,
        form: TemplateForm,
        input: &mut RdbInput<S>,
    ) -> Result<Templated, S> {
        let inline = if form.is_inline { Some(inline_names(input)?) } else { None };
        let offset = input.offset();
        let (number, packed) = if form.is_packed {
            let (mut items, _) = packed(&mut Vec::new(), PackedFormat::Listpack, input)?;
            let mut digits = Vec::new();
            items.next(&mut digits).map_err(|problem| Damage { offset, problem })?;
            (parse_u64(&digits), Some((items, offset)))
        } else if form.is_inline {
            (None, None)
        } else {
            (Some(input.length()?), None)
        };
        let of_file = || number.and_then(|number| self.0.get(&number).cloned());
        let names = inline.or_else(of_file).ok_or(Damage { offset, problem: Problem::Template })?;
        Ok(Templated { names, read: 0, packed })
    }
}

impl Templated {
    /// Reads the next value into `value` and returns the name of its field. Returns `None` after
    /// the last value.
    pub(crate) fn next<S: ByteSource>(
        &mut self,
        value: &mut Vec<u8>,
        input: &mut RdbInput<S>,
    ) -> Result<Option<&[u8]>, S> {
        let name = self.names.get(self.read);
        self.read += 1;
        if let Some((items, offset)) = &mut self.packed {
            let damage = |problem| Damage { offset: *offset, problem };
            if items.next(value).map_err(damage)? != name.is_some() {
                return Err(damage(Problem::Odd("template")).into());
            }
            if name.is_none() {
                self.packed = None;
            }
        } else if name.is_some() {
            input.text(value)?;
        }
        Ok(name.map(Vec::as_slice))
    }
}

/// Reads field names that are stored with the hash itself, in one of two forms.
fn inline_names<S: ByteSource>(input: &mut RdbInput<S>) -> Result<Names, S> {
    const PACKED: u64 = 0;
    const LISTED: u64 = 1;
    let offset = input.offset();
    match input.length()? {
        PACKED => {
            let (mut items, offset) = packed(&mut Vec::new(), PackedFormat::Listpack, input)?;
            let (mut names, mut name) = (Vec::new(), Vec::new());
            while items.next(&mut name).map_err(|problem| Damage { offset, problem })? {
                names.push(name.clone());
            }
            Ok(names.into())
        }
        LISTED => names(input),
        _ => Err(Damage { offset, problem: Problem::Template }.into()),
    }
}

fn names<S: ByteSource>(input: &mut RdbInput<S>) -> Result<Names, S> {
    let mut names = Vec::new();
    for _ in 0..input.length()? {
        let mut name = Vec::new();
        input.text(&mut name)?;
        names.push(name);
    }
    Ok(names.into())
}
