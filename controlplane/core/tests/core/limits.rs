//! Fills each limit that all users share: it is a problem at 80%, and rejects the first resource beyond it.

use roadstead_core::health::{self, HealthObservations};
use roadstead_core::id::SecretName;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::secret::SecretVersion;
use roadstead_core::{ClusterState, Command, Exception, Timestamp};

const NOW: Timestamp = Timestamp(1_000_000);

fn state() -> ClusterState {
    let mut state = ClusterState::default();
    state.sealing_key = Some("key".to_owned());
    state
}

fn secret(name: &str, bytes: usize) -> Command {
    let value = Sealed {
        bytes: vec![0; bytes],
        with: "key".to_owned(),
        kms_key: None,
    };
    let version = SecretVersion {
        id: "0".repeat(32),
        value,
        binary: true,
        created_at: NOW,
    };
    Command::CreateSecret {
        name: SecretName::new(name),
        description: None,
        version: Some(version),
        at: NOW,
    }
}

fn upload(number: usize, bytes: usize) -> Command {
    secret(&format!("{}/files/{number:024x}", team(number)), bytes)
}

fn document(kind: DocumentKind, name: String, text: &str) -> Command {
    Command::ChangeDocument {
        id: DocumentId { kind, name },
        before: None,
        after: Some(text.to_owned()),
    }
}

/// Three quarters of all resources are the shop's.
fn team(number: usize) -> &'static str {
    if number.is_multiple_of(4) {
        "blog"
    } else {
        "shop"
    }
}

fn problem(state: &ClusterState, name: &str) -> Option<String> {
    let problems = health::problems(health::rows(state, &HealthObservations::default(), NOW));
    problems
        .into_iter()
        .find(|row| row.name == format!("limit on {name}"))?
        .reason
}

fn fill(name: &str, limit: usize, create: impl Fn(usize) -> Command) -> ClusterState {
    let mut state = state();
    for number in 0..limit {
        if number == limit * 79 / 100 {
            assert_eq!(problem(&state, name), None);
        }
        if number == limit * 81 / 100 {
            let reason = problem(&state, name).expect(name);
            assert!(
                reason.contains("The largest users are shop (") && reason.contains("), blog ("),
                "{reason}"
            );
        }
        state
            .apply(create(number))
            .unwrap_or_else(|rejection| panic!("{name}, number {number}: {rejection}"));

        for activation in state.activations() {
            state.apply(activation).expect("an activation");
        }
    }

    assert_eq!(
        state.apply(create(limit)).expect_err(name).exception,
        Exception::LimitExceeded
    );
    state
}

#[test]
fn secrets_have_a_limit_in_number_and_in_size() {
    fill("secrets", 5_000, |number| {
        secret(&format!("{}/{number}", team(number)), 30)
    });
    fill(
        "the size of secrets, parameters and environment files",
        512,
        |number| secret(&format!("{}/{number}", team(number)), 64 << 10),
    );
}

#[test]
fn uploads_have_their_own_limits_and_leave_those_of_secrets_free() {
    for (name, limit, bytes) in [
        ("uploaded files", 4_096, 64 << 10),
        ("parts of uploaded files", 50_000, 30),
    ] {
        let mut state = fill(name, limit, |number| upload(number, bytes));
        state.apply(secret("prod/key", 64 << 10)).unwrap();
        assert_eq!(problem(&state, "secrets"), None);
    }
}

#[test]
fn a_log_from_before_format_14_keeps_the_old_limit_on_uploads() {
    let mut state = state();
    (0..512).for_each(|number| drop(state.apply(upload(number, 64 << 10)).unwrap()));
    assert!(state.apply(secret("prod/key", 30)).is_err());
}

#[test]
fn projects_previews_log_groups_and_other_resources_have_limits() {
    fill("projects", 1_000, |number| {
        document(
            DocumentKind::Project,
            format!("{}:{number}", team(number)),
            "{}",
        )
    });
    fill("previews", 2_000, |number| {
        document(
            DocumentKind::Project,
            format!("default:{number}"),
            &format!(r#"{{"previewOf":"{}"}}"#, team(number)),
        )
    });
    fill("log groups", 10_000, |number| Command::CreateLogGroup {
        group: format!("{}/{number}", team(number)),
        tags: Vec::new(),
        at: NOW,
    });
    fill("resources of type MetricAlarm", 5_000, |number| {
        document(
            DocumentKind::MetricAlarm,
            format!("{}/{number}", team(number)),
            "{}",
        )
    });
}

#[test]
fn log_streams_have_a_limit() {
    fill("log streams", 50_000, |number| {
        document(
            DocumentKind::LogStream,
            format!("{}:{number}", team(number)),
            "{}",
        )
    });
}
