//! Operators who do not wait. One rolls back, rotates a secret or scales, while a colleague repeats the command or deploys a broken file.

use std::fs;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{aws, random_for};
use crate::client::{Attempt, Ctl, Failure, items, text};
use crate::history::{Goal, seconds};
use crate::testbed::{Testbed, retry};

const UP: &str = "up --file desk.yaml --yes --progress-timeout 60s";
const ROLLBACK: &str = "rollback --project desk --yes";
/// A command's releases must end within this time, unless `ctl status` lists a problem.
const SETTLE_TIMEOUT: Duration = Duration::from_mins(3);

fn write(user: &Ctl, version: &str) -> Attempt<()> {
    let mut service = json!({
        "image": "sample:v1", "mem_limit": "32m", "environment": {"VERSION": version, "KEY": "${KEY}"},
        "deploy": {"update_config": {"monitor": "3s"}},
    });
    if version == "broken" {
        service["entrypoint"] = json!(["/missing"]);
    }
    let file =
        json!({"name": "desk", "x-roadstead": {"generate": ["KEY"]}, "services": {"app": service}});
    fs::write(user.home.join("desk.yaml"), file.to_string()).map_err(Failure::unknown)
}

pub(crate) fn deploy(testbed: &Testbed, version: &str) -> Attempt<()> {
    write(&testbed.ctl, version)?;
    testbed.ctl.run_with(UP, "", SETTLE_TIMEOUT).map(drop)
}

pub(crate) fn change(testbed: &Testbed) -> anyhow::Result<()> {
    let mut random = random_for(testbed, "operators");
    for round in (0..).take_while(|_| testbed.time_is_up.pace(seconds(5))) {
        let began = testbed.now();
        let goal = match random.random_range(0..10) {
            0..5 => testbed.attempt("operators: roll back", "", || {
                roll_back(testbed, round, &mut random)
            }),
            5..8 => testbed.attempt("operators: rotate a secret", "", || {
                rotate(testbed, round, &mut random)
            }),
            _ => testbed.attempt("operators: scale", "", || scale(testbed, round)),
        };
        if !testbed.was_restored(&(began..testbed.now())) {
            testbed.history().goals.extend(goal);
        }
    }
    Ok(())
}

fn roll_back(testbed: &Testbed, round: u32, random: &mut StdRng) -> Attempt<Goal> {
    let bad = format!("bad-{round}");
    deploy(testbed, &format!("good-{round}"))?;
    deploy(testbed, &bad)?;

    let first = format!("{ROLLBACK} --no-wait");
    let second = if random.random_bool(0.5) {
        ROLLBACK
    } else {
        UP
    };
    overlap(testbed, [&first, second], random, || {
        Ok(version(testbed)? != bad)
    })
}

fn rotate(testbed: &Testbed, round: u32, random: &mut StdRng) -> Attempt<Goal> {
    deploy(testbed, &format!("good-{round}"))?;

    let first = format!("env set --project desk --no-wait --secret KEY=key-{round}");
    overlap(testbed, [&first, UP], random, || {
        let stored = testbed.ctl.run("secret get desk/env/KEY")?;
        Ok(stored.trim() == format!("key-{round}"))
    })
}

/// Scales the service during a colleague's broken release, whose rollback must keep the new count.
fn scale(testbed: &Testbed, round: u32) -> Attempt<Goal> {
    deploy(testbed, &format!("good-{round}"))?;
    let count = || -> Attempt<Value> {
        let described = aws(
            testbed,
            "ecs",
            "DescribeServices",
            &json!({"services": ["desk-app"]}),
        )?;
        Ok(described["services"][0]["desiredCount"].clone())
    };
    let wanted = if count()? == 1 { 2 } else { 1 };

    write(&testbed.colleague, "broken")?;
    let (first, second) = (
        format!("{UP} --no-wait"),
        format!("service update desk-app --desired-count {wanted} --no-wait"),
    );
    testbed.colleague.run(&first)?;
    testbed.ctl.run(&second)?;
    retry(SETTLE_TIMEOUT, || ended_releases(testbed))?;

    Ok(Goal {
        at: testbed.now(),
        commands: format!("`ctl {second}` during `ctl {first}`"),
        status: "SUCCEEDED".to_owned(),
        is_reached: retry(seconds(30), count)? == wanted,
    })
}

/// Runs the colleague's command while the first one's release runs, and sometimes interrupts it. Its file is broken.
fn overlap(
    testbed: &Testbed,
    [first, second]: [&str; 2],
    random: &mut StdRng,
    is_reached: impl Fn() -> Attempt<bool>,
) -> Attempt<Goal> {
    let numbers = Vec::from_iter(
        releases(testbed)?
            .iter()
            .filter_map(|release| release["number"].as_u64()),
    );
    let number = numbers.into_iter().max().unwrap_or(0) + 1;
    testbed.ctl.run(first)?;

    write(&testbed.colleague, "broken")?;
    let timeout = if random.random_bool(0.3) {
        Duration::from_millis(random.random_range(200..6000))
    } else {
        SETTLE_TIMEOUT
    };
    // Its own outcome does not matter.
    testbed
        .attempt("colleague: overlap a command", second, || {
            testbed.colleague.run_with(second, "", timeout)
        })
        .ok();

    let mut goal = Goal {
        at: testbed.now(),
        commands: format!("`ctl {first}`, and then `ctl {second}`"),
        status: "RUNNING".to_owned(),
        is_reached: false,
    };
    match retry(SETTLE_TIMEOUT, || ended_releases(testbed)) {
        Ok(ended) => {
            let own = ended.iter().find(|release| release["number"] == number);
            let own = own.ok_or_else(|| Failure::unknown("the release is not listed"))?;
            text(&own["status"]).clone_into(&mut goal.status);
            goal.is_reached = retry(seconds(30), &is_reached)?;
        }
        Err(failure) if !items(&testbed.ctl.json("status")?["problems"]).is_empty() => {
            return Err(failure);
        }
        Err(_) => {}
    }
    Ok(goal)
}

fn releases(testbed: &Testbed) -> Attempt<Vec<Value>> {
    let listed = testbed.ctl.json("releases --project desk")?;
    Ok(items(&listed["releases"]).to_vec())
}

fn ended_releases(testbed: &Testbed) -> Attempt<Vec<Value>> {
    let releases = releases(testbed)?;
    let is_active =
        |release: &Value| matches!(text(&release["status"]), "RUNNING" | "ROLLING_BACK");
    if releases.iter().any(is_active) {
        return Err(Failure::unknown("a release is in progress"));
    }
    Ok(releases)
}

fn version(testbed: &Testbed) -> Attempt<String> {
    let services = aws(
        testbed,
        "ecs",
        "DescribeServices",
        &json!({"services": ["desk-app"]}),
    )?;
    let revision = json!({"taskDefinition": services["services"][0]["taskDefinition"]});
    let definition = aws(testbed, "ecs", "DescribeTaskDefinition", &revision)?;

    let variables = items(&definition["taskDefinition"]["containerDefinitions"][0]["environment"]);
    let version = variables
        .iter()
        .find(|variable| variable["name"] == "VERSION");
    let version = version.ok_or_else(|| Failure::unknown("the revision has no version"))?;
    Ok(text(&version["value"]).to_owned())
}
