//! What a request about managed daemons is about, as policies name it.

use roadstead_core::{ClusterState, arn};
use roadstead_wire::protocol::Call;

use super::{Members, registered};
use crate::api::convert::name;

/// Returns the ARNs in the form that they have here, however the request writes them.
pub(super) fn named(state: &ClusterState, call: &Call, members: &Members<'_>) -> Vec<String> {
    let text = |member| members.text(&[member]).unwrap_or_default();
    let cluster = name::cluster(Some(text("clusterArn")));
    let resources = match call.operation.as_str() {
        "CreateDaemon" => vec![format!("daemon/{cluster}/{}", text("daemonName"))],
        "ListDaemons" => vec![format!("cluster/{cluster}")],
        "RegisterDaemonTaskDefinition" => {
            vec![format!("daemon-task-definition/{}:*", text("family"))]
        }
        "DescribeDaemonTaskDefinition" | "DeleteDaemonTaskDefinition" => {
            let name = arn::short_name(text("daemonTaskDefinition"));
            let known = registered(state, name).map(|one| one.id.to_string());
            vec![format!(
                "daemon-task-definition/{}",
                known.as_deref().unwrap_or(name)
            )]
        }
        _ => {
            let arns = members.texts(&["daemonArn", "daemonDeploymentArns", "daemonRevisionArns"]);
            arns.into_iter()
                .filter_map(arn::resource)
                .map(|parts| parts.join("/"))
                .collect()
        }
    };
    resources
        .iter()
        .map(|one| state.arns().of("ecs", one))
        .collect()
}
