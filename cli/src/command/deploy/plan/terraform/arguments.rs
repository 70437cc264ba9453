//! Finds the differences that one resource's type and arguments meet.

use std::collections::BTreeSet;

use roadstead_client::proto::console::Setting;
use roadstead_core::difference::{self, Difference, Handling};
use roadstead_core::wildcard;
use serde_json::Value;

use super::plan::Resource;
use super::report::{Outcome, Report};
use super::resources::{self, Rule};

/// The control plane's settings that turn a rejection off.
#[derive(Debug, Default)]
pub(super) struct Switches {
    pub(super) accepted: BTreeSet<String>,
    efs_assumptions: BTreeSet<String>,
    has_encrypted_disks: bool,
}

impl Switches {
    pub(super) fn from_settings(settings: &[Setting]) -> Self {
        let values = |name: &str| {
            let value = settings
                .iter()
                .find(|setting| setting.name() == name)
                .map(Setting::value);
            let values = value.into_iter().flat_map(|value| value.split(','));
            BTreeSet::from_iter(values.filter(|value| !value.is_empty()).map(str::to_owned))
        };
        Self {
            accepted: values("accept-differences"),
            efs_assumptions: values("efs-assume"),
            has_encrypted_disks: values("encrypted-disks").contains("true"),
        }
    }

    /// Returns `None` if an admin provides the protection.
    pub(super) fn outcome(&self, difference: &Difference, argument: &str) -> Option<Outcome> {
        let is_provided = if *difference == difference::ENCRYPTION_AT_REST {
            self.has_encrypted_disks
                || (argument == "encrypted" && self.efs_assumptions.contains("encrypted-storage"))
        } else {
            *difference == difference::EFS_BACKUPS && self.efs_assumptions.contains("backed-up")
        };
        match difference.handling {
            _ if is_provided => None,
            // Released versions have accepted the key of a repository.
            Handling::NeedsAcceptance if argument.starts_with("encryption_configuration.") => {
                Some(Outcome::NoEffect)
            }
            Handling::NeedsAcceptance if !self.accepted.contains(difference.name) => {
                Some(Outcome::NeedsAcceptance)
            }
            Handling::NeedsAcceptance | Handling::Stored => Some(Outcome::NoEffect),
            Handling::Rejected => Some(Outcome::Rejected),
        }
    }
}

pub(super) fn check(resource: &Resource, switches: &Switches, report: &mut Report) {
    if let Some(difference) = resources::rejection(&resource.kind, resource.is_data_source) {
        let stays = *difference == difference::OTHER_SERVICES;
        let outcome = if stays {
            Outcome::StaysInAws
        } else {
            Outcome::Rejected
        };
        return report.add_difference(outcome, difference, resource, "");
    }
    if resource.is_data_source {
        return;
    }

    let (whole, partial): (Vec<_>, Vec<_>) =
        resources::rules(&resource.kind).partition(|rule| rule.arguments.is_empty());
    for Rule { difference, .. } in whole {
        if let Some(outcome) = switches.outcome(difference, "") {
            report.add_difference(outcome, difference, resource, "");
        }
    }

    let mut walk = Walk {
        resource,
        rules: &partial,
        switches,
        report,
    };
    for name in field_names(&resource.after, &resource.unknown) {
        let (value, unknown) = (&resource.after[name], &resource.unknown[name]);

        // Terraform sends only changed arguments, and computes the ones that the configuration leaves out.
        let is_unchanged = !value.is_null() && *value == resource.before[name];
        if !is_unchanged && (*unknown != true || resource.derived.contains(name)) {
            walk.visit(name, value, unknown);
        }
    }
}

fn field_names<'a>(value: &'a Value, unknown: &'a Value) -> BTreeSet<&'a str> {
    let objects = [value, unknown].into_iter().filter_map(Value::as_object);
    objects
        .flat_map(|fields| fields.keys().map(String::as_str))
        .collect()
}

struct Walk<'a> {
    resource: &'a Resource,
    rules: &'a [&'static Rule],
    switches: &'a Switches,
    report: &'a mut Report,
}

impl Walk<'_> {
    fn visit(&mut self, path: &str, value: &Value, unknown: &Value) {
        if let Some((difference, harmless)) = self.rule_for(path) {
            let Some(outcome) = self.switches.outcome(difference, path) else {
                return;
            };
            if *unknown == true {
                // A key that comes from another resource is almost never null. Other values often are, or are harmless.
                let is_key = outcome == Outcome::NeedsAcceptance && path.starts_with("kms_key");
                if outcome != Outcome::NoEffect {
                    let outcome = if is_key { outcome } else { Outcome::Unknown };
                    self.report
                        .add_difference(outcome, difference, self.resource, path);
                }
            } else if is_set(value, harmless) {
                self.report
                    .add_difference(outcome, difference, self.resource, path);
            }
            return;
        }

        if let Value::Array(items) = value {
            for (index, item) in items.iter().enumerate() {
                self.visit(path, item, &unknown[index]);
            }
        }
        // The keys of tags are not arguments.
        for name in field_names(value, unknown)
            .into_iter()
            .filter(|_| !path.starts_with("tags"))
        {
            self.visit(&format!("{path}.{name}"), &value[name], &unknown[name]);
        }
    }

    /// Returns the difference of an argument, and the values that do not meet it.
    fn rule_for(&self, path: &str) -> Option<(&'static Difference, &'static str)> {
        self.rules.iter().find_map(|rule| {
            let mut patterns = rule
                .arguments
                .split(' ')
                .map(|entry| entry.split_once('=').unwrap_or((entry, "")));
            let (_, harmless) = patterns.find(|(pattern, _)| wildcard::matches(pattern, path))?;
            Some((rule.difference, harmless))
        })
    }
}

fn is_set(value: &Value, harmless: &str) -> bool {
    let differs = |text: &str| {
        !text.is_empty()
            && !harmless
                .split('|')
                .any(|own| own.eq_ignore_ascii_case(text))
    };
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(number) => number.as_i64() != Some(0) && differs(&number.to_string()),
        Value::String(text) => differs(text),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}
