//! Every write, as the log stores it.
//!
//! The encoding names variants and fields: fields are added with a default, and nothing is renamed. The order is free, so
//! variants stand with their resource. Time and ids are made by whoever proposes the command.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::automation::Automation;
use crate::deployment::analysis::Comparison;
use crate::id::{
    AccessKeyId, CertificateId, ClusterName, ContainerInstanceId, DeploymentId, JoinTokenId,
    ListenerRef, LoadBalancerName, NodeId, ParameterName, RoleName, RuleId, SecretName, ServiceId,
    TargetGroupName, TaskDefinitionId, TaskId, VolumeId,
};
use crate::state::Identity;
use crate::state::alarm::AlarmChange;
use crate::state::author::Author;
use crate::state::certificate::Certificate;
use crate::state::container_instance::{InstanceCondition, InstanceRegistration, InstanceStatus};
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::join::{JoinToken, Server};
use crate::state::load_balancer::{
    Action, Condition, ListenerAttribute, ListenerProtocol, LoadBalancerSettings, Rule, Transform,
    action,
};
use crate::state::network::NetworkChange;
use crate::state::parameter::NewParameter;
use crate::state::registry::RegistryChange;
use crate::state::release::ReleaseChange;
use crate::state::role::{Role, RoleChange};
use crate::state::schedule::{Schedule, ScheduleId, ScheduledRun};
use crate::state::sealed::Sealed;
use crate::state::sealed::rotation::RotationStep;
use crate::state::secret::{SecretProtection, SecretVersion};
use crate::state::service::scaling::ScalingChange;
use crate::state::service::{
    CapacityProvider, Counts, DeploymentChange, ServiceSpec, ServiceUpdate,
};
use crate::state::settings::SettingChange;
use crate::state::tagged::Tagged;
use crate::state::target_group::TargetGroupSpec;
use crate::state::task::{NewTask, StopCode, TargetHealth};
use crate::state::task_definition::NewTaskDefinition;
use crate::state::trust::TrustChange;
use crate::state::volume::{VolumeChange, VolumeFiles};

pub use crate::state::task::TaskStateChange;

/// One write.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Applies all of these commands, or none if one is rejected.
    Atomic(Vec<Command>),
    /// Changes nothing, and is rejected if a document of this kind was created or deleted since `digest` was taken.
    RequireDocumentNames {
        kind: DocumentKind,
        digest: String,
    },

    // The control plane
    /// Gives the control plane its identity; the first leader does it once.
    NameControlPlane(Identity),
    ChangeSetting(SettingChange),
    /// Names the key that seals secrets, which is on the disks of a majority.
    NameSealingKey {
        fingerprint: String,
        /// The one that it takes the place of, which no server has any more.
        replaces: Option<String>,
    },
    RotateSealingKey(RotationStep),
    /// Lets whoever knows the secret of `token` join, for a while.
    CreateJoinToken {
        token: JoinToken,
        at: Timestamp,
    },
    DeleteJoinToken {
        id: JoinTokenId,
    },
    /// Gives a server that joins its number, above all that were ever given and above `above`.
    AdmitServer {
        server: Server,
        above: u64,
    },
    /// A server is gone for good: its number joins no more.
    DismissServer {
        id: u64,
    },
    ChangeTrust {
        change: TrustChange,
        at: Timestamp,
    },
    /// Makes the state one that goes on from an earlier time, without these servers. It is applied while no server runs.
    BeginRestore {
        lost_servers: Vec<u64>,
        grace: Duration,
        /// Whether volumes wait for the hosts to report their copies. False only before format 13.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        checks_copies: bool,
        at: Timestamp,
    },
    FinishRestore,
    /// Drops what ended long ago: stopped tasks, deleted services and task definitions, deregistered instances.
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
    /// Changes what is given, and keeps the rest.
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
    /// A critical daemon is healthy again on the instance that it has drained, or no longer needed there.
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
    /// Has an inactive revision go as soon as nothing uses it.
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
    },
    /// `deployment` is used only when the update makes a new deployment.
    UpdateService {
        id: ServiceId,
        update: ServiceUpdate,
        deployment: DeploymentId,
        at: Timestamp,
    },
    /// Has the load balancers hold a service's requests until then; `None` lets them go.
    PauseService {
        id: ServiceId,
        until: Option<Timestamp>,
        at: Timestamp,
    },
    ReportSteadyState {
        service: ServiceId,
        at: Timestamp,
    },
    /// The number of instances that a daemon belongs on has changed.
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
    /// Too many tasks of a deployment have failed.
    FailDeployment {
        service: ServiceId,
        deployment: DeploymentId,
        /// The deployment that brings the last completed revision back, where the service asks for that.
        rollback: DeploymentId,
        at: Timestamp,
    },
    ChangeDeployment {
        service: ServiceId,
        deployment: DeploymentId,
        change: DeploymentChange,
        at: Timestamp,
    },
    /// Keeps what the load balancers have counted for a deployment that has ended.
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
    /// What an agent observed.
    SubmitTaskStateChanges {
        changes: Vec<TaskStateChange>,
        at: Timestamp,
    },
    /// `None` ends it.
    ProtectTasks {
        tasks: Vec<TaskId>,
        until: Option<Timestamp>,
    },
    StopTasks {
        tasks: Vec<TaskId>,
        code: StopCode,
        reason: String,
        at: Timestamp,
    },
    /// The verdict of all load balancers together.
    SetTargetHealth {
        task: TaskId,
        target_group: TargetGroupName,
        health: TargetHealth,
        at: Timestamp,
    },
    /// Every load balancer has let go of the task, or the deregistration delay has passed.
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
    /// Drops the state of an alarm that went with its scaling policy.
    ForgetAlarm {
        name: String,
    },
    /// Changes the desired count and, unlike an update, forgives no failure.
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
    /// Starts the tasks of a schedule and moves it on: both or neither.
    RunSchedule {
        id: ScheduleId,
        run: ScheduledRun,
    },

    // Volumes
    ChangeVolumes {
        change: VolumeChange,
        at: Timestamp,
    },
    /// Gives a volume other files, which are on their host already.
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
    /// Has a host remove files that were to become a volume, unless they have.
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
        /// What they were when that was decided.
        before: LoadBalancerSettings,
    },
    DeleteLoadBalancer {
        name: LoadBalancerName,
        /// Also when a service gets its requests by it; the same in what follows.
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
        /// What it was when that was decided.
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
        /// What it is to speak, and what it spoke when that was decided.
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
    /// Gives rules of one listener other priorities, all at once.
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
        /// There must be one with this id.
        replaces: bool,
    },
    DeleteCertificate {
        id: CertificateId,
    },

    // Secrets, parameters and environment files
    CreateSecret {
        name: SecretName,
        description: Option<String>,
        /// A secret can be made before it has a value.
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
    /// Keeps a deleted secret until then; `None` restores it.
    ScheduleSecretDeletion {
        name: SecretName,
        delete_at: Option<Timestamp>,
    },
    DeleteSecret {
        name: SecretName,
        /// When it was to go. Who has restored it meanwhile keeps it.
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
    /// Keeps a file with variables under the name that it has in S3: `BUCKET/KEY`.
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
    /// `None` keeps logs for as long as there is room.
    PutRetentionPolicy {
        group: String,
        retention_in_days: Option<u32>,
    },
    /// Removes a log group with what was written to it.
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
        /// Refuses a key for a user that nobody has created, which may do everything.
        #[serde(default)]
        needs_user: bool,
    },
    /// Switches a key off or on.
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
        resource: Tagged,
        added: Vec<(String, String)>,
        /// Keys of tags.
        removed: Vec<String>,
    },
    /// Writes a document, unless it is another one than its writer has seen. `None` is one that is not there.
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

    /// Returns the name by which the action log and the audit log know it.
    #[must_use]
    pub fn name(&self) -> String {
        if let Self::Atomic(parts) = self {
            let is_change = |part: &&Self| !matches!(part, Self::RequireDocumentNames { .. });
            return parts
                .iter()
                .find(is_change)
                .map(Self::name)
                .unwrap_or_default();
        }
        if matches!(self, Self::RegisterForClusters { .. }) {
            return "RegisterTaskDefinition".to_owned();
        }
        crate::action::name_of(self.unwrapped())
    }
}
