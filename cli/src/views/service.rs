//! Text output for services, deployments and service events.

use roadstead_base::output::grid::{Columns, fields, grid, joined, number, short, text, time};
use roadstead_client::proto::ecs::{DeploymentConfiguration, Service, ServiceEvent};
use roadstead_core::state::document::stack;
use roadstead_core::wording;

use super::arn::target_group_name;
use crate::views;

/// How many events a description shows; `ctl service events` shows them all.
const MAX_EVENTS_SHOWN: usize = 10;

/// Returns one row for each service.
pub(crate) fn services(services: &[Service]) -> String {
    Columns::new(services)
        .column("NAME", |service| text(service.service_name.as_ref()))
        .column("STATUS", |service| text(service.status.as_ref()))
        .column("TASK DEFINITION", |service| {
            short(service.task_definition.as_ref())
        })
        .column("DESIRED", |service| number(service.desired_count))
        .column("RUNNING", running)
        .column("PENDING", |service| number(service.pending_count))
        .column("DEPLOYMENTS", |service| {
            number(Some(service.deployments.len()))
        })
        .render()
}

/// Returns one service with its deployments and its newest events.
pub(crate) fn service(service: &Service) -> String {
    let configuration = service.deployment_configuration.clone().unwrap_or_default();
    let stack = service.tags.iter().find(|tag| tag.key() == stack::TAG);
    let head = fields(
        [
            ("Service", text(service.service_name.as_ref())),
            ("Cluster", short(service.cluster_arn.as_ref())),
            ("Status", text(service.status.as_ref())),
            ("Task definition", short(service.task_definition.as_ref())),
            ("Desired", number(service.desired_count)),
            ("Running", running(service)),
            ("Pending", number(service.pending_count)),
            (
                "Healthy percent",
                percent_range(
                    configuration.minimum_healthy_percent,
                    configuration.maximum_percent,
                ),
            ),
            (
                "Circuit breaker",
                circuit_breaker(&configuration).to_owned(),
            ),
            ("Load balancers", joined(&load_balancers(service))),
            ("Created", time(service.created_at)),
        ]
        .into_iter()
        .chain(stack.map(|tag| ("Stack", text(tag.value.as_ref()))))
        .chain(
            configuration
                .strategy
                .map(|name| ("Deployment strategy", name)),
        )
        .chain(
            service
                .unreachable_count
                .map(|count| ("Unreachable", format!("{count} (on a disconnected host)"))),
        )
        .chain(super::placement::of_service(service)),
    );
    let deployments = deployments(service);
    let newest = &service.events[..service.events.len().min(MAX_EVENTS_SHOWN)];
    let failures = failures(service);
    format!("{head}\n\n{deployments}{failures}\n\n{}", events(newest))
}

/// Leaves out the tasks on a disconnected host, as `ctl status` does.
fn running(service: &Service) -> String {
    number(
        service
            .running_count
            .map(|count| (count - service.unreachable_count()).max(0)),
    )
}

fn circuit_breaker(configuration: &DeploymentConfiguration) -> &'static str {
    let breaker = configuration
        .deployment_circuit_breaker
        .clone()
        .unwrap_or_default();
    match (breaker.enable, breaker.rollback) {
        (Some(true), Some(true)) => "rollback",
        (Some(true), _) => "fail",
        _ => "off",
    }
}

/// Formats the latest failure of each unfinished rollout, one per line, after a blank line.
fn failures(service: &Service) -> String {
    let deployments = service.deployments.iter();
    let failures = deployments.filter_map(|deployment| {
        let failure = views::deployment::newest_failure(deployment)?;
        let id = text(deployment.id.as_ref());
        Some(format!(
            "\n{id}: newest failure: {}",
            roadstead_base::output::terminal::plain(&wording::event(failure))
        ))
    });
    let lines: String = failures.collect();
    if lines.is_empty() {
        return lines;
    }
    format!("\n{lines}")
}

fn percent_range(minimum: Option<i32>, maximum: Option<i32>) -> String {
    format!("{} to {}", number(minimum), number(maximum))
}

fn load_balancers(service: &Service) -> Vec<String> {
    let parts = service.load_balancers.iter().map(|load_balancer| {
        let advanced = load_balancer.advanced_configuration.as_ref();
        let alternate =
            advanced.map(|config| target_group_name(config.alternate_target_group_arn()));
        let alternate = alternate
            .map(|name| format!(" (alternate {name})"))
            .unwrap_or_default();
        format!(
            "{}:{}:{}{alternate}",
            target_group_name(load_balancer.target_group_arn.as_deref().unwrap_or("-")),
            text(load_balancer.container_name.as_ref()),
            number(load_balancer.container_port),
        )
    });
    parts.collect()
}

fn deployments(service: &Service) -> String {
    Columns::new(&service.deployments)
        .column("DEPLOYMENT", |deployment| text(deployment.id.as_ref()))
        .column("STATUS", |deployment| text(deployment.status.as_ref()))
        .column("TASK DEFINITION", |deployment| {
            short(deployment.task_definition.as_ref())
        })
        .column("DESIRED", |deployment| number(deployment.desired_count))
        .column("RUNNING", |deployment| number(deployment.running_count))
        .column("PENDING", |deployment| number(deployment.pending_count))
        .column("FAILED", |deployment| number(deployment.failed_tasks))
        .column("ROLLOUT", |deployment| {
            text(deployment.rollout_state.as_ref())
        })
        .render()
}

/// Returns one row for each event, in the order given.
pub(crate) fn events(events: &[ServiceEvent]) -> String {
    let rows = events
        .iter()
        .map(|event| [time(event.created_at), wording::event(event.message())]);
    grid(["TIME", "EVENT"], rows)
}
