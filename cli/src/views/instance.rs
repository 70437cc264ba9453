//! Text output for container instances and their remaining resources.

use std::collections::BTreeMap;

use roadstead_base::output::grid::{Columns, fields, grid, number, short, text, time, yes_no};
use roadstead_client::proto::ecs::{ContainerInstance, Resource};

/// Returns one row for each container instance. `addresses` is keyed by instance ID.
pub(crate) fn instances(
    instances: &[ContainerInstance],
    addresses: &BTreeMap<String, String>,
) -> String {
    Columns::new(instances)
        .column("INSTANCE", |instance| {
            short(instance.container_instance_arn.as_ref())
        })
        .column("STATUS", |instance| text(instance.status.as_ref()))
        .column("CONNECTED", |instance| yes_no(instance.agent_connected()))
        .column("RUNNING", |instance| number(instance.running_tasks_count))
        .column("PENDING", |instance| number(instance.pending_tasks_count))
        .column("CPU FREE", |instance| {
            amount(&instance.remaining_resources, "CPU")
        })
        .column("MEMORY FREE", |instance| {
            amount(&instance.remaining_resources, "MEMORY")
        })
        .column("HOST", |instance| text(instance.ec2_instance_id.as_ref()))
        .column("ADDRESS", |instance| {
            let id = short(instance.container_instance_arn.as_ref());
            text(addresses.get(&id))
        })
        .render()
}

/// Returns one container instance with its resources and attributes.
pub(crate) fn instance(instance: &ContainerInstance) -> String {
    let version = instance.version_info.as_ref();
    let reason = instance
        .status_reason
        .clone()
        .map(|why| ("Status reason", why));
    let head = fields(
        [
            ("Instance", short(instance.container_instance_arn.as_ref())),
            ("Host", text(instance.ec2_instance_id.as_ref())),
            ("Status", text(instance.status.as_ref())),
            ("Agent connected", yes_no(instance.agent_connected())),
            (
                "Agent version",
                text(version.and_then(|version| version.agent_version.as_ref())),
            ),
            ("Running tasks", number(instance.running_tasks_count)),
            ("Pending tasks", number(instance.pending_tasks_count)),
            ("Registered", time(instance.registered_at)),
        ]
        .into_iter()
        .chain(reason),
    );
    let rows = instance.registered_resources.iter().map(|resource| {
        let name = text(resource.name.as_ref());
        let remaining = amount(&instance.remaining_resources, &name);
        [name, value(resource), remaining]
    });
    // As in ECS, the "remaining" value for ports lists the ports in use.
    let resources = grid(["RESOURCE", "REGISTERED", "REMAINING"], rows);
    let attributes = Columns::new(&instance.attributes)
        .column("ATTRIBUTE", |attribute| text(attribute.name.as_ref()))
        .column("VALUE", |attribute| text(attribute.value.as_ref()))
        .render();
    format!("{head}\n\n{resources}\n\n{attributes}")
}

fn amount(resources: &[Resource], name: &str) -> String {
    let named = resources
        .iter()
        .find(|resource| resource.name.as_deref() == Some(name));
    named.map_or_else(|| "-".to_owned(), value)
}

fn value(resource: &Resource) -> String {
    if resource.r#type.as_deref() == Some("STRINGSET") {
        return resource.string_set_value.join(",");
    }
    let integer = resource
        .integer_value
        .map(i64::from)
        .or(resource.long_value);
    match (integer, resource.double_value) {
        (Some(integer), _) => integer.to_string(),
        (None, double) => number(double),
    }
}
