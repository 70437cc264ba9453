//! Daemons run one task per host, start first and stop last. A failed critical daemon drains its host.

use roadstead_core::Command;
use roadstead_core::deployment::PassInputs as _;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::InstanceStatus::{self, Active, Draining};
use roadstead_core::state::service::{
    CircuitBreaker, DeploymentConfiguration, ManagedDaemon, Scheduling, ServiceSpec, ServiceUpdate,
};
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::fleet::{Fleet, MEMORY_MIB, member_of, service};
use crate::stories::steps;

fn daemon(spec: &mut ServiceSpec) {
    spec.settings.scheduling = Scheduling::Daemon;
    spec.deployment_configuration = DeploymentConfiguration {
        minimum_healthy_percent: 75,
        maximum_percent: 100,
        circuit_breaker: Some(CircuitBreaker {
            enable: true,
            rollback: true,
            ..CircuitBreaker::default()
        }),
    };
}

fn managed(critical: bool) -> impl Fn(&mut ServiceSpec) {
    move |spec| {
        daemon(spec);
        spec.settings.scheduling = Scheduling::Managed(ManagedDaemon {
            critical,
            bake_minutes: 2,
            ..ManagedDaemon::default()
        });
    }
}

fn guarded(critical: bool) -> Fleet {
    let mut fleet = Fleet::new(&["a1", "a2"]);
    fleet.create("guard", 0, managed(critical));
    fleet.create("app", 2, |_| {});
    fleet.settle();
    fleet
}

impl Fleet {
    fn statuses(&self) -> Vec<InstanceStatus> {
        self.state
            .container_instances
            .values()
            .map(|instance| instance.status)
            .collect()
    }

    fn guard_ends_on(&mut self, host: &str) {
        self.report(
            &self.task_on("guard", host),
            LastStatus::Stopped,
            HealthStatus::Unknown,
        );
    }
}

#[test]
fn a_daemon_follows_the_hosts_that_match_at_once() {
    let mut fleet = Fleet::new(&["a1", "a2"]);
    fleet.create("logs", 0, |spec| {
        daemon(spec);
        spec.settings.placement_constraints = vec![member_of(
            "attribute:quiet !exists and runningTasksCount == 0",
        )];
    });
    fleet.settle();
    fleet.pass_after(0);
    let added = vec![("quiet".to_owned(), String::new())];
    fleet.apply(Command::ChangeAttributes {
        container_instance: ContainerInstanceId::new("a1"),
        added,
        removed: Vec::new(),
    });
    fleet.pass_after(0);
    assert_eq!(fleet.hosts("logs"), "a2");
    assert_eq!(fleet.state.services[&service("logs")].spec.desired_count, 1);
    fleet.join("b1");
    fleet.pass_after(0);
    assert_eq!(fleet.hosts("logs"), "a2 b1");
}

#[test]
fn a_daemon_gets_its_room_on_a_new_host_before_replicas_that_wait() {
    let mut fleet = Fleet::new(&[]);
    fleet.create("app", 100, |_| {});
    fleet.create("logs", 0, daemon);
    fleet.settle();
    fleet.join("a1");
    fleet.settle();
    assert_eq!(fleet.hosts("logs"), "a1");
}

#[test]
fn a_managed_daemon_is_first_to_start_and_last_to_stop() {
    let mut fleet = Fleet::new(&["a1", "a2"]);
    fleet.create("app", 1, |_| {});
    fleet.create("logs", 0, daemon);
    fleet.create("guard", 0, managed(true));
    assert_eq!(
        steps(&fleet.settle()),
        ["+guard@a1 +guard@a2", "+logs@a1 +logs@a2 +app@a1"]
    );
    assert_eq!(
        steps(&fleet.drain("a1")),
        ["+app@a2", "-app@a1", "-logs@a1", "-guard@a1"]
    );
}

#[test]
fn a_rollout_goes_host_by_host_and_bakes_in_between() {
    let mut fleet = guarded(true);
    let plan = fleet.update("guard", |update| update.force_new_deployment = true);
    assert_eq!(
        steps(&plan),
        ["-guard@a1", "+guard@a1", "-guard@a2", "+guard@a2"]
    );
    assert_eq!(plan.moves[2].after.as_secs(), 120);
    assert_eq!(plan.services[&service("guard")].unfinished, None);
}

#[test]
fn an_old_task_stays_where_the_new_one_would_not_fit() {
    let mut fleet = guarded(true);
    let huge = fleet.register("guard", |definition| {
        definition.memory_mib = Some(MEMORY_MIB);
    });
    assert_eq!(
        fleet
            .update("guard", |update| update.task_definition = Some(huge))
            .moves,
        []
    );
    assert!(fleet.problem("guard").contains("insufficient memory"));
}

#[test]
fn a_silent_host_keeps_its_task_and_holds_up_no_rollout() {
    let mut fleet = guarded(true);
    fleet.lose("a1");
    assert_eq!(fleet.hosts("guard"), "a1 a2");
    let plan = fleet.update("guard", |update| update.force_new_deployment = true);
    assert_eq!(plan.services[&service("guard")].unfinished, None);
    fleet.join("a1");
    assert_eq!(steps(&fleet.settle())[0], "+guard@a1");
}

#[test]
fn only_a_critical_daemon_drains_its_host_and_only_until_it_is_healthy_again() {
    for (critical, status, app) in [(true, Draining, "a1 a2 a2"), (false, Active, "a1 a2")] {
        let mut fleet = guarded(critical);
        fleet.report(
            &fleet.task_on("guard", "a1"),
            LastStatus::Running,
            HealthStatus::Unhealthy,
        );
        fleet.pass_after(0);
        assert_eq!(fleet.statuses(), [status, Active]);
        assert_eq!(fleet.hosts("app"), app);
        fleet.settle();
        assert_eq!(fleet.statuses(), [Active, Active]);
        assert_eq!([fleet.hosts("guard"), fleet.hosts("app")], ["a1 a2"; 2]);
    }
}

#[test]
fn a_deleted_daemon_gives_back_its_hosts_but_not_one_that_a_user_has_drained() {
    let mut fleet = guarded(true);
    fleet.guard_ends_on("a1");
    fleet.guard_ends_on("a2");
    fleet.apply(Command::DeleteService {
        id: service("guard"),
        force: false,
        at: fleet.now,
    });
    fleet.drain("a1");
    assert_eq!(fleet.statuses(), [Draining, Active]);
}

#[test]
fn a_bad_revision_costs_one_host_and_is_rolled_back() {
    let mut fleet = guarded(true);
    let update = ServiceUpdate {
        task_definition: Some(fleet.register("guard", |_| {})),
        ..ServiceUpdate::default()
    };
    let deployment = fleet.ids.deployment_id();
    fleet.apply(Command::UpdateService {
        id: service("guard"),
        update,
        deployment,
        at: fleet.now,
    });
    // The old task stops as instructed, then three new ones fail.
    for _ in 0..4 {
        fleet.pass_after(30);
        fleet.guard_ends_on("a1");
        assert_eq!(fleet.hosts("guard"), "a2");
    }
    assert_eq!(fleet.statuses(), [Draining, Active]);
    fleet.settle();
    assert_eq!(fleet.statuses(), [Active, Active]);
    assert_eq!(
        fleet.state.services[&service("guard")]
            .spec
            .task_definition
            .to_string(),
        "guard:1"
    );
}

#[test]
fn a_new_daemon_that_never_works_drains_nothing_and_is_given_up() {
    let mut fleet = Fleet::new(&["a1"]);
    fleet.create("guard", 0, managed(true));
    fleet.create("app", 1, |_| {});
    for _ in 0..3 {
        fleet.pass_after(30);
        fleet.guard_ends_on("a1");
        assert_eq!(fleet.statuses(), [Active]);
    }
    assert!(fleet.problem("app").contains("critical daemon"));
    assert_eq!(steps(&fleet.settle()), ["+app@a1"]);
}
