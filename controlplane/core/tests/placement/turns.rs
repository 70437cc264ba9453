//! Tests for fair scheduling when the services to reconcile have too many tasks for one pass.

use std::collections::BTreeMap;

use roadstead_core::deployment::Turns;
use roadstead_core::state::service::Scheduling;

use crate::fleet::Fleet;

/// Counts how often each service is reconciled in `passes` passes, with none of them idle.
fn looks(fleet: &Fleet, passes: usize) -> BTreeMap<String, usize> {
    let (mut turns, mut looks) = (Turns::default(), BTreeMap::new());
    for _ in 0..passes {
        let chosen = turns.choose(&fleet.state, Vec::from_iter(fleet.state.services.values()));
        let tasks: u32 = chosen
            .iter()
            .map(|service| service.spec.desired_count)
            .sum();
        assert!(tasks < 15_000, "a pass has {tasks} tasks");
        for service in chosen {
            *looks.entry(service.id.service.to_string()).or_default() += 1;
        }
    }
    looks
}

#[test]
fn large_services_take_turns_and_hold_up_neither_a_small_one_nor_a_daemon() {
    let mut fleet = Fleet::new(&["a1"]);
    for number in 0..20 {
        fleet.create(&format!("large-{number}"), 5000, |_| {});
    }
    fleet.create("small", 3, |_| {});
    fleet.create("daemon", 0, |spec| {
        spec.settings.scheduling = Scheduling::Daemon;
        spec.deployment_configuration.minimum_healthy_percent = 0;
        spec.deployment_configuration.maximum_percent = 100;
    });
    let mut looks = looks(&fleet, 100);
    assert_eq!(looks.remove("daemon"), Some(100));
    // It waits only once, until every other service has had its first turn.
    assert!(looks.remove("small") >= Some(90));
    assert_eq!(Vec::from_iter(looks.into_values()), [10; 20]);
}

#[test]
fn services_that_fit_into_one_pass_never_wait() {
    let mut fleet = Fleet::new(&["a1"]);
    for name in ["first", "second"] {
        fleet.create(name, 5000, |_| {});
    }
    assert_eq!(Vec::from_iter(looks(&fleet, 7).into_values()), [7, 7]);
}
