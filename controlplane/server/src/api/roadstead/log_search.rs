//! Searches the logs of services, groups, families and tasks, for `ctl logs` and the console.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use roadstead_core::id::{ClusterName, TaskId};
use roadstead_core::state::document::project::{self, Project, ResourceKind};
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::{ClusterState, Exception, Rejection, arn};
use roadstead_logs::insights::Query;
use roadstead_logs::search::{Direction, Line, MAX_SCAN_TIME, Match, PageRequest};
use roadstead_logs::store::Selector;
use roadstead_logs::{Conditions, LogStream, Matcher};
use roadstead_proto::console::{
    LogEvent, LogHistogram, LogMatch, LogRow, LogTable, SearchLogsRequest, SearchLogsResponse,
};
use roadstead_proto::rpc::Messages;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::api::Api;
use crate::clock;
use crate::container_logs::OpenSearch;
use crate::container_logs::stream::named;
use crate::convert::{name, within};
use crate::error::ApiError;

const MAX_NAMES: usize = 100;
const MAX_CONTEXT: u32 = 50;
const MAX_INTERVALS: u32 = 1000;
const MAX_MATCHES: u32 = 10_000;
const PAGE_BYTES: usize = 2 << 20;
/// For the newest matches, which are one page.
const LIMITED_BYTES: usize = 8 << 20;
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

type Responses = mpsc::Sender<Result<SearchLogsResponse, Status>>;

/// Returns the given names, and those of a project's services and jobs.
pub(super) fn names(
    state: &ClusterState,
    cluster: &ClusterName,
    given: &[String],
    project: Option<&str>,
) -> Result<Vec<String>, ApiError> {
    within(given.len(), MAX_NAMES, "names")?;
    let mut names = Vec::from_iter(given.iter().map(|name| arn::short_name(name).to_owned()));
    if let Some(project) = project {
        let services = state
            .services
            .find(ServiceKey::Project(project.to_owned()))
            .filter(|service| service.id.cluster == *cluster);
        names.extend(services.map(|service| service.id.service.to_string()));
        let record: Option<Project> =
            roadstead_core::state::document::find(state, &project::key(cluster, project))?;
        for family in record
            .iter()
            .flat_map(|record| record.names(ResourceKind::TaskDefinition))
        {
            if !names.iter().any(|name| name == family) {
                names.push(family.to_owned());
            }
        }
        if names.len() == given.len() {
            return Err(Rejection::invalid(format!(
                "No service in cluster {cluster} belongs to the project {project:.100}."
            ))
            .into());
        }
    }
    Ok(names)
}

pub(super) async fn stream(
    api: &Api,
    request: SearchLogsRequest,
) -> Result<Messages<SearchLogsResponse>, Status> {
    if api.services.config.log_storage == 0 {
        return Err(Status::unimplemented(
            "This search needs log storage on the servers.",
        ));
    }
    api.services.leader_terms.current()?;
    // A role in one cluster does not cover the streams that clients create.
    let may_read = |log: &LogStream| match log.cluster.as_str() {
        "" => api.require("logs:FilterLogEvents", &json!({"logGroupName": log.group})),
        _ => Ok(()),
    };
    Ok(Box::pin(ReceiverStream::new(
        Box::pin(start(api, request, &may_read)).await?,
    )))
}

/// Starts a search of the logs that the caller may read. It fails if the caller may read none of them.
pub(crate) async fn start(
    api: &Api,
    request: SearchLogsRequest,
    may_read: &(dyn Fn(&LogStream) -> Result<(), ApiError> + Sync),
) -> Result<mpsc::Receiver<Result<SearchLogsResponse, Status>>, ApiError> {
    let (matcher, query) = compile(&request)?;
    let state = api.newest();
    let cluster = name::cluster(request.cluster.as_deref());
    let logs = &api.services.logs;
    let names = names(&state, &cluster, &request.names, request.project.as_deref())?;
    let current = Vec::from_iter(names.iter().flat_map(|name| named(&state, &cluster, name)));
    let mut notes = Vec::from_iter(flush(api, &state, &current).await);
    let (mut found, mut denial) = (BTreeSet::new(), None);
    let mut is_wanted = |log: &LogStream| {
        let is_allowed = may_read(log)
            .map_err(|refusal| denial = Some(refusal))
            .is_ok();
        found.extend(names.iter().filter(|name| is_allowed && log.has_name(name)));
        is_allowed
    };
    current.iter().for_each(|log| {
        is_wanted(log);
    });
    let selector = Selector::Names {
        cluster: cluster.to_string(),
        names: names.clone(),
    };
    let search = logs
        .search(
            selector,
            request.since()..=request.until.unwrap_or(i64::MAX),
            matcher,
            &mut is_wanted,
        )
        .await?;
    if found.is_empty() {
        return Err(denial.unwrap_or_else(|| {
            Rejection::new(
                Exception::ResourceNotFoundException,
                format!("There are no logs of {:.200}.", names.join(", ")),
            )
            .into()
        }));
    }
    notes.extend(
        denial.map(|_| "Some logs are left out, because you may not read their groups.".to_owned()),
    );
    notes.extend(
        names
            .iter()
            .filter(|name| !found.contains(name))
            .map(|name| format!("There are no logs of {name:.200}.")),
    );
    notes.extend(
        search
            .groups
            .iter()
            .flat_map(|group| logs.summary().losses(group, request.since()))
            .flatten(),
    );
    if search.absent_servers == 1 {
        notes.push(
            "A server is unreachable. Lines that are stored only there are missing until it returns."
                .to_owned(),
        );
    }
    let (sender, receiver) = mpsc::channel(1);
    roadstead_client::spawn(
        api.services
            .stop
            .clone()
            .run_until_cancelled_owned(async move {
                let result = tokio::select! {
                    () = sender.closed() => return,
                    stalled = report_progress(&search, &sender) => Err(stalled.into()),
                    result = respond(&search, &request, query, &sender) => result,
                };
                let last = result
                    .map_err(Status::from)
                    .and(search.check_complete())
                    .map(|()| SearchLogsResponse {
                        notes,
                        is_last: Some(true),
                        ..progress(&search)
                    });
                drop(search);
                drop(sender.send(last).await);
            }),
    );
    Ok(receiver)
}

fn compile(request: &SearchLogsRequest) -> Result<(Matcher, Option<Query>), Rejection> {
    for (field, value, max) in [
        ("context", request.context, MAX_CONTEXT),
        ("limit", request.limit, MAX_MATCHES),
        ("intervals", request.intervals, MAX_INTERVALS),
    ] {
        if value > Some(max) {
            return Err(Rejection::invalid(format!("{field} can be at most {max}.")));
        }
    }
    if request.until.is_some_and(|until| until < request.since()) {
        return Err(Rejection::invalid("The search ends before it starts."));
    }
    let conditions = Conditions {
        text: request.text.as_deref(),
        regex: request.regex.as_deref(),
        ignores_case: request.ignore_case(),
        pattern: request.pattern.as_deref(),
        fields: &request.fields,
    };
    let matcher = conditions
        .matcher()
        .map_err(|error| Rejection::invalid(format!("Invalid search: {error}.")))?;
    let query = request
        .query
        .as_deref()
        .map(Query::parse)
        .transpose()
        .map_err(|error| Rejection::invalid(format!("Invalid query: {error}.")))?;
    Ok((
        Matcher::all(
            [matcher]
                .into_iter()
                .chain(query.as_ref().map(Query::matcher)),
        ),
        query,
    ))
}

/// On the leader, makes the search see every line that was written before it. Returns a note if hosts are behind.
async fn flush(api: &Api, state: &ClusterState, logs: &[LogStream]) -> Option<String> {
    let leader_term = api.services.leader_terms.current().ok()?;
    let hosts = logs
        .iter()
        .filter_map(|log| {
            Some(
                state
                    .tasks
                    .get(&TaskId::new(&log.task))?
                    .container_instance
                    .clone(),
            )
        })
        .collect();
    let late = api.services.logs.flush(&leader_term, hosts).await;
    let names = Vec::from_iter(
        late.iter()
            .filter_map(|id| Some(state.container_instances.get(id)?.host_name.as_str())),
    );
    (!names.is_empty()).then(|| {
        format!(
            "The newest lines from {:.200} may not have arrived yet.",
            names.join(", ")
        )
    })
}

fn progress(search: &OpenSearch) -> SearchLogsResponse {
    SearchLogsResponse {
        scanned_bytes: Some(search.progress.scanned_bytes.load(Relaxed)),
        total_bytes: Some(search.progress.total_bytes.load(Relaxed)),
        ..SearchLogsResponse::default()
    }
}

/// Returns when the client has stopped reading, as a pager does, and other searches need its slot.
async fn report_progress(search: &OpenSearch, to: &Responses) -> Rejection {
    loop {
        sleep(PROGRESS_INTERVAL).await;
        if timeout(STALL_TIMEOUT, to.send(Ok(progress(search))))
            .await
            .is_err()
            && search.is_server_full()
        {
            return Rejection::client(
                "The search was cancelled, because its output was not read and the server is busy.",
            );
        }
    }
}

async fn respond(
    search: &OpenSearch,
    request: &SearchLogsRequest,
    query: Option<Query>,
    to: &Responses,
) -> Result<(), ApiError> {
    // The caller notices a closed channel.
    let send = async |response| drop(to.send(Ok(response)).await);
    if let Some(query) = query {
        let table = search.run(move |search| query.run(search)).await?;
        let rows = table.rows.into_iter().map(|row| LogRow {
            cells: row.into_iter().map(Option::unwrap_or_default).collect(),
        });
        send(SearchLogsResponse {
            table: Some(LogTable {
                columns: table.columns,
                rows: rows.collect(),
            }),
            ..progress(search)
        })
        .await;
        return Ok(());
    }
    send_matches(search, request, to).await?;
    if let Some(intervals) = request
        .intervals
        .and_then(|intervals| u16::try_from(intervals).ok())
    {
        let histogram = search
            .run(move |search| search.histogram(intervals, clock::now().0))
            .await?;
        send(SearchLogsResponse {
            histogram: Some(LogHistogram {
                start: Some(histogram.start),
                step: Some(histogram.step),
                counts: histogram.counts,
            }),
            ..progress(search)
        })
        .await;
    }
    Ok(())
}

async fn send_matches(
    search: &OpenSearch,
    request: &SearchLogsRequest,
    to: &Responses,
) -> Result<(), ApiError> {
    let mut from = None;
    while let Some(wanted) = page_request(request, search.page_scale()) {
        let page = search
            .run(move |search| search.page(&PageRequest { from, ..wanted }))
            .await?;
        let mut response = progress(search);
        if page.next.is_some() && page.matches.len() < request.limit() as usize {
            response.notes.push(format!(
                "Only the newest {} MiB of matches are shown.",
                LIMITED_BYTES >> 20
            ));
        }
        let mut bytes = 0;
        for found in page.matches {
            bytes += found.bytes() + size_of::<LogMatch>();
            response.matches.push(to_proto(found));
            if request.limit.is_none() && bytes >= PAGE_BYTES {
                drop(
                    to.send(Ok(std::mem::replace(&mut response, progress(search))))
                        .await,
                );
                bytes = 0;
            }
        }
        drop(to.send(Ok(response)).await);
        from = page.next;
        if from.is_none() || request.limit.is_some() {
            break;
        }
    }
    Ok(())
}

fn page_request(request: &SearchLogsRequest, scale: usize) -> Option<PageRequest> {
    let all = PageRequest {
        direction: Direction::OldestFirst,
        from: None,
        max_matches: scale * MAX_MATCHES as usize,
        max_bytes: scale * PAGE_BYTES,
        context: request.context() as usize,
        time: 2 * PROGRESS_INTERVAL,
    };
    match request.limit {
        Some(limit) => Some(PageRequest {
            direction: Direction::NewestFirst,
            max_matches: limit as usize,
            max_bytes: LIMITED_BYTES,
            time: 2 * MAX_SCAN_TIME,
            ..all
        }),
        None => request.intervals.is_none().then_some(all),
    }
}

fn to_proto(found: Match) -> LogMatch {
    let event = |line: Line| LogEvent {
        timestamp: Some(line.timestamp),
        message: Some(line.message),
        stderr: Some(line.is_stderr),
        offset: Some(line.offset),
    };
    LogMatch {
        log_stream_name: Some(found.stream.name.clone()),
        service: found.stream.service.clone(),
        task: Some(found.stream.task.clone()),
        container: Some(found.stream.container.clone()),
        event: Some(event(found.line)),
        before: found.before.into_iter().map(event).collect(),
        after: found.after.into_iter().map(event).collect(),
    }
}
