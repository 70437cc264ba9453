//! Matches installed packages against advisories.
//!
//! Debian, Ubuntu and Alpine name source packages. Records about RPMs name binary or source packages,
//! so an RPM is looked up by its own name, and by its source's in the records that lack its own.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{Advisory, Affected, Content};
use crate::{
    Finding, Package,
    release::Format,
    version::{self, without_epoch},
};

/// A name and version under which a package is looked up.
#[derive(Clone, Copy)]
struct Subject<'a> {
    name: &'a str,
    version: &'a str,
    stream: Option<&'a str>,
    /// The epoch of a source RPM is not recorded, and may differ from that of its binaries.
    epoch_is_known: bool,
}

pub(super) fn findings(content: &Content, packages: &[Package]) -> Vec<Finding> {
    let format = content.release.format;
    let mut sources = BTreeSet::new();
    let distinct = packages.iter().filter(|package| {
        format == Format::Rpm || sources.insert((&package.source, &package.source_version))
    });
    // Report only the oldest installed version of a package, so findings cannot outnumber advisory entries.
    let mut found = BTreeMap::<_, Finding>::new();
    for finding in distinct.flat_map(|package| of_package(content, package)) {
        let key = (finding.name.clone(), finding.package.clone());
        let is_older = |other: &Finding| {
            version::compare(
                format,
                without_epoch(&finding.version),
                without_epoch(&other.version),
            )
            .is_lt()
        };
        if found.get(&key).is_none_or(is_older) {
            found.insert(key, finding);
        }
    }
    let mut findings: Vec<_> = found.into_values().collect();
    findings.sort_by_key(|finding| Reverse(finding.severity));
    findings
}

fn of_package(content: &Content, package: &Package) -> Vec<Finding> {
    let format = content.release.format;
    let source = Subject {
        name: &package.source,
        version: &package.source_version,
        stream: package.stream.as_deref(),
        epoch_is_known: format != Format::Rpm,
    };
    let binary = Subject {
        name: &package.name,
        version: &package.version,
        epoch_is_known: true,
        ..source
    };
    let mut candidates = Vec::new();
    if format == Format::Rpm {
        candidates.extend(about(content, binary));
    }
    let named: BTreeSet<_> = candidates
        .iter()
        .map(|candidate| &candidate.advisory.id)
        .collect();
    candidates
        .extend(about(content, source).filter(|candidate| !named.contains(&candidate.advisory.id)));

    // A DSA or USN duplicates the records of its CVEs, but lacks their ratings.
    let known: BTreeSet<_> = candidates
        .iter()
        .filter_map(|candidate| own_cve(candidate.advisory))
        .collect();
    let mut matches: Vec<_> = candidates
        .iter()
        .filter_map(|candidate| Some((candidate.advisory, candidate.finding(format)?)))
        .collect();
    let reported: BTreeSet<_> = matches
        .iter()
        .filter_map(|(advisory, _)| own_cve(advisory))
        .collect();
    matches.retain(|(advisory, _)| {
        let cves = &advisory.cves;
        let repeats = cves.iter().all(|cve| known.contains(cve))
            && cves.iter().any(|cve| reported.contains(cve));
        own_cve(advisory).is_some() || !repeats
    });
    // Of several records about one CVE, the first is reported.
    matches.sort_by_key(|&(advisory, ref finding)| {
        Reverse((finding.severity, finding.fixed_in.is_some(), &advisory.id))
    });
    matches.into_iter().map(|(_, finding)| finding).collect()
}

/// Returns the CVE that a record is named after, as in `DEBIAN-CVE-2024-1234`.
fn own_cve(advisory: &Advisory) -> Option<&String> {
    advisory
        .cves
        .first()
        .filter(|cve| advisory.id.ends_with(*cve))
}

fn about<'a>(content: &'a Content, subject: Subject<'a>) -> impl Iterator<Item = Candidate<'a>> {
    let first = content
        .affected
        .partition_point(|(affected, _)| affected.package.as_str() < subject.name);
    let named = content
        .affected
        .iter()
        .skip(first)
        .take_while(move |(affected, _)| affected.package == subject.name);
    named.flat_map(move |(affected, indexes)| {
        let advisories = indexes
            .iter()
            .filter_map(|&index| content.advisories.get(index));
        advisories.map(move |advisory| Candidate {
            subject,
            advisory,
            affected,
        })
    })
}

/// An advisory that names an installed package, before versions are compared.
struct Candidate<'a> {
    subject: Subject<'a>,
    advisory: &'a Advisory,
    affected: &'a Affected,
}

impl Candidate<'_> {
    fn finding(&self, format: Format) -> Option<Finding> {
        let Self {
            subject,
            advisory,
            affected,
        } = *self;
        let compare_to = |bound: &str| {
            let bound = if subject.epoch_is_known {
                bound
            } else {
                without_epoch(bound)
            };
            version::compare(format, subject.version, bound)
        };
        let range = affected
            .ranges
            .iter()
            .filter(|range| {
                format != Format::Rpm
                    || range
                        .fixed()
                        .is_none_or(|fixed| is_same_stream(subject, fixed))
            })
            .filter(|range| range.contains(compare_to))
            .min_by_key(|range| range.fixed().is_none())?;
        Some(Finding {
            id: advisory.id.clone(),
            name: match &advisory.cves[..] {
                [cve] => cve.clone(),
                _ => advisory.id.clone(),
            },
            summary: advisory.summary.to_string(),
            severity: affected.severity,
            package: subject.name.to_owned(),
            version: subject.version.to_owned(),
            fixed_in: range
                .fixed()
                .map(|fixed| fixed.strip_prefix("0:").unwrap_or(fixed).to_owned()),
        })
    }
}

/// A fix in the module `nodejs:20` does not apply to `nodejs:18`. OSV does not name streams, so they are inferred from
/// versions. If that is inconclusive, the fix applies, because a false positive is better than a missed finding.
fn is_same_stream(subject: Subject, fixed: &str) -> bool {
    let begins_with = |version, stream| {
        without_epoch(version)
            .strip_prefix(stream)
            .is_some_and(|rest| rest.starts_with(['.', '-']))
    };
    subject.version.contains(".module") == fixed.contains(".module")
        && subject.stream.is_none_or(|stream| {
            !begins_with(subject.version, stream) || begins_with(fixed, stream)
        })
}
