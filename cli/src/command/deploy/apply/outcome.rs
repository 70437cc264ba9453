//! Reports a release's outcome and the running workloads, and chooses the exit code.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{Release, ReleaseFailure, ReleaseService};

use super::{submit, view};
use crate::command::deploy::service::safety;
use crate::command::deploy::task;
use crate::stream::task_log;

pub(super) fn title(release: &Release) -> String {
    match release.project() {
        "" => "the release".to_owned(),
        project => format!(
            "release {} of {}",
            release.number(),
            terminal::line(project)
        ),
    }
}

pub(super) fn continues(release: &Release) -> String {
    let next = match release.project() {
        "" => "see `ctl status`",
        _ => "`ctl releases` shows it, and `ctl rollback` undoes it",
    };
    format!("{} continues in the cluster; {next}", title(release))
}

pub(super) async fn judge(connection: &Connection, release: &Release) -> Result<(), Error> {
    if release.status() == "SUPERSEDED" {
        let message = format!(
            "{} did not finish, because release {} has taken over\nhint: `ctl releases` shows both",
            title(release),
            release.number() + 1
        );
        return Err(Error::release_failed(message));
    }
    let Some(failure) = release.failures.first() else {
        return Ok(());
    };
    // A job's log is already on the screen.
    if let Some(task) = failure
        .task
        .as_ref()
        .filter(|_| failure.kind() == "service")
        && let Ok(container) = Box::pin(task::wait::main_container(connection, task)).await
        && let Some(lines) = Box::pin(task_log::last_lines(
            connection,
            failure.name(),
            task,
            &container,
        ))
        .await
    {
        eprintln!("\n{lines}");
    }
    eprintln!("\n{}\n", summary(release));

    let error = error(release, failure);
    // A rollback has restored the old percentages, which would hide that the release already stopped first.
    let steps = release
        .steps
        .iter()
        .filter(|step| step.name == failure.name);
    let changes_order = steps
        .flat_map(|step| &step.differences)
        .any(|field| field.path().ends_with("maximumPercent") && field.to() == "100");
    if changes_order || failure.kind() != "service" {
        return Err(error);
    }
    Err(Box::pin(safety::suggest_stop_first(
        connection,
        failure.name(),
        error,
    ))
    .await)
}

fn summary(release: &Release) -> String {
    let end = match release.status() {
        "ROLLED_BACK" => "failed and was rolled back",
        "ROLLING_BACK" => "failed and is being rolled back",
        _ if release.rollback_steps.is_empty() => "failed and was not rolled back",
        _ => "failed, and so did its rollback",
    };
    let mut lines = vec![format!("{} {end}", title(release))];
    lines.extend(release.failures.iter().skip(1).map(|other| {
        format!(
            "  {} {} also failed: {}",
            other.kind(),
            other.name(),
            other.reason()
        )
    }));
    lines.extend(release.current.iter().map(service_line));
    let variables = release
        .variables
        .iter()
        .filter(|_| !release.rollback_steps.is_empty() || release.status() == "ROLLED_BACK");
    lines
        .extend(variables.map(|change| format!("  {} has its earlier value again", change.name())));
    for step in &release.steps {
        match (step.kind(), step.status()) {
            ("job", "DONE") => lines.push(format!(
                "  job {} has completed, and is not undone",
                step.name()
            )),
            ("job" | "service" | "schedule", "SKIPPED") if release.status() == "FAILED" => {
                lines.push(format!(
                    "  not applied: {} {} {}",
                    step.action(),
                    step.kind(),
                    step.name()
                ));
            }
            _ => {}
        }
    }
    Vec::from_iter(lines.iter().map(|line| terminal::plain(line))).join("\n")
}

fn service_line(service: &ReleaseService) -> String {
    let tasks = match service.running_count() {
        0 => "no task".to_owned(),
        1 => "1 task".to_owned(),
        count => format!("{count} tasks"),
    };
    let exemption = service
        .exemption
        .as_ref()
        .map(|reason| format!(", and was not rolled back: {reason}"));
    format!(
        "  {} runs {tasks} of {} ({}){}",
        service.name(),
        service.task_definition(),
        view::images(&service.images),
        exemption.unwrap_or_default()
    )
}

fn error(release: &Release, failure: &ReleaseFailure) -> Error {
    let (name, reason) = (failure.name(), failure.reason());
    let message = match failure.cause() {
        "REJECTED" => return submit::rejection(failure),
        "DEPLOYMENT" if release.status() != "FAILED" => {
            return Error::RolledBack {
                service: name.to_owned(),
                reason: reason.to_owned(),
            };
        }
        "JOB" => format!(
            "job {name} failed, so the remaining changes were not applied: {reason}\nhint: `ctl logs {name}` shows its output"
        ),
        _ => format!(
            "rollout of service {name} failed: {reason}\nhint: run `ctl why {name}` or `ctl logs {name}` for the cause"
        ),
    };
    Error::release_failed(message)
}
