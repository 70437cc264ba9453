//! A task stops only if its successor has room, and that room is kept. Services take their turns by name, so `app` asks before `db`.

use roadstead_core::Command;
use roadstead_core::action::room::helpful_move;
use roadstead_core::deployment::{PassInputs as _, move_task};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::{
    HostLoad, InstanceCondition, InstanceStatus, Shortage,
};
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::service::scaling::ScalingChange;
use roadstead_core::state::service::{Scheduling, ServiceUpdate};
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::cloud::Cloud;
use crate::fleet::{Fleet, service};
use crate::full_fleet::stop_first;
use crate::volume_fleet::data;

/// One task of `app` runs, and another waits.
fn crowded(name: &str) -> Fleet {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill(name, 1, 500, stop_first);
    fleet.fill("app", 2, 300, |_| {});
    fleet
}

fn report_load(fleet: &mut Fleet, host: &str, excess_memory_mib: u32, shortage: Option<Shortage>) {
    let condition = InstanceCondition::Load(HostLoad {
        excess_memory_mib,
        shortage,
    });
    fleet.apply(Command::ReportInstanceCondition {
        id: ContainerInstanceId::new(host),
        condition,
    });
}

#[test]
fn a_task_that_stops_first_hands_its_room_to_its_successor() {
    for (name, size) in [("db", 500), ("db", 700), ("worker", 500), ("worker", 700)] {
        let mut fleet = crowded(name);

        fleet.resize(name, size);
        fleet.run_for(1);
        fleet.request("another", 1, 200, |_| {});
        fleet.run_for(3);
        fleet.run_healthy_for(5);

        assert_eq!(
            (fleet.sizes(name), fleet.sizes("app")),
            (vec![size], vec![300])
        );
        assert!(fleet.state.services[&service(name)].steady);
    }
}

#[test]
fn a_crashing_database_keeps_its_room_until_it_is_scaled_in() {
    let mut fleet = crowded("db");

    for _ in 0..4 {
        fleet.report_exit(&fleet.wanted("db")[0].id, 1, "it crashed");
        fleet.run_for(120);
    }
    assert_eq!(
        (fleet.sizes("db"), fleet.sizes("app")),
        (vec![500], vec![300])
    );

    fleet.report_exit(&fleet.wanted("db")[0].id, 1, "it crashed");
    fleet.run_for(1);
    assert!(
        fleet
            .obstacle("app")
            .contains("holds room for a task that restarts")
    );

    fleet.set_count("db", 0);
    fleet.run_for(1);
    assert_eq!(fleet.sizes("app"), [300, 300]);
}

#[test]
fn a_revision_that_does_not_fit_stops_nothing_and_says_so_at_once() {
    let mut fleet = crowded("db");
    let before = fleet.wanted("db");

    fleet.resize("db", 800);
    fleet.run_healthy_for(1);
    assert!(
        fleet
            .obstacle("db")
            .contains("insufficient memory available. Add a host")
    );
    fleet.run_healthy_for(30);
    assert_eq!(fleet.wanted("db"), before);

    fleet.set_count("app", 0);
    fleet.run_healthy_for(5);
    assert_eq!(fleet.sizes("db"), [800]);
}

#[test]
fn two_tasks_do_not_count_on_the_same_free_room() {
    for name in ["db", "worker"] {
        let mut fleet = Fleet::of_peers(&["a"]);
        fleet.fill(name, 2, 400, stop_first);

        fleet.resize(name, 600);
        fleet.run_for(3);
        fleet.run_healthy_for(10);

        assert_eq!(fleet.sizes(name), [400, 600], "{name}");
    }
}

#[test]
fn a_smaller_revision_keeps_the_room_for_its_rollback_until_it_works() {
    for rolls_back in [true, false] {
        let mut fleet = crowded("db");
        fleet.resize("db", 100);
        fleet.run_healthy_for(1);
        fleet.run_for(5);
        assert_eq!(
            (fleet.sizes("db"), fleet.sizes("app")),
            (vec![100], vec![300])
        );

        if rolls_back {
            fleet.roll_back("db");
        }
        fleet.run_healthy_for(10);

        let expected = if rolls_back {
            (vec![500], vec![300])
        } else {
            (vec![100], vec![300, 300])
        };
        assert_eq!((fleet.sizes("db"), fleet.sizes("app")), expected);
    }
}

#[test]
fn a_rollback_keeps_the_tasks_of_its_revision() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("web", 1, 600, |_| {});
    fleet.resize("web", 600);
    fleet.run_healthy_for(5);

    fleet.roll_back("web");
    fleet.run_healthy_for(3);

    assert!(fleet.state.services[&service("web")].steady);
    assert_eq!(fleet.state.tasks.len(), 1);
}

#[test]
fn a_drain_waits_for_room_elsewhere() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("worker", 2, 600, stop_first);

    fleet.set_host_status("a", InstanceStatus::Draining);
    fleet.run_healthy_for(30);
    assert_eq!(fleet.sizes("worker"), [600, 600]);

    fleet.join_peer("c");
    fleet.run_healthy_for(3);
    assert!(fleet.task_hosts("worker").contains(&"c".to_owned()));
}

#[test]
fn tasks_on_distinct_instances_are_replaced_in_place() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("worker", 2, 600, |spec| {
        spec.deployment_configuration.minimum_healthy_percent = 50;
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });

    fleet.resize("worker", 700);
    fleet.run_healthy_for(10);

    assert_eq!(fleet.sizes("worker"), [700, 700]);
}

#[test]
fn a_stop_that_waits_for_room_gets_a_new_host() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.fleet.fill("app", 1, 500, |_| {});
    cloud.fleet.fill("worker", 1, 500, stop_first);

    cloud.fleet.resize("worker", 800);
    cloud.run(2);

    assert_eq!(
        (cloud.added.len(), cloud.fleet.sizes("worker")),
        (1, vec![800])
    );
}

#[test]
fn a_move_keeps_the_room_at_its_destination() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("db", 1, 600, stop_first);

    fleet.start_job(fleet.planner().relocate(&data(), None));
    fleet.request("app", 2, 600, |_| {});
    fleet.run_jobs_for(10);

    assert_eq!(
        [fleet.task_hosts("db"), fleet.task_hosts("app")],
        [["b"], ["a"]]
    );
}

#[test]
fn the_move_that_why_names_makes_room() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("app", 2, 400, |_| {});
    fleet.fill("large", 1, 800, |_| {});

    let advice = helpful_move(
        &fleet.state,
        &fleet.state.services[&service("large")],
        fleet.now,
    )
    .unwrap();
    let named = fleet
        .wanted("app")
        .into_iter()
        .find(|task| advice.contains(&format!("`ctl task move {} --cluster default`", task.id)))
        .unwrap();
    let tasks = vec![move_task(&fleet.state, &named, fleet.ids.task_id(), fleet.now).unwrap()];
    fleet.apply(Command::StartTasks {
        tasks,
        at: fleet.now,
    });
    fleet.run_healthy_for(3);

    assert_eq!(
        (fleet.sizes("large"), fleet.sizes("app")),
        (vec![800], vec![400, 400])
    );
}

#[test]
fn real_use_keeps_new_tasks_away_but_not_a_database_from_its_volume() {
    for (excess, shortage, cause) in [
        (850, None, "use more than they reserve"),
        (0, Some(Shortage::Memory), "is low on memory"),
    ] {
        let mut fleet = Fleet::of_peers(&["a"]);
        fleet.fill("db", 1, 100, stop_first);
        report_load(&mut fleet, "a", excess, shortage);

        fleet.resize("db", 200);
        fleet.fill("app", 1, 64, |_| {});
        assert_eq!((fleet.sizes("db"), fleet.sizes("app")), (vec![200], vec![]));
        assert!(fleet.obstacle("app").contains(cause));

        report_load(&mut fleet, "a", 0, None);
        fleet.run_for(1);
        assert_eq!(fleet.sizes("app"), [64]);
    }
}

#[test]
fn the_host_with_less_real_use_gets_the_next_task() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    report_load(&mut fleet, "a", 300, None);

    fleet.fill("app", 1, 64, |_| {});

    assert_eq!(fleet.task_hosts("app"), ["b"]);
}

#[test]
fn only_a_host_from_before_the_reserve_keeps_all_of_its_memory() {
    let state = Fleet::new(&["a"]).state;
    let memory =
        |host, total| state.memory_after_reserve(&ContainerInstanceId::new(host), total, 250);

    assert_eq!(
        [memory("a", 998), memory("a", 1250), memory("new", 1000)],
        [998, 1000, 750]
    );
}

#[test]
fn auto_scaling_adds_the_old_revision_while_the_new_one_is_not_healthy() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("web", 1, 10, |_| {});
    fleet.resize("web", 20);
    fleet.run_for(1);
    let new = fleet
        .wanted("web")
        .into_iter()
        .find(|task| task.last_status == LastStatus::Pending)
        .unwrap();
    fleet.report(&new.id, LastStatus::Running, HealthStatus::Unknown);

    let target = serde_json::json!({"ChangeDocument": {"id": {"kind": "ScalableTarget", "name": "service/default/web"}, "after": "{}"}});
    fleet.apply(serde_json::from_value(target).unwrap());
    let change = ScalingChange {
        from: 1,
        to: 3,
        base: Some(1),
        cause: "load".to_owned(),
        at: fleet.now,
    };
    fleet.apply(Command::ScaleService {
        service: service("web"),
        change,
    });
    fleet.run_for(3);
    assert_eq!(fleet.sizes("web"), [10, 10, 10, 20, 20, 20]);

    fleet.run_healthy_for(5);
    assert_eq!(fleet.sizes("web"), [20, 20, 20]);
}

#[test]
fn a_drain_finishes_for_a_service_with_one_task_on_every_host() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("worker", 2, 10, |spec| {
        spec.deployment_configuration.minimum_healthy_percent = 50;
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });

    fleet.set_host_status("a", InstanceStatus::Draining);
    fleet.run_healthy_for(3);

    assert_eq!(fleet.task_hosts("worker"), ["b"]);
}

#[test]
fn two_services_can_swap_their_ports() {
    let mut fleet = Fleet::of_peers(&["a"]);
    let names = ["one", "other"];
    for name in names {
        fleet.fill(name, 1, 10, stop_first);
    }

    for ports in [[80, 81], [81, 80]] {
        for (name, port) in names.into_iter().zip(ports) {
            let mapping =
                serde_json::json!([{"container_port": 80, "host_port": port, "protocol": "Tcp"}]);
            let task_definition = Some(fleet.register(name, |definition| {
                definition.containers[0].port_mappings = serde_json::from_value(mapping).unwrap();
            }));
            fleet.begin_update(
                name,
                ServiceUpdate {
                    task_definition,
                    ..ServiceUpdate::default()
                },
            );
        }
        fleet.run_healthy_for(10);

        assert!(fleet.state.services.values().all(|service| service.steady));
    }
}

#[test]
fn a_daemon_and_a_database_return_in_the_same_pass() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("db", 1, 500, stop_first);
    fleet.fill("daemon", 0, 500, |spec| {
        stop_first(spec);
        spec.placement_strategy.clear();
        spec.settings.scheduling = Scheduling::Daemon;
    });

    for name in ["db", "daemon"] {
        fleet.report_exit(&fleet.wanted(name)[0].id, 1, "the host restarted");
    }
    fleet.skip_seconds(60);
    fleet.run_for(1);

    assert_eq!([fleet.sizes("db"), fleet.sizes("daemon")], [[500], [500]]);
}

#[test]
fn a_problem_ends_with_the_drain_of_the_only_host() {
    let mut fleet = Fleet::new(&["a"]);
    fleet.state.settings.has_safe_defaults = true;
    fleet.create("web", 2, |_| {});
    fleet.settle();

    fleet.set_host_status("a", InstanceStatus::Draining);
    fleet.pass_after(1);
    assert!(fleet.problem("web").contains("is draining"));

    fleet.set_host_status("a", InstanceStatus::Active);
    fleet.pass_after(1);
    assert_eq!(fleet.problem("web"), "");
    assert_eq!(fleet.hosts("web"), "a a");
    assert!(fleet.state.services[&service("web")].steady);
}
