//! Tagging of existing resources. Tags supplied at creation are validated by the create operation.

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::load_balancer::rule_not_found;
use super::target_group::group_not_found;
use crate::id::{
    CertificateId, ClusterName, ContainerInstanceId, ListenerRef, LoadBalancerName, ParameterName,
    RuleId, SecretName, ServiceId, TargetGroupName, TaskDefinitionId, TaskId,
};
use crate::{Exception, Rejection};

/// A taggable resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaggedResource {
    Cluster(ClusterName),
    Service(ServiceId),
    TaskDefinition(TaskDefinitionId),
    LogGroup(String),
    LoadBalancer(LoadBalancerName),
    TargetGroup(TargetGroupName),
    Listener(ListenerRef),
    Rule(ListenerRef, RuleId),
    Secret(SecretName),
    Parameter(ParameterName),
    Certificate(CertificateId),
    Task(ClusterName, TaskId),
    ContainerInstance(ClusterName, ContainerInstanceId),
}

impl ClusterState {
    /// Returns a resource's tags.
    ///
    /// # Errors
    /// Fails if the resource does not exist.
    pub fn tags(&self, resource: &TaggedResource) -> Result<&[(String, String)], Rejection> {
        let found = match resource {
            TaggedResource::Cluster(name) => self.clusters.get(name).map(|cluster| &cluster.tags),
            TaggedResource::Service(id) => self
                .services
                .get(id)
                .map(|service| &service.spec.settings.tags),
            TaggedResource::TaskDefinition(id) => {
                let definition = self.task_definitions.get(id);
                definition.map(|definition| &definition.content.tags)
            }
            TaggedResource::Task(cluster, id) => {
                let task = self.tasks.get(id).filter(|task| task.cluster == *cluster);
                task.map(|task| &task.settings.tags)
            }
            TaggedResource::ContainerInstance(cluster, id) => {
                let host = self.container_instances.get(id);
                host.and_then(|host| (host.cluster == *cluster).then_some(&host.tags))
            }
            TaggedResource::LogGroup(name) => self.log_groups.get(name).map(|group| &group.tags),
            TaggedResource::LoadBalancer(name) => Some(&self.load_balancer(name)?.tags),
            TaggedResource::TargetGroup(name) => {
                let group = self.target_groups.get(name);
                Some(&group.ok_or_else(|| group_not_found(name))?.tags)
            }
            TaggedResource::Listener(id) => Some(&self.listener(id)?.tags),
            TaggedResource::Rule(listener, id) => {
                let mut rules = self.listener(listener)?.rules.iter();
                let rule = rules.find(|(other, _)| other == id);
                Some(&rule.ok_or_else(|| rule_not_found(id))?.1.tags)
            }
            TaggedResource::Secret(name) => Some(&self.secret(name)?.tags),
            TaggedResource::Parameter(name) => Some(&self.parameter(name)?.tags),
            TaggedResource::Certificate(id) => Some(&self.certificate(id)?.tags),
        };
        found.map(Vec::as_slice).ok_or_else(|| {
            Rejection::new(
                Exception::ResourceNotFoundException,
                "The specified resource could not be found.",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;

    #[test]
    fn a_tag_replaces_the_one_with_its_key() {
        let cluster = ClusterName::new("shop");
        let mut state = ClusterState::default();
        let create = Command::CreateCluster {
            cluster: cluster.clone(),
        };
        state.apply(create).unwrap();
        let resource = TaggedResource::Cluster(cluster);
        let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        let mut tag = |added: Vec<(String, String)>, removed: &[&str]| {
            let change = Command::Tag {
                resource: resource.clone(),
                added,
                removed: removed.iter().map(ToString::to_string).collect(),
            };
            state
                .apply(change)
                .map(|_| state.tags(&resource).unwrap().to_vec())
        };
        tag(vec![pair("a", "1"), pair("b", "2")], &[]).unwrap();
        assert_eq!(tag(vec![pair("a", "3")], &["b"]).unwrap(), [pair("a", "3")]);
        assert!(tag(vec![pair("aws:a", "1")], &[]).is_err());
        let nowhere = TaggedResource::LogGroup("none".into());
        assert!(state.tags(&nowhere).is_err());
    }
}
