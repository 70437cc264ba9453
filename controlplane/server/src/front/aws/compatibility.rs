//! Generates docs/reference/aws-compatibility.md, which lists the AWS operations and fields that are supported,
//! rejected or ignored, with reasons. It compares our request types with botocore's model (`model.json`, from
//! tests/tools/aws-model.py). The test fails if the page is out of date.

mod reasons;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use roadstead_core::difference::{self, Handling};
use roadstead_core::wildcard;
use roadstead_wire::defaults::{self, NEUTRAL_FIELDS, NEUTRAL_VALUES};
use roadstead_wire::protocol::Service;
use roadstead_wire::request::unsupported;
use roadstead_wire::shape::Shape;
use serde::Deserialize;

use crate::api::table;
use reasons::{ABSENT, ELSEWHERE, INERT, UNSUPPORTED_FIELDS};

#[derive(Deserialize)]
struct Model {
    botocore: String,
    services: BTreeMap<String, BTreeMap<String, Vec<String>>>,
}

/// A request's fields in AWS's model.
#[derive(Debug, Default)]
struct AdvancedFields(BTreeMap<String, AdvancedFields>);

impl AdvancedFields {
    fn from_paths(paths: &[String]) -> Self {
        let mut root = Self::default();
        for path in paths {
            let parts = path.split(['.', '[', ']']).filter(|part| !part.is_empty());
            parts.fold(&mut root, |node, part| {
                node.0.entry(part.to_owned()).or_default()
            });
        }
        root
    }
}

/// Field paths, each with a note.
type Notes = Vec<(String, &'static str)>;

/// Collects the fields that are rejected.
fn refused(wanted: &AdvancedFields, shape: &Shape, path: &str, notes: &mut Notes) {
    let (message, known) = match shape {
        Shape::List(element) => return refused(wanted, element, path, notes),
        Shape::Message(message, known) => (*message, known),
        Shape::Value | Shape::Map => return,
    };
    for (name, below) in &wanted.0 {
        let path = format!("{path}{name}");
        let own = known.iter().find(|(own, _)| own.eq_ignore_ascii_case(name));
        match (unsupported(message, name), own) {
            (Some(why), _) => notes.push((path, why)),
            (None, None) if path == *name && defaults::is_neutral_field(name) => {}
            (None, None) => {
                let why = UNSUPPORTED_FIELDS
                    .iter()
                    .find(|(member, _)| member.eq_ignore_ascii_case(name));
                notes.push((path, why.map_or("not supported yet", |(_, why)| why)));
            }
            (None, Some((_, shape))) => refused(below, shape, &format!("{path}."), notes),
        }
    }
}

fn listed(notes: &Notes) -> String {
    let mut by_reason: Vec<(&str, Vec<String>)> = Vec::new();
    for (member, why) in notes {
        let member = format!("`{member}`");
        match by_reason.iter_mut().find(|(known, _)| known == why) {
            Some((_, members)) => members.push(member),
            None => by_reason.push((why, vec![member])),
        }
    }
    let texts = by_reason.iter();
    let texts = texts.map(|(why, members)| format!("{}: {why}", members.join(", ")));
    texts.collect::<Vec<_>>().join("; ").replace('|', "\\|")
}

/// Returns each service with its operations and the shapes of their requests.
fn served() -> Vec<(Service, Vec<(&'static str, Shape)>)> {
    let mut services: Vec<(Service, Vec<_>)> = Vec::new();
    for operation in table::all() {
        let Some((service, json)) = operation.service.zip(operation.json) else {
            continue;
        };
        // These stage templates, and docs/reference/cloudformation.md describes them.
        if service == Service::S3 {
            continue;
        }
        let request = (operation.name, (json.request)());
        match services.last_mut() {
            Some((last, requests)) if *last == service => requests.push(request),
            _ => services.push((service, vec![request])),
        }
    }
    services
}

fn quoted<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    format!("`{}`", Vec::from_iter(names).join("`, `"))
}

fn differences() -> String {
    let mut section = "
## Differences

`ctl plan terraform` and error messages use these names. A setting that *needs acceptance* restricts access or protects data. It is rejected
until an admin [accepts its difference](../guides/terraform.md#accept-a-difference). `ctl doctor` lists the settings that are stored without effect.

| Name | Applies to | Handling | Consequence and alternative |
|---|---|---|---|
"
    .to_owned();
    for difference in difference::ALL {
        let handling = match difference.handling {
            Handling::Stored => "stored",
            Handling::NeedsAcceptance => "needs acceptance",
            Handling::Rejected => "rejected",
        };
        let name = difference.name;
        let subject = difference.subject;
        let explanation = difference.explanation();
        let _ = writeln!(
            section,
            "| `{name}` | {subject} | {handling} | {explanation} |"
        );
    }
    section
}

fn neutral_values() -> String {
    let mut list = String::new();
    for (value, fields) in NEUTRAL_VALUES {
        let _ = writeln!(list, "- `{value}`: {}", quoted(fields.split(' ')));
    }
    list
}

/// Lists the response fields of a service that are never set. `tests/e2e/aws_model/responses.py` finds them.
fn unset_fields(service: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/front/aws/compatibility/unset.txt");
    let mut list = String::new();
    for line in fs::read_to_string(path).unwrap().lines() {
        let mut words = line.split(' ');
        if words.next() == Some(service) {
            let _ = writeln!(list, "- {}: {}", words.next().unwrap(), quoted(words));
        }
    }
    if list.is_empty() {
        list
    } else {
        format!("\nResponse fields that are never set, by data type:\n\n{list}")
    }
}

fn page() -> String {
    let model: Model = serde_json::from_str(roadstead_project::terraform::AWS_MODEL)
        .expect("tests/tools/aws-model.py writes valid JSON");
    let mut page = format!(
        "# AWS API compatibility

This page lists the AWS operations that Roadstead supports, with one table for each service. To connect a client, see
[The AWS CLI, Terraform and the SDKs](../guides/aws.md).

- An operation that is not in a table fails with an error that names the operation.
- A request that sets a **rejected field** fails with an error that names the field, unless the value changes nothing.
- An **ignored field** is accepted but has no effect. `*` means that the whole resource is only stored.
- In an update, an empty value clears a setting. A setting that must have a value, such as `taskDefinition`, stays unchanged.

Where these fields are not supported, they are still accepted with a value that changes nothing:

{}- Any value: {}. A list that is not paginated is returned whole.

The tables compare Roadstead's request types with the API model of botocore {}, which the AWS CLI and boto3 use. This page is generated.
To update it, run `UPDATE=1 cargo nextest run -p roadstead-server compatibility`.
",
        neutral_values(),
        quoted(NEUTRAL_FIELDS.split(' ')),
        model.botocore
    );
    page += &differences();
    for (service, requests) in served() {
        let name = service.name();
        let known = &model.services[name];
        let _ = write!(
            page,
            "\n## {name}\n\n| Operation | Rejected fields | Ignored fields |\n|---|---|---|\n"
        );
        for (operation, shape) in &requests {
            let paths = known.get(*operation);
            let paths = paths.unwrap_or_else(|| panic!("AWS has no {name}:{operation}"));
            let mut notes = Notes::new();
            refused(&AdvancedFields::from_paths(paths), shape, "", &mut notes);
            let inert = INERT.iter().filter(|(of, operations, ..)| {
                *of == name
                    && operations
                        .iter()
                        .any(|pattern| wildcard::matches(pattern, operation))
            });
            let inert = inert.flat_map(|(.., members, why)| {
                members.iter().map(|member| ((*member).to_owned(), *why))
            });
            let inert: Notes = inert.collect();
            let _ = writeln!(
                page,
                "| {operation} | {} | {} |",
                listed(&notes),
                listed(&inert)
            );
        }
        let is_served = |operation: &&String| requests.iter().any(|(own, _)| own == *operation);
        let mut absent: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for operation in known.keys().filter(|operation| !is_served(operation)) {
            let mut reasons = ABSENT.iter();
            let found = reasons.find(|(of, patterns, _)| {
                *of == name
                    && patterns
                        .iter()
                        .any(|pattern| wildcard::matches(pattern, operation))
            });
            let why = found.map_or(ELSEWHERE, |(.., why)| why);
            absent.entry(why).or_default().push(operation);
        }
        for (why, operations) in absent {
            let _ = write!(page, "\nNot supported{why}: {}.\n", operations.join(", "));
        }
        page += &unset_fields(name);
    }
    page
}

#[test]
fn the_compatibility_page_is_up_to_date() {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/aws-compatibility.md");
    let page = page();
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(
        written == page,
        "docs/reference/aws-compatibility.md is out of date: run this test with UPDATE=1"
    );
}
