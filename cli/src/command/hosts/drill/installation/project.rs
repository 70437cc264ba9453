//! The drill's project: a probe on every host, a web service, a service with a volume, and a task definition for each AWS check.

use serde_json::{Value, json};

use super::Options;
use super::ctl::{Ctl, script};

/// Also the name of its volume, network and load balancer, and the prefix of its services.
pub(super) const NAME: &str = "roadstead-drill";

/// `version` is what the web service answers.
pub(super) async fn deploy(
    ctl: &Ctl<'_>,
    options: &Options,
    is_balanced: bool,
    version: &str,
) -> anyhow::Result<()> {
    let line = format!("apply - --progress-timeout {}s", ctl.limit.as_secs());
    ctl.run(&line, &file(options, is_balanced, version).to_string())
        .await
        .map(drop)
}

pub(super) async fn delete(ctl: &Ctl<'_>) -> anyhow::Result<()> {
    let lists = async |line| {
        anyhow::Ok(
            ctl.query(line)
                .await?
                .to_string()
                .contains(&format!("\"{NAME}\"")),
        )
    };
    if lists("ps --all").await? {
        ctl.run(&format!("down --project {NAME} --volumes --yes"), "")
            .await?;
    }
    if lists("volume list").await? {
        // Only a deleted volume can be purged, and `ctl down` may have deleted this one already.
        drop(ctl.run(&format!("volume delete {NAME}"), "").await);
        ctl.run(&format!("volume delete {NAME} --purge --yes"), "")
            .await?;
    }
    Ok(())
}

fn definition(options: &Options, name: &str, function: &str) -> Value {
    json!({
        "family": format!("{NAME}-{name}"),
        "networkMode": "awsvpc",
        "roadstead": {"networks": [{"name": NAME, "aliases": [name]}]},
        "containerDefinitions": [{
            "name": "main", "image": options.image(), "memory": 64, "entryPoint": ["sh", "-c"], "command": [script(function)],
            "roadstead": {"cpuLimit": 256}, "linuxParameters": {"initProcessEnabled": true},
        }],
    })
}

fn file(options: &Options, is_balanced: bool, version: &str) -> Value {
    let mut services = ["probe", "web", "data"].map(|name| {
        json!({"serviceName": format!("{NAME}-{name}"), "taskDefinition": definition(options, name, "serve")})
    });
    let [probe, web, data] = &mut services;
    probe["schedulingStrategy"] = json!("DAEMON");
    web["deploymentConfiguration"] = json!({"minReadySeconds": 1});
    data["deploymentConfiguration"] = json!({"minReadySeconds": 1});
    web["desiredCount"] = json!(2);
    container(&mut web["taskDefinition"])["environment"] =
        json!([{"name": "VERSION", "value": version}]);
    container(&mut web["taskDefinition"])["portMappings"] = json!([{"containerPort": 8080}]);
    container(&mut data["taskDefinition"])["mountPoints"] =
        json!([{"sourceVolume": NAME, "containerPath": "/data"}]);
    data["taskDefinition"]["volumes"] = json!([{"name": NAME, "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}}]);

    let mut file = json!({"name": NAME, "taskDefinitions": aws_definitions(options)});
    if is_balanced {
        web["loadBalancers"] =
            json!([{"targetGroup": NAME, "containerName": "main", "containerPort": 8080}]);
        file["targetGroups"] = json!([{"name": NAME, "healthCheckIntervalSeconds": 5}]);
        file["loadBalancers"] =
            json!([{"name": NAME, "listeners": [{"port": options.port(), "targetGroup": NAME}]}]);
    }
    file["services"] = json!(services);
    file
}

fn aws_definitions(options: &Options) -> Vec<Value> {
    let role = options.aws_role.iter().map(|arn| {
        let mut task = definition(options, "role", "role");
        task["taskRoleArn"] = json!(arn);
        task
    });
    let secret = options.aws_secret.iter().map(|arn| {
        let mut task = definition(options, "secret", "secret");
        task["executionRoleArn"] = json!(options.aws_role);
        container(&mut task)["secrets"] = json!([{"name": "SECRET", "valueFrom": arn}]);
        task
    });
    role.chain(secret).collect()
}

fn container(definition: &mut Value) -> &mut Value {
    &mut definition["containerDefinitions"][0]
}
