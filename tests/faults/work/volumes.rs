//! Two databases, each a service with a volume and a ledger of the same name. `auto` fails over by itself, and `manual` on command.

use std::path::Path;
use std::time::Duration;

use rand::RngExt as _;
use serde_json::{Value, json};

use super::{aws, random_for};
use crate::client::{Attempt, Failure, items, text};
use crate::history::seconds;
use crate::testbed::{Testbed, retry, wait_until};

pub(crate) const DATABASES: [&str; 2] = ["auto", "manual"];
pub(crate) const RESTORE: &str = "volume: restore a snapshot";
pub(crate) const FAILOVER: &str = "volume: manual failover";
pub(crate) const DELETE: &str = "volume: delete";
const TIMEOUT: Duration = Duration::from_mins(4);

pub(crate) fn create(testbed: &Testbed, witness: &Path) -> anyhow::Result<()> {
    for name in DATABASES {
        let labels = json!({
            "roadstead.snapshot-every": "30s",
            "roadstead.snapshot-keep": "3",
            "roadstead.failover-after": if name == "auto" { "30s" } else { "off" },
        });
        let definition = json!({
            "family": name,
            "networkMode": "awsvpc",
            "volumes": [
                {"name": name, "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true, "labels": labels}},
                {"name": "witness", "host": {"sourcePath": witness}},
            ],
            "containerDefinitions": [{
                "name": name, "image": "sample:v1", "memory": 64, "command": ["ledger", name],
                "healthCheck": {"command": ["CMD", "/sample-service", "--help"], "interval": 15, "timeout": 30},
                "mountPoints": [{"sourceVolume": name, "containerPath": "/data"}, {"sourceVolume": "witness", "containerPath": "/witness", "readOnly": true}],
            }],
        });
        testbed.ctl.run_with(
            "task-definition register --file -",
            &definition.to_string(),
            TIMEOUT,
        )?;
        testbed.ctl.run(&format!("service create {name} --task-definition {name} --minimum-healthy-percent 0 --maximum-percent 100"))?;
    }
    for name in DATABASES {
        let has_written = || {
            testbed
                .history()
                .writers
                .values()
                .any(|writer| writer.ledger == name && !writer.writes.is_empty())
        };
        anyhow::ensure!(
            wait_until(TIMEOUT, has_written),
            "database {name} does not write"
        );
        testbed.ctl.run(&format!("volume snapshot {name}"))?;
    }
    Ok(())
}

pub(crate) fn change(testbed: &Testbed, name: &str) -> anyhow::Result<()> {
    let mut random = random_for(testbed, name);
    let mut impatience = random_for(testbed, &format!("{name} interruptions"));
    let mut run = |kind, line: String| {
        // Sometimes the user interrupts the command, and repeats it while its job may still run.
        if impatience.random_bool(0.25) {
            let timeout = Duration::from_millis(impatience.random_range(200..3000));
            testbed
                .attempt(kind, name, || testbed.ctl.run_with(&line, "", timeout))
                .ok();
        }
        testbed
            .attempt(kind, name, || testbed.ctl.run(&line))
            .map(drop)
    };
    while testbed.time_is_up.pace(seconds(random.random_range(5..20))) {
        // A restored backup may be from the middle of a deletion.
        repair(testbed, name).ok();
        let _recorded = match random.random_range(0..12) {
            // An operator makes sure that the old host is off, as the manual demands.
            _ if name == "manual" && is_without_power(testbed, name) => {
                run(FAILOVER, format!("volume failover {name} --yes"))
            }
            0..2 => run("volume: snapshot", format!("volume snapshot {name}")),
            2..6 => run("volume: move", format!("volume move {name}")),
            6..8 if name == "manual" => run(
                RESTORE,
                format!("volume restore {name} --snapshot latest --yes"),
            ),
            8..9 if name == "manual" => delete_and_recover(testbed, name),
            9..11 => run(
                "volume: redeploy its service",
                format!("service update {name} --force-new-deployment --no-wait"),
            ),
            _ => Ok(()),
        };
    }
    Ok(())
}

fn find<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    items(list).iter().rfind(|volume| volume["name"] == name)
}

fn is_without_power(testbed: &Testbed, name: &str) -> bool {
    let listed = testbed.ctl.json("volume list").unwrap_or_default();
    let Some(arn) =
        find(&listed["volumes"], name).map(|volume| text(&volume["containerInstanceArn"]))
    else {
        return false;
    };
    let (now, history) = (testbed.now(), testbed.history());
    let mut faults = history
        .faults
        .iter()
        .filter(|fault| fault.kind.cuts_power() && fault.span.contains(&now));
    faults.any(|fault| {
        fault.hosts.iter().any(|host| {
            testbed
                .instance_id(*host)
                .is_some_and(|id| arn.ends_with(&id))
        })
    })
}

fn scale(testbed: &Testbed, name: &str, count: u32) -> Attempt<()> {
    aws(
        testbed,
        "ecs",
        "UpdateService",
        &json!({"service": name, "desiredCount": count}),
    )
    .map(drop)
}

fn delete_and_recover(testbed: &Testbed, name: &str) -> Attempt<()> {
    let deleted = scale(testbed, name, 0).and_then(|()| {
        testbed.attempt(DELETE, name, || {
            retry(seconds(20), || {
                testbed.ctl.run(&format!("volume delete {name}"))
            })
        })
    });
    testbed.time_is_up.pace(seconds(5));
    retry(TIMEOUT, || repair(testbed, name))?;
    deleted.map(drop)
}

/// Recovers the volume if it is deleted, and only then starts its service.
pub(crate) fn repair(testbed: &Testbed, name: &str) -> Attempt<()> {
    let listed = testbed.ctl.json("volume list")?;
    if find(&listed["volumes"], name).is_none() {
        let Some(deleted) = find(&listed["deletedVolumes"], name) else {
            let now = testbed.now();
            testbed.history().unrecoverable.push((now, name.to_owned()));
            return scale(testbed, name, 1);
        };
        // After a restore, a newer copy than the deleted one may exist. The person on call then chooses it.
        let status = testbed.ctl.json("status")?.to_string();
        if status.contains(&format!("ctl volume use {name} "))
            || testbed.was_restored(&(testbed.now().saturating_sub(seconds(10))..testbed.now()))
        {
            return Err(Failure::rejected("a restored backup is being checked"));
        }
        let line = format!("volume use {name} {}", text(&deleted["copy"]));
        testbed
            .attempt("volume: recover", name, || testbed.ctl.run(&line))
            .map_err(Failure::unknown)?;
    }
    scale(testbed, name, 1)
}
