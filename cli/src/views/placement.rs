//! Text output for plans, daemons and task placement.

use std::time::Duration;

use roadstead_base::output::grid::{Columns, grid, number, short, text, yes_no};
use roadstead_client::proto::ecs::{
    CapacityProviderStrategyItem, DaemonDetail, DaemonRevision, DaemonRevisionDetail, PlanResponse,
    PlannedMove, Service,
};

/// Returns the placement fields of a service description, in the syntax of the command-line flags.
pub(crate) fn of_service(service: &Service) -> impl Iterator<Item = (&'static str, String)> {
    let constraints = service.placement_constraints.iter().map(|constraint| {
        text(
            constraint
                .expression
                .as_ref()
                .or(constraint.r#type.as_ref()),
        )
    });
    let strategies = service
        .placement_strategy
        .iter()
        .map(|strategy| match &strategy.field {
            Some(field) => format!("{}:{field}", strategy.r#type()),
            None => strategy.r#type().to_owned(),
        });
    let fields = [
        ("Scheduling", service.scheduling_strategy().to_owned()),
        ("Constraints", constraints.collect::<Vec<_>>().join("; ")),
        ("Placement", strategies.collect::<Vec<_>>().join(", ")),
        ("Capacity", capacity(&service.capacity_provider_strategy)),
        (
            "Rebalancing",
            service.availability_zone_rebalancing().to_owned(),
        ),
    ];
    fields.into_iter().filter(|(_, value)| !value.is_empty())
}

/// Returns a capacity provider strategy on one line.
pub(crate) fn capacity(strategy: &[CapacityProviderStrategyItem]) -> String {
    let items = strategy.iter().map(|item| {
        format!(
            "{} (weight {}, base {})",
            item.capacity_provider(),
            item.weight(),
            item.base()
        )
    });
    items.collect::<Vec<_>>().join(", ")
}

/// Returns one row for each daemon, with its newest revision.
pub(crate) fn daemons(daemons: &[(DaemonDetail, DaemonRevision)]) -> String {
    let sum = |daemon: &DaemonDetail, count: fn(&DaemonRevisionDetail) -> i32| {
        let counts = daemon.current_revisions.iter().map(count);
        counts.sum::<i32>().to_string()
    };
    Columns::new(daemons)
        .column("NAME", |(daemon, _)| short(daemon.daemon_arn.as_ref()))
        .column("STATUS", |(daemon, _)| text(daemon.status.as_ref()))
        .column("TASK DEFINITION", |(_, revision)| {
            short(revision.daemon_task_definition_arn.as_ref())
        })
        .column("CRITICAL", |(_, revision)| yes_no(revision.critical()))
        .column("HOSTS", |(daemon, _)| daemon_hosts(daemon))
        .column("RUNNING", |(daemon, _)| {
            sum(daemon, DaemonRevisionDetail::total_running_count)
        })
        .column("MISSING", |(daemon, _)| {
            sum(daemon, DaemonRevisionDetail::total_without_daemon_count)
        })
        .render()
}

fn daemon_hosts(daemon: &DaemonDetail) -> String {
    let newest = daemon.current_revisions.iter().take(1);
    let providers = newest.flat_map(|revision| &revision.capacity_providers);
    let names = Vec::from_iter(providers.map(|provider| short(provider.arn.as_ref())));
    if names.is_empty() {
        return "all".to_owned();
    }
    names.join(", ")
}

/// Formats a plan's moves and their effect on each service.
pub(crate) fn plan(plan: &PlanResponse) -> String {
    let mut parts = vec![moves(plan)];
    if plan.omitted_moves() > 0 {
        parts.push(format!(
            "{} more lines are not shown.",
            plan.omitted_moves()
        ));
    }
    if !plan.services.is_empty() {
        let services = Columns::new(&plan.services)
            .column("SERVICE", |outcome| text(outcome.service.as_ref()))
            .column("DESIRED", |outcome| number(outcome.desired_count))
            .column("RUNNING NOW", |outcome| number(outcome.running_before))
            .column("FEWEST", |outcome| number(outcome.fewest_running))
            .column("MOST", |outcome| number(outcome.most_running))
            .column("AT THE END", |outcome| number(outcome.running_after));
        parts.push(services.render());
    }
    let down = plan.services.iter().filter(|outcome| {
        outcome.fewest_running() == 0 && outcome.running_before() > 0 && outcome.running_after() > 0
    });
    parts.extend(down.map(|outcome| {
        format!(
            "Service {} would have no running task for a while.",
            outcome.service()
        )
    }));
    if !plan.standalone_tasks.is_empty() {
        parts.push(format!(
            "These tasks do not belong to a service, so they would not be moved or replaced: {}.",
            plan.standalone_tasks.join(", ")
        ));
    }
    if unfinished(plan).is_none() {
        parts.push("This would finish, provided that new tasks are healthy and no hook or alarm blocks it. Nothing was changed.".to_owned());
    }
    parts.join("\n\n")
}

fn moves(plan: &PlanResponse) -> String {
    if plan.moves.is_empty() {
        return "No task would start or stop.".to_owned();
    }
    let rows = plan.moves.iter().map(|task_move| {
        let after = Duration::from_secs(task_move.after_seconds().unsigned_abs().into());
        [
            number(task_move.step),
            humantime::format_duration(after).to_string(),
            text(task_move.service.as_ref()),
            action(task_move),
        ]
    });
    grid(["STEP", "AFTER", "SERVICE", "ACTION"], rows)
}

fn action(planned: &PlannedMove) -> String {
    let revision = planned.task_definition();
    let host = format!(
        "{} ({:.8})",
        planned.host_name(),
        planned.container_instance()
    );
    match (planned.action(), &planned.task) {
        ("START", _) => format!("starts a task of {revision} on {host}"),
        ("STOP", Some(task)) if planned.displaced() => {
            format!("displaces task {task:.8} of {revision} on {host}, for a higher priority")
        }
        ("STOP", Some(task)) => format!("stops task {task:.8} of {revision} on {host}"),
        ("STOP", None) => format!("stops a new task of {revision} on {host}"),
        (activity, _) => format!("the deployment {activity}"),
    }
}

/// Explains why a plan does not bring every service to a steady state. Returns `None` if it does.
pub(crate) fn unfinished(plan: &PlanResponse) -> Option<String> {
    if plan.cut_short() {
        return Some(
            "the server ran out of time for this plan, so it shows only the beginning".to_owned(),
        );
    }
    let lines = plan.services.iter().filter_map(|outcome| {
        Some(format!(
            "\n  service {} {}",
            outcome.service(),
            outcome.unfinished.as_ref()?
        ))
    });
    let lines: String = lines.collect();
    (!lines.is_empty()).then(|| {
        format!("this would not finish by itself (nothing was changed). In the end:{lines}")
    })
}
