//! `ctl host patch` on three hosts that each run all roles.

mod withdrawal;

use roadstead_core::Command;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::patching::{self, Progress, RoleStatus};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document::host_patch::{HostPatch, Phase};
use roadstead_core::state::document::replacement;
use roadstead_core::state::join::Role;
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::task::LastStatus;

use crate::fleet::Fleet;
use crate::volume_incidents::observe;

const HOSTS: [&str; 3] = ["a", "b", "c"];

struct Patching {
    fleet: Fleet,
    roles: Vec<RoleStatus>,
    command: Progress,
}

impl Patching {
    fn start(mut fleet: Fleet) -> Self {
        fleet.run_healthy_for(60);
        let roles = HOSTS.map(|host| {
            [
                (Role::Agent, ""),
                (Role::Server, "server-"),
                (Role::LoadBalancer, "lb-"),
            ]
            .map(|(role, prefix)| RoleStatus {
                role,
                id: format!("{prefix}{host}"),
                machine: host.to_owned(),
                has_commands: true,
                trouble: None,
            })
        });
        let run = patching::start(
            "1".to_owned(),
            HOSTS.map(ContainerInstanceId::new).to_vec(),
            600,
            fleet.now,
        );
        let mut patching = Self {
            fleet,
            roles: roles.concat(),
            command: Progress::Done,
        };
        patching.store(&run);
        patching
    }

    fn with_web() -> Self {
        let mut fleet = Fleet::of_peers(&HOSTS);
        fleet.create("web", 3, |_| {});
        Self::start(fleet)
    }

    fn store(&mut self, run: &HostPatch) {
        self.fleet
            .apply(replacement(&self.fleet.state, HostPatch::NAME, run).expect("it serializes"));
    }

    fn run(&self) -> HostPatch {
        HostPatch::newest(&self.fleet.state).expect("a run has started")
    }

    fn step(&mut self) {
        let next = patching::advance(
            &self.fleet.state,
            &self.run(),
            &self.roles,
            self.command.clone(),
            self.fleet.now,
        );
        if let Some(command) = next.expect("it serializes") {
            self.fleet.apply(command);
        }
        self.fleet.run_jobs_for(1);
    }

    fn until(&mut self, phase: Phase) {
        while self.run().phase != phase {
            assert!(self.run().current().is_some(), "{:?}", self.run());
            self.step();
        }
    }

    #[track_caller]
    fn finish(&mut self, done: usize, drained: &str, failure: &str) {
        while self.run().current().is_some() {
            self.step();
        }
        let run = self.run();
        assert_eq!(
            (run.done, self.drained().as_str(), run.failure.is_none()),
            (done, drained, failure.is_empty()),
            "{run:?}"
        );
        assert!(
            run.failure.iter().all(|text| text.contains(failure)),
            "{run:?}"
        );
    }

    fn drained(&self) -> String {
        let hosts = self.fleet.state.container_instances.values();
        hosts
            .filter(|host| !host.is_in_service())
            .map(|host| host.id.as_str())
            .collect()
    }
}

#[test]
fn one_empty_host_reboots_at_a_time_and_services_keep_their_minimum() {
    let mut fleet = Fleet::of_peers(&HOSTS);
    fleet.create("web", 3, |_| {});
    fleet.create_writer(
        "db",
        &["data"],
        &[("per-replica", "true"), ("move-on-drain", "off")],
        |spec| spec.desired_count = 3,
    );
    let (mut patching, mut rebooted) = (Patching::start(fleet), String::new());
    while let Some(host) = patching.run().current() {
        if patching.run().phase == Phase::Rebooting {
            assert_eq!(patching.fleet.state.live_tasks_on(host).count(), 0);
            rebooted += &patching.drained();
        }
        for (name, minimum) in [("web", 3), ("db", 2)] {
            let tasks = patching.fleet.wanted(name);
            assert!(
                tasks
                    .iter()
                    .filter(|task| task.last_status == LastStatus::Running)
                    .count()
                    >= minimum,
                "{name}"
            );
        }
        patching.step();
    }
    patching.finish(3, "", "");
    assert_eq!(rebooted, "abc");
}

#[test]
fn a_replica_that_waits_for_its_patched_host_is_no_incident() {
    let mut fleet = Fleet::of_peers(&HOSTS);
    fleet.create_writer("db", &["data"], &[("per-replica", "true")], |spec| {
        spec.desired_count = 3;
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });
    let mut patching = Patching::start(fleet);
    patching.until(Phase::Updating);

    let incidents = observe(&mut patching.fleet, 60, |fleet| fleet.run_jobs_for(1));
    assert_eq!(incidents, [""; 0]);
}

#[test]
fn a_failed_update_is_an_incident_until_the_run_is_resumed() {
    let mut patching = Patching::with_web();
    patching
        .fleet
        .set_host_status("c", InstanceStatus::Draining);
    patching.command = Progress::Failed("exit code 100".to_owned());
    patching.finish(
        0,
        "ac",
        "while updating: exit code 100. The host stays drained.",
    );
    let [incident] = observe(&mut patching.fleet, 600, |fleet| fleet.run_healthy_for(1))
        .try_into()
        .unwrap();
    assert!(incident.contains("exit code 100"), "{incident}");
    patching.store(&patching::resume(
        &patching.fleet.state,
        patching.run(),
        "2".to_owned(),
        600,
        patching.fleet.now,
    ));
    patching.command = Progress::Done;
    patching.finish(3, "c", "");
}

#[test]
fn a_reboot_is_no_incident_until_it_times_out() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rebooting);
    patching.command = Progress::Waiting(None);
    patching.fleet.set_agent_connected("a", false);
    assert_eq!(
        observe(&mut patching.fleet, 300, |fleet| fleet.run_healthy_for(1)),
        [""; 0]
    );
    patching.finish(0, "a", "while rebooting: after 600 s");
    assert!(
        observe(&mut patching.fleet, 300, |fleet| fleet.run_healthy_for(1))
            .concat()
            .contains("Host a is down")
    );
}

#[test]
fn the_reboot_checks_its_conditions_again() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rebooting);
    let obstacle = |patching: &Patching| {
        patching::command_obstacle(&patching.fleet.state, &patching.run(), &patching.roles)
            .unwrap_or_default()
    };
    assert_eq!(obstacle(&patching), "");
    patching.fleet.set_host_status("a", InstanceStatus::Active);
    assert!(obstacle(&patching).contains("activated again"));
    for (removed, reason) in [
        (&["lb-b", "lb-c"][..], "only load balancer"),
        (&["server-c"], "quorum"),
    ] {
        patching
            .roles
            .retain(|role| !removed.contains(&role.id.as_str()));
        assert!(obstacle(&patching).contains(reason));
    }
    patching.roles[0].has_commands = false;
    assert!(obstacle(&patching).contains("update_command"));
    patching.roles[4].trouble = Some("server b is down".to_owned());
    assert_eq!(obstacle(&patching), "server b is down");
}

#[test]
fn a_forgotten_load_balancer_must_return() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rejoining);
    patching.roles.retain(|role| role.id != "lb-a");
    patching.finish(0, "a", "lb-a has not returned");
}

#[test]
fn a_volume_moves_and_never_fails_over() {
    for (moves, done, failure) in [
        ("on", 3, ""),
        ("off", 0, "could fail over to an older snapshot"),
    ] {
        Patching::start(Fleet::with_database(&[
            ("failover-after", "30s"),
            ("move-on-drain", moves),
        ]))
        .finish(done, "", failure);
    }
}

#[test]
fn a_cancelled_run_finishes_a_host_whose_update_may_have_started() {
    for (phase, done) in [
        (Phase::Draining, 0),
        (Phase::Withdrawing, 0),
        (Phase::Updating, 1),
    ] {
        let mut patching = Patching::with_web();
        patching.until(phase);
        patching
            .fleet
            .apply(patching::cancel(&patching.fleet.state, patching.run()).unwrap());
        patching.finish(done, "", "");
    }
}

#[test]
fn a_deregistered_host_is_left_out() {
    let mut patching = Patching::start(Fleet::of_peers(&HOSTS));
    patching.fleet.apply(Command::DeregisterContainerInstance {
        id: ContainerInstanceId::new("b"),
        force: false,
        at: patching.fleet.now,
    });
    patching.finish(2, "b", "");
}

#[test]
fn a_service_does_not_leave_its_host_path_behind() {
    Patching::start(crate::stateful::with_host_path(|_| {})).finish(
        0,
        "",
        "would move without its files",
    );
}
