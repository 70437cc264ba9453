//! Constraints filter instances. Strategies and capacity providers rank the rest.

use std::collections::BTreeSet;

use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::placement::{Constraint, Strategy};
use roadstead_core::state::service::CapacityProvider;
use roadstead_core::{ClusterState, Command, Exception, msgpack};

use crate::fleet::{Fleet, cluster, member_of};

#[test]
fn the_constraints_of_a_service_and_of_its_definition_both_hold_and_are_stored() {
    let mut fleet = Fleet::new(&["a1", "a2", "b1"]);
    let definition = fleet.register("web", |definition| {
        definition.placement_constraints = vec![member_of("ec2InstanceId =~ .1")];
    });
    fleet.create("web", 3, |spec| {
        spec.task_definition = definition;
        spec.settings.placement_constraints =
            vec![member_of("attribute:ecs.availability-zone == a")];
    });
    let stored = msgpack::encode(&fleet.state).unwrap();
    fleet.state = msgpack::decode::<ClusterState>(&stored).unwrap();
    fleet.settle();
    assert_eq!(fleet.hosts("web"), "a1 a1 a1");
}

#[test]
fn a_distinct_task_waits_for_a_host_of_its_own() {
    let mut fleet = Fleet::new(&["a1", "a2"]);
    fleet.create("web", 3, |spec| {
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });
    let (first, late) = (fleet.decide().remove(0), fleet.decide().remove(0));
    fleet.apply(first);
    assert_eq!(
        fleet.state.apply(late).unwrap_err().exception,
        Exception::Stale
    );
    fleet.settle();
    assert_eq!(fleet.hosts("web"), "a1 a2");
    assert!(fleet.problem("web").contains("distinctInstance"));
    fleet.join("a3");
    fleet.settle();
    assert_eq!(fleet.hosts("web"), "a1 a2 a3");
}

#[test]
fn a_query_sees_the_tasks_that_the_same_pass_has_placed() {
    let mut fleet = Fleet::new(&["a1", "a2"]);
    fleet.create("db", 1, |_| {});
    for (name, query) in [
        ("far", "not(task:group == service:db)"),
        ("near", "task:group == service:db"),
    ] {
        fleet.create(name, 2, |spec| {
            spec.settings.placement_constraints = vec![member_of(query)];
        });
    }
    fleet.pass_after(0);
    assert_eq!(
        ["db", "near", "far"].map(|name| fleet.hosts(name)),
        ["a1", "a1 a1", "a2 a2"]
    );
}

#[test]
fn the_clusters_providers_get_their_base_and_then_share_by_weight() {
    let mut fleet = Fleet::new(&["a1", "b1", "c1"]);
    let provider = |name: &str, weight, base| CapacityProvider {
        name: name.to_owned(),
        weight: Some(weight),
        base,
    };
    let default_strategy = vec![provider("a", 1, Some(2)), provider("b", 3, None)];
    for one in &default_strategy {
        let id = DocumentId {
            kind: DocumentKind::CapacityProvider,
            name: one.name.clone(),
        };
        fleet.apply(Command::ChangeDocument {
            id,
            before: None,
            after: Some("{}".to_owned()),
        });
    }
    let providers = vec!["a".to_owned(), "b".to_owned()];
    fleet.apply(Command::PutClusterCapacityProviders {
        cluster: cluster(),
        providers,
        default_strategy,
    });
    fleet.create("web", 0, |_| {});
    for (count, expected) in [
        (2, [2, 0]),
        (14, [5, 9]),
        (6, [3, 3]),
        (2, [2, 0]),
        (150, [50, 100]),
    ] {
        fleet.update("web", |update| update.desired_count = Some(count));
        assert_eq!(
            ["a1", "b1"].map(|host| fleet.hosts("web").matches(host).count()),
            expected
        );
    }
}

#[test]
fn a_service_that_shrinks_stays_even_over_zones() {
    let mut fleet = Fleet::new(&["a1", "a2", "a3", "b1"]);
    fleet.create("web", 6, |_| {});
    fleet.settle();
    let plan = fleet.update("web", |update| update.desired_count = Some(4));
    assert_eq!(plan.moves.len(), 2);
    assert_eq!(fleet.hosts("web").matches("b1").count(), 2);
}

#[test]
fn random_chooses_differently_among_the_same_empty_hosts() {
    let mut fleet = Fleet::new(&["a1", "a2", "a3"]);
    fleet.create("web", 0, |spec| {
        spec.placement_strategy = vec![Strategy::Random];
    });
    let chosen = (0..40).map(|_| {
        for count in [0, 1] {
            fleet.update("web", |update| update.desired_count = Some(count));
        }
        fleet.hosts("web")
    });
    assert_eq!(chosen.collect::<BTreeSet<_>>().len(), 3);
}
