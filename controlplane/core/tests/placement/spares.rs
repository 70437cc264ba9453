//! Which hosts pull a service's image before they have a task of it.

use roadstead_core::id::ContainerInstanceId;
use roadstead_core::scheduler::spares;
use roadstead_core::state::service::ServiceSpec;

use crate::fleet::{Fleet, member_of};

fn create(fleet: &mut Fleet, name: &str, image: &str, change: impl FnOnce(&mut ServiceSpec)) {
    let revision = fleet.register(name, |definition| {
        image.clone_into(&mut definition.containers[0].image);
    });
    fleet.create(name, 1, |spec| {
        spec.task_definition = revision;
        change(spec);
    });
}

fn images(fleet: &Fleet, host: &str) -> Vec<String> {
    let host = &fleet.state.container_instances[&ContainerInstanceId::new(host)];
    spares::images(&fleet.state, host)
}

#[test]
fn a_host_pulls_the_proven_images_of_the_services_that_it_may_run() {
    let mut fleet = Fleet::new(&["a", "b"]);
    create(&mut fleet, "web", "web@sha256:1", |_| {});
    create(&mut fleet, "moving", "moving:latest", |_| {});
    create(&mut fleet, "stopped", "stopped@sha256:2", |spec| {
        spec.desired_count = 0;
    });
    create(&mut fleet, "vault", "vault@sha256:3", |spec| {
        spec.settings.placement_constraints =
            vec![member_of("attribute:ecs.availability-zone == a")];
    });
    assert_eq!(images(&fleet, "b"), [""; 0]);

    fleet.run_healthy_for(5);
    assert_eq!(images(&fleet, "a"), ["vault@sha256:3", "web@sha256:1"]);
    assert_eq!(images(&fleet, "b"), ["web@sha256:1"]);
}

#[test]
fn a_release_makes_only_a_few_hosts_of_a_large_cluster_pull() {
    let names = Vec::from_iter((0..500).map(|number| format!("host-{number}")));
    let mut fleet = Fleet::new(&Vec::from_iter(names.iter().map(String::as_str)));
    create(
        &mut fleet,
        "web",
        &format!("registry.example/web@sha256:{:064}", 1),
        |_| {},
    );
    fleet.run_healthy_for(5);
    let count = |fleet: &Fleet| {
        names
            .iter()
            .filter(|host| !images(fleet, host).is_empty())
            .count()
    };
    let external = count(&fleet);
    std::sync::Arc::make_mut(&mut fleet.state.registry.settings).addresses =
        ["registry.example".to_owned()].into_iter().collect();
    let own = count(&fleet);
    assert!(
        external <= 8 && (9..=32).contains(&own),
        "{external}, {own}"
    );
}
