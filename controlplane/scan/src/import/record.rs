//! The OSV record fields that the scanner uses. All except the ID may be missing or null.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::Value;

use crate::release::Release;

const MAX_SUMMARY_CHARACTERS: usize = 160;

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct List<T>(Option<Vec<Option<T>>>);

impl<T> List<T> {
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().flatten().flatten()
    }
}

#[derive(Deserialize)]
#[serde(expecting = "an OSV record")]
pub(super) struct Record {
    pub id: String,
    pub modified: Option<String>,
    withdrawn: Option<String>,
    aliases: List<String>,
    upstream: List<String>,
    related: List<String>,
    pub summary: Option<String>,
    details: Option<String>,
    pub severity: List<Score>,
    affected: List<Item>,
    pub references: List<Reference>,
    pub database_specific: Option<Specific>,
}

/// An item of `affected`.
#[derive(Deserialize)]
pub(super) struct Item {
    package: Option<Package>,
    pub severity: List<Score>,
    pub ranges: List<Range>,
    pub versions: List<String>,
    pub ecosystem_specific: Option<Specific>,
    pub database_specific: Option<Specific>,
}

#[derive(Deserialize)]
struct Package {
    ecosystem: Option<String>,
    name: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Score {
    pub score: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Reference {
    pub url: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Range {
    pub r#type: Option<String>,
    pub events: List<Event>,
}

#[derive(Deserialize)]
pub(super) struct Event {
    pub introduced: Option<String>,
    pub fixed: Option<String>,
    pub last_affected: Option<String>,
}

/// The shape of these fields varies by database.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Specific {
    pub urgency: Value,
    pub ubuntu_priority: Value,
    pub severity: Value,
    cves_map: Value,
}

impl Item {
    /// Lists the CVEs that a USN fixes in this item's release, each with `id` and `severity`.
    pub(super) fn fixed_cves(&self) -> impl Iterator<Item = &Value> {
        self.database_specific
            .iter()
            .filter_map(|specific| specific.cves_map["cves"].as_array())
            .flatten()
    }
}

impl Record {
    /// Returns `false` for withdrawn records, and for bug fix (`ALBA-`) or enhancement errata that fix no CVE.
    pub(super) fn is_vulnerability(&self) -> bool {
        let is_other_erratum = matches!(
            self.id.get(..5),
            Some("ALBA-" | "ALEA-" | "RLBA-" | "RLEA-" | "RHBA-" | "RHEA-")
        );
        self.withdrawn.as_deref().is_none_or(str::is_empty)
            && !(is_other_erratum && self.cves(None).is_empty())
    }

    /// Lists the packages of supported releases. Uses Ubuntu Pro entries where the plain release is not listed.
    pub(super) fn packages(&self) -> Vec<(Release, &str, &Item)> {
        let (mut plain, mut pro) = (Vec::new(), Vec::new());
        for item in self.affected.iter() {
            if let Some(Package {
                ecosystem: Some(ecosystem),
                name: Some(name),
            }) = &item.package
                && let Some(release) = Release::from_ecosystem(ecosystem)
            {
                let list = if ecosystem.starts_with("Ubuntu:Pro:") {
                    &mut pro
                } else {
                    &mut plain
                };
                list.push((release, name.as_str(), item));
            }
        }
        let named: BTreeSet<_> = plain
            .iter()
            .map(|(release, name, _)| (release, *name))
            .collect();
        pro.retain(|(release, name, _)| !named.contains(&(release, *name)));
        plain.append(&mut pro);
        plain
    }

    /// Lists the CVEs from the most specific field that has any. Older records list them only under `related`.
    pub(super) fn cves(&self, item: Option<&Item>) -> Vec<String> {
        let members = [
            only_cves(self.id.find("CVE-").and_then(|start| self.id.get(start..))),
            only_cves(
                item.into_iter()
                    .flat_map(Item::fixed_cves)
                    .filter_map(|cve| cve["id"].as_str()),
            ),
            only_cves(
                self.upstream
                    .iter()
                    .chain(self.aliases.iter())
                    .map(String::as_str),
            ),
            only_cves(self.related.iter().map(String::as_str)),
        ];
        members
            .into_iter()
            .find(|cves| !cves.is_empty())
            .into_iter()
            .flatten()
            .map(str::to_owned)
            .collect()
    }

    /// Returns a one-line summary. Records about a single CVE usually have only `details`.
    pub(super) fn short_summary(&self) -> String {
        let text = self
            .summary
            .iter()
            .chain(&self.details)
            .find(|text| !text.trim().is_empty());
        let words = text
            .into_iter()
            .flat_map(|text| text.split(|c: char| c.is_whitespace() || c.is_control()));
        let line = words
            .filter(|word| !word.is_empty())
            .take(MAX_SUMMARY_CHARACTERS)
            .collect::<Vec<_>>()
            .join(" ");
        if line.chars().count() <= MAX_SUMMARY_CHARACTERS {
            return line;
        }
        format!("{line:.*}...", MAX_SUMMARY_CHARACTERS - 3)
    }
}

fn only_cves<'a>(ids: impl IntoIterator<Item = &'a str>) -> BTreeSet<&'a str> {
    ids.into_iter()
        .filter(|id| id.starts_with("CVE-"))
        .collect()
}
