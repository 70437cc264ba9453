use super::*;
use crate::Command;
use crate::id::ParameterName;
use crate::state::parameter::{DeclaredParameterSettings, NewParameter, ParameterKind};

fn sealed(length: usize) -> Sealed {
    Sealed {
        kms_key: None,
        bytes: vec![7; length],
        with: "one".into(),
    }
}

fn version(id: &str) -> SecretVersion {
    SecretVersion {
        id: id.into(),
        value: sealed(40),
        binary: false,
        created_at: Timestamp(0),
    }
}

/// `prod/db` with the versions v1 and v2, and the parameter `/prod/url`.
fn state() -> ClusterState {
    let mut state = ClusterState {
        sealing_key: Some("one".into()),
        ..ClusterState::default()
    };
    let name = SecretName::new("prod/db");
    let create = Command::CreateSecret {
        name: name.clone(),
        description: None,
        version: Some(version("v1")),
        at: Timestamp(0),
    };
    state.apply(create).unwrap();
    put(&mut state, "v2", &[CURRENT]).unwrap();
    let put = Command::PutParameter {
        name: ParameterName::new("prod/url"),
        parameter: NewParameter {
            keeps_history: true,
            changed_by: None,
            written: "/prod/url".into(),
            kind: Some(ParameterKind::String),
            description: None,
            value: sealed(40),
            declared: DeclaredParameterSettings::default(),
        },
        overwrite: false,
        at: Timestamp(0),
    };
    state.apply(put).unwrap();
    state
}

fn put(state: &mut ClusterState, id: &str, stages: &[&str]) -> Result<(), Rejection> {
    let command = Command::PutSecretValue {
        name: SecretName::new("prod/db"),
        version: version(id),
        stages: stages.iter().map(|stage| (*stage).to_owned()).collect(),
    };
    state.apply(command).map(drop)
}

fn stages(state: &ClusterState) -> String {
    let secret = state.secret(&SecretName::new("prod/db")).unwrap();
    let stages = secret.stages.iter();
    let stages: Vec<_> = stages.map(|(stage, id)| format!("{stage}={id}")).collect();
    stages.join(" ")
}

#[test]
fn the_current_version_becomes_the_previous_one() {
    let mut state = state();
    assert_eq!(stages(&state), "AWSCURRENT=v2 AWSPREVIOUS=v1");
    put(&mut state, "v3", &["AWSPENDING"]).unwrap();
    assert_eq!(stages(&state), "AWSCURRENT=v2 AWSPENDING=v3 AWSPREVIOUS=v1");
    let mut rotate = |remove_from: Option<&str>, move_to: Option<&str>| {
        let command = Command::UpdateSecretVersionStage {
            name: SecretName::new("prod/db"),
            stage: CURRENT.into(),
            remove_from: remove_from.map(str::to_owned),
            move_to: move_to.map(str::to_owned),
            at: Timestamp(0),
        };
        state.apply(command).map(drop)
    };
    assert!(rotate(None, Some("v3")).is_err(), "it says from where");
    assert!(rotate(Some("v2"), None).is_err(), "it only moves");
    assert!(rotate(Some("v2"), Some("v9")).is_err(), "there is no v9");
    rotate(Some("v2"), Some("v3")).unwrap();
    assert_eq!(stages(&state), "AWSCURRENT=v3 AWSPENDING=v3 AWSPREVIOUS=v2");
}

#[test]
fn versions_without_a_stage_make_room_and_those_with_one_stay() {
    let mut state = state();
    for number in 3..60 {
        put(&mut state, &format!("v{number}"), &[CURRENT]).unwrap();
    }
    let secret = state.secret(&SecretName::new("prod/db")).unwrap();
    assert_eq!(secret.versions.len(), MAX_VERSIONS);
    assert!(secret.staged(CURRENT).is_some() && secret.staged(PREVIOUS).is_some());
    let many: Vec<String> = (0..11).map(|number| format!("s{number}")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let before = state.clone();
    assert!(put(&mut state, "last", &many).is_err());
    assert_eq!(state, before);
}

#[test]
fn a_value_that_is_too_large_is_refused_with_the_limit() {
    let mut state = state();
    let large = SecretVersion {
        value: sealed(70_000),
        ..version("v3")
    };
    let put = Command::PutSecretValue {
        name: SecretName::new("prod/db"),
        version: large,
        stages: Vec::new(),
    };
    let refusal = state.apply(put).unwrap_err();
    assert!(refusal.message.contains("at most 65536"), "{refusal}");
}

#[test]
fn arns_from_aws_resolve_to_local_values_of_the_same_name() {
    let state = state();
    let found = |value_from: &str| match state.value_source(value_from) {
        Ok(Source::Secret {
            version, json_key, ..
        }) => format!("{} {}", version.id, json_key.unwrap_or("whole")),
        Ok(Source::Parameter { name, .. }) => name.to_string(),
        Err(missing) => missing.to_string(),
    };
    let secret = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:prod/db";
    let own = state.arns().secret(&SecretName::new("prod/db"));
    for (value_from, expected) in [
        (own.as_str(), "v2 whole"),
        (secret, "v2 whole"),
        (&format!("{secret}-AbC123"), "v2 whole"),
        (&format!("{secret}-AbC123:password::"), "v2 password"),
        (&format!("{secret}-AbC123:user:AWSPREVIOUS:"), "v1 user"),
        (&format!("{secret}-AbC123:::v1"), "v1 whole"),
        ("prod/db", "v2 whole"),
        ("arn:aws:ssm:us-east-1:1:parameter/prod/url", "prod/url"),
        ("/prod/url", "prod/url"),
        ("/aws/reference/secretsmanager/prod/db", "v2 whole"),
        (
            "/aws/reference/secretsmanager/prod/db:AWSPREVIOUS",
            "v1 whole",
        ),
        (
            &format!("/aws/reference/secretsmanager/{secret}-AbC123"),
            "v2 whole",
        ),
        (
            "arn:aws:ssm:us-east-1:1:parameter/aws/reference/secretsmanager/prod/db",
            "v2 whole",
        ),
        (
            "/aws/reference/secretsmanager/prod/url",
            "there is no secret prod/url; create it with `ctl secret set prod/url`",
        ),
        (
            &format!("{secret}:::v9"),
            "secret prod/db has no version v9; `ctl secret describe prod/db` lists its versions",
        ),
        (
            &format!("{secret}2-AbC123"),
            "there is no secret prod/db2; create it with `ctl secret set prod/db2`",
        ),
        (
            "arn:aws:ssm:us-east-1:1:parameter/prod/none",
            "there is no parameter /prod/none; create it with `ctl parameter set /prod/none`",
        ),
        (
            "arn:aws:s3:::bucket/key",
            "`arn:aws:s3:::bucket/key` does not refer to a secret or a parameter",
        ),
    ] {
        assert_eq!(found(value_from), expected, "{value_from}");
    }
}

#[test]
fn debug_output_hides_sealed_values() {
    let shown = format!("{:?}", state());
    assert!(!shown.contains("7, 7"), "{shown}");
}
