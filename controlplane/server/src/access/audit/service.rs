//! Serves audit log queries from the disks of all servers.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_core::wording;
use roadstead_proto::console::{
    AuditChange, AuditEvent, AuditEvents, CopyAuditResponse, ReadAuditRequest, ReadAuditResponse,
    audit_copies_server,
};
use roadstead_store::actions as files;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::Audit;

const DEFAULT_RESULTS: u32 = 50;
const MAX_RESULTS: u32 = 10_000;
const DEADLINE: Duration = Duration::from_secs(8);

impl Audit {
    /// Merges the matching events of all servers that answer.
    pub(crate) async fn read(
        &self,
        request: ReadAuditRequest,
    ) -> Result<ReadAuditResponse, Status> {
        let most = most(&request)?;
        let reads = self.others().map(async |member| {
            let read = async {
                self.client(&member)?
                    .read_audit_copies(request.clone())
                    .await
            };
            (member.endpoint.clone(), timeout(DEADLINE, read).await)
        });
        let (here, others) = tokio::join!(self.read_here(request.clone()), join_all(reads));
        let (mut events, mut unreachable_servers) = (here?, Vec::new());
        for (server, answer) in others {
            match answer {
                Ok(Ok(answer)) => events.extend(answer.into_inner().events),
                Ok(Err(_)) | Err(_) => unreachable_servers.push(server),
            }
        }
        let mut seen = BTreeSet::new();
        events.retain(|event| seen.insert(event.id.clone()));
        events.sort_by(|one, other| one.at().total_cmp(&other.at()));
        events.drain(..events.len().saturating_sub(most));
        Ok(ReadAuditResponse {
            events,
            unreachable_servers,
        })
    }
}

#[tonic::async_trait]
impl audit_copies_server::AuditCopies for Audit {
    async fn copy_audit(
        &self,
        request: Request<AuditEvents>,
    ) -> Result<Response<CopyAuditResponse>, Status> {
        self.copies
            .append(request.into_inner().events)
            .await
            .map_err(|error| unusable(&error))?;
        Ok(Response::new(CopyAuditResponse {}))
    }

    async fn read_audit_copies(
        &self,
        request: Request<ReadAuditRequest>,
    ) -> Result<Response<AuditEvents>, Status> {
        let events = self.read_here(request.into_inner()).await?;
        Ok(Response::new(AuditEvents { events }))
    }
}

impl Audit {
    async fn read_here(&self, request: ReadAuditRequest) -> Result<Vec<AuditEvent>, Status> {
        let most = most(&request)?;
        self.flush().await;
        let directories = [&self.own, &self.copies].map(|segments| segments.directory.clone());
        let read = move || {
            let mut events = Vec::new();
            for directory in directories {
                let mut newest = Vec::new();
                files::read(&directory, |position, line| {
                    if newest.len() == most
                        || Duration::from_micros(position).as_secs_f64() < request.since()
                    {
                        return ControlFlow::Break(());
                    }
                    newest.extend(
                        serde_json::from_str(line)
                            .ok()
                            .filter(|event| matches(&request, event)),
                    );
                    ControlFlow::Continue(())
                })?;
                events.extend(newest.into_iter().rev());
            }
            Ok(events)
        };
        let read = roadstead_client::spawn_blocking(read)
            .await
            .map_err(io::Error::from)
            .flatten();
        read.map_err(|error| unusable(&error))
    }
}

fn most(request: &ReadAuditRequest) -> Result<usize, Status> {
    match request.max_results.unwrap_or(DEFAULT_RESULTS) {
        most @ 1..=MAX_RESULTS => Ok(most as usize),
        _ => Err(Status::invalid_argument(format!(
            "maxResults must be 1 to {MAX_RESULTS}"
        ))),
    }
}

fn matches(request: &ReadAuditRequest, event: &AuditEvent) -> bool {
    let has = |text: &str, part: &str| text.to_lowercase().contains(&part.to_lowercase());
    event.at() >= request.since()
        && request.until.is_none_or(|until| event.at() < until)
        && (has(event.who(), request.who()) || has(&wording::caller(event.who()), request.who()))
        && [event.action(), event.operation()]
            .into_iter()
            .chain(event.changes.iter().map(AuditChange::action))
            .any(|action| has(action, request.action()))
        && [event.resources.join(" ").as_str(), event.via()]
            .into_iter()
            .chain(event.changes.iter().map(AuditChange::resource))
            .any(|resource| has(resource, request.resource()))
}

fn unusable(error: &io::Error) -> Status {
    Status::internal(format!(
        "the audit log on this server cannot be used: {error}"
    ))
}
