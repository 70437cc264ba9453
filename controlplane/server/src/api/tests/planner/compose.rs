//! The laws for every key of a Compose service. The values come from the loader's schema.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use roadstead_compose::{fixture, load::samples};
use serde_json::{Value, json};

use super::{Cluster, check_transition, merged};
use crate::api::tests::server::Server;

/// Returns the specification of a project whose service `web` has these keys, unless the conversion rejects them.
pub(super) fn spec(keys: &Value) -> Option<Value> {
    let content = json!({"a": {"file": "web.env"}});
    let file = json!({"services": {"web": merged(&json!({"image": "web"}), keys), "a": {"image": "a"}}, "configs": content, "secrets": content});
    let (mut project, _) = fixture::convert(&file.to_string()).ok()?;
    project.is_up = true;
    Some(json!(project.to_spec(true)))
}

/// Returns the other keys without which a key has no effect.
fn context(path: &str) -> Value {
    match path.split('/').nth(1).unwrap() {
        "ports" | "stop_grace_period" => json!({"ports": [{"target": 8080, "published": "80"}]}),
        "volumes" => json!({"volumes": [{"type": "volume", "source": "data", "target": "/data"}]}),
        "healthcheck" => json!({"healthcheck": {"test": "true"}}),
        key @ ("configs" | "secrets") => json!({key: [{"source": "a"}]}),
        key @ ("pre_stop" | "post_start" | "pre_start") => json!({key: [{"command": ["true"]}]}),
        "deploy" if path.contains("update_config") => json!({"deploy": {"replicas": 4}}),
        "schedule" => json!({"x-roadstead": {"schedule": "0 1 * * *"}}),
        _ => json!({}),
    }
}

fn keys() -> Vec<(String, Vec<Value>)> {
    let own = |keys: Value| json!({"x-roadstead": keys});
    let others = [
        (
            "/whole",
            vec![
                context("/ports"),
                context("/volumes"),
                context("/healthcheck"),
            ],
        ),
        (
            "/x-roadstead",
            vec![own(json!({"release": "migrate"})), context("/schedule")],
        ),
        (
            "/ports/idle_timeout",
            vec![own(json!({"idle_timeout": "5m"}))],
        ),
        (
            "/schedule/own",
            vec![
                own(json!({"schedule": "0 2 * * *"})),
                own(json!({"timezone": "Europe/Paris"})),
            ],
        ),
        (
            "/schedule/placement",
            vec![
                json!({"deploy": {"placement": {"constraints": ["node.hostname == a"], "preferences": [{"spread": "node.labels.zone"}]}}}),
            ],
        ),
    ];
    samples::for_service()
        .into_iter()
        .chain(others.map(|(path, values)| (path.to_owned(), values)))
        .collect()
}

#[tokio::test]
async fn keys_of_rollouts_and_routes_can_be_added_changed_and_removed() {
    let checked = check_keys(true).await;
    for key in [
        "placement/constraints",
        "placement/preferences/spread",
        "update_config/order",
        "update_config/monitor",
        "update_config/parallelism",
        "update_config/failure_action",
    ] {
        assert!(
            checked.contains(&format!("/deploy/{key}")),
            "{key} is not in {checked:?}"
        );
    }
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn all_other_keys_can_be_added_changed_and_removed() {
    let checked = check_keys(false).await;
    assert!(checked.len() > 60, "{checked:?}");
}

/// Returns the keys that have an effect.
async fn check_keys(quick: bool) -> BTreeSet<String> {
    let server = Server::start().await;
    let (empty, mut checked, mut failures) =
        (Cluster::new(&server).await, BTreeSet::new(), Vec::new());
    let prefixes = [
        "/deploy/mode",
        "/deploy/placement",
        "/deploy/update",
        "/ports",
        "/scale",
        "/stop_grace",
        "/whole",
        "/x-",
        "/schedule",
    ];

    for (path, values) in keys()
        .into_iter()
        .filter(|(path, _)| prefixes.iter().any(|prefix| path.starts_with(prefix)) == quick)
    {
        let mut files = vec![spec(&context(&path)).unwrap()];
        for file in values
            .iter()
            .filter_map(|value| spec(&merged(&context(&path), value)))
        {
            if files.len() < 4
                && !files.contains(&file)
                && empty.fork().await.apply(&file).await.is_ok()
            {
                files.push(file);
                checked.insert(path.clone());
            }
        }

        // From the file without the key through each value, and back.
        for (first, second) in files
            .iter()
            .zip(files.iter().cycle().skip(1))
            .filter(|(first, second)| first != second)
        {
            // `owners` tests the removal of a bind mount, which keeps its host.
            if first.to_string().contains("sourcePath") {
                continue;
            }
            println!("{path}");
            match AssertUnwindSafe(Box::pin(check_transition(&empty, [first, second, second])))
                .catch_unwind()
                .await
            {
                Ok(Ok(_)) => {}
                Ok(Err(rejection))
                    if ["/deploy/mode", "/ports/app_protocol"].contains(&path.as_str())
                        && rejection.contains("cannot be changed") => {}
                other => failures.push(format!("{path}: {other:?}")),
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    checked
}
