//! An ECS Express service is the only service of a project whose name is derived from the service's.

use super::{TAG, owner, slug};
use crate::ClusterState;
use crate::arn::name_id;
use crate::id::{ServiceId, TaskDefinitionId};
use crate::resources::Protocol;
use crate::state::service::Service;

/// The container that receives the requests.
pub const CONTAINER: &str = "Main";
const PREFIX: &str = "ex-";

/// Returns the name of the project, load balancer, target group and family. Stored services depend on it, so never change it.
#[must_use]
pub fn name(id: &ServiceId) -> String {
    let hash = name_id(&id.to_string());
    format!("{PREFIX}{:.20}-{}", slug(id.service.as_str()), &hash[8..])
}

/// Returns the tag that marks an Express service. It is hidden from AWS's tools, which remove tags that they have not set.
#[must_use]
pub fn marker(id: &ServiceId) -> (String, String) {
    (TAG.to_owned(), name(id))
}

#[must_use]
pub fn is_express(service: &Service) -> bool {
    owner(service)
        .is_some_and(|project| project.starts_with(PREFIX) && project == name(&service.id))
}

/// Returns the service's `resourceManagementType`.
#[must_use]
pub fn management_type(service: &Service) -> &'static str {
    if is_express(service) {
        "ECS"
    } else {
        "CUSTOMER"
    }
}

/// Returns the port of a revision's main container, if it has exactly one and that uses TCP.
#[must_use]
pub fn port(state: &ClusterState, revision: &TaskDefinitionId) -> Option<u16> {
    let container = state.task_definitions.get(revision)?.container(CONTAINER)?;
    match container.port_mappings.as_slice() {
        [only] if only.protocol == Protocol::Tcp => Some(only.container_port),
        _ => None,
    }
}
