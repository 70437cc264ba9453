//! Authorizes a task's access to an EFS file system.

use roadstead_core::ClusterState;
use roadstead_core::policy::{Context, Decision, Request, RequestPrincipal, evaluate};
use roadstead_core::state::document::file_system::{FileSystem, arn};
use roadstead_core::state::principal::Principal;
use roadstead_core::state::task_definition::EfsVolume;

use super::{permission, policies, resource_policy};

/// Evaluates an action such as `ClientMount`. A client without IAM authorization is anonymous.
pub(crate) fn allows(
    state: &ClusterState,
    system: &FileSystem,
    volume: &EfsVolume,
    client: Option<&Principal>,
    action: &str,
) -> bool {
    let mut context = client.map_or_else(Context::new, |client| {
        permission::context(state, client, None)
    });
    for (key, value) in [
        ("aws:SecureTransport", Some(volume.uses_tls().to_string())),
        (
            "elasticfilesystem:AccessedViaMountTarget",
            Some(true.to_string()),
        ),
        (
            "elasticfilesystem:AccessPointArn",
            volume.access_point().map(|id| arn(state, id)),
        ),
    ] {
        context.insert(key.to_owned(), Vec::from_iter(value));
    }
    let action = format!("elasticfilesystem:{action}");
    let resource = arn(state, &system.id);
    let request = Request {
        action: &action,
        resource: &resource,
        context: &context,
    };
    let policy = resource_policy::find(state, "elasticfilesystem", &resource);
    let by_resource = |names: &[String]| match &policy {
        Some(policy) => policy.decide_for(RequestPrincipal { kind: "AWS", names }, &request),
        // EFS's default policy allows every client.
        None => Decision::Allowed,
    };
    let Some(client) = client else {
        return by_resource(&[]) == Decision::Allowed;
    };
    policies::rights(state, client).is_some_and(|rights| {
        let decision =
            evaluate(rights.policies.iter(), &request).max(by_resource(&client.own_names(state)));
        decision == Decision::Allowed
            && by_resource(&client.names(state)) != Decision::Denied
            && rights
                .boundary
                .as_deref()
                .is_none_or(|boundary| evaluate(boundary, &request) == Decision::Allowed)
    })
}
