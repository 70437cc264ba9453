//! The title, the cause and the next step of each kind of alert.

use crate::ClusterState;
use crate::advice::Step;
use crate::health::{Health, Kind, Row, Topic};
use crate::id::ContainerInstanceId;
use crate::state::document::notification::{Alert, HostImpact, Phase};
use crate::state::release::Release;

const MAX_LISTED: usize = 10;

pub(super) fn severity(row: &Row) -> Phase {
    if row.health == Health::Down {
        Phase::Down
    } else {
        Phase::Degraded
    }
}

/// Adds how the failed task ended, because the reason of a failed deployment does not say that, and the project's newest commit.
pub(super) fn with_task(state: &ClusterState, row: &Row) -> Alert {
    let mut alert = alert(row);
    let end = row
        .failed_task
        .as_ref()
        .and_then(|id| state.tasks.get(id))
        .map(|task| task.detailed_stop_reason());
    if let Some(end) = end
        .as_deref()
        .map(|end| end.trim_end_matches('.'))
        .filter(|end| !alert.cause.contains(end))
    {
        alert.cause = format!("{} Last failed task: {end:.500}.", alert.cause);
    }

    let project = row.cluster.as_ref().zip(row.project.as_ref());
    let newest = project.and_then(|(cluster, name)| state.releases_of(cluster, name).pop());
    if let Some(source) = newest.and_then(Release::describe_source) {
        alert.cause = format!("{} {source}", alert.cause);
    }
    alert
}

fn alert(row: &Row) -> Alert {
    let (name, health) = (&row.name, severity(row).name());
    let cluster = row
        .cluster
        .as_ref()
        .filter(|cluster| cluster.as_str() != "default");
    let place = cluster.map_or_else(String::new, |cluster| format!(" in cluster {cluster}"));
    let title = match row.kind {
        Kind::Service => format!("Service {name}{place} is {health}"),
        Kind::Schedule => format!("Scheduled job {name}{place} failed"),
        Kind::Backup => "The scheduled backup failed".to_owned(),
        Kind::Volume => match row.topic {
            Some(Topic::Loss(_)) => format!("Volume {name}{place} lost writes in a failover"),
            Some(Topic::FailedFailover) => format!("Volume {name}{place} cannot fail over"),
            Some(Topic::Dispute) => {
                format!("Volume {name}{place} has changed since the restored backup")
            }
            None => format!("Volume {name}{place} is {health}"),
        },
        Kind::Stack => format!("Stack {name} is {}", row.detail),
        Kind::Alarm => format!("Alarm {name} is firing"),
        Kind::Certificate => format!(
            "The certificate for {name} needs attention ({})",
            row.detail
        ),
        Kind::Instance => format!("Host {name} is {health}"),
        Kind::Server => format!("Control plane {name} is {health}"),
        Kind::LoadBalancer => format!("Load balancer {} is {health}", row.detail),
        Kind::ControlPlane | Kind::Task => format!("Problem with {name}"),
    };
    let page = match (&row.cluster, &row.failed_task) {
        (Some(cluster), _) if row.kind == Kind::Volume => {
            format!("manage/volumes/{cluster}/{}", row.id)
        }
        (Some(cluster), _) if row.kind != Kind::Schedule => {
            format!("{}/{cluster}/{}", row.kind.name(), row.id)
        }
        (Some(cluster), Some(task)) => format!("logs?cluster={cluster}&names={task}"),
        _ => String::new(),
    };
    Alert {
        key: row.key(),
        kind: row.kind.name().to_owned(),
        name: name.clone(),
        cluster: row.cluster.clone(),
        severity: severity(row),
        title,
        cause: format!("{:.1500}", row.reason.as_deref().unwrap_or(&row.detail)),
        next_step: row
            .next_step()
            .unwrap_or_else(|| "Run `ctl doctor`.".to_owned()),
        page,
        failed_task: row.failed_task.clone(),
        ..Alert::default()
    }
}

/// `rows` are the problems of one host's agents and servers.
pub(super) fn host(state: &ClusterState, address: &str, rows: &[Row], impact: HostImpact) -> Alert {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|row| (row.health, row.kind != Kind::Instance));
    let mut first = alert(rows[0]);
    if rows[0].kind == Kind::Instance && rows[0].health == Health::Down {
        first.next_step = next_step_of_lost_host(state, &rows);
    }
    let others = rows[1..]
        .iter()
        .take(MAX_LISTED)
        .map(|row| format!("{} too.", alert(row).title));
    let services = [
        (Phase::Down, "Services that run nowhere else"),
        (Phase::Degraded, "Services with tasks there"),
    ]
    .map(|(health, heading)| {
        let names = Vec::from_iter(
            impact
                .services
                .iter()
                .filter(|(_, own)| **own == health)
                .map(|(name, _)| name.strip_prefix("default/").unwrap_or(name)),
        );
        let (listed, more) = names.split_at(names.len().min(MAX_LISTED));
        let more = if more.is_empty() {
            String::new()
        } else {
            format!(" and {} more", more.len())
        };
        (!listed.is_empty()).then(|| format!("{heading}: {}{more}.", listed.join(", ")))
    });
    let volumes = state.volumes.iter().filter(|(_, volume)| {
        first.severity == Phase::Down && impact.instances.contains(&volume.container_instance)
    });
    let volumes =
        volumes
            .take(MAX_LISTED)
            .map(|(id, _)| match state.newest_off_host_snapshot(id) {
                Some((_, snapshot)) => format!(
                    "Its volume {} has a snapshot from {}.",
                    id.name,
                    crate::volumes::time(snapshot.taken_at)
                ),
                None => format!("Its volume {} has no snapshot on another host.", id.name),
            });
    let volumes = Vec::from_iter(volumes);
    let sentences = Vec::from_iter(
        [first.cause]
            .into_iter()
            .chain(others)
            .chain(services.into_iter().flatten())
            .chain(volumes),
    );
    Alert {
        key: format!("{}{address}", super::HOST_KEY),
        title: format!("{} ({address})", first.title),
        cause: sentences.join(" "),
        host: Some(impact),
        ..first
    }
}

/// Lists the commands that remove a host. Its volumes come first, because their services are down.
fn next_step_of_lost_host(state: &ClusterState, rows: &[&Row]) -> String {
    let (mut failovers, mut removals) = (Vec::new(), Vec::new());
    for row in rows.iter().filter(|row| row.health == Health::Down) {
        let (Kind::Instance, Some(cluster)) = (row.kind, &row.cluster) else {
            removals.extend(row.remedy.clone());
            continue;
        };
        let host = ContainerInstanceId::new(&row.id);
        failovers.extend(crate::volumes::failovers(state, &host));
        removals.push(Step::Deregister(cluster.clone(), host));
    }

    if failovers.len() + removals.len() > MAX_LISTED {
        return "Check its power, network and agent. If it is lost, take the steps that `ctl status` names.".to_owned();
    }
    let steps = Vec::from_iter(failovers.iter().chain(&removals).map(Step::to_string));
    format!(
        "Check its power, network and agent. If it is lost, run {}.",
        steps.join(", then ")
    )
}
