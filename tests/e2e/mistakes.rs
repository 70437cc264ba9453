//! Common beginner mistakes and `ctl`'s errors for them. Each message names the problem, the expected input and the
//! next step.
//!
//! `UPDATE_EXPECT=1` regenerates the snapshots. Review them from the view of a user who has just made the mistake.

use std::fmt::Write as _;
use std::fs;

use anyhow::ensure;
use expect_test::expect_file;
use roadstead_tests::Cluster;

/// The resources that exist before each mistake.
const PROJECT: &str = "
services:
  - serviceName: web
    desiredCount: 2
    taskDefinition:
      containerDefinitions: [{name: web, image: 'web:1', memory: 64, portMappings: [{containerPort: 80}]}]
    loadBalancers: [{targetGroup: web, containerName: web, containerPort: 80}]
targetGroups: [{name: web}]
loadBalancers: [{name: shop, listeners: [{port: 8080, targetGroup: web, rules: [{priority: 10, path: /a, targetGroup: web}]}]}]
";

const FILES: [(&str, &str); 6] = [
    (
        "memory.json",
        r#"{"family": "web", "containerDefinitions": [{"name": "web", "image": "web:1", "memory": "64m"}]}"#,
    ),
    (
        "indent.yaml",
        "family: web\ncontainerDefinitions:\n  - name: web\n   image: web:1\n",
    ),
    (
        "no-memory.yaml",
        "family: web\ncontainerDefinitions: [{name: web, image: 'web:1'}]\n",
    ),
    (
        "build.yaml",
        "name: shop\nservices:\n  web:\n    build: .\n",
    ),
    ("typo.yaml", "service:\n  - serviceName: web\n"),
    (
        "other-port.yaml",
        "services:\n  - {serviceName: web, taskDefinition: web, loadBalancers: [{targetGroup: web, containerName: web, containerPort: 81}]}\n",
    ),
];

const MISTAKES: &str = "\
pods
service create api --task-definition nothing
service create web --task-definition web
service update web --desired-count -1
service update web --desired-count many
service update web --image api=web:2
service update web --task-definition web:99
service update nothing --desired-count 1
service update wbe --desired-count 1
service update web --unset-env NOTHING
service update web --container web
service create web --image web:2
service create api --task-definition web --port 80
service create api --task-definition wbe
service create api --image web:1 --load-balancer web:app:80
task run web:v1
service describe wbe
service rollback wbe
service delete wbe
logs wbe
target-group health wbe
schedule set nightly web --when daily
schedule run nothing
service describe nothing
service delete web
service pause web --for soon
service list --cluster nothing
task run
task run nothing
task run web --count 100
task run web --container api --command true
task run web --env NOWHERE_SET
task stop
task stop 0af1
task describe 0af1
task logs 0af1
task list --desired-status FAILED
task list --service nothing
logs nothing
task-definition register
task-definition register absent.json
task-definition register memory.json
task-definition register indent.yaml
task-definition register no-memory.yaml
task-definition describe nothing
task-definition deregister web
apply
apply absent.yaml
apply build.yaml
apply typo.yaml
apply other-port.yaml
apply other-port.yaml --prune
cluster delete default
target-group create web --health-check-path /health
target-group create api --health-check-interval soon
target-group delete web
load-balancer create shop
listener create --load-balancer shop --port 8080 --target-group web
listener create --load-balancer shop --port 8081
listener create --load-balancer nothing --port 80 --target-group web
rule create --listener shop --priority 1 --path /x --target-group web
rule create --listener shop:8080 --priority 10 --path /x --target-group web
instance drain 0af1
token create
status --endpoint localhost:5000";

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn errors_include_a_next_step() -> anyhow::Result<()> {
    let cluster = Cluster::control_plane_alone().await?;
    for (name, text) in FILES.into_iter().chain([("project.yaml", PROJECT)]) {
        fs::write(cluster.directory().join(name), text)?;
    }
    let output = cluster.ctl(&["apply", "project.yaml", "--no-wait"])?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let mut transcript = String::new();
    for line in MISTAKES.lines() {
        let output = cluster.ctl(&line.split(' ').collect::<Vec<_>>())?;
        ensure!(!output.status.success(), "`ctl {line}` is no mistake");
        let error = String::from_utf8_lossy(&output.stderr);
        writeln!(transcript, "$ ctl {line}\n{}\n", error.trim_end())?;
    }
    expect_file!["mistakes.txt"].assert_eq(&transcript);

    ensure!(
        cluster
            .ctl(&["cluster", "create", "empty"])?
            .status
            .success()
    );
    for (command, argument, hint) in [
        ("logs", "web", "use `--cluster default`"),
        (
            "service",
            "list",
            "run `ctl --cluster default service list`",
        ),
    ] {
        let output = cluster.ctl(&["--cluster", "empty", command, argument])?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(error.contains(hint), "{error}");
    }
    cluster.finish().await
}
