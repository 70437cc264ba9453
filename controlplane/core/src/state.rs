//! Everything that the control plane knows, and the only way to change it.
//!
//! The maps are persistent (`imbl`), so a clone is a cheap, consistent snapshot. Indices and sums
//! are kept by the same functions that change what they are made of, and are rebuilt after loading.

pub mod access_key;
pub mod alarm;
pub mod certificate;
pub mod cluster;
pub mod container_instance;
pub mod document;
pub mod environment_file;
mod forget;
pub mod join;
pub mod load_balancer;
pub mod log_group;
pub mod network;
pub mod node;
pub mod parameter;
pub mod registry;
pub mod restore;
pub mod role;
pub mod schedule;
pub mod sealed;
pub mod secret;
pub mod service;
pub mod tagged;
pub mod target_group;
pub mod task;
pub mod task_definition;
mod token;
pub mod trust;
pub mod volume;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::arn::Arns;
use crate::id::{
    AccessKeyId, CertificateId, ClusterName, ContainerInstanceId, Family, JoinTokenId, ListenerRef,
    LoadBalancerName, NodeId, ParameterName, RoleName, SecretName, ServiceId, TargetGroupName,
    TaskDefinitionId, TaskId, VolumeId,
};
use crate::{Command, Event, Rejection, Timestamp};
use access_key::AccessKey;
use alarm::AlarmStatus;
use certificate::Certificate;
use cluster::Cluster;
use container_instance::ContainerInstance;
use document::DocumentId;
use environment_file::EnvironmentFile;
use join::{Authority, JoinToken, Server};
use load_balancer::{Listener, ListenerChange, LoadBalancer};
use log_group::LogGroup;
use network::Network;
use node::LoadBalancerNode;
use parameter::Parameter;
use registry::Registry;
use restore::Restore;
use role::Role;
use schedule::{Schedule, ScheduleId};
use secret::Secret;
use service::Service;
use service::scaling::ScalingActivities;
use target_group::TargetGroup;
use task::Task;
use task_definition::TaskDefinition;
use trust::Trust;
use volume::{Volume, VolumeFiles};

/// The replicated state. Its encoding is the disk format of a snapshot: fields are added with a
/// default, never renamed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ClusterState {
    pub identity: Identity,
    /// Grows by one with each command that changed something.
    pub version: u64,
    /// The version at which a listener, rule, target group or target last changed.
    pub routing_version: u64,
    pub clusters: OrdMap<ClusterName, Arc<Cluster>>,
    /// The highest revision ever given to a family; revisions are never used again.
    pub families: OrdMap<Family, u32>,
    pub task_definitions: OrdMap<TaskDefinitionId, Arc<TaskDefinition>>,
    pub services: OrdMap<ServiceId, Arc<Service>>,
    pub tasks: OrdMap<TaskId, Arc<Task>>,
    pub container_instances: OrdMap<ContainerInstanceId, Arc<ContainerInstance>>,
    pub load_balancers: OrdMap<LoadBalancerName, Arc<LoadBalancer>>,
    pub target_groups: OrdMap<TargetGroupName, Arc<TargetGroup>>,
    pub listeners: OrdMap<ListenerRef, Arc<Listener>>,
    pub load_balancer_nodes: OrdMap<NodeId, Arc<LoadBalancerNode>>,
    #[serde(default)]
    pub certificates: OrdMap<CertificateId, Arc<Certificate>>,
    /// The fingerprint of the key that seals secrets; the key itself is on the servers' disks, and in no state.
    #[serde(default)]
    pub sealing_key: Option<String>,
    #[serde(default)]
    pub join_tokens: OrdMap<JoinTokenId, Arc<JoinToken>>,
    /// Every server that ever joined, by its number among the members; numbers are never used again.
    #[serde(default)]
    pub servers: OrdMap<u64, Arc<Server>>,
    /// By name; only those of which something is said.
    #[serde(default)]
    pub log_groups: OrdMap<String, LogGroup>,
    #[serde(default)]
    pub volumes: OrdMap<VolumeId, Volume>,
    /// With the time of their removal.
    #[serde(default)]
    pub removed_volumes: OrdMap<VolumeFiles, Timestamp>,
    #[serde(default)]
    pub secrets: OrdMap<SecretName, Arc<Secret>>,
    #[serde(default)]
    pub parameters: OrdMap<ParameterName, Arc<Parameter>>,
    /// By the name that each has in S3: `BUCKET/KEY`.
    #[serde(default)]
    pub environment_files: OrdMap<String, Arc<EnvironmentFile>>,
    #[serde(default)]
    pub access_keys: OrdMap<AccessKeyId, Arc<AccessKey>>,
    #[serde(default)]
    pub roles: OrdMap<RoleName, Arc<Role>>,
    /// By name; only those that have been evaluated.
    #[serde(default)]
    pub alarms: OrdMap<String, Arc<AlarmStatus>>,
    #[serde(default)]
    pub scaling_activities: OrdMap<ServiceId, Arc<ScalingActivities>>,
    #[serde(default)]
    pub schedules: OrdMap<ScheduleId, Arc<Schedule>>,
    #[serde(default)]
    pub documents: OrdMap<DocumentId, Arc<str>>,
    #[serde(default)]
    pub network: Network,
    #[serde(default)]
    pub registry: Registry,
    #[serde(default)]
    pub trust: Arc<Trust>,
    #[serde(default)]
    pub restore: Option<Restore>,
    /// Invariant: the tasks that have not stopped, by the instance they are placed on.
    #[serde(skip)]
    live_by_instance: OrdSet<(ContainerInstanceId, TaskId)>,
    /// Invariant: the service tasks that have not stopped, by their service.
    #[serde(skip)]
    live_by_service: OrdSet<(ServiceId, TaskId)>,
    /// Invariant: the standalone tasks that have not stopped, by their group.
    #[serde(skip)]
    live_by_group: OrdSet<(ClusterName, String, TaskId)>,
}

/// Who this control plane is; set once, when it is made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// Empty until the first leader has named it.
    pub control_plane_id: String,
    pub region: String,
    pub account: String,
    /// The first certificate authority; [`ClusterState::authority`] is the one that signs now.
    #[serde(default)]
    pub authority: Option<Authority>,
}

impl ClusterState {
    /// Applies one committed command. A rejected command leaves the state untouched.
    ///
    /// # Errors
    /// Returns the rule that refused the command.
    pub fn apply(&mut self, command: Command) -> Result<Vec<Event>, Rejection> {
        // Counted first so that a change can say in which version it came; a rejection undoes it.
        self.version += 1;
        let outcome = self.dispatch(command);
        if !matches!(&outcome, Ok(events) if !events.is_empty()) {
            self.version -= 1;
        }
        outcome
    }

    fn dispatch(&mut self, command: Command) -> Result<Vec<Event>, Rejection> {
        match command {
            Command::NameControlPlane(identity) => self.name_control_plane(identity),
            Command::NameSealingKey {
                fingerprint,
                replaces,
            } => self.name_sealing_key(fingerprint, replaces.as_deref()),
            Command::CreateJoinToken { token, at } => self.create_join_token(token, at),
            Command::DeleteJoinToken { id } => self.delete_join_token(&id),
            Command::AdmitServer { server, above } => self.admit_server(server, above),
            Command::DismissServer { id } => Ok(self.dismiss_server(id)),
            Command::ChangeTrust { change, at } => self.change_trust(change, at),
            Command::BeginRestore {
                lost_servers,
                grace,
                at,
            } => Ok(self.begin_restore(&lost_servers, grace, at)),
            Command::FinishRestore => Ok(self.finish_restore()),
            Command::Forget {
                tasks,
                services,
                container_instances,
                task_definitions,
            } => {
                let mut events = self.forget(&tasks, &services, &container_instances);
                events.extend(self.forget_task_definitions(&task_definitions));
                Ok(events)
            }

            Command::CreateCluster { cluster } => self.create_cluster(cluster),
            Command::UpdateCluster {
                cluster,
                settings,
                tags,
            } => self.update_cluster(&cluster, settings, tags),
            Command::PutClusterCapacityProviders {
                cluster,
                providers,
                default_strategy,
            } => self.put_cluster_capacity_providers(&cluster, providers, default_strategy),
            Command::SetDefaultNamespace { cluster, namespace } => {
                self.set_default_namespace(cluster, namespace)
            }
            Command::DeleteCluster { cluster } => self.delete_cluster(&cluster),

            Command::RegisterContainerInstance { instance, at } => {
                self.register_container_instance(instance, at)
            }
            Command::SetAgentConnected { id, connected, at } => {
                self.set_agent_connected(&id, connected, at)
            }
            Command::SetContainerInstanceStatus { id, status } => {
                self.set_container_instance_status(&id, status)
            }
            Command::EndDaemonDrain {
                service,
                container_instance,
                at,
            } => self.end_daemon_drain(&service, container_instance, at),
            Command::ChangeAttributes {
                container_instance,
                added,
                removed,
            } => self.change_attributes(&container_instance, added, &removed),
            Command::DeregisterContainerInstance { id, force, at } => {
                self.deregister_container_instance(&id, force, at)
            }

            Command::RegisterTaskDefinition { definition, at } => {
                self.register_task_definition(definition, at)
            }
            Command::DeregisterTaskDefinition { id, at } => {
                self.deregister_task_definition(&id, at)
            }
            Command::DeleteTaskDefinition { id, at } => self.delete_task_definition(&id, at),

            Command::CreateService {
                id,
                spec,
                deployment,
                at,
            } => self.create_service(id, spec, deployment, at),
            Command::UpdateService {
                id,
                update,
                deployment,
                at,
            } => self.update_service(&id, update, deployment, at),
            Command::PauseService { id, until, at } => self.pause_service(&id, until, at),
            Command::ReportSteadyState { service, at } => self.report_steady_state(&service, at),
            Command::SetDaemonCount { service, count } => self.set_daemon_count(&service, count),
            Command::ReportProblem {
                service,
                message,
                at,
            } => self.report_problem(&service, &message, at),
            Command::CompleteDeployment {
                service,
                deployment,
                counts,
                at,
            } => self.complete_deployment(&service, deployment, counts, at),
            Command::FailDeployment {
                service,
                deployment,
                rollback,
                at,
            } => self.fail_deployment(&service, deployment, rollback, at),
            Command::ChangeDeployment {
                service,
                deployment,
                change,
                at,
            } => self.change_deployment(&service, deployment, change, at),
            Command::RecordReceipt {
                service,
                deployment,
                counts,
                comparison,
            } => Ok(self.record_receipt(&service, deployment, counts, comparison)),
            Command::DeleteService { id, force, at } => self.delete_service(&id, force, at),
            Command::FinishServiceDeletion { service, at } => {
                self.finish_service_deletion(&service, at)
            }

            Command::StartTasks { tasks, at } => self.start_tasks(tasks, at),
            Command::SubmitTaskStateChanges { changes, at } => self.task_state_changes(changes, at),
            Command::ProtectTasks { tasks, until } => self.protect_tasks(&tasks, until),
            Command::StopTasks {
                tasks,
                code,
                reason,
                at,
            } => self.stop_tasks(&tasks, code, &reason, at),
            Command::SetTargetHealth {
                task,
                target_group,
                health,
                at,
            } => self.set_target_health(&task, &target_group, &health, at),
            Command::FinishDrain { task } => self.finish_drain(&task),

            Command::ChangeNetwork(change) => self.change_network(change),
            Command::ChangeRegistry { change, at } => self.change_registry(change, at),

            Command::SetAlarmState { name, change } => self.set_alarm_state(name, change),
            Command::FinishAlarmCall {
                name,
                call,
                outcome,
                at,
            } => self.finish_alarm_call(name, &call, outcome, at),
            Command::ForgetAlarm { name } => Ok(self.forget_alarm(name)),
            Command::ScaleService { service, change } => self.scale_service(service, change),
            Command::EndScalingActivity { service, at } => self.end_scaling_activity(service, at),
            Command::PutSchedule {
                id,
                schedule,
                before,
            } => self.put_schedule(id, schedule, before),
            Command::DeleteSchedule { id } => self.delete_schedule(id),
            Command::RunSchedule { id, run } => self.run_schedule(id, run),

            Command::RestoreVolume {
                id,
                container_instance,
                generation,
                at,
            } => self.restore_volume(id, container_instance, generation, at),
            Command::DiscardVolume { volume, at } => Ok(self.discard_files(volume, at)),
            Command::RemoveVolume { id, at } => self.remove_volume(&id, at),

            Command::CreateLoadBalancer { name, at } => self.create_load_balancer(name, at),
            Command::ModifyLoadBalancer {
                name,
                settings,
                before,
            } => self.modify_load_balancer(&name, settings, &before),
            Command::DeleteLoadBalancer { name, force } => self.delete_load_balancer(&name, force),
            Command::RegisterLoadBalancerNode {
                node,
                network_namespace,
                at,
            } => self.register_node(node, network_namespace, at),
            Command::ForgetLoadBalancerNode { node } => self.forget_node(&node),

            Command::CreateTargetGroup { name, spec } => self.create_target_group(name, spec),
            Command::ModifyTargetGroup { name, spec, before } => {
                self.modify_target_group(&name, spec, before.as_deref())
            }
            Command::DeleteTargetGroup { name } => self.delete_target_group(&name),

            Command::CreateListener {
                id,
                port,
                protocol,
                attributes,
                default,
            } => self.create_listener(id, port, protocol, attributes, default),
            Command::ModifyListener {
                id,
                protocol,
                attributes,
                default,
                port,
                force,
            } => {
                let change = ListenerChange {
                    protocol,
                    attributes,
                    default,
                    port,
                };
                self.modify_listener(&id, change, force)
            }
            Command::AddListenerCertificates { id, certificates } => {
                self.add_listener_certificates(&id, &certificates)
            }
            Command::RemoveListenerCertificates { id, certificates } => {
                self.remove_listener_certificates(&id, &certificates)
            }
            Command::DeleteListener { id, force } => self.delete_listener(&id, force),
            Command::CreateRule { listener, id, rule } => self.create_rule(&listener, id, rule),
            Command::ModifyRule {
                listener,
                id,
                conditions,
                action,
                force,
            } => self.modify_rule(&listener, &id, (conditions, action), force),
            Command::SetRulePriorities { priorities } => self.set_rule_priorities(&priorities),
            Command::DeleteRule {
                listener,
                id,
                force,
            } => self.delete_rule(&listener, &id, force),

            Command::ImportCertificate {
                certificate,
                replaces,
            } => self.import_certificate(certificate, replaces),
            Command::DeleteCertificate { id } => self.delete_certificate(&id),

            Command::CreateSecret {
                name,
                description,
                version,
                at,
            } => self.create_secret(name, description, version, at),
            Command::DescribeSecret {
                name,
                description,
                at,
            } => self.describe_secret(&name, description, at),
            Command::PutSecretValue {
                name,
                version,
                stages,
            } => self.put_secret_value(&name, version, stages),
            Command::UpdateSecretVersionStage {
                name,
                stage,
                remove_from,
                move_to,
                at,
            } => {
                self.update_secret_version_stage(&name, stage, remove_from.as_deref(), move_to, at)
            }
            Command::ScheduleSecretDeletion { name, delete_at } => {
                self.schedule_secret_deletion(&name, delete_at)
            }
            Command::DeleteSecret { name, due } => self.delete_secret(name, due),
            Command::PutParameter {
                name,
                parameter,
                overwrite,
                at,
            } => self.put_parameter(name, parameter, overwrite, at),
            Command::DeleteParameter { name } => self.delete_parameter(name),
            Command::PutEnvironmentFile {
                object,
                content,
                at,
            } => self.put_environment_file(object, content, at),
            Command::DeleteEnvironmentFile { object } => self.delete_environment_file(object),

            Command::CreateLogGroup { group, tags, at } => self.create_log_group(group, tags, at),
            Command::PutRetentionPolicy {
                group,
                retention_in_days,
            } => self.put_retention_policy(group, retention_in_days),
            Command::DeleteLogGroup { group, at } => self.delete_log_group(group, at),

            Command::CreateAccessKey {
                id,
                user,
                secret,
                at,
                needs_user,
            } => self.create_access_key(id, (user, needs_user), secret, at),
            Command::SwitchAccessKey { id, inactive } => self.switch_access_key(&id, inactive),
            Command::DeleteAccessKey { id } => self.delete_access_key(id),
            Command::CreateRole { role } => self.create_role(role),
            Command::ChangeRole { name, change } => self.change_role(&name, change),
            Command::DeleteRole { name } => self.delete_role(&name),

            Command::Tag {
                resource,
                added,
                removed,
            } => self.tag(resource, added, &removed),
            Command::ChangeDocument { id, before, after } => {
                self.change_document(id, before.as_deref(), after)
            }
        }
    }

    fn name_control_plane(&mut self, identity: Identity) -> Result<Vec<Event>, Rejection> {
        if !self.identity.control_plane_id.is_empty() {
            return Err(Rejection::stale("the control plane has its name already"));
        }
        self.identity = identity;
        Ok(vec![Event::RoutingChanged])
    }

    /// Returns the maker of ARNs for this control plane.
    #[must_use]
    pub fn arns(&self) -> Arns {
        Arns::new(&self.identity.region, &self.identity.account)
    }

    /// Returns the tasks on `instance` that have not stopped.
    pub fn live_tasks_on(
        &self,
        instance: &ContainerInstanceId,
    ) -> impl Iterator<Item = &Arc<Task>> {
        let first = (instance.clone(), TaskId::new(""));
        self.live_by_instance
            .range(first..)
            .take_while(move |(on, _)| on == instance)
            .filter_map(|(_, task)| self.tasks.get(task))
    }

    /// Returns the service that a task belongs to.
    #[must_use]
    pub fn service_of(&self, task: &Task) -> Option<&Arc<Service>> {
        self.services.get(&task.service_id()?)
    }

    /// Returns the tasks of `service` that have not stopped.
    pub fn live_tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        let first = (service.clone(), TaskId::new(""));
        self.live_by_service
            .range(first..)
            .take_while(move |(of, _)| of == service)
            .filter_map(|(_, task)| self.tasks.get(task))
    }

    /// Returns the standalone tasks of `group` that have not stopped.
    pub fn live_tasks_in_group(
        &self,
        cluster: &ClusterName,
        group: &str,
    ) -> impl Iterator<Item = &Arc<Task>> {
        let first = (cluster.clone(), group.to_owned(), TaskId::new(""));
        let same = first.clone();
        self.live_by_group
            .range(first..)
            .take_while(move |(of, name, _)| *of == same.0 && *name == same.1)
            .filter_map(|(.., task)| self.tasks.get(task))
    }

    /// Rebuilds what is not stored; to be called once after a snapshot has been read.
    pub fn rebuild_indices(&mut self) {
        self.live_by_instance.clear();
        self.live_by_service.clear();
        self.live_by_group.clear();
        let live: Vec<_> = self
            .tasks
            .values()
            .filter(|task| !task.stopped())
            .cloned()
            .collect();
        for task in live {
            self.index_task(&task);
        }
    }

    fn index_task(&mut self, task: &Task) {
        self.live_by_instance
            .insert((task.container_instance.clone(), task.id.clone()));
        if let Some(service) = task.service_id() {
            self.live_by_service.insert((service, task.id.clone()));
        } else {
            self.live_by_group.insert(group_key(task));
        }
    }

    fn unindex_task(&mut self, task: &Task) {
        self.live_by_instance
            .remove(&(task.container_instance.clone(), task.id.clone()));
        if let Some(service) = task.service_id() {
            self.live_by_service.remove(&(service, task.id.clone()));
        } else {
            self.live_by_group.remove(&group_key(task));
        }
    }
}

fn group_key(task: &Task) -> (ClusterName, String, TaskId) {
    (task.cluster.clone(), task.group.clone(), task.id.clone())
}
