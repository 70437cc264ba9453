//! Fills the hosts to a little over their capacity with a service of low priority. The memory is only reserved.

use serde_json::{Value, json};

use super::aws;
use super::volumes::DATABASES;
use crate::client::{Attempt, items, text};
use crate::history::seconds;
use crate::testbed::Testbed;

pub(crate) const FILLER: &str = "filler";
/// The other work fits on two hosts of this size, also during its rollouts.
const ROOM_MIB: u64 = 512;

pub(crate) fn create(testbed: &Testbed) -> anyhow::Result<()> {
    let first = testbed.ctl.json("instance list")?;
    let hosts = testbed.ctl.json(&format!(
        "instance describe {}",
        text(&first["containerInstanceArns"][0])
    ))?;
    let resources = items(&hosts["containerInstances"][0]["registeredResources"]);
    let memory = resources.iter().find_map(|resource| {
        resource["integerValue"]
            .as_u64()
            .filter(|_| resource["name"] == "MEMORY")
    });
    let ballast = memory.ok_or_else(|| anyhow::anyhow!("no host has memory: {hosts}"))? - ROOM_MIB;

    for (name, mib, mut service) in [
        ("ballast", ballast, json!({"schedulingStrategy": "DAEMON"})),
        (FILLER, 128, json!({"desiredCount": 10})),
    ] {
        let container = json!({"name": name, "image": "sample:v1", "memory": mib, "dockerLabels": {"roadstead.priority": "low"}});
        aws(
            testbed,
            "ecs",
            "RegisterTaskDefinition",
            &json!({"family": name, "containerDefinitions": [container]}),
        )?;
        (service["serviceName"], service["taskDefinition"]) = (name.into(), name.into());
        aws(testbed, "ecs", "CreateService", &service)?;
    }
    Ok(())
}

/// Records displaced tasks, and databases that found no room.
pub(crate) fn watch(testbed: &Testbed) -> anyhow::Result<()> {
    while testbed.time_is_up.pace(seconds(15)) {
        let listed = testbed
            .ctl
            .json("task list --desired-status STOPPED")
            .unwrap_or_default();
        let pages = items(&listed["taskArns"]).chunks(100);
        let stopped =
            Vec::from_iter(pages.filter_map(|arns| {
                aws(testbed, "ecs", "DescribeTasks", &json!({"tasks": arns})).ok()
            }));
        let databases = aws(
            testbed,
            "ecs",
            "DescribeServices",
            &json!({"services": DATABASES}),
        )
        .unwrap_or_default();
        let displaced = stopped
            .iter()
            .flat_map(|page| items(&page["tasks"]))
            .filter(|task| task["stopCode"] == "SpotInterruption");
        let events = items(&databases["services"])
            .iter()
            .flat_map(|service| items(&service["events"]));

        let (now, mut history) = (testbed.now(), testbed.history());
        for task in displaced {
            history
                .lost_places
                .entry(format!(
                    "{} lost task {}",
                    text(&task["group"]),
                    text(&task["taskArn"])
                ))
                .or_insert(now);
        }
        for message in events
            .map(|event| text(&event["message"]))
            .filter(|message| message.contains("has insufficient"))
        {
            history.lost_places.entry(message.to_owned()).or_insert(now);
        }
    }

    let count = testbed.history().lost_places.len();
    eprintln!("{count} tasks have lost their place");
    anyhow::ensure!(
        count > 0,
        "no task was displaced, so the hosts were not full"
    );
    Ok(())
}

/// Leaves a count that fits.
pub(crate) fn shrink(testbed: &Testbed) -> Attempt<Value> {
    aws(
        testbed,
        "ecs",
        "UpdateService",
        &json!({"service": FILLER, "desiredCount": 3}),
    )
}
