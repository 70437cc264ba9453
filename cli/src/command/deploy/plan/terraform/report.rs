//! The findings about a plan, grouped by their cause.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use roadstead_client::proto::console::{CheckPlanResponse, PlanFinding};
use roadstead_core::difference;
use serde::{Serialize, Serializer};
use serde_json::json;

/// The text lists only this many resources for each cause.
const MAX_LISTED: usize = 10;

/// The outcomes with their headings, in the order of the report.
const OUTCOMES: [(&str, &str); 7] = [
    ("STAYS_IN_AWS", "Must stay in AWS"),
    ("REJECTED", "Rejected"),
    (
        "NEEDS_ACCEPTANCE",
        "Rejected until an admin accepts the difference",
    ),
    ("NO_HOST", "No host can run these tasks"),
    ("NO_RELEASE", "Releases with these files are rejected"),
    ("UNKNOWN", "Not checked"),
    ("NO_EFFECT", "Stored without effect"),
];

pub(super) struct Report {
    pub(super) checked_resources: usize,
    pub(super) response: CheckPlanResponse,
}

impl Serialize for Report {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let causes = OUTCOMES
            .iter()
            .flat_map(|(outcome, _)| self.causes(outcome));
        let findings = Vec::from_iter(causes.map(|group| {
            let places = group.iter().map(|place| PlanFinding {
                address: place.address.clone(),
                argument: place.argument.clone(),
                ..PlanFinding::default()
            });
            json!({"outcome": group[0].outcome, "difference": group[0].difference, "subject": group[0].subject,
                "message": group[0].message, "resources": Vec::from_iter(places)})
        }));
        json!({"checkedResources": self.checked_resources, "findings": findings})
            .serialize(serializer)
    }
}

impl Report {
    fn with(&self, outcome: &str) -> impl Iterator<Item = &PlanFinding> {
        let findings = self.response.findings.iter();
        findings.filter(move |finding| finding.outcome() == outcome)
    }

    /// Returns the findings with an outcome, in one group for each cause.
    fn causes(&self, outcome: &str) -> Vec<Vec<&PlanFinding>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for finding in self.with(outcome) {
            groups
                .entry((finding.difference(), finding.message()))
                .or_default()
                .push(finding);
        }
        groups.into_values().collect()
    }

    fn count(&self, outcomes: &[&str]) -> usize {
        let findings = outcomes.iter().flat_map(|outcome| self.with(outcome));
        BTreeSet::from_iter(findings.map(PlanFinding::address)).len()
    }

    /// Returns the error of a plan that would stop, or whose tasks or releases would not start.
    pub(super) fn failure(&self) -> Option<String> {
        let stops = self.count(&["STAYS_IN_AWS", "REJECTED", "NEEDS_ACCEPTANCE"]);
        let total = self.checked_resources;
        match (stops, self.count(&["NO_HOST", "NO_RELEASE"])) {
            (0, 0) => None,
            (0, unusable) => Some(format!(
                "the apply would succeed, but {unusable} of its task definitions and AppSpecs cannot be deployed"
            )),
            (stops, _) => Some(format!(
                "the apply would stop at {stops} of {total} resources"
            )),
        }
    }

    pub(super) fn render(&self) -> String {
        let mut text = String::new();
        for (outcome, heading) in OUTCOMES {
            for (index, group) in self.causes(outcome).iter().enumerate() {
                if index == 0 {
                    let _ = writeln!(text, "{heading}:");
                }
                render_cause(group, &mut text);
            }
        }

        let missing = Vec::from_iter(self.with("NEEDS_ACCEPTANCE").map(PlanFinding::difference));
        if !missing.is_empty() {
            let accepted = self.response.accepted_differences.iter();
            let command = difference::acceptance(accepted.map(String::as_str).chain(missing));
            let _ = writeln!(
                text,
                "To store those settings without their effect, run {command}."
            );
        }

        let _ = write!(text, "Checked {} resources", self.checked_resources);
        match self.count(&["UNKNOWN"]) {
            0 => text += ".",
            incomplete => text += &format!(", {incomplete} of them not completely."),
        }
        if self.failure().is_none() {
            text += " Nothing known stops the apply.";
        }
        text
    }
}

fn render_cause(group: &[&PlanFinding], text: &mut String) {
    let cause = group[0];
    let name = cause.difference.as_ref();
    let name = name.map_or_else(String::new, |name| format!(" ({name})"));
    let _ = writeln!(text, "  {}{name}\n    {}", cause.subject(), cause.message());

    for place in group.iter().take(MAX_LISTED) {
        let (address, argument) = (place.address(), place.argument());
        let separator = if argument.is_empty() { "" } else { ": " };
        let _ = writeln!(text, "    - {address}{separator}{argument}");
    }
    if let more @ 1.. = group.len().saturating_sub(MAX_LISTED) {
        let _ = writeln!(text, "    - and {more} more; `--output json` lists all");
    }
    text.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_groups_resources_by_cause_and_gives_one_command() {
        let finding = |address: &str, outcome: &str, difference: Option<&str>| json!({"address": address, "outcome": outcome, "difference": difference, "subject": "things", "message": "Why."});
        let findings = [
            finding("aws_x.a", "UNKNOWN", None),
            finding(
                "aws_efs_file_system.a",
                "NEEDS_ACCEPTANCE",
                Some("encryption-at-rest"),
            ),
            finding(
                "aws_efs_file_system.b",
                "NEEDS_ACCEPTANCE",
                Some("encryption-at-rest"),
            ),
        ];
        let response = json!({"findings": findings, "acceptedDifferences": ["efs-backups"]});
        let report = Report {
            checked_resources: 3,
            response: serde_json::from_value(response).unwrap(),
        };
        assert_eq!(
            json!(report)["findings"][1],
            json!({"outcome": "UNKNOWN", "difference": null, "subject": "things", "message": "Why.", "resources": [{"address": "aws_x.a"}]})
        );

        assert_eq!(
            report.failure().unwrap(),
            "the apply would stop at 2 of 3 resources"
        );
        expect_test::expect![[r#"
            Rejected until an admin accepts the difference:
              things (encryption-at-rest)
                Why.
                - aws_efs_file_system.a
                - aws_efs_file_system.b

            Not checked:
              things
                Why.
                - aws_x.a

            To store those settings without their effect, run `ctl setting set accept-differences efs-backups,encryption-at-rest`.
            Checked 3 resources, 1 of them not completely."#]]
        .assert_eq(&report.render());
    }
}
