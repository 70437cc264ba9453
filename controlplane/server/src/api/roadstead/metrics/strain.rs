//! Finds the services that outgrow their size: those that are throttled, and those far above their memory reservation.

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::id::ServiceId;
use roadstead_store::metrics::{MetricStore, MetricsError, Point, Selection, Series, Tier};

use crate::api::Api;
use crate::metrics::now;

/// From this share of the time, throttling shows in response times.
pub(super) const THROTTLED_PERCENT: f64 = 5.0;
const RECENT_SECONDS: u64 = 300;
/// A smaller excess endangers no host.
const MIN_EXCESS_MIB: f64 = 128.0;

#[derive(Debug)]
pub(crate) struct Strain {
    pub(crate) service: ServiceId,
    /// Completes a sentence that begins with "Its tasks".
    pub(crate) finding: String,
    pub(crate) advice: &'static str,
}

pub(crate) async fn of(
    api: &Api,
    state: Arc<ClusterState>,
    services: Vec<ServiceId>,
) -> Result<Vec<Strain>, MetricsError> {
    let found = api.services.metrics.read(move |store| {
        let mut found = Vec::new();
        for service in &services {
            found.extend(of_service(store, &state, service)?);
        }
        Ok(found)
    });
    found.await
}

fn of_service(
    store: &MetricStore,
    state: &ClusterState,
    service: &ServiceId,
) -> Result<Vec<Strain>, MetricsError> {
    let Some(task) = state
        .live_tasks_of(service)
        .max_by_key(|task| task.created_at)
    else {
        return Ok(Vec::new());
    };
    let read = |name| points(store, name, service, Tier::SECONDS, RECENT_SECONDS);
    let (_, throttled) = read("roadstead_service_cpu_throttled_percent")?;
    let (excess, _) = read("roadstead_service_memory_excess_bytes")?;

    let mut found = Vec::new();
    let mut add = |finding, advice| {
        found.push(Strain {
            service: service.clone(),
            finding,
            advice,
        });
    };
    if throttled.mean() >= THROTTLED_PERCENT {
        add(
            format!(
                "were throttled at their CPU limit {:.0} % of the time in the last five minutes",
                throttled.mean()
            ),
            "Raise the task's `cpu`, or `cpus` in a Compose file, or run more tasks.",
        );
    }

    let reserved_mib = f64::from(task.reserved.memory_mib);
    let excess_mib = excess
        .last()
        .map_or(0.0, |point| point.maximum / 1_048_576.0);
    if excess_mib >= MIN_EXCESS_MIB.max(reserved_mib / 2.0) {
        add(
            format!(
                "use up to {:.0} MiB each and reserve {reserved_mib} MiB, so they end first if a host runs out of memory",
                reserved_mib + excess_mib
            ),
            "Raise `memoryReservation`, or `mem_reservation` in a Compose file.",
        );
    }
    Ok(found)
}

/// Returns the points of a service's metric in the last `seconds`, and their total.
pub(super) fn points(
    store: &MetricStore,
    name: &str,
    service: &ServiceId,
    tier: Tier,
    seconds: u64,
) -> Result<(Vec<Point>, Point), MetricsError> {
    let series = Series::new(
        name,
        &[
            ("cluster", service.cluster.as_str()),
            ("service", service.service.as_str()),
        ],
    );
    let mut found = store.read(&Selection::new(
        &series,
        tier,
        now().saturating_sub(seconds)..u64::MAX,
    ))?;

    let (points, mut all) = (found.remove(&series).unwrap_or_default(), Point::default());
    points.iter().for_each(|point| all.add(point));
    Ok((points, all))
}
