//! No indirect path gives a user more rights.
//!
//! `cases` lists every operation that starts a task, runs a command or routes traffic through a service, and `operations.txt` lists the
//! other writes. An operation that is in neither fails the test.

mod automations;
mod cases;
mod fixture;
mod shared_families;
mod strict;
mod traffic;

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use roadstead_core::state::principal::Principal;
use roadstead_core::wildcard;
use roadstead_wire::json::Value;

use crate::access::permission::Origin;
use crate::api::table::{self, Check, Operation};
use cases::Case;
use fixture::Fixture;

const OWN_ACTION_ONLY: &str = include_str!("indirect/operations.txt");

fn own_action_only() -> impl Iterator<Item = &'static str> {
    let lines = OWN_ACTION_ONLY
        .lines()
        .filter(|line| !line.starts_with('#'));
    lines.flat_map(str::split_whitespace)
}

fn needs_own_action_only(operation: &Operation) -> bool {
    own_action_only().any(|pattern| wildcard::matches(pattern, &operation.action()))
}

#[tokio::test]
async fn every_write_is_classified() {
    let fixture = Fixture::create().await;
    let cases = cases::all(&fixture);
    let covered = BTreeSet::from_iter(cases.iter().map(|case| case.call.operation().action()));
    let writes = table::all().filter(|operation| !operation.only_reads());
    let unclassified = writes.filter(|operation| !needs_own_action_only(operation));
    let unclassified = Vec::from_iter(
        unclassified
            .map(Operation::action)
            .filter(|action| !covered.contains(action)),
    );
    assert!(
        unclassified.is_empty(),
        "add each of these to indirect/cases.rs if it starts a task, runs a command or adds a service's tasks to a route, now or later, \
         and otherwise to indirect/operations.txt: {}",
        unclassified.join(" ")
    );
    for pattern in own_action_only() {
        let mut actions = table::all().map(Operation::action);
        assert!(
            actions.any(|action| wildcard::matches(pattern, &action)),
            "{pattern} does not exist"
        );
        assert!(
            !covered
                .iter()
                .any(|action| wildcard::matches(pattern, action)),
            "{pattern} has a case"
        );
    }
}

/// Covers the operations that change listeners, rules, targets and DNS records directly.
#[tokio::test]
async fn every_other_write_needs_its_own_action() {
    let fixture = Fixture::create().await;
    let (nobody, state) = (
        fixture.user("nobody", &[], &[]).await,
        fixture.server.api.newest(),
    );
    let origin = Origin {
        address: "127.0.0.1:1".parse().unwrap(),
        secure: true,
    };
    for operation in table::all()
        .filter(|operation| needs_own_action_only(operation) && !operation.spec.unsigned)
    {
        let check = Check::of(operation, Value::Members(Vec::new()));
        if check.is_write() {
            assert!(
                check.authorize(&state, &nobody, origin).is_err(),
                "{}",
                operation.action()
            );
        }
    }
}

async fn denied_without_each_permission(fixture: &Fixture, case: &Case) {
    for lacking in &case.needs {
        let actions = Vec::from_iter(lacking.split('|'));
        let (user, before) = (
            fixture.user("alice", &["*"], &actions).await,
            fixture.stored(),
        );
        let error = fixture
            .call(&user, &case.call)
            .await
            .expect_err(&format!("{case} without {lacking}"));
        assert!(
            actions
                .iter()
                .any(|action| error.contains(&format!("not authorized to perform: {action} "))),
            "{case} without {lacking}: {error}"
        );
        assert!(
            before == fixture.stored(),
            "{case} without {lacking} has changed the state"
        );
    }
}

async fn allowed_with_exactly_its_permissions(fixture: &Fixture, case: &Case) {
    let needs = Vec::from_iter(case.needs.iter().filter_map(|need| need.split('|').next()));
    let user = fixture.user("alice", &needs, &[]).await;
    match (fixture.call(&user, &case.call).await, case.ends_with) {
        (Ok(()), None) => {}
        (Err(error), Some(expected)) if error.contains(expected) => {}
        (outcome, _) => panic!("{case} with {needs:?}: {outcome:?}"),
    }
}

async fn refused_later_without_each_permission(fixture: &Fixture, case: &Case) {
    let state = fixture.server.api.newest();
    let is_author = state.authors.values().any(|author| author.name == "alice");
    assert_eq!(
        is_author,
        !case.later.is_empty(),
        "{case}: whether it records its author"
    );
    assert_eq!(fixture.refusals().await, "", "{case}");
    for lacking in &case.later {
        let actions = Vec::from_iter(lacking.split('|'));
        fixture.user("alice", &["*"], &actions).await;
        let refusals = fixture.refusals().await;
        assert!(
            actions.iter().any(|action| refusals.contains(action)),
            "{case} later without {lacking}: {refusals}"
        );
    }
    if is_author {
        let stopped = fixture.delete_user("alice").await;
        assert!(!stopped.is_empty(), "{case}");
        // A new user of the same name is not the author.
        fixture.user("alice", &["*"], &[]).await;
        assert!(
            fixture
                .refusals()
                .await
                .contains("its author alice was deleted"),
            "{case}"
        );
        assert_eq!(
            fixture.take_over(Some("alice"), "alice").await,
            stopped,
            "{case}"
        );
        assert_eq!(fixture.refusals().await, "", "{case}");
    }
}

#[tokio::test]
async fn every_case_needs_each_of_its_permissions_now_and_later() {
    let count = cases::all(&Fixture::create().await).len();
    let check = async |index| {
        let fixture = Fixture::create().await;
        let case = cases::all(&fixture).swap_remove(index);
        let operator = Principal::Operator("operator".to_owned());
        for call in &case.after {
            assert_eq!(fixture.call(&operator, call).await, Ok(()), "{case}");
        }
        denied_without_each_permission(&fixture, &case).await;
        allowed_with_exactly_its_permissions(&fixture, &case).await;
        refused_later_without_each_permission(&fixture, &case).await;
    };
    // Starting a server is mostly waiting, and one failure must not hide the others.
    let outcomes =
        stream::iter(0..count).map(|index| AssertUnwindSafe(check(index)).catch_unwind());
    let outcomes: Vec<_> = outcomes.buffer_unordered(4).collect().await;
    let failed = outcomes.iter().filter(|outcome| outcome.is_err()).count();
    assert_eq!(failed, 0, "of {count} cases");
}
