//! Finds a project's resources in a snapshot, and the calls that delete them.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, Family, LoadBalancerName, TargetGroupName, VolumeId};
use roadstead_core::id::{SecretName, ServiceId, ServiceName};
use roadstead_core::state::document::acme::Order;
use roadstead_core::state::document::project::{self, Project, Resource, ResourceKind as Kind};
use roadstead_core::state::document::{self, DocumentId, DocumentKind};
use roadstead_core::state::load_balancer::Listener;
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::schedule::ScheduleId;
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::DesiredStatus;
use serde_json::json;

use super::call::Call;

pub(super) struct Inventory<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) cluster: &'a ClusterName,
    pub(super) project: &'a Project,
}

impl Inventory<'_> {
    /// Returns the resources that exist, in the order of deletion.
    pub(super) fn resources(&self) -> BTreeSet<Resource> {
        let resource = |kind, name: &str| Resource {
            kind,
            name: name.to_owned(),
        };
        let mut resources = self.project.resources.clone();
        resources
            .retain(|resource| ![Kind::Service, Kind::Task, Kind::Files].contains(&resource.kind));
        let services = project::services(self.state, self.cluster, &self.project.name)
            .filter(|service| service.status == ServiceStatus::Active);
        let services = Vec::from_iter(services.map(|service| service.id.service.as_str()));
        resources.extend(services.iter().map(|name| resource(Kind::Service, name)));

        // A deleted service keeps its auto scaling, because a rollback may create it again. Only its family is still recorded.
        let deleted = self.project.names(Kind::TaskDefinition).filter(|name| {
            let id = ServiceId::new(self.cluster, ServiceName::new(name));
            let service = self.state.services.get(&id);
            service.is_none_or(|service| service.status != ServiceStatus::Active)
        });
        for name in deleted.chain(services) {
            resources.insert(resource(Kind::ScalableTarget, name));
            // `ctl scaling set` gives the alarms of its step policies this prefix.
            let prefix = format!("service/{}/{name}/", self.cluster);
            let alarms = self
                .state
                .documents_under(DocumentKind::MetricAlarm, prefix);
            resources.extend(alarms.map(|(alarm, _)| resource(Kind::ScalingAlarm, alarm)));
        }

        let standalone = roadstead_core::removal::tasks(self.state, self.cluster, self.project)
            .filter(|task| task.service.is_none() && task.desired_status == DesiredStatus::Running);
        resources.extend(standalone.map(|task| resource(Kind::Task, task.id.as_str())));

        let files = project::files_prefix(&self.project.name);
        let is_upload = |name: &&SecretName| project::uploader(name.as_str()).is_some();
        // The values of the variables stay as long as the variables do.
        let configuration = self
            .state
            .configuration(&ProjectId::new(self.cluster, &self.project.name));
        let values = BTreeSet::from_iter(
            configuration
                .iter()
                .flat_map(|stored| stored.sealed_values()),
        );
        let uploads = self.state.secrets_under(&files).filter(is_upload);
        let uploads = uploads.filter(|name| !values.contains(&name.as_str()[files.len()..]));
        resources.extend(uploads.map(|name| resource(Kind::Files, name.as_str())));

        // `ctl secret set` adds variables without recording them. They can also predate a project that was never deployed.
        let prefix = project::variables_prefix(&self.project.name);
        let is_delegated = self.project.is_delegated();
        let variables = self
            .state
            .secrets_under(&prefix)
            .filter(|_| is_delegated || !self.project.resources.is_empty());
        // Otherwise the next project of this name, in any cluster, would use them.
        let variables = variables.chain(
            self.state
                .secrets_under(&files)
                .filter(|name| is_delegated && !is_upload(name)),
        );
        resources.extend(variables.map(|name| resource(Kind::Secret, name.as_str())));
        resources.retain(|resource| !self.deletions(resource).is_empty());
        resources
    }

    /// Names something else that depends on a resource, where its deletion would not be rejected for that reason.
    pub(super) fn other_user(&self, Resource { kind, name }: &Resource) -> Option<String> {
        let state = self.state;
        let mut services = state.active_services();
        match kind {
            Kind::LoadBalancer => state
                .listeners_of(&LoadBalancerName::new(name))
                .next()
                .map(|listener| format!("listener {name}:{}", listener.port)),
            Kind::Listener => listener(state, name)?
                .rules
                .first()
                .map(|(_, rule)| format!("rule {name}:{}", rule.priority)),
            Kind::TaskDefinition => services
                .find(|service| service.spec.task_definition.family.as_str() == name)
                .map(|service| format!("service {}", service.id)),
            Kind::Files | Kind::Secret => {
                let mut active = state
                    .task_definitions
                    .values()
                    .filter(|definition| definition.active());
                let user = active.find(|definition| {
                    definition
                        .content
                        .containers
                        .iter()
                        .flat_map(|container| &container.advanced.secrets)
                        .any(|secret| secret.value_from == *name)
                });
                user.map(|definition| format!("task definition {}", definition.id))
            }
            Kind::Volume => {
                let mounts = |id| {
                    state.task_definitions.get(id).is_some_and(|definition| {
                        definition.content.shared_volumes().any(|volume| {
                            definition
                                .content
                                .volume_name(
                                    volume,
                                    name.rsplit('-')
                                        .next()
                                        .and_then(|replica| replica.parse().ok()),
                                )
                                .is_some_and(|volume| volume == *name)
                        })
                    })
                };
                services
                    .find(|service| {
                        service.id.cluster == *self.cluster && mounts(&service.spec.task_definition)
                    })
                    .map(|service| format!("service {}", service.id))
            }
            Kind::Schedule
            | Kind::ScalingAlarm
            | Kind::ScalableTarget
            | Kind::Service
            | Kind::Task
            | Kind::Rule
            | Kind::TargetGroup
            | Kind::Certificate
            | Kind::Repository => None,
        }
    }

    /// Returns the calls that delete a resource, or none if it does not exist.
    pub(super) fn deletions(&self, Resource { kind, name }: &Resource) -> Vec<Call> {
        let (state, arns, cluster) = (self.state, self.state.arns(), self.cluster.as_str());
        let has_document = |kind, name: &str| {
            state.documents.contains_key(&DocumentId {
                kind,
                name: name.to_owned(),
            })
        };
        let call = |input| Call {
            action: delete_action(*kind),
            input,
        };
        let input = match kind {
            Kind::Schedule => state
                .schedules
                .get(&ScheduleId {
                    cluster: self.cluster.clone(),
                    name: name.clone(),
                })
                .map(|_| json!({"cluster": cluster, "name": name})),
            Kind::ScalingAlarm => {
                has_document(DocumentKind::MetricAlarm, name).then(|| json!({"AlarmNames": [name]}))
            }
            Kind::ScalableTarget => {
                let id = format!("service/{cluster}/{name}");
                has_document(DocumentKind::ScalableTarget, &id).then(|| json!({"ServiceNamespace": "ecs", "ScalableDimension": "ecs:service:DesiredCount", "ResourceId": id}))
            }
            Kind::Service => Some(json!({"cluster": cluster, "service": name, "force": true})),
            Kind::Task => {
                Some(json!({"cluster": cluster, "task": name, "reason": "Its project was deleted"}))
            }
            Kind::Rule => rule_arn(state, name).map(|arn| json!({"RuleArn": arn})),
            Kind::Listener => listener(state, name)
                .map(|listener| json!({"ListenerArn": arns.listener(&listener.id)})),
            Kind::LoadBalancer => state
                .load_balancers
                .get(&LoadBalancerName::new(name))
                .map(|balancer| json!({"LoadBalancerArn": arns.load_balancer(&balancer.name)})),
            Kind::TargetGroup => state
                .target_groups
                .get(&TargetGroupName::new(name))
                .map(|group| json!({"TargetGroupArn": arns.target_group(&group.name)})),
            Kind::Certificate => {
                ordered_certificate(state, name).map(|arn| json!({"CertificateArn": arn}))
            }
            Kind::TaskDefinition => {
                let family = Family::new(name);
                return state
                    .revisions(&family)
                    .filter(|revision| revision.active())
                    .map(|revision| call(json!({"taskDefinition": revision.id.to_string()})))
                    .collect();
            }
            Kind::Repository => has_document(DocumentKind::Repository, name)
                .then(|| json!({"repositoryName": name, "force": true})),
            Kind::Files | Kind::Secret => state
                .secrets
                .get(&roadstead_core::id::SecretName::new(name))
                .map(|_| json!({"SecretId": name})),
            Kind::Volume => state
                .volumes
                .get(&VolumeId::new(self.cluster, name))
                .map(|_| json!({"cluster": cluster, "name": name})),
        };
        Vec::from_iter(input.map(call))
    }
}

pub(super) fn delete_action(kind: Kind) -> &'static str {
    match kind {
        Kind::Schedule => "roadstead:DeleteSchedule",
        Kind::ScalingAlarm => "cloudwatch:DeleteAlarms",
        Kind::ScalableTarget => "application-autoscaling:DeregisterScalableTarget",
        Kind::Service => "ecs:DeleteService",
        Kind::Task => "ecs:StopTask",
        Kind::Rule => "elasticloadbalancing:DeleteRule",
        Kind::Listener => "elasticloadbalancing:DeleteListener",
        Kind::LoadBalancer => "elasticloadbalancing:DeleteLoadBalancer",
        Kind::TargetGroup => "elasticloadbalancing:DeleteTargetGroup",
        Kind::Certificate => "acm:DeleteCertificate",
        Kind::TaskDefinition => "ecs:DeregisterTaskDefinition",
        Kind::Repository => "ecr:DeleteRepository",
        Kind::Files | Kind::Secret => "secretsmanager:DeleteSecret",
        Kind::Volume => "roadstead:RemoveVolume",
    }
}

/// Finds `LOAD-BALANCER:PORT`.
pub(super) fn listener<'a>(state: &'a ClusterState, name: &str) -> Option<&'a Listener> {
    let (balancer, port) = name.split_once(':')?;
    let balancer = state.load_balancers.get(&LoadBalancerName::new(balancer))?;
    let port = port.parse::<u16>().ok()?;
    state
        .listeners_of(&balancer.name)
        .find(|listener| listener.port == port)
}

fn rule_arn(state: &ClusterState, name: &str) -> Option<String> {
    let (name, priority) = name.rsplit_once(':')?;
    let listener = listener(state, name)?;
    let (id, _) = listener
        .rules
        .iter()
        .find(|(_, rule)| rule.priority.to_string() == priority)?;
    Some(state.arns().rule(&listener.id, id))
}

/// Returns the ARN of the certificate that was requested for exactly this domain. An imported one does not count.
pub(super) fn ordered_certificate(state: &ClusterState, domain: &str) -> Option<String> {
    let certificates = state.certificates_for(domain).into_iter();
    let mut orders = certificates
        .filter_map(|certificate| document::find::<Order>(state, certificate.id.as_str()).ok()?);
    let order = orders.find(|order| order.domains == [domain])?;
    Some(state.arns().certificate(&order.certificate))
}
