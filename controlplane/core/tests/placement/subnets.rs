//! Subnets select the zones of a service's tasks.

use std::collections::BTreeSet;

use roadstead_core::no_effect;
use roadstead_core::state::document;
use roadstead_core::state::document::vpc::Subnet;
use roadstead_core::state::service::NetworkConfiguration;
use roadstead_core::state::task_definition::NetworkMode;

use crate::fleet::{Fleet, service};

/// Runs four tasks in a subnet of `zone`. Returns their hosts, and whether `ctl doctor` has a note.
fn place(zone: &str) -> (String, bool) {
    let mut fleet = Fleet::new(&["a1", "b1"]);
    let subnet = Subnet {
        id: "subnet-1".to_owned(),
        zone: zone.to_owned(),
        ..Subnet::default()
    };
    fleet.apply(
        document::replacement(&fleet.state, &subnet.id, &subnet).expect("a subnet serialises"),
    );
    let definition = fleet.register("in-vpc", |definition| {
        definition.network_mode = NetworkMode::Awsvpc;
    });
    fleet.create("web", 4, |spec| {
        spec.task_definition = definition;
        spec.settings.network_configuration = Some(NetworkConfiguration {
            subnets: vec![subnet.id],
            security_groups: Vec::new(),
            assign_public_ip: None,
        });
    });
    fleet.run_healthy_for(3);
    let id = service("web");
    let hosts: BTreeSet<_> = fleet
        .state
        .live_tasks_of(&id)
        .map(|task| task.container_instance.as_str())
        .collect();
    (
        Vec::from_iter(hosts).join(" "),
        !no_effect::notes(&fleet.state).is_empty(),
    )
}

#[test]
fn tasks_run_in_the_zone_of_their_subnet() {
    assert_eq!(place("b"), ("b1".to_owned(), false));
    assert_eq!(place("a"), ("a1".to_owned(), false));
}

#[test]
fn a_zone_without_hosts_is_reported_and_blocks_nothing() {
    assert_eq!(place("eu-west-1a"), ("a1 b1".to_owned(), true));
}
