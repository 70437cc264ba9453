//! Text output for deployments and their receipts.

use roadstead_base::output::grid::{ABSENT, grid, number, short, text, time};
use roadstead_client::proto::ecs::{
    Deployment, RevisionTraffic, ServiceDeployment, TrafficComparison,
};
use roadstead_core::wording;

/// Returns one row for each deployment, followed by the reasons for unsuccessful ones.
pub(crate) fn deployments(deployments: &[ServiceDeployment]) -> String {
    let rows = deployments.iter().map(|deployment| {
        let report = deployment.report.clone().unwrap_or_default();
        let took = deployment
            .finished_at
            .map(|end| format!("{:.1} s", end - deployment.created_at()));
        let compared = |show: fn(RevisionTraffic) -> String| match &report.comparison {
            Some(both) => [both.new_revision, both.old_revision]
                .map(|traffic| show(traffic.unwrap_or_default()))
                .join(" / "),
            None => ABSENT.to_owned(),
        };
        [
            time(deployment.created_at),
            short(report.task_definition.as_ref()),
            text(deployment.status.as_ref()),
            text(took.as_ref()),
            number(report.served),
            number(report.failed),
            compared(errors),
            compared(p95),
            text(report.deployment.as_ref()),
        ]
    });
    let headings = [
        "STARTED",
        "TASK DEFINITION",
        "STATUS",
        "TOOK",
        "SERVED",
        "FAILED",
        "ERRORS NEW / OLD",
        "P95 NEW / OLD",
        "DEPLOYMENT",
    ];
    let stopped = deployments
        .iter()
        .filter(|deployment| deployment.stopped_at.is_some());
    let reasons: String = stopped
        .map(|deployment| {
            format!(
                "\n{}  {}",
                time(deployment.created_at),
                roadstead_base::output::terminal::plain(&wording::event(
                    deployment.status_reason()
                ))
            )
        })
        .collect();
    format!("{}\n{reasons}", grid(headings, rows))
        .trim_end()
        .to_owned()
}

/// Returns three lines: traffic statistics for each revision, and the verdict.
///
/// The request counts are sample sizes, and do not add up to a receipt's `served`.
pub(crate) fn comparison(comparison: &TrafficComparison) -> String {
    let line = |name, traffic: Option<RevisionTraffic>, note| {
        let traffic = traffic.unwrap_or_default();
        format!(
            "  {name:<7}  {} errors, p95 {} (sample of {} requests{note})\n",
            errors(traffic),
            p95(traffic),
            traffic.requests()
        )
    };
    format!(
        "{}{}  verdict  {}",
        line("new", comparison.new_revision, ""),
        line(
            "old",
            comparison.old_revision,
            ", which can predate the deployment"
        ),
        verdict(comparison)
    )
}

/// Returns the verdict in lower case, such as `not worse`.
pub(crate) fn verdict(comparison: &TrafficComparison) -> String {
    comparison.verdict().to_lowercase().replace('_', " ")
}

fn errors(traffic: RevisionTraffic) -> String {
    format!(
        "{:.1} %",
        100.0 * traffic.errors() as f64 / traffic.requests().max(1) as f64
    )
}

fn p95(traffic: RevisionTraffic) -> String {
    if traffic.requests() == 0 {
        return ABSENT.to_owned();
    }
    format!("{:.1} ms", traffic.p95_milliseconds())
}

/// Extracts the latest task failure, if any, from a deployment's rollout state reason.
pub(crate) fn newest_failure(deployment: &Deployment) -> Option<&str> {
    let reason = deployment.rollout_state_reason.as_deref()?;
    let (_, failure) = reason.split_once(" Newest failure: ")?;
    Some(failure)
}
