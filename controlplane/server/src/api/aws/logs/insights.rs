//! Logs Insights: `StartQuery`, `GetQueryResults` and `StopQuery`.

use roadstead_core::Rejection;
use roadstead_logs::insights::{MAX_ROWS, Query};
use roadstead_logs::store::Selector;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{group, limit};
use crate::api::Api;
use crate::container_logs::QueryOutcome;
use crate::convert::within;
use crate::error::{ApiError, fault, not_found};

const MAX_GROUPS: usize = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct StartQueryRequest {
    log_group_name: Option<String>,
    log_group_names: Vec<String>,
    log_group_identifiers: Vec<String>,
    start_time: i64,
    end_time: i64,
    query_string: String,
    query_language: Option<String>,
    limit: Option<i32>,
}

pub(super) async fn start(api: &Api, request: StartQueryRequest) -> Result<Value, ApiError> {
    if let Some(language) = request.query_language.filter(|language| language != "CWLI") {
        return Err(Rejection::invalid(format!(
            "The queryLanguage {language:.20} is not supported. Use CWLI."
        ))
        .into());
    }
    let mut query = Query::parse(&request.query_string).map_err(|error| {
        fault(
            "MalformedQueryException",
            format!("Invalid query: {error}."),
        )
    })?;
    query.limit = query.limit.min(limit(request.limit, MAX_ROWS)?);
    // Permissions are checked for only one of these fields.
    let mut lists = [
        Vec::from_iter(request.log_group_name),
        request.log_group_names,
        request.log_group_identifiers,
    ]
    .into_iter()
    .filter(|names| !names.is_empty());
    let (Some(names), None) = (lists.next(), lists.next()) else {
        return Err(Rejection::invalid(
            "Specify exactly one of logGroupName, logGroupNames and logGroupIdentifiers.",
        )
        .into());
    };
    within(names.len(), MAX_GROUPS, "logGroupNames")?;
    let times = milliseconds(request.start_time, 0)..=milliseconds(request.end_time, 999);
    if times.is_empty() {
        return Err(Rejection::invalid("endTime must not be before startTime.").into());
    }
    let (state, logs) = (api.read().await?, &api.services.logs);
    let groups = names
        .into_iter()
        .map(|name| group(&state, Some(name), None))
        .collect::<Result<_, _>>()?;
    let search = logs
        .search(
            Selector::Groups {
                groups,
                stream_prefix: String::new(),
            },
            times,
            query.matcher(),
            &mut |_| true,
        )
        .await?;
    Ok(json!({"queryId": logs.start_query(search, query)}))
}

/// The API documents seconds, but many clients send milliseconds.
fn milliseconds(time: i64, fraction: i64) -> i64 {
    const MAX_SECONDS: i64 = 100_000_000_000;
    if (0..MAX_SECONDS).contains(&time) {
        time * 1000 + fraction
    } else {
        time
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct QueryRequest {
    query_id: String,
}

#[derive(Debug, Serialize)]
struct Cell {
    field: String,
    value: String,
}

#[derive(Debug, Serialize)]
pub(super) struct GetQueryResultsResponse {
    status: &'static str,
    results: Vec<Vec<Cell>>,
    statistics: Value,
}

pub(super) async fn results(
    api: &Api,
    request: QueryRequest,
) -> Result<GetQueryResultsResponse, ApiError> {
    let report = api
        .services
        .logs
        .query(request.query_id, false)
        .await
        .ok_or_else(unknown_query)?;
    let (status, table) = match report.outcome {
        None => ("Running", Default::default()),
        Some(QueryOutcome::Cancelled) => ("Cancelled", Default::default()),
        Some(QueryOutcome::Complete(table)) => ("Complete", table),
        // The status Failed has no place for the reason.
        Some(QueryOutcome::Failed(reason)) => return Err(Rejection::invalid(reason).into()),
    };
    let cell = |(field, value): (&String, &Option<String>)| {
        Some(Cell {
            field: format!("{field:.200}"),
            value: value.clone()?,
        })
    };
    Ok(GetQueryResultsResponse {
        status,
        results: table
            .rows
            .iter()
            .map(|row| table.columns.iter().zip(row).filter_map(cell).collect())
            .collect(),
        statistics: json!({"recordsMatched": table.matched, "recordsScanned": report.scanned_lines, "bytesScanned": report.scanned_bytes}),
    })
}

pub(super) async fn stop(api: &Api, request: QueryRequest) -> Result<Value, ApiError> {
    match api
        .services
        .logs
        .query(request.query_id, true)
        .await
        .ok_or_else(unknown_query)?
        .outcome
    {
        None => Ok(json!({"success": true})),
        Some(_) => Err(Rejection::invalid("The query has already ended.").into()),
    }
}

fn unknown_query() -> ApiError {
    not_found(
        "ResourceNotFoundException",
        "The query does not exist. Results are kept for up to 15 minutes, until their server restarts.",
    )
}
