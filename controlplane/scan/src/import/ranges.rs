//! Turns the events and the listed versions of an OSV record into ranges.

use super::record::{self, Item};
use crate::{
    advisories::range::{End, Range},
    release::Format,
    version,
};

/// In OSV this is before every version, even `0~rc1`.
const BEGINNING: &str = "0";

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Introduced,
    Fixed,
    LastAffected,
}

pub(super) fn of(item: &Item, format: Format) -> Vec<Range> {
    let of_versions = item
        .ranges
        .iter()
        .filter(|range| range.r#type.as_deref() != Some("GIT"));
    let mut ranges: Vec<_> = of_versions
        .flat_map(|range| from_events(range, format))
        .collect();
    // Most listed versions only spell out a range, and they are the bulk of the data.
    let others: Vec<_> = item
        .versions
        .iter()
        .filter(|listed| {
            !ranges
                .iter()
                .any(|range| range.contains(|bound| version::compare(format, listed, bound)))
        })
        .map(|listed| Range {
            introduced: Some(listed.clone()),
            end: End::LastAffected(listed.clone()),
        })
        .collect();
    ranges.extend(others);
    ranges
}

fn from_events(range: &record::Range, format: Format) -> Vec<Range> {
    let mut events: Vec<_> = range
        .events
        .iter()
        .flat_map(|event| {
            [
                (Kind::Introduced, &event.introduced),
                (Kind::Fixed, &event.fixed),
                (Kind::LastAffected, &event.last_affected),
            ]
        })
        .filter_map(|(kind, version)| {
            Some((
                kind,
                version.as_deref().filter(|version| !version.is_empty())?,
            ))
        })
        .collect();
    if !events.is_empty() && events.iter().all(|&(kind, _)| kind != Kind::Introduced) {
        events.insert(0, (Kind::Introduced, BEGINNING));
    }
    events.sort_by(|&(_, left), &(_, right)| {
        (left != BEGINNING)
            .cmp(&(right != BEGINNING))
            .then_with(|| version::compare(format, left, right))
    });

    let range = |first: &str, end| Range {
        introduced: (first != BEGINNING).then(|| first.to_owned()),
        end,
    };
    let mut ranges = Vec::new();
    let mut open = None;
    for (kind, version) in events {
        match (kind, open.take()) {
            (Kind::Introduced, first) => open = first.or(Some(version)),
            // Debian and Alpine say "fixed in 0" of a package that was never affected.
            (Kind::Fixed, Some(first)) if first == version => {}
            (Kind::Fixed, Some(first)) => ranges.push(range(first, End::Fixed(version.to_owned()))),
            (Kind::LastAffected, Some(first)) => {
                ranges.push(range(first, End::LastAffected(version.to_owned())));
            }
            (Kind::Fixed | Kind::LastAffected, None) => {}
        }
    }
    ranges.extend(open.map(|first| range(first, End::Open)));
    ranges
}
