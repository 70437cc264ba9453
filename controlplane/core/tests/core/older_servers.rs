//! `format::unknown_to` must hold back every command that the last release would misread.
//!
//! `commands/FORMAT.txt` lists the fields and variants that a released format has. For each one that was added since, the test builds
//! a command that uses it. It does not look into the JSON text of documents.

use std::collections::BTreeSet;
use std::fs;

use roadstead_core::format::{FORMAT, MIN_RUNNING_FORMAT, unknown_to};

use crate::probe;

/// Additions that need not be held back, each with the reason.
const EXEMPT: &[&str] = &[];

fn file(format: u32) -> String {
    format!("{}/tests/commands/{format}.txt", env!("CARGO_MANIFEST_DIR"))
}

/// Returns the newest released format and its paths.
fn released() -> (u32, BTreeSet<String>) {
    let read = |format| Some((format, fs::read_to_string(file(format)).ok()?));
    let (format, text) = (MIN_RUNNING_FORMAT..=FORMAT)
        .rev()
        .find_map(read)
        .expect("a released format is recorded");
    (format, text.lines().map(str::to_owned).collect())
}

/// Returns the additions that a server of this format would receive.
fn unguarded(format: u32, known: &BTreeSet<String>) -> Vec<String> {
    let is_addition = |path: &String| {
        !known.contains(path)
            && path
                .rsplit_once('.')
                .is_none_or(|(parent, _)| known.contains(parent))
    };
    let is_sent = |path: &String| {
        let command = probe::command_with(path).unwrap_or_else(|error| panic!("{path}: {error}"));
        unknown_to(format, &command).is_none()
    };
    probe::paths()
        .into_iter()
        .filter(is_addition)
        .filter(is_sent)
        .collect()
}

#[test]
fn every_addition_is_held_back_from_older_servers() {
    if std::env::var_os("RELEASE_FORMAT").is_some() {
        fs::write(
            file(FORMAT),
            Vec::from_iter(probe::paths()).join("\n") + "\n",
        )
        .unwrap();
    }
    let (format, known) = released();
    assert_eq!(
        unguarded(format, &known),
        EXEMPT,
        "format {format} lacks these, so `format::unknown_to` must name them"
    );
}

#[test]
fn a_forgotten_field_is_found() {
    let (format, mut known) = released();
    let field = known.take("CreateService.spec.desired_count").unwrap();
    assert!(unguarded(format, &known).contains(&field));
}

#[test]
fn no_released_field_or_variant_is_renamed() {
    let missing = &released().1 - &probe::paths();
    assert!(missing.is_empty(), "{missing:#?}");
}
