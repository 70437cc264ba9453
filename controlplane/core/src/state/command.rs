//! State machine commands, as stored in the raft log.
//!
//! Variants and fields are encoded by name, so new fields need a default and nothing may be renamed. Order does not
//! matter, so variants are grouped by resource. The proposer of a command generates its timestamps and IDs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{
    AccessKeyId, CertificateId, ClusterName, ContainerInstanceId, DeploymentId, JoinTokenId,
    ListenerRef, LoadBalancerName, NodeId, ParameterName, RoleName, RuleId, SecretName, ServiceId,
    TargetGroupName, TaskDefinitionId, TaskId, VolumeId,
};
use crate::state::Identity;
use crate::state::alarm::AlarmChange;
use crate::state::author::{Author, Automation};
use crate::state::certificate::Certificate;
use crate::state::container_instance::{InstanceCondition, InstanceRegistration, InstanceStatus};
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::join::{JoinToken, Server};
use crate::state::load_balancer::{
    Action, Condition, ListenerAttribute, ListenerProtocol, LoadBalancerSettings, Rule, Transform,
    action,
};
use crate::state::log_group::LogGroupChange;
use crate::state::network::NetworkChange;
use crate::state::parameter::NewParameter;
use crate::state::registry::RegistryChange;
use crate::state::release::ReleaseChange;
use crate::state::role::{Role, RoleChange};
use crate::state::schedule::{Schedule, ScheduleId, ScheduledRun};
use crate::state::sealed::Sealed;
use crate::state::sealed::rotation::RotationStep;
use crate::state::secret::{SecretProtection, SecretVersion};
use crate::state::service::comparison::Comparison;
use crate::state::service::scaling::ScalingChange;
use crate::state::service::{
    CapacityProvider, Counts, DeploymentChange, ServiceSpec, ServiceUpdate,
};
use crate::state::settings::SettingChange;
use crate::state::tagged::TaggedResource;
use crate::state::target_group::TargetGroupSpec;
pub use crate::state::task::TaskStateChange;
use crate::state::task::{NewTask, StopCode, TargetHealth};
use crate::state::task_definition::NewTaskDefinition;
use crate::state::trust::TrustChange;
use crate::state::volume::{VolumeChange, VolumeFiles};
use crate::{Timestamp, wording};

/// A write to the cluster state.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Applies all of these commands, or none if one is rejected.
    Atomic(Vec<Command>),
    /// Changes nothing, and is rejected if a document of this kind was created or deleted since `digest` was taken.
    RequireDocumentNames {
        kind: DocumentKind,
        digest: String,
    },
    /// Changes nothing, and is rejected unless this is the next revision of its family.
    RequireNextRevision(TaskDefinitionId),

    // The control plane
    /// Sets the control plane's identity. The first leader does this once.
    NameControlPlane(Identity),
    ChangeSetting(SettingChange),
    /// Records which key seals secrets. The key is already on disk on a majority of servers.
    NameSealingKey {
        fingerprint: String,
        /// The key being replaced, which no server still has.
        replaces: Option<String>,
    },
    RotateSealingKey(RotationStep),
    /// Lets anyone with the token's secret join until it expires.
    CreateJoinToken {
        token: JoinToken,
        at: Timestamp,
    },
    DeleteJoinToken {
        id: JoinTokenId,
    },
    /// Assigns a joining server an ID greater than `above` and all previously assigned IDs.
    AdmitServer {
        server: Server,
        above: u64,
    },
    /// Permanently removes a server. Its ID cannot rejoin.
    DismissServer {
        id: u64,
    },
    ChangeTrust {
        change: TrustChange,
        at: Timestamp,
    },
    /// Marks the state as restored from an earlier point in time, without `lost_servers`. Applied while no server is
    /// running.
    BeginRestore {
        lost_servers: Vec<u64>,
        grace: Duration,
        /// Whether volumes wait for the hosts to report their copies. False only before format 13.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        checks_copies: bool,
        at: Timestamp,
    },
    /// Records a task that started after the restored backup, and still runs.
    AdoptTask {
        task: Box<NewTask>,
        address: Option<std::net::Ipv4Addr>,
        at: Timestamp,
    },
    FinishRestore,
    /// Garbage-collects old records: stopped tasks, deleted services and task definitions, and deregistered instances.
    Forget {
        tasks: Vec<TaskId>,
        services: Vec<ServiceId>,
        container_instances: Vec<ContainerInstanceId>,
        #[serde(default)]
        task_definitions: Vec<TaskDefinitionId>,
    },

    // Clusters
    CreateCluster {
        cluster: ClusterName,
    },
    /// Updates only the fields that are `Some`.
    UpdateCluster {
        cluster: ClusterName,
        settings: Option<Vec<(String, String)>>,
        tags: Option<Vec<(String, String)>>,
    },
    PutClusterCapacityProviders {
        cluster: ClusterName,
        providers: Vec<String>,
        default_strategy: Vec<CapacityProvider>,
    },
    SetDefaultNamespace {
        cluster: ClusterName,
        namespace: Option<String>,
    },
    SetBorrowsHosts {
        cluster: ClusterName,
        borrows: bool,
    },
    DeleteCluster {
        cluster: ClusterName,
    },

    // Container instances
    RegisterContainerInstance {
        instance: InstanceRegistration,
        at: Timestamp,
    },
    SetAgentConnected {
        id: ContainerInstanceId,
        connected: bool,
        at: Timestamp,
    },
    ReportInstanceCondition {
        id: ContainerInstanceId,
        condition: InstanceCondition,
    },
    MoveContainerInstance {
        id: ContainerInstanceId,
        to: ClusterName,
    },
    SetContainerInstanceStatus {
        id: ContainerInstanceId,
        status: InstanceStatus,
    },
    /// Ends a drain caused by a critical daemon, which is healthy again or no longer needed on the instance.
    EndDaemonDrain {
        service: ServiceId,
        container_instance: ContainerInstanceId,
        at: Timestamp,
    },
    ChangeAttributes {
        container_instance: ContainerInstanceId,
        added: Vec<(String, String)>,
        /// Names of attributes.
        removed: Vec<String>,
    },
    DeregisterContainerInstance {
        id: ContainerInstanceId,
        force: bool,
        at: Timestamp,
    },

    // Task definitions
    RegisterTaskDefinition {
        definition: NewTaskDefinition,
        at: Timestamp,
    },
    /// Registers a revision for a user who has a role in these clusters only.
    RegisterForClusters {
        definition: NewTaskDefinition,
        clusters: Vec<ClusterName>,
        at: Timestamp,
    },
    DeregisterTaskDefinition {
        id: TaskDefinitionId,
        at: Timestamp,
    },
    /// Marks an inactive revision for deletion once nothing uses it.
    DeleteTaskDefinition {
        id: TaskDefinitionId,
        at: Timestamp,
    },

    // Services
    CreateService {
        id: ServiceId,
        spec: ServiceSpec,
        deployment: DeploymentId,
        at: Timestamp,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        request_id: Option<String>,
    },
    /// `deployment` is used only when the update makes a new deployment.
    UpdateService {
        id: ServiceId,
        update: ServiceUpdate,
        deployment: DeploymentId,
        at: Timestamp,
    },
    /// Makes load balancers hold a service's requests until the given time. `None` releases them.
    PauseService {
        id: ServiceId,
        until: Option<Timestamp>,
        at: Timestamp,
    },
    ReportSteadyState {
        service: ServiceId,
        at: Timestamp,
    },
    /// Updates the number of instances that a daemon should run on.
    SetDaemonCount {
        service: ServiceId,
        count: u32,
    },
    ReportProblem {
        service: ServiceId,
        message: String,
        at: Timestamp,
    },
    CompleteDeployment {
        service: ServiceId,
        deployment: DeploymentId,
        counts: Counts,
        at: Timestamp,
    },
    /// Fails a deployment because too many of its tasks have failed.
    FailDeployment {
        service: ServiceId,
        deployment: DeploymentId,
        /// ID for the deployment that restores the last completed revision, if the service has rollback enabled.
        rollback: DeploymentId,
        at: Timestamp,
    },
    ChangeDeployment {
        service: ServiceId,
        deployment: DeploymentId,
        change: DeploymentChange,
        at: Timestamp,
    },
    /// Stores the load balancers' request counts for a finished deployment.
    RecordReceipt {
        service: ServiceId,
        deployment: DeploymentId,
        counts: Counts,
        comparison: Option<Comparison>,
    },
    DeleteService {
        id: ServiceId,
        force: bool,
        at: Timestamp,
    },
    FinishServiceDeletion {
        service: ServiceId,
        at: Timestamp,
    },

    // Tasks
    /// Places and starts all of these tasks, or none.
    StartTasks {
        tasks: Vec<NewTask>,
        at: Timestamp,
    },
    /// Takes a pending task off a host whose CPU architecture the image of `container` does not support.
    AvoidArchitecture {
        task: TaskId,
        container: String,
        /// The new host of a standalone task. A service replaces its task instead.
        move_to: Option<ContainerInstanceId>,
        at: Timestamp,
    },
    /// Records task state changes reported by an agent.
    SubmitTaskStateChanges {
        changes: Vec<TaskStateChange>,
        at: Timestamp,
    },
    /// Protects tasks until the given time. `None` removes the protection.
    ProtectTasks {
        tasks: Vec<TaskId>,
        until: Option<Timestamp>,
        /// If set, skips the tasks whose protection would block a deployment at this time.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at: Option<Timestamp>,
    },
    StopTasks {
        tasks: Vec<TaskId>,
        code: StopCode,
        reason: String,
        at: Timestamp,
    },
    /// Records a target's health, aggregated over all load balancers.
    SetTargetHealth {
        task: TaskId,
        target_group: TargetGroupName,
        health: TargetHealth,
        at: Timestamp,
    },
    /// Ends a task's drain: every load balancer has released the task, or the deregistration delay has passed.
    FinishDrain {
        task: TaskId,
    },

    // Alarms, scaling and schedules
    SetAlarmState {
        name: String,
        change: AlarmChange,
    },
    /// The leader has called a URL for an alarm, or given up.
    FinishAlarmCall {
        name: String,
        call: String,
        outcome: String,
        at: Timestamp,
    },
    /// Removes the state of an alarm that was deleted with its scaling policy.
    ForgetAlarm {
        name: String,
    },
    /// Changes the desired count. Unlike an update, it does not reset recorded failures.
    ScaleService {
        service: ServiceId,
        change: ScalingChange,
    },
    /// Scales an idle service to zero, or restores its desired count.
    SetSleeping {
        service: ServiceId,
        sleeping: bool,
        at: Timestamp,
    },
    EndScalingActivity {
        service: ServiceId,
        at: Timestamp,
    },
    PutSchedule {
        id: ScheduleId,
        schedule: Schedule,
        /// The version of the schedule that it replaces.
        before: Option<u64>,
    },
    DeleteSchedule {
        id: ScheduleId,
    },
    /// Atomically starts a schedule's tasks and advances the schedule.
    RunSchedule {
        id: ScheduleId,
        run: ScheduledRun,
    },

    // Volumes
    ChangeVolumes {
        change: VolumeChange,
        at: Timestamp,
    },
    /// Replaces a volume's files with restored ones that are already on the host.
    RestoreVolume {
        id: VolumeId,
        container_instance: ContainerInstanceId,
        generation: u64,
        at: Timestamp,
    },
    /// Points a volume at other files that a host already has. Unlike a restore, it deletes nothing.
    UseVolumeCopy {
        id: VolumeId,
        container_instance: ContainerInstanceId,
        generation: u64,
        at: Timestamp,
    },
    /// Tells a host to delete files that were staged for a volume, unless the volume now uses them.
    DiscardVolume {
        volume: VolumeFiles,
        at: Timestamp,
    },
    /// Destroys a volume's files and snapshots at once. Only for servers that do not know [`VolumeChange::Delete`].
    RemoveVolume {
        id: VolumeId,
        at: Timestamp,
    },

    // Load balancers
    CreateLoadBalancer {
        name: LoadBalancerName,
        at: Timestamp,
    },
    ModifyLoadBalancer {
        name: LoadBalancerName,
        settings: LoadBalancerSettings,
        /// The settings that this change was based on.
        before: LoadBalancerSettings,
    },
    DeleteLoadBalancer {
        name: LoadBalancerName,
        /// Proceed even if a service receives traffic through it. The `force` fields below mean the same.
        #[serde(default)]
        force: bool,
    },
    RegisterLoadBalancerNode {
        node: NodeId,
        #[serde(default)]
        network_namespace: String,
        at: Timestamp,
    },
    ForgetLoadBalancerNode {
        node: NodeId,
    },

    // Target groups
    CreateTargetGroup {
        name: TargetGroupName,
        spec: TargetGroupSpec,
    },
    ModifyTargetGroup {
        name: TargetGroupName,
        spec: TargetGroupSpec,
        /// The spec that this change was based on.
        #[serde(default)]
        before: Option<Box<TargetGroupSpec>>,
    },
    DeleteTargetGroup {
        name: TargetGroupName,
    },

    // Listeners and their rules
    CreateListener {
        id: ListenerRef,
        port: u16,
        #[serde(default)]
        protocol: ListenerProtocol,
        #[serde(default)]
        attributes: Vec<ListenerAttribute>,
        #[serde(deserialize_with = "action::stored")]
        default: Action,
    },
    ModifyListener {
        id: ListenerRef,
        /// The new protocol, and the previous protocol that the change was based on.
        protocol: Option<(ListenerProtocol, ListenerProtocol)>,
        #[serde(default)]
        attributes: Vec<ListenerAttribute>,
        default: Option<Action>,
        #[serde(default)]
        port: Option<u16>,
        #[serde(default)]
        force: bool,
    },
    AddListenerCertificates {
        id: ListenerRef,
        certificates: Vec<CertificateId>,
    },
    RemoveListenerCertificates {
        id: ListenerRef,
        certificates: Vec<CertificateId>,
    },
    DeleteListener {
        id: ListenerRef,
        #[serde(default)]
        force: bool,
    },
    CreateRule {
        listener: ListenerRef,
        id: RuleId,
        rule: Rule,
    },
    ModifyRule {
        listener: ListenerRef,
        id: RuleId,
        conditions: Option<Vec<Condition>>,
        action: Option<Action>,
        #[serde(skip_serializing_if = "Option::is_none")]
        transforms: Option<Vec<Transform>>,
        #[serde(default)]
        force: bool,
    },
    /// Atomically changes the priorities of one listener's rules.
    SetRulePriorities {
        priorities: Vec<(ListenerRef, RuleId, u32)>,
    },
    DeleteRule {
        listener: ListenerRef,
        id: RuleId,
        #[serde(default)]
        force: bool,
    },

    // Certificates
    ImportCertificate {
        certificate: Certificate,
        /// If set, a certificate with this ID must already exist.
        replaces: bool,
    },
    DeleteCertificate {
        id: CertificateId,
    },

    // Secrets, parameters and environment files
    CreateSecret {
        name: SecretName,
        description: Option<String>,
        /// A secret can be created without a value.
        version: Option<SecretVersion>,
        at: Timestamp,
    },
    DescribeSecret {
        name: SecretName,
        description: Option<String>,
        at: Timestamp,
    },
    ProtectSecret {
        name: SecretName,
        protection: SecretProtection,
    },
    PutSecretValue {
        name: SecretName,
        version: SecretVersion,
        /// The stages that move to the new version.
        stages: Vec<String>,
    },
    UpdateSecretVersionStage {
        name: SecretName,
        stage: String,
        remove_from: Option<String>,
        move_to: Option<String>,
        at: Timestamp,
    },
    /// Schedules a secret's deletion. `None` cancels it.
    ScheduleSecretDeletion {
        name: SecretName,
        delete_at: Option<Timestamp>,
    },
    DeleteSecret {
        name: SecretName,
        /// The scheduled deletion time. A secret that was restored in the meantime is not deleted.
        #[serde(default)]
        due: Option<Timestamp>,
    },
    PutParameter {
        name: ParameterName,
        parameter: NewParameter,
        overwrite: bool,
        at: Timestamp,
    },
    DeleteParameter {
        name: ParameterName,
    },
    /// Stores an environment file under its S3 name, `BUCKET/KEY`.
    PutEnvironmentFile {
        object: String,
        content: Sealed,
        at: Timestamp,
    },
    DeleteEnvironmentFile {
        object: String,
    },

    // The task network
    ChangeNetwork(NetworkChange),

    // The registry
    ChangeRegistry {
        change: RegistryChange,
        at: Timestamp,
    },

    // Log groups
    CreateLogGroup {
        group: String,
        tags: Vec<(String, String)>,
        at: Timestamp,
    },
    /// Sets a log group's retention. `None` keeps logs until the space is needed.
    PutRetentionPolicy {
        group: String,
        retention_in_days: Option<u32>,
    },
    ConfigureLogGroup {
        group: String,
        change: LogGroupChange,
    },
    /// Deletes a log group and its logs.
    DeleteLogGroup {
        group: String,
        at: Timestamp,
    },

    // Access keys and roles
    CreateAccessKey {
        id: AccessKeyId,
        user: String,
        secret: Sealed,
        at: Timestamp,
        /// Reject the key if the user does not exist, because such a key would have full access.
        #[serde(default)]
        needs_user: bool,
    },
    /// Activates or deactivates a key.
    SwitchAccessKey {
        id: AccessKeyId,
        inactive: bool,
    },
    DeleteAccessKey {
        id: AccessKeyId,
    },
    CreateRole {
        role: Role,
    },
    ChangeRole {
        name: RoleName,
        change: RoleChange,
    },
    DeleteRole {
        name: RoleName,
    },

    // Releases of projects
    ChangeReleases {
        change: ReleaseChange,
        at: Timestamp,
    },

    // Authors of automations
    /// Applies a command that defines automations, and records their author.
    Authored {
        author: Box<Author>,
        automations: Vec<Automation>,
        command: Box<Command>,
    },
    SetAuthor {
        author: Box<Author>,
        automations: Vec<Automation>,
    },

    // Tags and documents of any resource
    Tag {
        resource: TaggedResource,
        added: Vec<(String, String)>,
        /// Keys of tags.
        removed: Vec<String>,
    },
    /// Compare-and-swap on a document: writes `after` only if it still equals `before`. `None` means no document.
    ChangeDocument {
        id: DocumentId,
        before: Option<String>,
        after: Option<String>,
    },
}

impl Command {
    /// Returns the commands of an atomic write, or else this command.
    #[must_use]
    pub fn parts(&self) -> &[Self] {
        if let Self::Atomic(parts) = self {
            parts
        } else {
            std::slice::from_ref(self)
        }
    }

    /// Returns the command without the record of its author.
    #[must_use]
    pub fn unwrapped(&self) -> &Self {
        if let Self::Authored { command, .. } = self {
            command.unwrapped()
        } else {
            self
        }
    }

    /// Returns the command's name for the action log and the audit log.
    #[must_use]
    pub fn name(&self) -> String {
        if let Self::Atomic(parts) = self {
            let is_change = |part: &&Self| !part.is_precondition();
            return parts
                .iter()
                .find(is_change)
                .map(Self::name)
                .unwrap_or_default();
        }
        if matches!(self, Self::RegisterForClusters { .. }) {
            return "RegisterTaskDefinition".to_owned();
        }
        wording::name_of(self.unwrapped())
    }
}
