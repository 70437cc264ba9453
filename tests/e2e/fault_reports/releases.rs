//! With the defaults of `ctl`, a broken release fails its deployment, and the working one keeps serving.

use anyhow::ensure;
use serde_json::{Value, json};

use super::{apply, cluster, ctl, ctl_json, only_task};

fn release(environment: &Value) -> Value {
    let port = json!({"target": 8080, "published": 8000, "app_protocol": "http"});
    json!({"image": "sample:v1", "ports": [port], "environment": environment})
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_release_that_serves_and_then_crashes_is_rolled_back() -> anyhow::Result<()> {
    let hosts = cluster(1, &[0]).await?;
    apply(&hosts, &release(&json!({})))?;
    let good = only_task(&hosts, "shop-app")?;

    let error =
        apply(&hosts, &release(&json!({"CRASH_AFTER": "3"}))).expect_err("the release is broken");
    let error = error.to_string();
    ensure!(
        error.contains("exit status: 5") && error.contains("exit code 3"),
        "{error}"
    );
    ensure!(
        only_task(&hosts, "shop-app")?["taskArn"] == good["taskArn"],
        "the good task was replaced"
    );

    // The family's newest revision is the broken one.
    let started = ctl_json(&hosts, "task run --service shop-app")?;
    ensure!(
        started["tasks"][0]["taskDefinitionArn"] == good["taskDefinitionArn"],
        "{started}"
    );
    ctl(
        &hosts,
        "schedule set nightly --service shop-app --when @daily",
    )?;
    let run = ctl(&hosts, "schedule run nightly")?;
    ensure!(!ctl(&hosts, "task list")?.contains("shop-app:2"), "{run}");

    let error = ctl(&hosts, "service rollback shop-app").expect_err("no other revision has worked");
    ensure!(error.to_string().contains("is known to work"), "{error}");
    hosts.finish().await
}
