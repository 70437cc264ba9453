//! Finds the cluster whose operators manage a resource that belongs to no cluster. See `docs/design/0039-delegation.md`.
//!
//! A load balancer, target group, certificate or repository is delegated by a tag, so the delegation ends with the resource. Secrets
//! and task definitions are delegated with their project.

pub mod revisions;
pub mod routes;

use std::collections::BTreeSet;

use crate::id::{
    CertificateId, ClusterName, Family, LoadBalancerName, ServiceId, ServiceName, TargetGroupName,
};
use crate::state::document::acme::Order;
use crate::state::document::project::{self, Project, ResourceKind as Kind};
use crate::state::document::repository::Repository;
use crate::state::document::security_group::{self, SecurityGroup};
use crate::state::document::{self, DocumentKind};
use crate::state::secret::secret_behind_parameter;
use crate::state::service::{Service, ServiceStatus};
use crate::state::tagged::TaggedResource;
use crate::state::task_definition::host_access::HOST_FOLDER;
use crate::{ClusterState, Command, Rejection};

/// Its value is the name of a cluster.
pub const TAG: &str = "roadstead:cluster";

/// Returns the cluster that these tags name, if they name exactly one.
#[must_use]
pub fn in_tags(tags: &[(String, String)]) -> Option<ClusterName> {
    let mut named = tags.iter().filter(|(key, _)| key == TAG);
    let (_, cluster) = named.next()?;
    named.next().is_none().then(|| ClusterName::new(cluster))
}

#[must_use]
pub fn owner(state: &ClusterState, resource: &TaggedResource) -> Option<ClusterName> {
    in_tags(state.tags(resource).ok()?)
}

#[must_use]
pub fn host_folder(cluster: &str, project: &str) -> String {
    format!("{HOST_FOLDER}/{cluster}/{}", project::slug(project))
}

/// Returns whether the resource with this ARN is delegated to a cluster.
#[must_use]
pub fn owns(state: &ClusterState, cluster: &ClusterName, arn: &str) -> bool {
    let arns = state.arns();
    let name_in = |service, kind| arn.strip_prefix(&arns.of(service, kind));
    let has_tag = |resource| owner(state, &resource).as_ref() == Some(cluster);
    if let Some(name) = name_in("secretsmanager", "secret:") {
        let parts = Vec::from_iter(name.splitn(3, '/'));
        matches!(parts[..], [slug, "env" | "files", _] if has_project(state, cluster, slug))
    } else if let Some(name) = name_in("ecr", "repository/") {
        repository(state, name).is_some_and(|found| in_tags(&found.tags).as_ref() == Some(cluster))
    } else if let Some(id) = name_in("acm", "certificate/") {
        has_tag(TaggedResource::Certificate(CertificateId::new(id)))
    } else if let Some(revision) = name_in("ecs", "task-definition/") {
        owns_revision(state, cluster, revision)
    } else {
        let path = name_in("elasticloadbalancing", "").unwrap_or_default();
        match Vec::from_iter(path.split('/'))[..] {
            ["targetgroup", name, ..] => {
                has_tag(TaggedResource::TargetGroup(TargetGroupName::new(name)))
            }
            ["loadbalancer" | "listener" | "listener-rule", _, name, ..] => {
                has_tag(TaggedResource::LoadBalancer(LoadBalancerName::new(name)))
            }
            _ => false,
        }
    }
}

/// Returns the cluster of the project that has sealed the value with this ARN. Whoever may change that project manages the value.
#[must_use]
pub fn sealed_value_owner(state: &ClusterState, arn: &str) -> Option<ClusterName> {
    let name = arn.strip_prefix(&state.arns().of("secretsmanager", "secret:"))?;
    let (name, _suffix) = name.rsplit_once('-')?;
    let slug = project::sealed_hash(name).and(project::uploader(name))?;

    let keys = state.documents_of(DocumentKind::Project);
    let projects = keys.filter_map(|(key, _)| key.split_once(':'));
    let mut clusters = projects.filter(|(_, name)| project::has_slug(name, slug));
    let (cluster, _) = clusters.next()?;
    clusters
        .all(|(other, _)| other == cluster)
        .then(|| ClusterName::new(cluster))
}

/// Returns whether a security group is a default group, is delegated to the cluster, or has a service of the cluster as a member.
#[must_use]
pub fn has_security_group(state: &ClusterState, cluster: &ClusterName, id: &str) -> bool {
    let is_given = |group: SecurityGroup| {
        group.name == security_group::DEFAULT || in_tags(&group.tags).as_ref() == Some(cluster)
    };
    let is_member = |service: &Service| {
        let groups = service.spec.settings.security_groups();
        service.status != ServiceStatus::Inactive && groups.iter().any(|own| own == id)
    };

    let first = ServiceId::new(cluster, ServiceName::new(""));
    let services = state.services.range(first..);
    security_group::find(state, id).is_ok_and(|group| group.is_some_and(is_given))
        || services
            .take_while(|(id, _)| id.cluster == *cluster)
            .any(|(_, service)| is_member(service))
}

fn owns_revision(state: &ClusterState, cluster: &ClusterName, revision: &str) -> bool {
    let family = Family::new(revision.split(':').next().unwrap_or_default());
    let lists_family = |project: Project| {
        project
            .names(Kind::TaskDefinition)
            .any(|name| name == family.as_str())
    };
    let mut projects = state.documents_in(DocumentKind::Project, cluster.as_str());
    state
        .revisions(&family)
        .any(|found| found.id.to_string() == revision && found.registered_for.contains(cluster))
        && projects.any(|(_, text)| read_delegated(text).is_some_and(lists_family))
}

fn has_project(state: &ClusterState, cluster: &ClusterName, slug: &str) -> bool {
    let has_slug = |(own, name)| own == cluster.as_str() && project::has_slug(name, slug);
    let mut projects = state.documents_of(DocumentKind::Project);
    !slug.is_empty()
        && projects.any(|(key, text)| {
            key.split_once(':').is_some_and(has_slug) && read_delegated(text).is_some()
        })
}

fn read_delegated(text: &str) -> Option<Project> {
    serde_json::from_str(text)
        .ok()
        .filter(Project::is_delegated)
}

fn repository(state: &ClusterState, name: &str) -> Option<Repository> {
    document::find(state, name).ok()?
}

/// Returns the repositories whose names start with a project's.
#[must_use]
pub fn repositories(state: &ClusterState, project: &str) -> Vec<Repository> {
    let prefix = format!("{}/", project::slug(project));
    state
        .documents_under(DocumentKind::Repository, prefix)
        .filter_map(|(name, _)| repository(state, name))
        .collect()
}

#[must_use]
pub fn may_create_repository(state: &ClusterState, cluster: &ClusterName, name: &str) -> bool {
    name.split_once('/')
        .is_some_and(|(slug, _)| has_project(state, cluster, slug))
        && state.registry.settings.cache_rule(name).is_none()
}

/// Returns whether a new project would get nothing that exists, or that a task definition of another cluster expects.
#[must_use]
pub fn is_name_unused(state: &ClusterState, cluster: &ClusterName, name: &str) -> bool {
    let prefix = format!("{}/", project::slug(name));
    let compose_prefix = project::compose_prefix(name);
    let is_below = |reference: &str| {
        let reference = secret_behind_parameter(reference).unwrap_or(reference);
        reference
            .split_once(":secret:")
            .map_or(reference, |(_, name)| name)
            .starts_with(&prefix)
    };
    let foreign = state
        .task_definitions
        .values()
        .filter(|definition| definition.active() && !definition.registered_for.contains(cluster));
    let is_expected = foreign
        .flat_map(|definition| &definition.content.containers)
        .any(|container| {
            let image = state.registry.settings.own_image(&container.image);
            container.secret_references().any(is_below)
                || image.is_some_and(|image| is_below(&image.repository))
        });
    !is_expected
        && project::services(state, cluster, name).next().is_none()
        && !state
            .secrets
            .keys()
            .any(|secret| is_below(secret.as_str()) || secret.as_str().starts_with(&compose_prefix))
        && repositories(state, name)
            .iter()
            .all(|found| in_tags(&found.tags).as_ref() == Some(cluster))
}

/// Returns the commands that add the tag to a project's existing resources, or remove it.
///
/// # Errors
/// Fails if a repository cannot be stored.
pub fn retag(
    state: &ClusterState,
    cluster: &ClusterName,
    project: &Project,
) -> Result<Vec<Command>, Rejection> {
    let delegates = project.is_delegated();
    let before = (!delegates).then_some(cluster);
    let added = Vec::from_iter(delegates.then(|| (TAG.to_owned(), cluster.to_string())));
    let has_old_owner = |tags: &[(String, String)]| in_tags(tags).as_ref() == before;

    let mut commands = Vec::new();
    for resource in tagged_resources(state, cluster, project) {
        if state.tags(&resource).is_ok_and(has_old_owner) {
            commands.push(Command::Tag {
                resource,
                added: added.clone(),
                removed: vec![TAG.to_owned()],
            });
        }
    }
    for mut found in repositories(state, &project.name) {
        if has_old_owner(&found.tags)
            && (!delegates
                || project
                    .names(Kind::Repository)
                    .any(|name| name == found.name))
        {
            found.tags.retain(|(key, _)| key != TAG);
            found.tags.extend(added.clone());
            commands.push(document::replacement(state, &found.name, &found)?);
        }
    }
    Ok(commands)
}

/// The cluster's operators can write the record, so a delegation omits the listed routes that also serve anything else.
fn tagged_resources(
    state: &ClusterState,
    cluster: &ClusterName,
    project: &Project,
) -> Vec<TaggedResource> {
    let mut groups =
        BTreeSet::from_iter(project.names(Kind::TargetGroup).map(TargetGroupName::new));
    let mut balancers =
        Vec::from_iter(project.names(Kind::LoadBalancer).map(LoadBalancerName::new));
    if project.is_delegated() {
        let services = state
            .services
            .values()
            .filter(|service| service.status != ServiceStatus::Inactive);
        for other in services.filter(|service| {
            service.id.cluster != *cluster || project::owner(service) != Some(&project.name)
        }) {
            groups.retain(|group| other.spec.target_groups().all(|used| used != group));
        }
        groups.retain(|name| {
            state
                .target_groups
                .get(name)
                .is_some_and(|group| group.spec.elsewhere == Default::default())
        });
        balancers
            .retain(|name| routes::target_groups(state, name).all(|group| groups.contains(group)));
    }
    let orders = document::readable::<Order>(state).into_iter();
    let certificates = orders.filter(|order| {
        project
            .names(Kind::Certificate)
            .any(|domain| order.domains == [domain])
    });
    let mut resources =
        Vec::from_iter(certificates.map(|order| TaggedResource::Certificate(order.certificate)));
    resources.extend(groups.into_iter().map(TaggedResource::TargetGroup));
    resources.extend(balancers.into_iter().map(TaggedResource::LoadBalancer));
    resources
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::task_definition::host_access::host_path_owner;

    #[test]
    fn only_a_path_directly_inside_a_project_folder_has_an_owner() {
        let owner = |rest: &str| host_path_owner(&format!("{HOST_FOLDER}{rest}"));
        assert_eq!(owner("/dev/shop/data-01"), Some(ClusterName::new("dev")));
        for rest in [
            "",
            "/dev/shop",
            "/dev/shop/",
            "/dev//shop",
            "/dev/shop/.",
            "/dev/../..",
            "/dev/shop/data/link",
            "2/dev/shop/data",
        ] {
            assert_eq!(owner(rest), None, "{rest}");
        }
    }
}
