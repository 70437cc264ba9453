//! `ctl metrics`: metric history for services and hosts. Each view is a set of PromQL queries, which `page` renders.

mod page;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::grid;
use roadstead_base::spelling::closest;
use roadstead_client::proto::console::{
    ListMetricNamesResponse, MetricName, QueryMetricsRequest, metrics_rpc,
};

use crate::command::deploy::service;
use crate::views::arn::last_part;
use page::Curves;

const DAY: u64 = 86_400;

/// Titles and queries. `$of` is replaced with label matchers, and `$range` with a step's range.
type View = [(&'static str, &'static str)];

const SERVICE: &View = &[
    ("running tasks", "sum(roadstead_service_running_tasks{$of})"),
    (
        "CPU %",
        "sum(avg_over_time(roadstead_service_cpu_utilization_percent{$of}[$range]))",
    ),
    (
        "memory %",
        "sum(avg_over_time(roadstead_service_memory_utilization_percent{$of}[$range]))",
    ),
    (
        "received B/s",
        "sum(avg_over_time(roadstead_service_network_received_bytes_per_second{$of}[$range]))",
    ),
    (
        "sent B/s",
        "sum(avg_over_time(roadstead_service_network_sent_bytes_per_second{$of}[$range]))",
    ),
    (
        "read B/s",
        "sum(avg_over_time(roadstead_service_disk_read_bytes_per_second{$of}[$range]))",
    ),
    (
        "written B/s",
        "sum(avg_over_time(roadstead_service_disk_written_bytes_per_second{$of}[$range]))",
    ),
    (
        "requests/s",
        "sum by (revision) (rate(roadstead_deployment_requests_total{$of}[$range]))",
    ),
    (
        "5xx/s",
        "sum by (revision) (rate(roadstead_deployment_answers_total{$of,code='5xx'}[$range]))",
    ),
    (
        "failed/s",
        "sum by (revision) (rate(roadstead_deployment_failed_requests_total{$of}[$range]))",
    ),
    (
        "p95 ms",
        "1000 * histogram_quantile(0.95, sum by (revision, le) (rate(roadstead_deployment_answer_seconds_bucket{$of}[$range])))",
    ),
];
const INSTANCES: &View = &[
    (
        "CPU %",
        "100 * max by (host) (rate(roadstead_instance_cpu_seconds_total{$of}[$range]) / roadstead_instance_cpu_cores)",
    ),
    (
        "memory %",
        "100 * max by (host) (roadstead_instance_memory_bytes{$of} / roadstead_instance_memory_capacity_bytes)",
    ),
    (
        "disk %",
        "100 * max by (host) (roadstead_instance_disk_bytes{$of} / roadstead_instance_disk_capacity_bytes)",
    ),
    (
        "received B/s",
        "max by (host) (rate(roadstead_instance_network_received_bytes_total{$of}[$range]))",
    ),
    (
        "sent B/s",
        "max by (host) (rate(roadstead_instance_network_sent_bytes_total{$of}[$range]))",
    ),
];

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show a service's resource usage and requests over time.
    ///
    /// Shows running tasks, CPU, memory, network and disk I/O, and each revision's request rate, errors and p95
    /// latency.
    #[command(after_help = "\
Examples:
  ctl metrics service web
  ctl metrics service web --since 6h")]
    Service {
        /// Name or ARN of the service.
        service: String,
        #[command(flatten)]
        span: Span,
    },
    /// Show each host's CPU, memory, disk and network usage over time.
    #[command(after_help = "Examples:\n  ctl metrics instances --since 1d")]
    Instances(Span),
    /// Run a PromQL query across all clusters.
    #[command(
        after_help = "Examples:\n  ctl metrics query 'sum by (service) (roadstead_task_memory_bytes)' --since 1h"
    )]
    Query {
        /// PromQL expression to evaluate.
        ///
        /// For example: `sum by (service) (rate(roadstead_task_cpu_seconds_total[1m]))`.
        query: String,
        #[command(flatten)]
        span: Span,
    },
    /// List the names and labels of metrics recorded in the last hour.
    List,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Span {
    /// Length of the history to show, up to 366d.
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    since: String,
    /// Time between values, such as 30s or 5m.
    ///
    /// The default is 1/90 of --since, rounded up to a multiple of 10s.
    #[arg(long, value_name = "DURATION")]
    step: Option<String>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let cluster = format!(
        "cluster={:?}",
        last_part(connection.cluster.as_deref().unwrap_or("default"))
    );
    match command {
        Command::Service { service, span } => {
            let found = service::find(connection, &service).await?;
            let of = format!("{cluster},service={:?}", found.service_name());
            show(connection, &span, |range| queries(SERVICE, &of, range)).await
        }
        Command::Instances(span) => {
            show(connection, &span, |range| {
                queries(INSTANCES, &cluster, range)
            })
            .await
        }
        Command::Query { query, span } => show(connection, &span, |_| vec![(None, query)]).await,
        Command::List => {
            let response = list(connection).await?;
            connection.show(&response, |response| {
                let rows = response
                    .metrics
                    .iter()
                    .map(|metric| [metric.name().to_owned(), metric.labels.join(", ")]);
                grid(["METRIC", "LABELS"], rows)
            })
        }
    }
}

type Queries = Vec<(Option<&'static str>, String)>;

fn queries(view: &View, of: &str, range: u64) -> Queries {
    let filled = |query: &str| {
        query
            .replace("$range", &format!("{range}s"))
            .replace("$of", of)
    };
    view.iter()
        .map(|(title, query)| (Some(*title), filled(query)))
        .collect()
}

async fn show(
    connection: &Connection,
    span: &Span,
    queries: impl FnOnce(u64) -> Queries,
) -> Result<(), Error> {
    let since = config::duration("since", &span.since)?.as_secs();
    let step = match &span.step {
        Some(step) => config::duration("step", step)?.as_secs(),
        None => (since / 90).max(1).next_multiple_of(10),
    };
    // A rate needs two samples from the retention tier that covers this period.
    let shortest = if since > 13 * DAY {
        7200
    } else if since > DAY {
        120
    } else {
        10
    };
    let mut metrics: Vec<Curves> = Vec::new();
    for (title, query) in queries(step.max(shortest)) {
        let request = QueryMetricsRequest {
            query: Some(query.clone()),
            since_seconds: Some(since),
            step_seconds: Some(step),
        };
        let answer = connection.call(metrics_rpc::QueryMetrics, &request).await?;
        metrics.push(Curves {
            title,
            query,
            answer,
        });
    }
    // Only a query that the user wrote has no title.
    if let Some(curves) = metrics.first()
        && curves.title.is_none()
        && curves.answer.series.is_empty()
    {
        let listed = Box::pin(list(connection)).await?;
        let known: Vec<&str> = listed.metrics.iter().map(MetricName::name).collect();
        check_spelling(&curves.query, &known)?;
    }
    connection.show(&metrics, |metrics| page::curves(metrics, &span.since))
}

async fn list(connection: &Connection) -> Result<ListMetricNamesResponse, Error> {
    connection.get(metrics_rpc::ListMetricNames).await
}

/// Rejects a word that is close to a known metric. Other unknown names pass, because only metrics with recent samples are known.
fn check_spelling(query: &str, known: &[&str]) -> Result<(), Error> {
    let unquoted = query.split(['"', '\'']).step_by(2);
    let words =
        unquoted.flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    for word in words.filter(|word| word.contains('_') && !known.contains(word)) {
        let prefixed = format!("roadstead_{word}");
        let meant = if known.contains(&prefixed.as_str()) {
            Some(prefixed.as_str())
        } else {
            closest(word, known.iter().copied())
        };
        if let Some(meant) = meant {
            return Err(Error::Misspelt {
                error: Box::new(Error::InvalidInput(format!("unknown metric {word}"))),
                meant: meant.to_owned(),
            });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_metric_in_a_query_is_rejected_with_a_suggestion() {
        let known = ["roadstead_task_memory_bytes"];
        for word in ["roadstead_task_memroy_bytes", "task_memory_bytes"] {
            let error = check_spelling(&format!("sum({word})"), &known).unwrap_err();
            assert_eq!(
                error.report().unwrap(),
                format!(
                    "error: unknown metric {word}\nhint: did you mean `roadstead_task_memory_bytes`?"
                )
            );
        }
        for query in [
            "sum by (target_group) (roadstead_listener_requests_total)",
            "roadstead_task_memory_bytes{service='roadstead_task'}",
        ] {
            check_spelling(query, &known).unwrap();
        }
    }
}
