use proptest::strategy::{Strategy, ValueTree};

use super::*;
use crate::{release::Format, version::compare};

/// Sorts random versions and returns adjacent pairs. A reference implementation that agrees on these agrees on all
/// pairs.
fn neighbours(format: Format, pattern: &str) -> Vec<(String, String, std::cmp::Ordering)> {
    let mut versions = proptest::collection::vec(pattern, 500)
        .new_tree(&mut runner(1))
        .unwrap()
        .current();
    versions
        .extend(["1.99999999999999999999998-1", "1.99999999999999999999999-1"].map(String::from));
    versions.sort_by(|left, right| compare(format, left, right));
    versions
        .array_windows()
        .map(|[left, right]| (left.clone(), right.clone(), compare(format, left, right)))
        .collect()
}

#[test]
#[ignore = "needs dpkg: `make test`"]
fn dpkg_agrees_with_our_order() {
    for (left, right, order) in neighbours(
        Format::Dpkg,
        "([01]:)?1[019aZ.+~]{0,4}(-[01a.+~]{1,2}){0,2}",
    ) {
        let relation = if order.is_eq() { "eq" } else { "lt" };
        shell(
            "/",
            &format!("dpkg --compare-versions {left} {relation} {right}"),
        );
    }
}

#[test]
#[ignore = "needs rpm: `make test-extended`"]
fn rpm_agrees_with_our_order() {
    let pairs = neighbours(Format::Rpm, "([01]:)?[1a][019aZ._+~^]{0,4}-[01a.~^]{1,2}");
    let questions: String = pairs
        .iter()
        .map(|(left, right, _)| format!(r#" -E '%{{lua:print(rpm.vercmp("{left}", "{right}"))}}'"#))
        .collect();
    let answers = shell("/", &format!("rpm{questions}"));
    assert_eq!(answers.lines().count(), pairs.len());
    for ((left, right, order), answer) in pairs.into_iter().zip(answers.lines()) {
        assert_eq!(answer.parse(), Ok(order as i8), "{left} {right}");
    }
}

#[test]
fn apk_orders_suffixes_letters_and_revisions() {
    let rising = "1.0 1.02 1.1_alpha 1.1_alpha2 1.1_beta 1.1_pre1 1.1_rc1-r5 1.1 1.1-r2 1.1-r10 1.1_git2024 \
                  1.1_p1 1.1_p10 1.1a 1.1b-r0 1.1.0 1.1.1 1.9 1.10 2";
    for [left, right] in rising.split(' ').collect::<Vec<_>>().array_windows() {
        assert!(compare(Format::Apk, left, right).is_lt(), "{left} {right}");
    }
}
