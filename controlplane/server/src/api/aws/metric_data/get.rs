//! `GetMetricData` and `GetMetricStatistics`. The first returns its datapoints in pages.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use roadstead_store::metrics::Tier;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::math::{Math, Scope, Source};
use super::search::Search;
use super::{Dimension, MAX_NAME_LENGTH, Metric, at_most, invalid, label, named, text, time};
use crate::api::Api;
use crate::error::ApiError;
use crate::metrics::{self, MetricQuery, Statistic, cloudwatch};

/// CloudWatch's limits.
const MAX_QUERIES: usize = 500;
pub(super) const MAX_DATAPOINTS: usize = 100_800;
const MAX_FOUND: usize = 500;
const MAX_SEARCHES: usize = 20;
const MAX_PERIODS: u64 = 1440;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetMetricDataRequest {
    metric_data_queries: Vec<MetricDataQuery>,
    start_time: String,
    end_time: String,
    scan_by: Option<String>,
    max_datapoints: Option<i32>,
    next_token: Option<String>,
    /// Its time zone applies only to the times in dynamic labels, which are not expanded.
    _label_options: LabelOptions,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct LabelOptions {
    #[serde(rename = "Timezone")]
    _timezone: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct MetricDataQuery {
    id: String,
    metric_stat: MetricStat,
    expression: Option<String>,
    period: Option<i32>,
    label: Option<String>,
    return_data: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct MetricStat {
    metric: Metric,
    period: i32,
    stat: String,
    unit: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct GetMetricDataResponse {
    metric_data_results: Vec<MetricDataResult>,
    messages: [(); 0],
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct MetricDataResult {
    id: String,
    label: String,
    timestamps: Vec<u64>,
    values: Vec<f64>,
    status_code: &'static str,
}

pub(super) async fn data(
    api: &Api,
    request: GetMetricDataRequest,
) -> Result<GetMetricDataResponse, ApiError> {
    at_most(
        request.metric_data_queries.len(),
        MAX_QUERIES,
        "MetricDataQueries",
    )?;
    let range = range(&request.start_time, &request.end_time)?;
    let descending = match request.scan_by.as_deref() {
        None | Some("TimestampDescending") => true,
        Some("TimestampAscending") => false,
        Some(_) => {
            return Err(invalid(
                "ScanBy must be TimestampDescending or TimestampAscending.",
            ));
        }
    };
    let mut room = match request.max_datapoints.map(usize::try_from) {
        None => MAX_DATAPOINTS,
        Some(Ok(max @ 1..)) => max.min(MAX_DATAPOINTS),
        Some(_) => return Err(invalid("MaxDatapoints must be at least 1.")),
    };
    let start = request.next_token.as_deref().map(PageStart::parse);
    let start = start.transpose()?.unwrap_or_default();
    let (mut results, mut next) = (Vec::new(), None);
    let scope = scope(&request.metric_data_queries, &range)?;
    let series = series(api, &request.metric_data_queries, &scope, &range).await?;
    for (index, series) in series.into_iter().enumerate().skip(start.query) {
        if next.is_some() {
            break;
        }
        let mut points = match series.source {
            Some((query, unit)) => {
                let metrics = &api.services.metrics;
                metrics
                    .read(move |store| cloudwatch::read(store, &query, unit.as_deref()))
                    .await?
                    .0
            }
            None => {
                Math::new(&scope, &series.query.id, series.query.period, &range)?
                    .evaluate(api)
                    .await?
            }
        };
        if points.is_empty() && series.skips_empty {
            continue;
        }

        if descending {
            points.reverse();
        }
        if let Some(first) = start.timestamp.filter(|_| index == start.query) {
            points.retain(|point| point.at == first || (point.at < first) == descending);
        }
        next = points
            .get(room)
            .map(|point| format!("{index}:{}", point.at));
        points.truncate(room);
        room -= points.len();
        let (timestamps, values) = points.iter().map(|point| (point.at, point.value)).unzip();
        results.push(MetricDataResult {
            id: series.query.id.clone(),
            label: series.label,
            timestamps,
            values,
            status_code: if next.is_some() {
                "PartialData"
            } else {
                "Complete"
            },
        });
    }
    Ok(GetMetricDataResponse {
        metric_data_results: results,
        messages: [],
        next_token: next,
    })
}

/// One result of a request, before it is read. A `SEARCH` has one for each metric that it finds.
struct Series<'a> {
    query: &'a MetricDataQuery,
    label: String,
    /// `None` for metric math.
    source: Option<Source>,
    skips_empty: bool,
}

async fn series<'a>(
    api: &Api,
    queries: &'a [MetricDataQuery],
    scope: &Scope<'_>,
    range: &Range<u64>,
) -> Result<Vec<Series<'a>>, ApiError> {
    let (mut all, mut searches) = (Vec::new(), 0);
    for query in queries
        .iter()
        .filter(|query| query.return_data != Some(false))
    {
        if let Some(search) = query.expression.as_deref().and_then(Search::parse) {
            searches += 1;
            at_most(searches, MAX_SEARCHES, "The list of SEARCH expressions")?;
            let search = search.map_err(|reason| {
                invalid(format!("Error in expression {}: {reason}.", query.id))
            })?;
            all.extend(found_series(api, query, search, range).await?);
            continue;
        }

        let source = scope.metrics.get(query.id.as_str()).cloned();
        let label = match (&query.label, &source) {
            (Some(template), Some((metric, _))) => {
                label::expand(template, &metric.name, metric, &query.metric_stat.stat)
            }
            (Some(label), None) => label.clone(),
            (None, Some((metric, _))) => metric.name.clone(),
            (None, None) => query.id.clone(),
        };
        all.push(Series {
            query,
            label,
            source,
            skips_empty: false,
        });
    }
    Ok(all)
}

async fn found_series<'a>(
    api: &Api,
    request: &'a MetricDataQuery,
    search: Search,
    range: &Range<u64>,
) -> Result<Vec<Series<'a>>, ApiError> {
    let (search, since) = (Arc::new(search), range.start.saturating_sub(3600));
    let filter = Arc::clone(&search);
    let listed = api.services.metrics.read(move |store| {
        cloudwatch::list(store, since, |namespace, _| filter.searches(namespace))
    });
    let mut found = listed.await?;
    found.retain(|metric| search.matches(metric));
    if found.len() > MAX_FOUND {
        return Err(invalid(format!(
            "Expression {} finds {} metrics, and the limit is {MAX_FOUND}. Name more dimensions.",
            request.id,
            found.len()
        )));
    }

    let period = search.period.or(request.period).unwrap_or(300);
    let has_one_name = found
        .iter()
        .all(|metric| found.first().is_some_and(|first| first.name == metric.name));
    let to_series = |metric: cloudwatch::Metric| {
        let name = (!has_one_name || metric.dimensions.is_empty()).then_some(&metric.name);
        let default =
            Vec::from_iter(metric.dimensions.values().chain(name).map(String::as_str)).join(" ");
        let query = query(metric, &search.statistic, period, range)?;
        let template = request.label.as_deref().unwrap_or("${LABEL}");
        Ok(Series {
            query: request,
            label: label::expand(template, &default, &query, &search.statistic),
            source: Some((query, None)),
            skips_empty: search.skips_empty,
        })
    };
    found.into_iter().map(to_series).collect()
}

fn scope<'a>(queries: &'a [MetricDataQuery], range: &Range<u64>) -> Result<Scope<'a>, ApiError> {
    let (mut scope, mut ids) = (Scope::default(), BTreeSet::new());
    for request in queries {
        let (id, stat) = (&request.id, &request.metric_stat);
        if !ids.insert(text(id, MAX_NAME_LENGTH, "Id")?) {
            return Err(invalid(format!("Id {id} is given twice.")));
        }
        match &request.expression {
            Some(expression) if stat.stat.is_empty() => {
                scope.expressions.insert(id.as_str(), expression.as_str());
            }
            Some(_) => {
                return Err(invalid(format!(
                    "Query {id} can have an Expression or a MetricStat, but not both."
                )));
            }
            None => {
                let period = request.period.unwrap_or(stat.period);
                let metric = query(stat.metric.parse()?, &stat.stat, period, range)?;
                scope
                    .metrics
                    .insert(id.as_str(), (metric, stat.unit.clone()));
            }
        }
    }
    Ok(scope)
}

/// The first datapoint of a page. A timestamp stays valid when newer datapoints arrive, which an offset would not.
#[derive(Debug, Default)]
struct PageStart {
    query: usize,
    timestamp: Option<u64>,
}

impl PageStart {
    fn parse(token: &str) -> Result<Self, ApiError> {
        let parsed = token.split_once(':').and_then(|(query, timestamp)| {
            Some(Self {
                query: query.parse().ok()?,
                timestamp: Some(timestamp.parse().ok()?),
            })
        });
        parsed.ok_or_else(|| invalid("NextToken is not valid; request the first page again."))
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetMetricStatisticsRequest {
    namespace: String,
    metric_name: String,
    dimensions: Vec<Dimension>,
    start_time: String,
    end_time: String,
    period: i32,
    statistics: Vec<String>,
    extended_statistics: Vec<String>,
    unit: Option<String>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Datapoint {
    timestamp: u64,
    #[serde(flatten)]
    statistics: BTreeMap<String, f64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    extended_statistics: BTreeMap<String, f64>,
    unit: String,
}

pub(super) async fn statistics(
    api: &Api,
    request: GetMetricStatisticsRequest,
) -> Result<Value, ApiError> {
    at_most(request.statistics.len(), 5, "Statistics")?;
    at_most(request.extended_statistics.len(), 10, "ExtendedStatistics")?;
    let names = [request.statistics, request.extended_statistics].concat();
    if names.is_empty() {
        return Err(invalid("Statistics or ExtendedStatistics is required."));
    }
    let range = range(&request.start_time, &request.end_time)?;

    let mut datapoints = BTreeMap::<_, Datapoint>::new();
    for name in names {
        let metric = named(
            &request.namespace,
            &request.metric_name,
            &request.dimensions,
        )?;
        let query = query(metric, &name, request.period, &range)?;
        let periods = (range.end - range.start) / u64::from(query.period);
        if periods > MAX_PERIODS {
            return Err(invalid(format!(
                "The request asks for {periods} datapoints, and the limit is {MAX_PERIODS}; choose a longer Period or a shorter time."
            )));
        }
        let (is_extended, unit) = (
            matches!(query.statistic, Statistic::Percentile(_)),
            request.unit.clone(),
        );
        let (points, unit) = api
            .services
            .metrics
            .read(move |store| cloudwatch::read(store, &query, unit.as_deref()))
            .await?;
        for point in points {
            let datapoint = datapoints.entry(point.at).or_default();
            (datapoint.timestamp, datapoint.unit) = (point.at, unit.clone());
            let values = if is_extended {
                &mut datapoint.extended_statistics
            } else {
                &mut datapoint.statistics
            };
            values.insert(name.clone(), point.value);
        }
    }
    Ok(json!({
        "Label": request.metric_name,
        "Datapoints": datapoints.into_values().collect::<Vec<_>>(),
    }))
}

fn range(start: &str, end: &str) -> Result<Range<u64>, ApiError> {
    let range = time(start, "StartTime")?..time(end, "EndTime")?;
    if range.is_empty() {
        return Err(invalid("StartTime must be before EndTime."));
    }
    Ok(range)
}

/// Builds a query, widening the range to whole steps of the tier that serves it.
fn query(
    metric: cloudwatch::Metric,
    statistic: &str,
    period: i32,
    range: &Range<u64>,
) -> Result<MetricQuery, ApiError> {
    let period = u32::try_from(period).unwrap_or(0);
    let divides = |step| period > 0 && u64::from(period) % step == 0;
    let age = metrics::now().saturating_sub(range.start);
    let step = Tier::choose(age, |step| step == Tier::MINUTES.step && divides(step)).step;
    if !divides(step) {
        return Err(invalid(format!(
            "Period must be a multiple of {step} for this StartTime: points of 10 s are kept for a day, and of a minute for two weeks."
        )));
    }
    let query = MetricQuery {
        namespace: metric.namespace,
        name: metric.name,
        dimensions: metric.dimensions,
        statistic: statistic.parse().map_err(invalid)?,
        period,
        range: range.start / step * step..range.end.next_multiple_of(step),
    };
    if matches!(query.statistic, Statistic::Percentile(_)) && !cloudwatch::has_percentiles(&query) {
        return Err(invalid(
            "Only TargetResponseTime of a TargetGroup or a LoadBalancer has percentiles; ask for Average or Maximum.",
        ));
    }
    Ok(query)
}
