//! Tasks move to hosts that join, without a moment below the desired count.

use proptest::prelude::*;
use roadstead_core::state::placement::{BinpackField, Strategy};
use roadstead_core::state::service::ServiceSpec;
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::fleet::{Fleet, member_of, service};
use crate::stories::steps;

/// Two tasks on `a1`, and `b1` has just joined.
fn uneven(change: fn(&mut ServiceSpec)) -> Fleet {
    let mut fleet = Fleet::new(&["a1"]);
    fleet.create("web", 2, change);
    fleet.settle();
    fleet.pass_after(0);
    fleet.join("b1");
    fleet
}

#[test]
fn the_old_task_stays_until_the_new_one_is_healthy_however_low_the_floor() {
    let mut fleet = uneven(|spec| spec.deployment_configuration.minimum_healthy_percent = 0);
    for _ in 0..9 {
        fleet.pass_after(1);
    }
    assert_eq!(fleet.hosts("web"), "a1 a1");
    for seconds in [11, 60] {
        fleet.pass_after(seconds);
        assert_eq!(fleet.hosts("web"), "a1 a1 b1");
    }
    assert_eq!(steps(&fleet.settle()), ["-web@a1"]);
}

#[test]
fn a_move_that_fails_costs_no_task_and_is_tried_again_much_later() {
    let mut fleet = uneven(|spec| spec.deployment_configuration.maximum_percent = 150);
    fleet.pass_after(15);
    fleet.report(
        &fleet.task_on("web", "b1"),
        LastStatus::Running,
        HealthStatus::Unhealthy,
    );
    let plan = fleet.settle();
    assert_eq!(steps(&plan), ["-web@b1", "+web@b1", "-web@a1"]);
    assert_eq!(plan.moves[1].after.as_secs(), 300);
}

#[test]
fn nothing_moves_that_may_not() {
    let reasons: [fn(&mut ServiceSpec); 4] = [
        |spec| spec.settings.availability_zone_rebalancing = None,
        |spec| spec.deployment_configuration.maximum_percent = 100,
        |spec| spec.placement_strategy = vec![Strategy::Binpack(BinpackField::Memory)],
        |spec| spec.settings.placement_constraints = vec![member_of("ec2InstanceId == a1")],
    ];
    for reason in reasons {
        assert_eq!(uneven(reason).settle().moves, []);
    }
}

proptest! {
    #[test]
    fn moves_end_with_even_zones_and_keep_floor_and_ceiling(
        zones in prop::collection::vec("[abc]", 2..8),
        desired in 4..25_u32,
        maximum in 125..200_u32,
    ) {
        let hosts: Vec<_> = zones.iter().enumerate().map(|(at, zone)| format!("{zone}{at}")).collect();
        let mut fleet = Fleet::new(&[&hosts[0]]);
        fleet.create("web", desired, |spec| spec.deployment_configuration.maximum_percent = maximum);
        fleet.settle();
        for host in &hosts[1..] {
            fleet.join(host);
        }
        let outcome = &fleet.settle().services[&service("web")];
        prop_assert_eq!([outcome.fewest, outcome.after], [desired as usize; 2]);
        prop_assert!(outcome.most <= (desired * maximum / 100) as usize);
        let placed = fleet.hosts("web");
        let close = |one: &str, other: &str| placed.matches(one).count() <= placed.matches(other).count() + 1;
        for (one, other) in hosts.iter().flat_map(|host| hosts.iter().map(move |other| (host, other))) {
            prop_assert!(close(&one[..1], &other[..1]), "{placed}");
            prop_assert!(one[..1] != other[..1] || close(one, other), "{placed}");
        }
    }
}
