//! Text layouts shared by all views: tables and lists of named fields.
//!
//! Each value is escaped to one line, so that it cannot forge a row.

use std::time::{Duration, UNIX_EPOCH};

use bytesize::ByteSize;
use comfy_table::Table;
use comfy_table::presets::NOTHING;
use roadstead_project::arn::last_part;

use super::terminal::plain;
use crate::output::terminal;

/// Placeholder for a missing value.
pub const ABSENT: &str = "-";

/// Formats a table with two spaces between columns.
pub fn grid<const COLUMNS: usize>(
    headings: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> String {
    table(&headings, rows.into_iter().map(Vec::from))
}

/// Builds a table with one row for each item, so that each heading is written beside the source of its cells.
#[derive(Debug)]
#[must_use]
pub struct Columns<'a, T> {
    items: &'a [T],
    headings: Vec<&'a str>,
    rows: Vec<Vec<String>>,
}

impl<'a, T> Columns<'a, T> {
    pub fn new(items: &'a [T]) -> Self {
        Self {
            items,
            headings: Vec::new(),
            rows: vec![Vec::new(); items.len()],
        }
    }

    pub fn column(mut self, heading: &'a str, cell: impl Fn(&T) -> String) -> Self {
        self.headings.push(heading);
        for (row, item) in self.rows.iter_mut().zip(self.items) {
            row.push(cell(item));
        }
        self
    }

    pub fn render(self) -> String {
        table(&self.headings, self.rows)
    }
}

/// Like [`grid`], for a column count that is only known at run time.
pub fn table(headings: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    let headings = Vec::from_iter(headings.iter().copied().map(plain));
    table.load_style(NOTHING).set_header(headings);
    for row in rows {
        table.add_row(Vec::from_iter(row.iter().map(|cell| plain(cell))));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.trim_fmt()
}

/// Returns one `Name:  value` line for each field, values aligned.
pub fn fields<'a>(fields: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let fields: Vec<_> = fields.into_iter().collect();
    let widest = fields.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let lines = fields.iter().map(|(name, value)| {
        let label = format!("{name}:");
        plain(&format!("{label:<width$}{value}", width = widest + 3))
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the string, or a dash if it is missing.
pub fn text(value: Option<&String>) -> String {
    value.map_or_else(|| ABSENT.to_owned(), Clone::clone)
}

/// Formats the number, or a dash if it is missing.
pub fn number<N: ToString>(value: Option<N>) -> String {
    value.map_or_else(|| ABSENT.to_owned(), |number| number.to_string())
}

pub fn yes_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}

/// Formats a comma-separated list, or a dash if it is empty.
pub fn joined(values: &[String]) -> String {
    if values.is_empty() {
        ABSENT.to_owned()
    } else {
        values.join(", ")
    }
}

/// Returns the name or ID at the end of an ARN.
pub fn short(arn: Option<&String>) -> String {
    last_part(&text(arn)).to_owned()
}

/// Formats a Unix timestamp in seconds as RFC 3339 in UTC.
pub fn time(seconds: Option<f64>) -> String {
    seconds
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
        .and_then(|since| UNIX_EPOCH.checked_add(since))
        .map_or_else(
            || ABSENT.to_owned(),
            |time| humantime::format_rfc3339_seconds(time).to_string(),
        )
}

pub const MAX_LISTED: usize = 20;

/// Returns the first names, each on a new indented line, and counts the rest.
pub fn name_list(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter().fuse();
    let mut text = String::new();
    for name in names.by_ref().take(MAX_LISTED) {
        text += "\n  ";
        text += &terminal::plain(name.as_ref());
    }
    match names.count() {
        0 => text,
        rest => format!("{text}\n  and {rest} more"),
    }
}

/// Abbreviates a digest to `sha256:` and its first twelve hex digits.
pub fn short_digest(digest: &str) -> String {
    format!("{digest:.19}")
}

/// Formats a number of bytes, such as `1.5 MiB`.
pub fn size(bytes: u64) -> String {
    ByteSize(bytes).to_string()
}

/// Formats bytes per second, or a dash if the rate is missing.
#[expect(
    clippy::cast_possible_truncation,
    reason = "a fraction of a byte is not shown"
)]
pub fn byte_rate(bytes: Option<f64>) -> String {
    number(bytes.map(|bytes| size(bytes as u64)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_forge_a_row_or_break_the_alignment() {
        let value = "a\r\nb\u{1b}[2J\u{202e}".to_owned();
        let escaped = r"a\r\nb\u{1b}[2J\u{202e}";
        let width = escaped.len();
        assert_eq!(
            grid(["A", "B"], [[value.clone(), "c".to_owned()]]),
            format!("{:<width$}  B\n{escaped}  c", "A")
        );
        assert_eq!(fields([("A", value)]), format!("A:  {escaped}"));
    }
}
