//! Serves the action log: `ctl why` and `ctl events`.
//!
//! A server that caught up from a snapshot lacks earlier actions, so the other servers are queried too. No leader or
//! quorum is required, because operators use these commands during outages.

use std::time::Duration;

use futures_util::future::join_all;
use roadstead_core::action::room::helpful_move;
use roadstead_core::action::why::{self, Name, Query};
use roadstead_core::action::{Action, host_group};
use roadstead_core::health::{self, Health};
use roadstead_core::host_scaling::report;
use roadstead_core::id::subject::Subject;
use roadstead_core::id::{ClusterName, ServiceId};
use roadstead_core::msgpack::{decode, encode};
use roadstead_core::wording::name_of;
use roadstead_core::{ClusterState, Timestamp, arn};
use roadstead_proto::console::actions_client::ActionsClient;
use roadstead_proto::console::{
    ExplainRequest, ExplainResponse, ListActionsRequest, ListActionsResponse, LoggedAction,
};
use roadstead_proto::raft::Payload;
use tokio::time::timeout;
use tonic::Status;
use tracing::debug;

use super::client::invalid;
use crate::actions::ActionPage;
use crate::api::{Api, operations};
use crate::raft::Node;
use crate::{clock, convert, error, network};

operations! {
    [grpc(console::actions_rpc), servers] {
        ReadActions: read_actions, write(Global(Admin)).direct(OnlyReads);
    }
    [grpc(console::actions_rpc), console, servers] {
        ListActions: list_actions, read(InCluster(Viewer)).on(&[on::clusters]).or_in_console(alias::describe_clusters);
        Explain: explain, read(InCluster(Viewer)).on(&[on::clusters]).or_in_console(alias::describe_clusters);
    }
}

const DEFAULT_RESULTS: u32 = 50;
const MAX_RESULTS: u32 = 1000;
const MAX_NAME_LENGTH: usize = 1024;
/// A server that exceeds this timeout is skipped for the rest of the request.
const PEER_QUERY_TIMEOUT: Duration = Duration::from_secs(2);

async fn list_actions(
    api: &Api,
    request: ListActionsRequest,
) -> Result<ListActionsResponse, Status> {
    let mut search = Search::new(&api.node);
    let mut query = Query {
        since: Timestamp(request.since()),
        after: request.after,
        before: request.before,
        ..query(
            request.cluster.as_deref(),
            request.name(),
            request.max_results,
        )?
    };
    if let Some(name) = &request.name {
        let subject = search.subject(&query.cluster, name).await?;
        query = query.about(&subject);
    }
    let found = match query.after {
        Some(_) => find_here(&api.node, query).await?,
        None => {
            let found = search.find(&query).await?;
            let is_known = found.actions.iter().any(|action| action.cluster.is_some());
            // This server may be behind, so confirm with a quorum read that the cluster is missing.
            if !is_known && !api.node.newest().clusters.contains_key(&query.cluster) {
                let state = api.node.read().await?;
                state
                    .active_cluster(&query.cluster)
                    .map_err(|rejection| error::rejected(&rejection))?;
            }
            found
        }
    };
    Ok(ListActionsResponse {
        actions: found.actions.into_iter().map(to_proto).collect(),
        position: Some(found.position),
        unreachable_servers: search.unreachable,
    })
}

async fn explain(api: &Api, request: ExplainRequest) -> Result<ExplainResponse, Status> {
    let mut search = Search::new(&api.node);
    let query = query(
        request.cluster.as_deref(),
        request.name(),
        request.max_results,
    )?;
    let state = api.newest();
    if let Some((summary, actions)) = host_group::explain(&state, &query.cluster, request.name())
        && Name::new(request.name())
            .in_state(&state, &query.cluster)
            .is_empty()
    {
        let older = actions.len().saturating_sub(query.most);
        return Ok(ExplainResponse {
            summary: Some(summary),
            actions: actions.into_iter().skip(older).map(to_proto).collect(),
            unreachable_servers: Vec::new(),
        });
    }
    let subject = search.subject(&query.cluster, request.name()).await?;
    let query = query.about(&subject);
    let mut actions = search.find(&query).await?.actions;
    for cause in why::causes(&api.newest(), &subject, &query.cluster, &actions) {
        let found = search.find(&cause).await?.actions;
        let newest = found.last().map(|action| action.at);
        merge(
            &mut actions,
            found.into_iter().filter(|action| Some(action.at) == newest),
        );
    }
    let state = api.node.newest();
    let mut summary = vec![summary(api, &state, &query.cluster, &subject).await];
    if let Subject::Service(name) = &subject {
        let id = ServiceId::new(&query.cluster, name.clone());
        summary.extend(capacity_advice(api, id).await);
    }
    summary.extend(network::problems_of(&state, &query.cluster, &subject));
    summary.extend(report::context(
        &state,
        &query.cluster,
        &subject,
        clock::now(),
    ));
    Ok(ExplainResponse {
        summary: Some(summary.join(" ")),
        actions: actions.into_iter().map(to_proto).collect(),
        unreachable_servers: search.unreachable,
    })
}

/// Says whether a service outgrows its size, and which move would give it room.
async fn capacity_advice(api: &Api, id: ServiceId) -> Vec<String> {
    let state = api.newest();
    let mut advice = match super::metrics::strain::of(api, state.clone(), vec![id.clone()]).await {
        Ok(all) => Vec::from_iter(
            all.iter()
                .map(|strain| format!("Its tasks {}. {}", strain.finding, strain.advice)),
        ),
        Err(error) => vec![format!("Its metrics cannot be read: {error}.")],
    };

    advice.extend(
        crate::blocking::blocking(move || {
            helpful_move(&state, state.services.get(&id)?, clock::now())
        })
        .await,
    );
    advice
}

/// Describes a resource's state, with the problem that `ctl status` and the console show for it.
async fn summary(
    api: &Api,
    state: &ClusterState,
    cluster: &ClusterName,
    subject: &Subject,
) -> String {
    let (plain, now) = (subject.summary(state, cluster), clock::now());
    let row = match subject {
        Subject::Service(name) => {
            let id = ServiceId::new(cluster, name.clone());
            let traffic = super::problems::traffic(api)
                .await
                .remove(&id)
                .unwrap_or_default();
            state
                .services
                .get(&id)
                .and_then(|service| health::service(state, service, traffic, now))
        }
        Subject::Task(id) => state
            .tasks
            .get(id)
            .filter(|task| !task.stopped())
            .map(|task| health::task(state, task, now)),
        Subject::Instance(_) => None,
    };

    match row
        .filter(|row| row.health <= Health::Degraded)
        .and_then(|row| row.reason)
    {
        // A service's reason includes its summary.
        Some(reason) if matches!(subject, Subject::Service(_)) => reason,
        Some(reason) => format!("{plain} {reason}"),
        None => plain,
    }
}

async fn read_actions(api: &Api, request: Payload) -> Result<Payload, Status> {
    let query = decode::<Query>(&request.body);
    let mut query =
        query.map_err(|error| invalid(format!("The query cannot be read: {error}.")))?;
    query.most = query.most.min(MAX_RESULTS as usize);
    let found = find_here(&api.node, query).await?;
    let body = encode(&found).map_err(|error| Status::internal(error.to_string()))?;
    Ok(Payload { body })
}

/// Validates the fields common to both requests. The cluster in an ARN overrides `cluster`.
fn query(cluster: Option<&str>, name: &str, most: Option<u32>) -> Result<Query, Status> {
    let most = most.unwrap_or(DEFAULT_RESULTS);
    if !(1..=MAX_RESULTS).contains(&most) {
        return Err(invalid(format!(
            "maxResults must be between 1 and {MAX_RESULTS}."
        )));
    }
    if name.len() > MAX_NAME_LENGTH {
        return Err(invalid(format!(
            "name may have at most {MAX_NAME_LENGTH} bytes."
        )));
    }
    let cluster = match arn::resource(name).as_deref() {
        Some([_, cluster, _]) => Some(*cluster),
        Some(_) | None => cluster,
    };
    Ok(Query::new(convert::name::cluster(cluster), most as usize))
}

/// Runs one request's queries on all reachable servers.
struct Search<'a> {
    node: &'a Node,
    unreachable: Vec<String>,
}

impl<'a> Search<'a> {
    fn new(node: &'a Node) -> Self {
        Self {
            node,
            unreachable: Vec::new(),
        }
    }

    /// Resolves a user-supplied name. Falls back to the log for resources that are no longer in the state.
    async fn subject(&mut self, cluster: &ClusterName, typed: &str) -> Result<Subject, Status> {
        let name = Name::new(typed);
        let mut meant = name.in_state(&self.node.newest(), cluster);
        if meant.is_empty() {
            let query = Query {
                name: Some(name.clone()),
                ..Query::new(cluster.clone(), MAX_RESULTS as usize)
            };
            let found = self.find(&query).await?;
            meant.extend(
                found
                    .actions
                    .iter()
                    .flat_map(|action| name.in_action(action)),
            );
        }
        match (meant.pop_first(), meant.pop_first()) {
            (Some(subject), None) => Ok(subject),
            (Some(one), Some(other)) => Err(invalid(format!(
                "{typed:?} may mean {one} or {other}. Give one of these, or more of the id."
            ))),
            (None, _) => Err(invalid(format!(
                "Cluster {cluster} has no task, service or container instance {typed:?}, and its action log knows none. \
                 Give a name, or at least 4 characters of an id."
            ))),
        }
    }

    /// Returns the newest matching actions.
    async fn find(&mut self, query: &Query) -> Result<ActionPage, Status> {
        let node = self.node;
        let mut others = node.members();
        others.retain(|member| {
            member.id != node.id() && !self.unreachable.contains(&member.endpoint)
        });
        let searches = others
            .iter()
            .map(|member| timeout(PEER_QUERY_TIMEOUT, find_at(node, &member.endpoint, query)));
        let (here, answers) = tokio::join!(find_here(node, query.clone()), join_all(searches));
        let mut found = here?;
        for (other, answer) in others.into_iter().zip(answers) {
            match answer.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                Ok(more) => {
                    found.position = found.position.max(more.position);
                    merge(&mut found.actions, more.actions);
                }
                Err(error) => {
                    debug!(server = other.endpoint, %error, "cannot read a server's action log");
                    self.unreachable.push(other.endpoint);
                }
            }
        }
        found
            .actions
            .drain(..found.actions.len().saturating_sub(query.most));
        Ok(found)
    }
}

async fn find_here(node: &Node, query: Query) -> Result<ActionPage, Status> {
    let found = node.actions.find(query).await;
    found.map_err(|error| {
        Status::internal(format!(
            "server {} cannot read its action log: {error}",
            node.id()
        ))
    })
}

async fn find_at(
    node: &Node,
    endpoint: &str,
    query: &Query,
) -> Result<ActionPage, Box<dyn std::error::Error + Send + Sync>> {
    let (endpoint, body) = (endpoint.parse()?, encode(query)?);
    let mut client = ActionsClient::new(node.connect(&endpoint).await?);
    let answer = client.read_actions(Payload { body }).await?;
    Ok(decode(&answer.get_ref().body)?)
}

fn merge(actions: &mut Vec<Action>, more: impl IntoIterator<Item = Action>) {
    actions.extend(more);
    actions.sort_by_key(|action| action.position);
    actions.dedup_by_key(|action| action.position);
}

fn to_proto(action: Action) -> LoggedAction {
    LoggedAction {
        position: Some(action.position),
        created_at: Some(convert::seconds(action.at)),
        kind: Some(name_of(&action.kind)),
        message: Some(action.message),
        command: Some(action.command),
        by: action.by,
        service: action.service.map(|name| name.to_string()),
        deployment: action.deployment.map(|id| id.to_string()),
        task: action.task.map(|id| id.to_string()),
        container_instance: action.instance.map(|id| id.to_string()),
    }
}
