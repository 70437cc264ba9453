//! Decides the severity of a vulnerability in a package.
//!
//! The distribution's own rating comes before CVSS, because it considers how the package is built.

use super::{
    cvss,
    record::{Item, List, Record, Score, Specific},
};
use crate::Severity;

pub(super) fn severity(record: &Record, item: &Item) -> Severity {
    let of_item = || {
        let of_cves = item
            .fixed_cves()
            .filter_map(|cve| cve["severity"].as_array())
            .flatten();
        scores(&item.severity).chain(of_cves.filter_map(|score| score["score"].as_str()))
    };
    let specific = item
        .ecosystem_specific
        .iter()
        .chain(&item.database_specific);
    // AlmaLinux and Rocky Linux begin the summary with their rating; Red Hat links to it.
    let title = record
        .summary
        .iter()
        .filter_map(|summary| Some(summary.split_once(':')?.0));
    let links = record.references.iter().filter_map(|link| {
        Some(
            link.url
                .as_ref()?
                .split_once("/updates/classification/#")?
                .1,
        )
    });
    let of_record = scores(&record.severity)
        .chain(record.database_specific.iter().flat_map(words))
        .chain(title)
        .chain(links);

    specific
        .flat_map(words)
        .chain(of_item())
        .filter_map(from_word)
        .max()
        .or_else(|| of_record.filter_map(from_word).max())
        .or_else(|| of_item().filter_map(cvss::severity).max())
        .or_else(|| scores(&record.severity).filter_map(cvss::severity).max())
        .unwrap_or(Severity::Undefined)
}

fn scores(list: &List<Score>) -> impl Iterator<Item = &str> {
    list.iter().filter_map(|score| score.score.as_deref())
}

fn words(specific: &Specific) -> impl Iterator<Item = &str> {
    [
        &specific.urgency,
        &specific.ubuntu_priority,
        &specific.severity,
    ]
    .into_iter()
    .filter_map(serde_json::Value::as_str)
}

/// Debian's "not yet assigned" and "end-of-life" are not ratings.
fn from_word(word: &str) -> Option<Severity> {
    match word.trim_end_matches('*').to_ascii_lowercase().as_str() {
        "unimportant" | "negligible" => Some(Severity::Informational),
        "low" => Some(Severity::Low),
        "medium" | "moderate" => Some(Severity::Medium),
        "high" | "important" => Some(Severity::High),
        "critical" => Some(Severity::Critical),
        _ => None,
    }
}
