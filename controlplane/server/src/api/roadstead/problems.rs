//! Collects the observations that `roadstead_core::health` judges, for the console, `ctl status` and `ctl doctor`.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use roadstead_core::advice::Step;
use roadstead_core::alarm::Action;
use roadstead_core::health::{self, Health, HealthObservations, Row, Server, Traffic, unreadable};
use roadstead_core::id::ServiceId;
use roadstead_core::scaling::alarm_rule;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::DocumentId;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::console::{
    DeleteUnreadableRecordRequest, DeleteUnreadableRecordResponse, DescribeControlPlaneRequest,
    ListJobProblemsRequest, ListJobProblemsResponse, ListProblemsRequest, ListProblemsResponse,
    Problem,
};
use roadstead_store::metrics::{MetricsError, Selection, Series, Tier};

use super::control_plane;
use crate::access::aws_roles;
use crate::api::table::prelude::{Global, InCluster, Viewer, on, read};
use crate::api::table::{Check, Request, Requirement, Spec};
use crate::api::{Api, operations};
use crate::blocking::blocking;
use crate::clock;
use crate::convert::name;
use crate::error::ApiError;
use crate::leader::forward;
use crate::memo::Memo;

operations! {
    [grpc(console::console_rpc)] {
        ListProblems: list, by_request(requirement).direct(OnlyReads);
        DeleteUnreadableRecord: delete_unreadable, write(Global(Admin));
    }
    [grpc(console::console_rpc), servers] {
        ListJobProblems: list_job_problems, read(Global(Viewer)).on_leader();
    }
}

/// The parts of the health check that are too expensive to repeat for an unchanged state.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    unreadable: parking_lot::Mutex<unreadable::Scanner>,
    shared_ports: Memo<Vec<String>>,
    network: Memo<Vec<String>>,
    pub(super) refused: Memo<Vec<(Automation, String)>>,
}

impl Reports {
    pub(super) async fn network_problems(&self, state: Arc<ClusterState>) -> Vec<String> {
        let (version, routes) = (state.version, state.routes_version.0);
        let shared_ports = self
            .shared_ports
            .get(
                Arc::clone(&state),
                routes,
                ClusterState::shared_port_problems,
            )
            .await;
        self.network
            .get(state, version, |state| {
                crate::network::problems_with(state, shared_ports)
            })
            .await
    }
}

const LEADER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);
const TRAFFIC_SECONDS: u64 = 60;

fn requirement(request: &Request<'_>) -> Requirement {
    const ONE_CLUSTER: Spec = read(InCluster(Viewer)).on(&[on::clusters]);
    const ALL_CLUSTERS: Spec = read(Global(Viewer));
    let names_cluster = request.input.member("cluster").is_some();
    let spec = if names_cluster {
        ONE_CLUSTER
    } else {
        ALL_CLUSTERS
    };
    Check::own("ListProblems", spec, request.input.clone()).into()
}

async fn list(api: &Api, request: ListProblemsRequest) -> Result<ListProblemsResponse, ApiError> {
    let wanted = request
        .cluster
        .as_deref()
        .map(|text| name::cluster(Some(text)));
    let rows = judge(api, observe(api).await).await.into_iter();
    let rows =
        rows.filter(|row| wanted.is_none() || row.cluster.is_none() || row.cluster == wanted);
    let to_proto = |row: Row| Problem {
        health: Some(
            if row.health == Health::Down {
                "down"
            } else {
                "degraded"
            }
            .to_owned(),
        ),
        next_step: row.next_step(),
        command: row.remedy.as_ref().map(Step::command),
        kind: Some(row.kind.name().to_owned()),
        cluster: row.cluster.map(|cluster| cluster.to_string()),
        name: Some(row.name),
        reason: row.reason,
    };
    Ok(ListProblemsResponse {
        problems: rows.map(to_proto).collect(),
    })
}

async fn list_job_problems(
    api: &Api,
    _request: ListJobProblemsRequest,
) -> Result<ListJobProblemsResponse, tonic::Status> {
    let problems = api.services.leader_terms.current()?.list_job_problems();
    Ok(ListJobProblemsResponse { problems })
}

/// Returns none if the leader does not answer. That is a problem of its own.
async fn job_problems(api: &Api) -> Vec<String> {
    if let Ok(term) = api.services.leader_terms.current() {
        return term.list_job_problems();
    }

    let call = async {
        let mut leader = ConsoleClient::new(forward::channel(&api.node).await?);
        leader
            .list_job_problems(forward::passed_on(ListJobProblemsRequest {}))
            .await
            .ok()
    };
    let response = tokio::time::timeout(LEADER_TIMEOUT, call)
        .await
        .ok()
        .flatten();
    response.map_or_else(Vec::new, |response| response.into_inner().problems)
}

/// The resource's own operations cannot delete it, because they read it first.
async fn delete_unreadable(
    api: &Api,
    request: DeleteUnreadableRecordRequest,
) -> Result<DeleteUnreadableRecordResponse, ApiError> {
    let (state, name) = (api.read().await?, request.name());
    let mut ids = find_unreadable(api, Arc::clone(&state)).await.into_iter();
    let Some(id) = ids.find(|id| unreadable::label(id) == name) else {
        let message =
            format!("'{name:.200}' is not an unreadable record. `ctl status` lists their names.");
        return Err(Rejection::invalid(message).into());
    };
    let before = state.documents.get(&id).map(ToString::to_string);
    api.write(Command::ChangeDocument {
        id,
        before,
        after: None,
    })
    .await?;
    Ok(DeleteUnreadableRecordResponse {})
}

async fn find_unreadable(api: &Api, state: Arc<ClusterState>) -> Vec<DocumentId> {
    let services = Arc::clone(&api.services);
    blocking(move || services.reports.unreadable.lock().scan(&state)).await
}

/// Returns the services, tasks, instances, certificates and alarms that are down or degraded, the worst first.
///
/// `ctl doctor` has its own checks of the servers and load balancers.
pub(super) async fn current(api: &Api) -> Vec<Row> {
    let mut observed = HealthObservations::default();
    observe_clusters(api, &mut observed).await;
    judge(api, observed).await
}

async fn judge(api: &Api, observed: HealthObservations) -> Vec<Row> {
    let state = api.newest();
    blocking(move || health::problems(health::rows(&state, &observed, clock::now()))).await
}

/// Observes everything. A part that cannot be read becomes a problem itself.
pub(crate) async fn observe(api: &Api) -> HealthObservations {
    let mut observed = HealthObservations::default();
    let servers = observe_servers(api, &mut observed).await;
    note_failure(&mut observed, "servers", servers);
    observe_clusters(api, &mut observed).await;
    observed
}

async fn observe_clusters(api: &Api, observed: &mut HealthObservations) {
    observed.unreadable = find_unreadable(api, api.newest()).await;
    observed
        .problems
        .insert("jobs", Box::pin(job_problems(api)).await);
    observed.refused = super::automation::refused(api).await;
    let traffic = observe_traffic(api, observed).await;
    note_failure(observed, "metrics", traffic);
    let alarms = observe_alarms(api, observed).await;
    note_failure(observed, "alarms", alarms);
    observed.problems.extend(
        api.services
            .logs
            .summary()
            .problems(&api.newest(), clock::now()),
    );
    observed
        .problems
        .insert("task roles", aws_roles::problems(&api.newest()));
    observed.problems.insert(
        "replicated state",
        Vec::from_iter(api.node.consistency.problem()),
    );
    Box::pin(observe_deleted_volumes(api, observed)).await;
}

async fn observe_deleted_volumes(api: &Api, observed: &mut HealthObservations) {
    let (Ok(leader_term), state) = (api.services.leader_terms.current(), api.newest()) else {
        return;
    };
    let full = state
        .container_instances
        .values()
        .filter(|host| host.disk_pressure && !state.deleted_volumes_on(&host.id).is_empty());
    let measured = full.map(async |host| {
        let bytes = api
            .services
            .metrics
            .usage
            .deleted_bytes(&leader_term, &state, &host.id)
            .await;
        Some((host.id.clone(), bytes?))
    });
    observed.deleted_bytes = join_all(measured).await.into_iter().flatten().collect();
}

fn note_failure(
    observed: &mut HealthObservations,
    part: &'static str,
    outcome: Result<(), ApiError>,
) {
    if let Err(refusal) = outcome {
        let problem = format!("They cannot be read: {}", refusal.into_message());
        observed.problems.insert(part, vec![problem]);
    }
}

async fn observe_servers(api: &Api, observed: &mut HealthObservations) -> Result<(), ApiError> {
    let status = control_plane::describe(api, DescribeControlPlaneRequest {}).await?;
    let summary = api.services.logs.summary();
    let servers =
        status.members.into_iter().map(|member| Server {
            id: member.id(),
            host: member.endpoint().parse().ok().and_then(
                |endpoint: roadstead_client::Endpoint| endpoint.host().map(str::to_owned),
            ),
            disk_pressure: summary.disk_pressure.contains(&member.id().unsigned_abs()),
            leads: member.leader(),
            votes: member.voter(),
            trouble: member.trouble,
        });
    observed.servers = servers.collect();
    let nodes = status.load_balancers.into_iter();
    observed.load_balancers = nodes
        .map(|node| (node.id().to_owned(), node.trouble.or(node.warning)))
        .collect();
    observed.lacks_recovery_key = status.recovery.is_some_and(|recovery| recovery.lacks_key());
    observed.problems.extend([
        ("task network", status.network_problems),
        ("registry", status.registry_problems),
    ]);
    Ok(())
}

/// Returns each service's recent requests, for views that must agree with `ctl status`. That reports metrics that cannot be read.
pub(super) async fn traffic(api: &Api) -> BTreeMap<ServiceId, Traffic> {
    let mut observed = HealthObservations::default();
    drop(observe_traffic(api, &mut observed).await);
    observed.traffic
}

async fn observe_traffic(api: &Api, observed: &mut HealthObservations) -> Result<(), ApiError> {
    let (state, now) = (api.newest(), crate::metrics::now());
    let read = api.services.metrics.read(move |store| {
        let mut all = BTreeMap::<_, Traffic>::new();
        let services = state.live_services().into_iter();
        for service in services
            .filter(|service| !service.spec.load_balancers.is_empty())
            .map(|service| &service.id)
        {
            let labels = [
                ("cluster", service.cluster.as_str()),
                ("service", service.service.as_str()),
            ];
            let prefix = Series::new("roadstead_deployment_answers_total", &labels);
            let range = now.saturating_sub(TRAFFIC_SECONDS) + 1..now + 1;

            for (series, points) in store.read(&Selection::new(&prefix, Tier::SECONDS, range))? {
                let count: f64 = points.iter().map(|point| point.sum).sum();
                let traffic = all.entry(service.clone()).or_default();
                traffic.requests += count;
                if series.label("code") == "5xx" {
                    traffic.errors += count;
                }
            }
        }
        Ok::<_, MetricsError>(all)
    });
    observed.traffic = read
        .await
        .map_err(|error| tonic::Status::unavailable(error.to_string()))?;
    Ok(())
}

async fn observe_alarms(api: &Api, observed: &mut HealthObservations) -> Result<(), ApiError> {
    let state = api.newest();
    let alarms = blocking(move || alarm_rule::rules(&state)).await?;
    let for_people = alarms.into_iter().filter(|alarm| {
        let mut actions = alarm.actions.iter();
        !actions.any(|(_, action)| matches!(action, Action::Scale { .. }))
    });
    observed.alarms = for_people.map(|alarm| alarm.name).collect();
    Ok(())
}
