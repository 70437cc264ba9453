//! Explains how a drain affects the volumes on its hosts.

use roadstead_base::connection::Connection;
use roadstead_base::output::grid::short;
use roadstead_client::proto::ecs::ContainerInstance;

use super::{Name, snapshot};

/// The drain has already started, and its caller may not be allowed to read volumes, so errors are ignored.
pub(in crate::command) async fn explain(connection: &Connection, hosts: &[ContainerInstance]) {
    let hosts = Vec::from_iter(
        hosts
            .iter()
            .map(|host| short(host.container_instance_arn.as_ref())),
    );
    let volumes = super::list(connection).await.unwrap_or_default().volumes;
    let drained = volumes
        .into_iter()
        .filter(|volume| hosts.contains(&short(volume.container_instance_arn.as_ref())));
    for name in drained.filter_map(|volume| volume.name) {
        let Ok(volume) = snapshot::describe(connection, &Name { name: name.clone() }).await else {
            continue;
        };
        let protection = volume.protection.unwrap_or_default();
        if volume
            .settings
            .get("move-on-drain")
            .is_some_and(|value| value == "off")
        {
            eprintln!(
                "warning: volume {name} stays, because move-on-drain is off; its services stop until you activate the host"
            );
        } else if ["down", "degraded"].contains(&protection.health()) {
            eprintln!(
                "warning: volume {name}: {} If the volume cannot move, its services stop until you activate the host.",
                protection.reason()
            );
        } else {
            eprintln!(
                "note: volume {name} is on a draining host, and its services stop first and restart on another; follow its move with `ctl volume list`"
            );
        }
    }
}
