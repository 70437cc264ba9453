//! Changing a stored variable is a release, and a rollback undoes it.

use std::collections::BTreeMap;

use roadstead_core::state::encoding;
use roadstead_core::state::principal::Principal;
use serde_json::json;

use super::delegation::rejects;
use super::fixture::{File, Fixture};

fn shop(image: &str) -> File {
    File::new(&format!("web={image}")).source(&json!({}))
}

fn set(changes: &str) -> File {
    File::variables("shop", changes)
}

/// Returns the service's ordinary variables, and the names of its secret ones.
pub(super) async fn environment(fixture: &Fixture) -> String {
    let server = &fixture.server;
    let revision = server
        .field(
            "ecs:DescribeServices",
            json!({"services": ["web"]}),
            "/services/0/taskDefinition",
        )
        .await;
    let response = server
        .ok(
            "ecs:DescribeTaskDefinition",
            json!({"taskDefinition": revision}),
        )
        .await;
    let container = &response["taskDefinition"]["containerDefinitions"][0];

    let mut entries = BTreeMap::new();
    for entry in ["environment", "secrets"]
        .into_iter()
        .filter_map(|list| container[list].as_array())
        .flatten()
    {
        let name = entry["name"].as_str().unwrap();
        let (is_secret, value) = match entry["valueFrom"].as_str() {
            Some(secret) if secret.contains("/files/") => {
                let request = json!({"SecretId": secret});
                (
                    false,
                    server
                        .field("secretsmanager:GetSecretValue", request, "/SecretString")
                        .await,
                )
            }
            Some(_) => (true, "?".to_owned()),
            None => (false, entry["value"].as_str().unwrap().to_owned()),
        };
        entries.insert((is_secret, name), format!("{name}={value}"));
    }
    Vec::from_iter(entries.into_values()).join(" ")
}

async fn key(fixture: &Fixture) -> String {
    fixture
        .server
        .field(
            "secretsmanager:GetSecretValue",
            json!({"SecretId": "shop/env/KEY"}),
            "/SecretString",
        )
        .await
}

#[tokio::test]
async fn a_variable_outlives_releases_until_it_is_unset_or_rolled_back() {
    let fixture = Fixture::with(shop("app:1")).await;
    fixture
        .release(set("LEVEL=debug PRICE=$5 secret:KEY=hunter2"), "SUCCEEDED")
        .await;
    let all = "LEVEL=debug PRICE=$5 KEY=?";
    assert_eq!(environment(&fixture).await, all);
    let stored = encoding::encode_state(&fixture.server.api.newest()).unwrap();
    assert!(!stored.windows(7).any(|part| part == b"hunter2"));

    fixture.release(shop("app:2"), "SUCCEEDED").await;
    assert_eq!(environment(&fixture).await, all);
    let error = fixture.submit(File::new("web=app:3")).await.unwrap_err();
    assert!(error.message().contains("no configuration"), "{error}");
    assert!(
        fixture
            .submit(set("LEVEL=debug"))
            .await
            .unwrap()
            .release
            .is_none()
    );

    fixture.release(set("LEVEL KEY"), "SUCCEEDED").await;
    assert_eq!(environment(&fixture).await, "PRICE=$5");
    fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(environment(&fixture).await, all);

    fixture.release(File::rollback(Some(1)), "SUCCEEDED").await;
    fixture.release(shop("app:4"), "SUCCEEDED").await;
    assert_eq!(environment(&fixture).await, "");
}

#[tokio::test]
async fn a_rotated_secret_returns_only_on_request() {
    let fixture = Fixture::with(shop("app:1")).await;
    for file in [set("secret:KEY=old"), shop("app:2"), set("KEY=new")] {
        fixture.release(file, "SUCCEEDED").await;
    }
    assert_eq!(
        (key(&fixture).await, environment(&fixture).await),
        ("new".to_owned(), "KEY=?".to_owned())
    );

    let admin = Principal::Operator("operator".to_owned());
    rejects(
        &fixture,
        &admin,
        File::rollback(None).set("/rollback/restoreSecrets", json!(false)),
        "--restore-secrets",
    )
    .await;
    let restore = File::rollback(None).set("/rollback/restoreSecrets", json!(true));
    fixture.release(restore, "SUCCEEDED").await;
    assert_eq!(key(&fixture).await, "old");

    fixture.release(set("KEY=newer"), "SUCCEEDED").await;
    // A script for version 0.4.0 names neither a release nor the secrets.
    fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(
        (fixture.services(), key(&fixture).await),
        ("web=app:1".to_owned(), "newer".to_owned())
    );
}

#[tokio::test]
async fn a_rollback_keeps_a_secret_that_was_rotated_without_a_release() {
    let fixture = Fixture::with(shop("app:1")).await;
    for file in [set("secret:KEY=old"), set("KEY=new")] {
        fixture.release(file, "SUCCEEDED").await;
    }
    fixture
        .server
        .ok(
            "secretsmanager:PutSecretValue",
            json!({"SecretId": "shop/env/KEY", "SecretString": "rotated"}),
        )
        .await;

    let restore = File::rollback(None).set("/rollback/restoreSecrets", json!(true));
    fixture.release(restore, "SUCCEEDED").await;
    assert_eq!(key(&fixture).await, "rotated");
}

#[tokio::test]
async fn invalid_changes_store_nothing() {
    let fixture = Fixture::with(shop("app:1")).await;
    let admin = Principal::Operator("operator".to_owned());
    let many = Vec::from_iter((0..501).map(|number| format!("V{number}=1"))).join(" ");

    for (changes, expected) in [
        ("A=1 1B=2", "cannot start with a digit"),
        ("A=1 ../B=2", "letters, digits"),
        ("A=1 A", "named twice"),
        ("A=1 B=\0", "NUL byte"),
        ("A=1 secret:B=", "cannot be empty"),
        ("A=1 B", "not stored"),
        (&format!("A={}", "x".repeat(70_000)), "64 KiB"),
        (&many, "1 to 500"),
    ] {
        rejects(&fixture, &admin, set(changes), expected).await;
    }
    assert_eq!(environment(&fixture).await, "");
}

#[tokio::test]
async fn a_secret_cannot_be_unset_while_another_value_needs_it() {
    let templates = json!({"URL": "db://app:${KEY}@db", "MODE": "${LEVEL:-info}"});
    let configuration = json!({"source": {}, "containers": {"web/app": {"templates": templates}}});
    let fixture = Fixture::start().await;
    fixture
        .submit(set("secret:KEY=1 LEVEL=debug"))
        .await
        .unwrap();
    fixture
        .release(
            shop("app:1").set("/spec/configuration", json!(configuration.to_string())),
            "SUCCEEDED",
        )
        .await;

    rejects(
        &fixture,
        &Principal::Operator("operator".to_owned()),
        set("KEY"),
        "still used in URL",
    )
    .await;
    fixture.release(set("LEVEL"), "SUCCEEDED").await;
    assert!(environment(&fixture).await.starts_with("MODE=info "));
}

#[tokio::test]
async fn a_plain_value_that_became_a_secret_returns_only_on_request() {
    let fixture = Fixture::with(shop("app:1")).await;
    for file in [set("KEY=leaked"), set("secret:KEY=new"), shop("app:2")] {
        fixture.release(file, "SUCCEEDED").await;
    }

    rejects(
        &fixture,
        &Principal::Operator("operator".to_owned()),
        File::rollback(Some(2)),
        "--restore-secrets",
    )
    .await;
    fixture
        .release(
            File::rollback(Some(2)).set("/rollback/restoreSecrets", json!(true)),
            "SUCCEEDED",
        )
        .await;
    assert_eq!(environment(&fixture).await, "KEY=leaked");
}

#[tokio::test]
async fn a_secret_of_the_files_reaches_only_its_own_container() {
    let configuration = json!({"source": {}, "file_variables": ["KEY"], "containers": {"web/app": {"receives": "All"}}});
    let file = File::new("db=app:1 web=app:1")
        .set("/spec/configuration", json!(configuration.to_string()))
        .set(
            "/spec/taskDefinitions/0/containerDefinitions/0/secrets",
            json!([{"name": "/run/secrets/key", "valueFrom": "shop/env/KEY"}]),
        )
        .add(
            "newSecrets",
            json!({"Name": "shop/env/KEY", "SecretString": "1"}),
        );
    let fixture = Fixture::with(file).await;

    let release = fixture.release(set("KEY=2"), "SUCCEEDED").await;
    let changed = release
        .steps
        .iter()
        .filter(|step| step.kind() == "service")
        .map(|step| step.name().to_owned());
    assert_eq!(Vec::from_iter(changed), ["db"]);

    fixture.release(shop("app:2"), "SUCCEEDED").await;
    assert_eq!(environment(&fixture).await, "");
}

#[tokio::test]
async fn a_project_with_only_a_schedule_returns_to_its_earlier_variables() {
    let schedule = json!({"name": "report", "scheduleExpression": "rate(1 day)", "runTask": {"taskDefinition": "report"}});
    let fixture = Fixture::with(
        File::new("")
            .definition("report", "app:1")
            .add("schedules", schedule)
            .source(&json!({})),
    )
    .await;
    for file in [set("DAYS=1"), set("DAYS=2"), File::rollback(None)] {
        fixture.release(file, "SUCCEEDED").await;
    }

    assert!(
        fixture
            .submit(set("DAYS=1"))
            .await
            .unwrap()
            .variables
            .is_empty()
    );
}
