//! The findings about a plan, grouped by their cause.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use roadstead_core::difference::{self, Difference};
use serde::{Serialize, Serializer};

use super::arguments::Switches;
use super::plan::Resource;

/// The text lists only this many resources for each cause.
const MAX_LISTED: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Outcome {
    StaysInAws,
    Rejected,
    NeedsAcceptance,
    NoHost,
    Unknown,
    NoEffect,
}

impl Outcome {
    fn heading(self) -> &'static str {
        match self {
            Self::StaysInAws => "Must stay in AWS",
            Self::Rejected => "Rejected",
            Self::NeedsAcceptance => "Rejected until an admin accepts the difference",
            Self::NoHost => "No host can run these tasks",
            Self::Unknown => "Not known before the apply",
            Self::NoEffect => "Stored without effect",
        }
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Cause {
    outcome: Outcome,
    /// Its name in the table of differences.
    difference: Option<&'static str>,
    subject: &'static str,
    message: String,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Place {
    address: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    argument: String,
}

type Findings = BTreeMap<Cause, BTreeSet<Place>>;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    checked_resources: usize,
    #[serde(serialize_with = "as_list")]
    findings: Findings,
    #[serde(skip)]
    accepted: BTreeSet<String>,
}

fn as_list<S: Serializer>(findings: &Findings, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Finding<'a> {
        #[serde(flatten)]
        cause: &'a Cause,
        resources: &'a BTreeSet<Place>,
    }
    serializer.collect_seq(
        findings
            .iter()
            .map(|(cause, resources)| Finding { cause, resources }),
    )
}

impl Report {
    pub(super) fn new(checked_resources: usize, switches: &Switches) -> Self {
        Self {
            checked_resources,
            findings: Findings::new(),
            accepted: switches.accepted.clone(),
        }
    }

    /// `argument` is empty for the whole resource.
    pub(super) fn add(
        &mut self,
        outcome: Outcome,
        subject: &'static str,
        message: &str,
        resource: &Resource,
        argument: &str,
    ) {
        let cause = Cause {
            outcome,
            difference: None,
            subject,
            message: message.to_owned(),
        };
        self.insert(cause, resource, argument);
    }

    pub(super) fn add_difference(
        &mut self,
        outcome: Outcome,
        difference: &Difference,
        resource: &Resource,
        argument: &str,
    ) {
        let cause = Cause {
            outcome,
            difference: Some(difference.name),
            subject: difference.subject,
            message: difference.explanation(),
        };
        self.insert(cause, resource, argument);
    }

    fn insert(&mut self, cause: Cause, resource: &Resource, argument: &str) {
        self.findings.entry(cause).or_default().insert(Place {
            address: resource.address.clone(),
            argument: argument.to_owned(),
        });
    }

    fn count(&self, outcomes: &[Outcome]) -> usize {
        let findings = self
            .findings
            .iter()
            .filter(|(cause, _)| outcomes.contains(&cause.outcome));
        BTreeSet::from_iter(
            findings
                .flat_map(|(_, places)| places)
                .map(|place| &place.address),
        )
        .len()
    }

    /// Returns the error of a plan that would stop, or whose tasks would not start.
    pub(super) fn failure(&self) -> Option<String> {
        let stops = self.count(&[
            Outcome::StaysInAws,
            Outcome::Rejected,
            Outcome::NeedsAcceptance,
        ]);
        match (stops, self.count(&[Outcome::NoHost])) {
            (0, 0) => None,
            (0, tasks) => Some(format!(
                "the apply would succeed, but no host can run {tasks} of its task definitions"
            )),
            (stops, _) => Some(format!(
                "the apply would stop at {stops} of {} resources",
                self.checked_resources
            )),
        }
    }

    pub(super) fn render(&self) -> String {
        let (mut text, mut heading) = (String::new(), None);
        for (cause, places) in &self.findings {
            if heading.replace(cause.outcome) != Some(cause.outcome) {
                let _ = writeln!(text, "{}:", cause.outcome.heading());
            }

            let name = cause
                .difference
                .map(|name| format!(" ({name})"))
                .unwrap_or_default();
            let _ = writeln!(text, "  {}{name}\n    {}", cause.subject, cause.message);
            for Place { address, argument } in places.iter().take(MAX_LISTED) {
                let separator = if argument.is_empty() { "" } else { ": " };
                let _ = writeln!(text, "    - {address}{separator}{argument}");
            }
            if places.len() > MAX_LISTED {
                let _ = writeln!(
                    text,
                    "    - and {} more; `--output json` lists all",
                    places.len() - MAX_LISTED
                );
            }
            text.push('\n');
        }

        let missing = self
            .findings
            .keys()
            .filter(|cause| cause.outcome == Outcome::NeedsAcceptance);
        let mut missing = missing.filter_map(|cause| cause.difference).peekable();
        if missing.peek().is_some() {
            let command =
                difference::acceptance(missing.chain(self.accepted.iter().map(String::as_str)));
            let _ = writeln!(
                text,
                "To store those settings without their effect, run {command}."
            );
        }
        let verdict = if self.failure().is_none() {
            " Nothing known stops the apply."
        } else {
            ""
        };
        format!(
            "{text}Checked {} resources.{verdict}",
            self.checked_resources
        )
    }
}
