//! The index keys of the state's [tables](super::table). They exist only in memory, so they may change freely.

use super::ClusterState;
use super::certificate::Certificate;
use super::document::{DocumentKind, project};
use super::limits::preview_parent;
use super::load_balancer::{Condition, Listener, LoadBalancer};
use super::release::{Release, ReleaseId, Status};
use super::secret::Secret;
use super::service::{Service, ServiceStatus};
use super::table::Row;
use super::task_definition::TaskDefinition;
use crate::Timestamp;
use crate::id::{
    CertificateId, ClusterName, ListenerRef, LoadBalancerName, SecretName, ServiceId,
    TargetGroupName, TaskDefinitionId,
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceKey {
    /// See [`Service::is_unsettled`].
    Unsettled,
    /// Its desired count is above zero.
    WantsTasks,
    Inactive,
    Daemon,
    /// It has an alternate target group.
    Paired,
    /// It has names in Cloud Map or Service Connect.
    Registered,
    /// When the newest past deployment without a final receipt ended.
    AwaitsReceipt(Timestamp),
    /// When a task of its primary deployment last failed.
    FailedAt(Timestamp),
    /// Only a total: the number of active services in a cluster.
    ActiveIn(ClusterName),
    Project(String),
    /// The tag of its project or stack.
    Site((String, String), SitePart),
    /// Of any of its deployments.
    TargetGroup(TargetGroupName),
    /// The revision of its specification or of a deployment, or a target for rollbacks.
    Revision(TaskDefinitionId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SitePart {
    Any,
    /// It has target groups.
    Front,
    /// See [`Service::is_changing_version`].
    Deploying,
}

impl Row for Service {
    type Id = ServiceId;
    type Key = ServiceKey;

    fn index_keys(&self) -> Vec<ServiceKey> {
        let (spec, settings) = (&self.spec, &self.spec.settings);
        let mut keys = flags([
            (self.is_unsettled(), ServiceKey::Unsettled),
            (spec.desired_count > 0, ServiceKey::WantsTasks),
            (self.status == ServiceStatus::Inactive, ServiceKey::Inactive),
            (settings.is_daemon(), ServiceKey::Daemon),
            (
                spec.load_balancers
                    .iter()
                    .any(|balancer| balancer.advanced.is_some()),
                ServiceKey::Paired,
            ),
            (
                !settings.registries.is_empty() || settings.service_connect.is_some(),
                ServiceKey::Registered,
            ),
        ]);

        let awaiting = self.history.iter().find(|past| past.awaits_receipt);
        keys.extend(awaiting.map(|past| ServiceKey::AwaitsReceipt(past.deployment.updated_at)));
        keys.extend(
            self.deployments
                .front()
                .and_then(|primary| primary.failed_at)
                .map(ServiceKey::FailedAt),
        );
        keys.extend(project::owner(self).map(|name| ServiceKey::Project(name.to_owned())));
        if let Some(site) = self.site() {
            let is_deploying = !self.deployments.is_empty() && self.is_changing_version();
            let parts = flags([
                (true, SitePart::Any),
                (!spec.load_balancers.is_empty(), SitePart::Front),
                (is_deploying, SitePart::Deploying),
            ]);
            keys.extend(
                parts
                    .into_iter()
                    .map(|part| ServiceKey::Site(site.clone(), part)),
            );
        }
        keys.extend(
            self.all_target_groups()
                .into_iter()
                .cloned()
                .map(ServiceKey::TargetGroup),
        );

        let deployed = self
            .deployments
            .iter()
            .map(|deployment| &deployment.task_definition);
        let revisions = deployed
            .chain(&self.completed)
            .chain([&spec.task_definition]);
        keys.extend(revisions.cloned().map(ServiceKey::Revision));
        keys
    }

    fn amounts(&self) -> Vec<(ServiceKey, usize)> {
        let is_active = self.status == ServiceStatus::Active;
        vec![(
            ServiceKey::ActiveIn(self.id.cluster.clone()),
            is_active.into(),
        )]
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RevisionKey {
    Active,
    Inactive,
    Deleted,
    ForDaemons,
    HasMaxRuntime,
    /// It is retirable, and not deleted yet.
    Retirable,
    Network(String),
    /// The last part of a repository's name, as [`short_repository`] returns it.
    Image(String),
    /// It is active, and writes to this log group.
    WritesLogs(String),
    CreatesLogGroup(String),
}

impl Row for TaskDefinition {
    type Id = TaskDefinitionId;
    type Key = RevisionKey;

    fn index_keys(&self) -> Vec<RevisionKey> {
        let (content, is_deleted) = (&self.content, self.deleted_at.is_some());
        let extensions = content.extensions.as_ref();
        let mut keys = flags([
            (self.active(), RevisionKey::Active),
            (!self.active() && !is_deleted, RevisionKey::Inactive),
            (is_deleted, RevisionKey::Deleted),
            (self.is_retirable && !is_deleted, RevisionKey::Retirable),
            (content.for_daemons, RevisionKey::ForDaemons),
            (
                extensions.is_some_and(|own| own.max_runtime_seconds.is_some()),
                RevisionKey::HasMaxRuntime,
            ),
        ]);

        keys.extend(
            content
                .networks()
                .iter()
                .map(|network| RevisionKey::Network(network.name.clone())),
        );
        keys.extend(
            self.log_groups_to_create()
                .map(|name| RevisionKey::CreatesLogGroup(name.to_owned())),
        );
        for container in &content.containers {
            keys.push(RevisionKey::Image(
                short_repository(&container.image).to_owned(),
            ));
            if self.active() {
                keys.push(RevisionKey::WritesLogs(
                    container.log_group(&self.id.family).to_owned(),
                ));
            }
        }
        keys
    }
}

/// Returns `web` for `registry.example/shop/web:1`. Unlike the rest of an image's name, that does not depend on the registry's settings.
#[must_use]
pub fn short_repository(image: &str) -> &str {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    let last = name.rsplit_once('/').map_or(name, |(_, last)| last);
    last.split_once(':')
        .map_or(last, |(repository, _)| repository)
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListenerKey {
    TargetGroup(TargetGroupName),
    Certificate(CertificateId),
    /// A rule matches the value of this secret.
    Secret(String),
    /// A host pattern of a rule, in lower case.
    Host(String),
    /// The port, and the listener's rank on it.
    Port(u16, u32),
    /// The port, the protocol's name, and whether it expects the PROXY protocol.
    Protocol(u16, &'static str, bool),
}

impl Row for Listener {
    type Id = ListenerRef;
    type Key = ListenerKey;

    fn index_keys(&self) -> Vec<ListenerKey> {
        let mut keys = vec![
            ListenerKey::Port(self.port, self.port_rank),
            ListenerKey::Protocol(
                self.port,
                self.protocol.name(),
                self.attributes.proxy_protocol,
            ),
        ];
        keys.extend(
            self.protocol
                .certificates()
                .iter()
                .cloned()
                .map(ListenerKey::Certificate),
        );
        keys.extend(self.target_groups().cloned().map(ListenerKey::TargetGroup));

        for condition in self.rules.iter().flat_map(|(_, rule)| &rule.conditions) {
            keys.extend(
                condition
                    .secret()
                    .map(|secret| ListenerKey::Secret(secret.name.to_owned())),
            );
            if let Condition::HostHeader(patterns) = condition {
                keys.extend(
                    patterns
                        .iter()
                        .map(|pattern| ListenerKey::Host(pattern.to_ascii_lowercase())),
                );
            }
        }
        keys
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LoadBalancerKey {
    Internal,
    /// It has subnets or security groups.
    InVpc,
    EnforcesSecurityGroups,
    /// The first label of its DNS names.
    Label(String),
}

impl Row for LoadBalancer {
    type Id = LoadBalancerName;
    type Key = LoadBalancerKey;

    fn index_keys(&self) -> Vec<LoadBalancerKey> {
        let settings = &self.settings;
        flags([
            (settings.internal, LoadBalancerKey::Internal),
            (
                !settings.subnets.is_empty() || !settings.security_groups.is_empty(),
                LoadBalancerKey::InVpc,
            ),
            (
                settings.enforces_security_groups,
                LoadBalancerKey::EnforcesSecurityGroups,
            ),
            (
                true,
                LoadBalancerKey::Label(self.name.as_str().to_ascii_lowercase()),
            ),
        ])
    }
}

/// One of a certificate's names, in lower case.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CertifiedName(pub String);

impl Row for Certificate {
    type Id = CertificateId;
    type Key = CertifiedName;

    fn index_keys(&self) -> Vec<CertifiedName> {
        let names = self.domains.iter().map(|name| name.to_ascii_lowercase());
        names.map(CertifiedName).collect()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReleaseKey {
    Active,
    Failed,
    SucceededAt(Timestamp),
    Token(String),
    Revision(TaskDefinitionId),
}

impl Row for Release {
    type Id = ReleaseId;
    type Key = ReleaseKey;

    fn index_keys(&self) -> Vec<ReleaseKey> {
        let mut keys = flags([
            (self.status.is_active(), ReleaseKey::Active),
            (self.status == Status::Failed, ReleaseKey::Failed),
        ]);
        let succeeded_at = self
            .finished_at
            .filter(|_| self.status == Status::Succeeded);
        keys.extend(succeeded_at.map(ReleaseKey::SucceededAt));
        keys.extend(self.token.clone().map(ReleaseKey::Token));
        keys.extend(self.revisions().map(ReleaseKey::Revision));
        keys
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretKey {
    /// It holds a part of a project's uploaded files. The total is their number.
    Upload,
    DeleteAt(Timestamp),
    /// Only totals: the bytes of all secrets, and of the uploads among them.
    Bytes,
    UploadedBytes,
}

impl Row for Secret {
    type Id = SecretName;
    type Key = SecretKey;

    fn index_keys(&self) -> Vec<SecretKey> {
        let mut keys = flags([(self.is_upload(), SecretKey::Upload)]);
        keys.extend(self.delete_at.map(SecretKey::DeleteAt));
        keys
    }

    fn amounts(&self) -> Vec<(SecretKey, usize)> {
        let mut amounts = vec![(SecretKey::Bytes, self.size())];
        if self.is_upload() {
            amounts.extend([
                (SecretKey::Upload, 1),
                (SecretKey::UploadedBytes, self.size()),
            ]);
        }
        amounts
    }
}

fn flags<K, const N: usize>(flags: [(bool, K); N]) -> Vec<K> {
    let set = flags.into_iter().filter(|(is_set, _)| *is_set);
    set.map(|(_, key)| key).collect()
}

impl ClusterState {
    /// Rebuilds the indexes that no table maintains. Call this once after loading a snapshot.
    pub fn rebuild_indices(&mut self) {
        self.rebuild_task_index();
        self.previews = self
            .documents_of(DocumentKind::Project)
            .filter_map(|(name, text)| Some((name.to_owned(), preview_parent(text)?)))
            .collect();
    }

    pub(crate) fn settle_indexes(&mut self) {
        self.services.settle();
        self.task_definitions.settle();
        self.listeners.settle();
        self.load_balancers.settle();
        self.certificates.settle();
        self.releases.settle();
        self.secrets.settle();
    }
}
