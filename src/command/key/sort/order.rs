//! Sorts the elements of SORT.

use super::lookup::lookup;
use crate::shared::sort_options::{By, SortOptions};
use crate::{Call, CommandError};
use headcount_base::double::parse_f64;
use std::cmp::Ordering;

/// The sort key of an element.
#[derive(Clone, Debug, PartialEq)]
enum Weight {
    /// A string for ALPHA, or `None` if the key that BY refers to does not exist.
    Text(Option<Vec<u8>>),
    Number(f64),
}

const NOT_NUMBERS: CommandError =
    CommandError::fixed("ERR One or more scores can't be converted into double");

pub(crate) fn sorted(
    call: &mut Call<'_, '_>,
    elements: Vec<Vec<u8>>,
    options: &SortOptions<'_>,
) -> Result<Vec<Vec<u8>>, CommandError> {
    let mut weighed = Vec::with_capacity(elements.len());
    for element in elements {
        weighed.push((weight(call, &element, options)?, element));
    }
    weighed.sort_by(|left, right| {
        let order = compare(left, right);
        if options.descending { order.reverse() } else { order }
    });
    Ok(weighed.into_iter().map(|(_, element)| element).collect())
}

fn weight(
    call: &mut Call<'_, '_>,
    element: &[u8],
    options: &SortOptions<'_>,
) -> Result<Weight, CommandError> {
    let found = match options.by {
        By::Pattern(pattern) => lookup(call.keys, call.session.db, pattern, element)?,
        By::Element | By::Nothing => Some(element.to_vec()),
    };
    match (options.alpha, found) {
        (true, found) => Ok(Weight::Text(found)),
        // A missing sort key counts as 0.
        (false, None) => Ok(Weight::Number(0.0)),
        (false, Some(text)) => number(&text).map(Weight::Number).ok_or(NOT_NUMBERS),
    }
}

/// Parses a number like C's `strtod`: leading blanks are skipped, a zero byte ends it, and an empty
/// string is 0.
fn number(text: &[u8]) -> Option<f64> {
    let text = text.split(|byte| *byte == 0).next().unwrap_or_default().trim_ascii_start();
    if text.is_empty() { Some(0.0) } else { parse_f64(text) }
}

/// Compares two elements. Equal numbers are ordered by the elements themselves; equal strings keep
/// their order.
fn compare(left: &(Weight, Vec<u8>), right: &(Weight, Vec<u8>)) -> Ordering {
    match (&left.0, &right.0) {
        (Weight::Number(low), Weight::Number(high)) => {
            low.partial_cmp(high).unwrap_or(Ordering::Equal).then_with(|| left.1.cmp(&right.1))
        }
        (Weight::Text(low), Weight::Text(high)) => low.cmp(high),
        _ => Ordering::Equal,
    }
}
