//! What a write changed, in the past tense: for logs and tests. Loops are woken by the new
//! snapshot, and look at all of it.

use crate::id::{
    AccessKeyId, ClusterName, ContainerInstanceId, DeploymentId, JoinTokenId, LoadBalancerName,
    NodeId, ParameterName, RoleName, SecretName, ServiceId, TargetGroupName, TaskDefinitionId,
    TaskId, VolumeId,
};
use crate::state::document::DocumentId;
use crate::state::schedule::ScheduleId;
use crate::state::tagged::Tagged;
use crate::state::task::LastStatus;
use crate::state::volume::VolumeFiles;

/// One change that an applied command made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    SettingChanged,
    ClusterCreated(ClusterName),
    ClusterDeleted(ClusterName),
    TaskDefinitionRegistered(TaskDefinitionId),
    TaskDefinitionDeregistered(TaskDefinitionId),
    TaskDefinitionDeleted(TaskDefinitionId),
    TaskDefinitionForgotten(TaskDefinitionId),
    ServiceCreated(ServiceId),
    ServiceUpdated(ServiceId),
    ServiceDeleted(ServiceId),
    ServiceForgotten(ServiceId),
    DeploymentStarted(ServiceId, DeploymentId),
    DeploymentCompleted(ServiceId, DeploymentId),
    DeploymentFailed(ServiceId, DeploymentId),
    TaskStarted(TaskId, ContainerInstanceId),
    TaskStopRequested(TaskId),
    TaskStatusChanged(TaskId, LastStatus),
    TaskForgotten(TaskId),
    TargetHealthChanged(TaskId, TargetGroupName),
    TargetsDrained(TaskId),
    ContainerInstanceRegistered(ContainerInstanceId),
    ContainerInstanceChanged(ContainerInstanceId),
    ContainerInstanceDeregistered(ContainerInstanceId),
    ContainerInstanceForgotten(ContainerInstanceId),
    RoutingChanged,
    NetworkChanged,
    RegistryChanged,
    LoadBalancerNodeRegistered(NodeId),
    LoadBalancerNodeForgotten(NodeId),
    JoinTokenCreated(JoinTokenId),
    JoinTokenDeleted(JoinTokenId),
    ServerAdmitted(u64),
    ServerDismissed(u64),
    AuthorityRotated(u32),
    AuthorityRetired(u32),
    HolderRevoked(String),
    ReadmissionChanged,
    RestoreBegun,
    RestoreFinished,
    SealingKeyNamed,
    SealingKeyRotationStarted,
    SecretsReencrypted,
    SealingKeyRotationFinished,
    LogGroupChanged(String),
    VolumeRemoved(VolumeId),
    VolumeRestored(VolumeId),
    VolumeFilesDiscarded(VolumeFiles),
    VolumeConfigured(VolumeId),
    /// With the kind of job.
    VolumeJobStarted(String, VolumeId),
    VolumeJobChanged(VolumeId),
    SnapshotDeleted(VolumeId, String),
    SecretChanged(SecretName),
    ParameterChanged(ParameterName),
    EnvironmentFileChanged(String),
    AccessKeyChanged(AccessKeyId),
    RoleChanged(RoleName),
    ClusterChanged(ClusterName),
    TagsChanged(Tagged),
    TaskProtectionChanged(TaskId),
    DocumentChanged(DocumentId),
    AlarmChanged(String),
    ServiceScaled(ServiceId),
    ScalingActivityEnded(ServiceId),
    ScheduleChanged(ScheduleId),
    LoadBalancerChanged(LoadBalancerName),
}
