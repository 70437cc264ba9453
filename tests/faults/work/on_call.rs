//! The person on call. They read `ctl status` and take the next steps that it names, compare the views, and read logs.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::volumes::DATABASES;
use super::{aws, web};
use crate::client::{Attempt, items, text};
use crate::history::{HostView, LogRead, seconds};
use crate::schedule::AGENTS;
use crate::testbed::Testbed;

pub(crate) fn watch(testbed: &Testbed) -> anyhow::Result<()> {
    let mut previous = BTreeSet::new();
    for round in (0..).take_while(|_| testbed.is_finished.pace(seconds(4))) {
        let status = testbed.ctl.json("status").unwrap_or_default();
        let reasons = BTreeSet::from_iter(
            items(&status["problems"])
                .iter()
                .map(|problem| text(&problem["reason"]).to_owned()),
        );
        // A next step can change while the hosts are still reporting.
        let steps = BTreeSet::from_iter(
            reasons
                .intersection(&previous)
                .filter_map(|reason| next_step(reason, testbed.time_is_up.is_set())),
        );
        for step in steps {
            testbed
                .attempt("on call: take the next step", step, || {
                    testbed.ctl.run(step)
                })
                .ok();
        }
        for reason in reasons.difference(&previous) {
            note_problem(testbed, reason);
        }
        previous = reasons;
        let views = views(testbed);
        testbed
            .history()
            .count("on call: compare views", views.is_ok());
        testbed.history().views.extend(views.unwrap_or_default());
        if round % 8 == 7 {
            read_logs(testbed);
        }
    }
    Ok(())
}

fn note_problem(testbed: &Testbed, reason: &str) {
    let now = testbed.now();
    let lost = DATABASES
        .into_iter()
        .filter(|name| reason.contains(&format!("failover {name} --acknowledge")));
    let mut history = testbed.history();
    history
        .reported_losses
        .extend(lost.map(|name| (now, name.to_owned())));
    history.problems.push((now, reason.to_owned()));
}

/// Returns the first command in a problem that needs no judgement, without `ctl`.
///
/// During the faults, a snapshot could keep this thread from watching for too long.
fn next_step(reason: &str, has_time: bool) -> Option<&str> {
    let mut commands = reason
        .split('`')
        .skip(1)
        .step_by(2)
        .filter_map(|command| command.strip_prefix("ctl "));
    commands.find(|command| {
        let is_complete = !command.contains(|letter: char| letter.is_ascii_uppercase());
        is_complete
            && (command.starts_with("volume use ")
                || *command == "backup key"
                || command.ends_with(" --acknowledge")
                || has_time && command.starts_with("volume snapshot "))
    })
}

/// Returns a view of each agent host whose connection did not change while its tasks were read.
fn views(testbed: &Testbed) -> Attempt<Vec<HostView>> {
    let (at, input) = (
        testbed.now(),
        json!({"containerInstances": web::instances(testbed)?}),
    );
    let before = aws(testbed, "ecs", "DescribeContainerInstances", &input)?;
    let listed = aws(testbed, "ecs", "ListTasks", &json!({}))?;
    let tasks = aws(
        testbed,
        "ecs",
        "DescribeTasks",
        &json!({"tasks": listed["taskArns"]}),
    )?;
    let after = aws(testbed, "ecs", "DescribeContainerInstances", &input)?;
    let view = |host: usize| {
        let is_here = |item: &&Value| {
            testbed.instance_ids[host]
                .as_ref()
                .is_some_and(|id| text(&item["containerInstanceArn"]).ends_with(id))
        };
        let [before, after] = [&before, &after]
            .map(|described| items(&described["containerInstances"]).iter().find(is_here));
        let is_connected = before?["agentConnected"] == true;
        let healthy_tasks = items(&tasks["tasks"])
            .iter()
            .filter(is_here)
            .filter(|task| task["healthStatus"] == "HEALTHY")
            .count();
        (after?["agentConnected"] == is_connected).then_some(HostView {
            at,
            host,
            is_connected,
            healthy_tasks,
        })
    };
    Ok(AGENTS.filter_map(view).collect())
}

fn read_logs(testbed: &Testbed) {
    let (output, notes) = testbed
        .ctl
        .run_with_notes(&format!("logs {} --since 2m", DATABASES.join(" ")))
        .unwrap_or_default();
    let entry = |line: &str| {
        let (writer, number) = line.split_once("entry ")?.1.split_once(' ')?;
        writer.parse().ok().zip(number.trim().parse().ok())
    };
    let entries = Vec::from_iter(output.lines().filter_map(entry));
    let (now, mut history) = (testbed.now(), testbed.history());
    history.count("on call: read logs", !entries.is_empty());
    history.log_reads.push(LogRead {
        at: now,
        entries,
        reports_absent_server: notes.contains("A server is unreachable"),
    });
}
