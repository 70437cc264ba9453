//! Serves `ctl metrics` and `ctl cost`. Queries need no leader, so they work without a quorum.

mod cost;
pub(super) mod strain;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::Rejection;
use roadstead_proto::console as wire;
use roadstead_store::metrics::{Selection, Series, Tier};
use roadstead_store::promql::{self, QueryError, Steps};

use crate::api::{Api, operations};
use crate::error::ApiError;
use crate::metrics::{INTERVAL, now};

operations! {
    [grpc(console::metrics_rpc)] {
        ListMetricNames: list, read(InAnyCluster(Viewer));
        DescribeCost: cost::describe, read(InCluster(Viewer)).on(&[on::clusters]);
        PutPrice: cost::put_price, write(InCluster(Admin)).on(&[on::clusters]);
    }
    [grpc(console::metrics_rpc), console] {
        QueryMetrics: query, read(InAnyCluster(Viewer)).or_in_console(alias::get_metric_data);
    }
}

pub(crate) async fn query(
    api: &Api,
    request: wire::QueryMetricsRequest,
) -> Result<wire::QueryMetricsResponse, ApiError> {
    let since = request.since_seconds();
    let step = request.step_seconds.unwrap_or(INTERVAL);
    if step == 0 || since.max(step) > Tier::HOURS.retention {
        return Err(Rejection::invalid(
            "A query reaches back at most 366 days, in steps of 1 second to 366 days.",
        )
        .into());
    }
    let end = now() / INTERVAL * INTERVAL;
    let start = end.saturating_sub(since / step * step);
    let steps = Steps {
        start: start * 1000,
        end: end * 1000,
        step: step * 1000,
        now: end * 1000,
    };
    let answer = match api
        .services
        .metrics
        .read(move |store| promql::query(store, request.query(), steps))
        .await
    {
        Ok(answer) => answer,
        Err(QueryError::Invalid(text)) => return Err(Rejection::invalid(text).into()),
        Err(QueryError::Store(error)) => return Err(error.into()),
    };
    let series = answer.series.into_iter().map(|(labels, samples)| {
        let finite = samples.into_iter().filter(|(_, value)| value.is_finite());
        let (timestamps, values) = finite.map(|(at, value)| (at / 1000, value)).unzip();
        wire::MetricSeries {
            labels,
            timestamps,
            values,
        }
    });
    Ok(wire::QueryMetricsResponse {
        series: series.filter(|series| !series.values.is_empty()).collect(),
        start: Some(start),
        end: Some(end),
    })
}

async fn list(
    api: &Api,
    _: wire::ListMetricNamesRequest,
) -> Result<wire::ListMetricNamesResponse, ApiError> {
    let listed = api.services.metrics.read(|store| {
        let last_hour = now().saturating_sub(3600)..u64::MAX;
        let found = store.series(&Selection::new(&Series::default(), Tier::HOURS, last_hour))?;
        let mut names = BTreeMap::<_, BTreeSet<_>>::new();
        for series in &found {
            names
                .entry(series.name())
                .or_default()
                .extend(series.labels().map(|(label, _)| label));
        }
        let metrics = names.into_iter().map(|(name, labels)| wire::MetricName {
            name: Some(name.to_owned()),
            labels: labels.into_iter().map(str::to_owned).collect(),
        });
        Ok(wire::ListMetricNamesResponse {
            metrics: metrics.collect(),
        })
    });
    listed.await
}
