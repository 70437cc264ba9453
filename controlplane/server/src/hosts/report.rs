//! Role reports, which combine the leader's view of each role with the facts that the role reports.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use roadstead_core::ClusterState;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::network::nodes;
use roadstead_core::state::join::Role;
use roadstead_proto::console::{InspectHostsRequest, RoleReport};
use roadstead_proto::maintenance::Inspect;
use roadstead_proto::maintenance::order::Kind;
use tonic::Status;

use super::Hosts;
use crate::clock;
use crate::convert::seconds;
use crate::pki::CertificateDetails;

const AT_ONCE: usize = 256;
const DEADLINE: Duration = Duration::from_secs(3);
/// Allows time to hash a binary or probe unresponsive ports.
const LONG_DEADLINE: Duration = Duration::from_secs(10);
/// A server that is further behind is still catching up.
const MAX_ENTRIES_BEHIND: u64 = 100;

impl Hosts {
    /// Returns the servers, then the load balancers, then the agents.
    pub(crate) async fn inspect(
        &self,
        request: &InspectHostsRequest,
    ) -> Result<Vec<RoleReport>, Status> {
        let state = self.node.read().await?;
        let mut roles = self.servers().await;
        roles.extend(self.others(&state));
        if state.is_being_restored() {
            roles.extend(self.newer_agents(&state));
        }
        roles.retain(|role| request.id.is_none() || role.id == request.id);
        let members = self
            .node
            .members()
            .into_iter()
            .filter(|_| request.network());
        let inspect = Inspect {
            program: request.program(),
            servers: members.map(|member| member.endpoint).collect(),
        };
        let inspections =
            stream::iter(roles).map(|role| self.with_facts(&state, role, inspect.clone()));
        Ok(inspections.buffered(AT_ONCE).collect().await)
    }

    async fn servers(&self) -> Vec<RoleReport> {
        let (_, applied) = self.node.progress();
        let servers = self
            .node
            .survey()
            .await
            .into_iter()
            .map(|(member, progress)| {
                let trouble = match progress {
                    Err(why) => Some(why),
                    Ok(index) if !member.votes || index + MAX_ENTRIES_BEHIND < applied => {
                        Some("it is behind the leader".to_owned())
                    }
                    Ok(_) => None,
                };
                RoleReport {
                    leader: Some(member.leads),
                    ..report(Role::Server, &member.id, Some(member.endpoint), trouble)
                }
            });
        servers.collect()
    }

    fn others(&self, state: &ClusterState) -> Vec<RoleReport> {
        const NO_SESSION: &str = "it has no session with the leader";
        let leader_term = self.leader_terms.current().ok();
        let reports = leader_term
            .as_ref()
            .map(|leader_term| leader_term.presence.reports())
            .unwrap_or_default();
        let load_balancers = state.load_balancer_nodes.values().map(|node| {
            let trouble = match reports
                .iter()
                .find(|report| report.node_id == node.id.as_str())
            {
                None => Some(NO_SESSION.to_owned()),
                Some(report) => Some(report.trouble.clone()).filter(|trouble| !trouble.is_empty()),
            };
            report(
                Role::LoadBalancer,
                &node.id,
                nodes::client_address(state, node).map(|address| address.to_string()),
                trouble,
            )
        });
        let agents = state.registered_hosts().map(|instance| {
            let has_session = leader_term
                .as_ref()
                .is_some_and(|leader_term| leader_term.presence.agent(&instance.id).is_some());
            let trouble =
                (!has_session || !instance.agent_connected).then(|| NO_SESSION.to_owned());
            report(
                Role::Agent,
                &instance.id,
                Some(instance.address.clone()),
                trouble,
            )
        });
        load_balancers.chain(agents).collect()
    }

    /// Returns the agents that joined after the restored backup was taken.
    fn newer_agents(&self, state: &ClusterState) -> Vec<RoleReport> {
        let attending = self.attending.lock();
        let newer = attending.keys().filter(|(role, id)| {
            let id = ContainerInstanceId::new(id);
            role == Role::Agent.name() && !state.container_instances.contains_key(&id)
        });
        newer
            .map(|(_, id)| report(Role::Agent, id, None, None))
            .collect()
    }

    async fn with_facts(
        &self,
        state: &ClusterState,
        mut role: RoleReport,
        inspect: Inspect,
    ) -> RoleReport {
        let deadline = if inspect == Inspect::default() {
            DEADLINE
        } else {
            LONG_DEADLINE
        };
        let answer = self
            .ask(role.role(), role.id(), Kind::Inspect(inspect), deadline)
            .await;
        let mut facts = match answer.map(|answer| answer.facts) {
            Ok(Some(facts)) => facts,
            Err(failure) if self.attending(role.role(), role.id()).is_some() => {
                role.trouble.get_or_insert(failure.message().to_owned());
                return role;
            }
            // The role is starting, or is too old to accept commands.
            Ok(None) | Err(_) => return role,
        };
        let now = clock::now();
        role.clock_offset_seconds = Some(facts.now() - seconds(now));
        if let Some(details) = facts
            .certificate
            .take()
            .and_then(|pem| CertificateDetails::from_pem(&pem).ok())
        {
            role.certificate_expires_at = Some(seconds(details.ends));
            role.certificate_is_late =
                Some(details.ends.since(now) < self.config.certificate_lifetime / 2);
            role.certificate_is_of_predecessor = Some(details.authority < state.trust.number());
        }
        RoleReport {
            facts: Some(facts),
            ..role
        }
    }
}

fn report(
    role: Role,
    id: &impl ToString,
    address: Option<String>,
    trouble: Option<String>,
) -> RoleReport {
    RoleReport {
        role: Some(role.name().to_owned()),
        id: Some(id.to_string()),
        address,
        trouble,
        ..RoleReport::default()
    }
}
