//! Orders versions as each package manager does.
//!
//! Each order is total, also over texts that are not valid versions, so sorting by it cannot panic.

mod apk;
mod dpkg;
mod rpm;

use std::cmp::Ordering;

use crate::release::Format;

pub(crate) fn compare(format: Format, left: &str, right: &str) -> Ordering {
    let compare_part = match format {
        Format::Apk => return apk::compare(left, right),
        Format::Dpkg => dpkg::compare,
        Format::Rpm => rpm::compare,
    };
    let (left, right) = (parts(left), parts(right));
    left.0
        .cmp(&right.0)
        .then_with(|| compare_part(left.1, right.1))
        .then_with(|| compare_part(left.2, right.2))
}

pub(crate) fn without_epoch(version: &str) -> &str {
    version.split_once(':').map_or(version, |(_, rest)| rest)
}

/// Splits `epoch:upstream-revision`.
fn parts(version: &str) -> (Number<'_>, &str, &str) {
    let (mut epoch, rest) = version.split_once(':').unwrap_or(("", version));
    let (upstream, revision) = rest.rsplit_once('-').unwrap_or((rest, ""));
    (Number::take(&mut epoch), upstream, revision)
}

/// An arbitrarily large number, stored as its count of significant digits and the digits themselves.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Number<'a>(usize, &'a str);

impl<'a> Number<'a> {
    fn take(text: &mut &'a str) -> Self {
        let digits = take(text, |c| c.is_ascii_digit()).trim_start_matches('0');
        Self(digits.len(), digits)
    }
}

/// Removes and returns the leading characters of `text` that match `wanted`.
fn take<'a>(text: &mut &'a str, wanted: impl Fn(char) -> bool) -> &'a str {
    let (taken, rest) = text.split_at(text.find(|c| !wanted(c)).unwrap_or(text.len()));
    *text = rest;
    taken
}

/// Strips `prefix` from `text`, and returns whether it was present.
fn skip(text: &mut &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).map(|rest| *text = rest).is_some()
}
