//! The person on call. They read `ctl status` and take the next steps that it names, compare the views, and read logs.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::volumes::DATABASES;
use super::{aws, web};
use crate::client::{Attempt, items, text};
use crate::history::{Hint, HostView, LogRead, Time, seconds};
use crate::schedule::AGENTS;
use crate::testbed::Testbed;

pub(crate) fn watch(testbed: &Testbed) -> anyhow::Result<()> {
    let mut previous = BTreeSet::new();
    for round in (0..).take_while(|_| testbed.is_finished.pace(seconds(4))) {
        let checked_at = testbed.now();
        let status = testbed.ctl.json("status").unwrap_or_default();
        let problems = items(&status["problems"]);
        let reasons = BTreeSet::from_iter(
            problems
                .iter()
                .map(|problem| text(&problem["reason"]).to_owned()),
        );
        if status["problems"].is_array() {
            note_outcomes(testbed, checked_at, &reasons);
        }

        // A next step can change while the hosts are still reporting.
        for problem in problems
            .iter()
            .filter(|problem| previous.contains(text(&problem["reason"])))
        {
            if needs_no_judgement(text(&problem["command"]), testbed.time_is_up.is_set()) {
                run_command(testbed, problem).ok();
            }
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

/// Only the thread that has destroyed a host knows that it is lost for good.
///
/// During the faults, a snapshot could keep this thread from watching for too long.
fn needs_no_judgement(command: &str, has_time: bool) -> bool {
    match Vec::from_iter(command.split(' '))[..] {
        ["ctl", "server" | "volume", "delete", ..] | ["ctl", "instance", "deregister", ..] => false,
        ["ctl", "volume", "failover", ..] => command.contains(" --acknowledge"),
        ["ctl", "volume", "snapshot", ..] => has_time,
        _ => !command.is_empty(),
    }
}

/// Runs the command that `ctl status` suggests for a problem, and confirms it if it asks.
pub(crate) fn run_command(testbed: &Testbed, problem: &Value) -> Attempt<()> {
    let line = text(&problem["command"]).trim_start_matches("ctl ");
    let flags = match Vec::from_iter(line.split(' '))[..] {
        ["rollback", ..] => " --yes --no-wait",
        ["service", "rollback", ..] => " --no-wait",
        ["volume", "failover", _, "--cluster", _] => " --yes",
        _ => "",
    };
    testbed.attempt("on call: take the next step", line, || {
        match testbed.ctl.run(&format!("{line}{flags}")) {
            Err(failure) if failure.message.contains("To accept that, use --force") => {
                testbed.ctl.run(&format!("{line}{flags} --force"))
            }
            result => result,
        }
    })?;

    let hint = Hint {
        command: line.to_owned(),
        reason: text(&problem["reason"]).to_owned(),
        at: testbed.now(),
        lasted_until: None,
        has_ended: false,
    };
    testbed.history().hints.push(hint);
    Ok(())
}

fn note_outcomes(testbed: &Testbed, checked_at: Time, reasons: &BTreeSet<String>) {
    let hints = &mut testbed.history().hints;
    for hint in hints
        .iter_mut()
        .filter(|hint| !hint.has_ended && hint.at < checked_at)
    {
        if reasons.contains(&hint.reason) {
            hint.lasted_until = Some(checked_at);
        } else {
            hint.has_ended = true;
        }
    }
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
            testbed
                .instance_id(host)
                .is_some_and(|id| text(&item["containerInstanceArn"]).ends_with(&id))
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
