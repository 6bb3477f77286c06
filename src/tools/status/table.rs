//! Tables whose columns are as wide as their longest text.

use super::style::{Style, Tone};

/// The alignment of a cell within its column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Align {
    Left,
    Right,
}

/// The text in one row and column.
#[derive(Clone)]
pub(crate) struct TableCell {
    pub(crate) tone: Tone,
    pub(crate) text: String,
}

impl TableCell {
    pub(crate) fn new(tone: Tone, text: impl Into<String>) -> TableCell {
        TableCell { tone, text: text.into() }
    }

    pub(crate) fn plain(text: impl Into<String>) -> TableCell {
        TableCell::new(Tone::Plain, text)
    }
}

/// Formats rows below the titles of their columns. A column without any text is left out.
pub(crate) fn draw<const N: usize>(
    columns: [(&str, Align); N],
    rows: &[[TableCell; N]],
    style: Style,
) -> String {
    let length = |cell: &TableCell| cell.text.chars().count();
    let head = columns.map(|(title, _)| TableCell::new(Tone::Soft, title));
    let widths: [Option<usize>; N] = std::array::from_fn(|at| {
        let longest = rows.iter().map(|row| length(&row[at])).max();
        longest.filter(|longest| *longest > 0).map(|longest| longest.max(length(&head[at])))
    });
    let line = |row: &[TableCell; N]| {
        let cells =
            row.iter().zip(columns).zip(widths).filter_map(|((cell, (_, align)), width)| {
                let (text, gap) =
                    (style.paint(cell.tone, &cell.text), " ".repeat(width? - length(cell)));
                Some(if align == Align::Left { text + &gap } else { gap + &text })
            });
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    std::iter::once(&head).chain(rows).map(line).collect()
}
