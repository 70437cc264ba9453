//! Parameters and JSON responses of the Prometheus HTTP API, and the scrape page.

use std::collections::BTreeSet;
use std::ops::Range;

use http::StatusCode;
use roadstead_client::with_causes;
use roadstead_store::metrics::{MetricStore, MetricsError, Selection, Series, Tier};
use roadstead_store::promql::{self, Kind, Labels, QueryError, Sample, Selector, Steps};
use roadstead_wire::Fault;
use serde_json::json;

use crate::metrics::{INTERVAL, now, parse_time};

const MAX_SELECTORS: usize = 20;
/// Lookback of list queries that have no `start`, in milliseconds.
const LISTED: u64 = 86_400_000;

/// Parameters from the form body and the query string.
pub(super) struct Parameters(Vec<(String, String)>);

impl Parameters {
    pub(super) fn read(query: &str, body: &[u8]) -> Self {
        Self(
            [body, query.as_bytes()]
                .into_iter()
                .flat_map(|form| form_urlencoded::parse(form).into_owned())
                .collect(),
        )
    }

    fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(own, _)| own == name)
            .map(|(_, value)| value.as_str())
    }

    fn time(&self, name: &str, default: Option<u64>) -> Result<u64, Fault> {
        // Clients send a time before the epoch to mean "unbounded".
        let read = |text: &str| {
            if text.starts_with('-') {
                Some(0)
            } else {
                parse_time(text)
            }
        };
        let time = self.all(name).next().map_or(default, read);
        time.ok_or_else(|| {
            bad(format!(
                "{name} must be seconds since the epoch, or a time such as 2026-01-31T12:00:00Z"
            ))
        })
    }

    /// Reads the store once for each `match[]` selector, or reads all series if there is none.
    fn matched<T: IntoIterator + Default + Extend<T::Item>>(
        &self,
        tier: Tier,
        range: &Range<u64>,
        read: impl Fn(&Selection<'_>) -> Result<T, MetricsError>,
    ) -> Result<T, Fault> {
        let mut texts: Vec<&str> = self.all("match[]").collect();
        if texts.len() > MAX_SELECTORS {
            return Err(bad(format!(
                "match[] may be given at most {MAX_SELECTORS} times"
            )));
        }
        if texts.is_empty() {
            texts.push("{}");
        }
        let mut all = T::default();
        for text in texts {
            let selector: Selector = text.parse().map_err(refused)?;
            let selection = Selection {
                prefix: &selector.prefix(),
                filter: &|series| selector.matches(series),
                tier,
                range: range.clone(),
            };
            all.extend(read(&selection).map_err(refused)?);
        }
        Ok(all)
    }
}

/// Answers a request for a path below `/api/v1/`.
pub(super) fn api(
    store: &MetricStore,
    path: &str,
    parameters: &Parameters,
) -> Result<String, Fault> {
    let now = now() * 1000;
    let evaluate = |start, end, step| {
        let text = parameters.all("query").next().unwrap_or_default();
        promql::query(
            store,
            text,
            Steps {
                start,
                end,
                step,
                now,
            },
        )
        .map_err(refused)
    };
    let series = || {
        let start = parameters.time("start", Some(now.saturating_sub(LISTED)))? / 1000;
        let end = parameters.time("end", Some(now))? / 1000;
        let hours = start..(end + 1).next_multiple_of(Tier::HOURS.step);
        let found = parameters.matched(Tier::HOURS, &hours, |selection| store.series(selection));
        found.map(|found| found.into_iter().map(|series| promql::labels(&series)))
    };
    let data = match path.split('/').collect::<Vec<_>>()[..] {
        ["query"] => {
            let at = parameters.time("time", Some(now))?;
            let answer = evaluate(at, at, 1)?;
            result(answer.kind, &answer.series)
        }
        ["query_range"] => {
            let step = parameters
                .all("step")
                .next()
                .and_then(|text| promql::duration(text).or_else(|| parse_time(text)));
            let step = step.ok_or_else(|| bad("step must be seconds, or a duration such as 1m"))?;
            let answer = evaluate(
                parameters.time("start", None)?,
                parameters.time("end", None)?,
                step,
            )?;
            result(Kind::Matrix, &answer.series)
        }
        ["series"] => format!(
            "[{}]",
            joined(series()?.map(|labels| json!(labels).to_string()))
        ),
        ["labels"] => json!(
            series()?
                .flat_map(Labels::into_keys)
                .collect::<BTreeSet<_>>()
        )
        .to_string(),
        ["label", name, "values"] => {
            let values: BTreeSet<_> = series()?
                .filter_map(|mut labels| labels.remove(name))
                .collect();
            json!(values).to_string()
        }
        _ => {
            let text = "the API has query, query_range, series, labels and label/NAME/values";
            return Err(Fault::new("not_found", text).with_status(StatusCode::NOT_FOUND));
        }
    };
    Ok(format!(r#"{{"status":"success","data":{data}}}"#))
}

/// Writes text directly: a tree of JSON values would take ten times the memory.
fn result(kind: Kind, series: &[(Labels, Vec<Sample>)]) -> String {
    let all = joined(series.iter().map(|(labels, samples)| {
        let samples = samples
            .iter()
            .map(|(at, value)| format!(r#"[{},"{}"]"#, *at as f64 / 1e3, number(*value)));
        let (labels, samples) = (json!(labels), joined(samples));
        match kind {
            Kind::Scalar => samples,
            Kind::Vector => format!(r#"{{"metric":{labels},"value":{samples}}}"#),
            Kind::Matrix => format!(r#"{{"metric":{labels},"values":[{samples}]}}"#),
        }
    }));
    match kind {
        Kind::Scalar => format!(r#"{{"resultType":"scalar","result":{all}}}"#),
        Kind::Vector => format!(r#"{{"resultType":"vector","result":[{all}]}}"#),
        Kind::Matrix => format!(r#"{{"resultType":"matrix","result":[{all}]}}"#),
    }
}

/// Returns the newest sample of each series with its own time, so that rates do not depend on when the page is read.
pub(super) fn scrape(store: &MetricStore, parameters: &Parameters) -> Result<String, Fault> {
    let newest = now().saturating_sub(2 * INTERVAL)..now() + 1;
    let found = parameters.matched(Tier::SECONDS, &newest, |selection| store.read(selection))?;
    let (mut page, mut described) = (String::new(), "");
    for (series, point) in found
        .iter()
        .filter_map(|(series, points)| Some((series, points.last()?)))
    {
        let name = series.name();
        let (family, kind) = match name.rsplit_once('_') {
            Some((family, "bucket" | "count")) => (family, "histogram"),
            Some((_, "total")) => (name, "counter"),
            _ => (name, "gauge"),
        };
        if std::mem::replace(&mut described, family) != family {
            page += &format!("# TYPE {family} {kind}\n");
        }
        page += &format!(
            "{name}{{{}}} {} {}\n",
            quoted_labels(series),
            number(point.value),
            point.at * 1000
        );
    }
    Ok(page)
}

fn quoted_labels(series: &Series) -> String {
    joined(series.labels().map(|(label, value)| {
        let value = value
            .replace('\\', r"\\")
            .replace('"', "\\\"")
            .replace('\n', r"\n");
        format!("{label}=\"{value}\"")
    }))
}

fn number(value: f64) -> String {
    match value {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ => value.to_string(),
    }
}

fn joined(texts: impl Iterator<Item = String>) -> String {
    texts.collect::<Vec<_>>().join(",")
}

fn bad(text: impl Into<String>) -> Fault {
    Fault::new("bad_data", text)
}

fn refused(error: impl Into<QueryError>) -> Fault {
    match error.into() {
        QueryError::Invalid(text) => bad(text),
        QueryError::Store(error) => Fault::new("execution", with_causes(&error))
            .with_status(StatusCode::UNPROCESSABLE_ENTITY),
    }
}
