//! Services of a project write to one volume only if a file has declared them together.

use roadstead_core::Command;
use roadstead_core::state::document;
use roadstead_core::state::document::project::{self, Project, Writers};
use roadstead_core::state::task::{HealthStatus, LastStatus};
use roadstead_core::volumes::writers;

use crate::fleet::{Fleet, cluster, service};
use crate::volume_fleet::assert_rejected;

impl Fleet {
    /// Records a file in which these services write to the volume `data`, as `PutProject` does.
    fn declare(&mut self, services: &[&str]) {
        let key = project::key(&cluster(), "shop");
        let mut record: Project = document::find(&self.state, &key)
            .expect("the fleet allows it")
            .unwrap_or_default();
        record.name = "shop".to_owned();
        record.known_writers = writers::known(&self.state, &cluster(), &record);
        record.writers = [Writers {
            data: "data".to_owned(),
            services: services.iter().map(ToString::to_string).collect(),
        }]
        .into();
        self.apply(document::replacement(&self.state, &key, &record).expect("the fleet allows it"));
    }

    fn create_in_project(&mut self, name: &str) {
        self.create_writer(name, &["data"], &[], |spec| {
            spec.settings.tags = vec![(project::TAG.to_owned(), "shop".to_owned())];
        });
    }

    fn delete_service(&mut self, name: &str) {
        let (id, at) = (service(name), self.now);
        self.apply(Command::DeleteService {
            id,
            force: true,
            at,
        });
    }

    fn leftover(&self) -> Option<String> {
        writers::leftover(&self.state, &cluster(), "shop")
    }
}

#[test]
fn a_renamed_service_starts_only_after_the_old_task_has_stopped() {
    // An older version has deployed the project, so it has no record.
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.create_in_project("old");
    let old = fleet.wanted("old").remove(0).id;
    fleet.declare(&["new"]);
    fleet.create_in_project("new");
    assert_eq!(fleet.wanted("new"), []);
    let problem = fleet.state.services[&service("new")]
        .problem
        .clone()
        .unwrap();
    assert!(
        problem.contains("of service old writes to volume data"),
        "{problem}"
    );
    assert!(
        fleet
            .leftover()
            .unwrap()
            .contains("If new replaces old, pass --prune")
    );

    fleet.delete_service("old");
    assert_eq!(fleet.leftover(), None);
    for _ in 0..5 {
        for command in fleet.decide() {
            fleet.apply(command);
        }
        // Each run of `ctl up` records the file again.
        fleet.declare(&["new"]);
    }
    assert_eq!(fleet.wanted("new"), []);
    fleet.report(&old, LastStatus::Stopped, HealthStatus::Unknown);
    fleet.run_healthy_for(5);
    assert_eq!(fleet.task_hosts("new"), ["a"]);
}

#[test]
fn of_two_starts_that_were_decided_together_only_one_is_applied() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.create_in_project("old");
    fleet.declare(&["new"]);
    fleet.create_in_project("new");
    let old = fleet.wanted("old").remove(0).id;
    fleet.report(&old, LastStatus::Stopped, HealthStatus::Unknown);
    fleet.now = fleet.now.after(std::time::Duration::from_secs(600));
    let mut starts = fleet.decide();
    starts.retain(|command| matches!(command, Command::StartTasks { .. }));
    let [first, second] = starts.try_into().unwrap();
    fleet.apply(first);
    assert_rejected(fleet.state.apply(second), "writes to volume data");
}

#[test]
fn intended_sharing_keeps_working() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.declare(&["web", "worker"]);
    fleet.create_in_project("web");
    fleet.create_in_project("worker");
    // A service of the ECS API.
    fleet.create_writer("backup", &["data"], &[], |_| {});

    // The worker has left the file, but keeps running.
    fleet.declare(&["web"]);
    assert_eq!(fleet.leftover(), None);
    let web = fleet.wanted("web").remove(0).id;
    fleet.report(&web, LastStatus::Stopped, HealthStatus::Unknown);
    fleet.run_healthy_for(60);
    for name in ["web", "worker", "backup"] {
        assert_eq!(fleet.task_hosts(name), ["a"], "{name}");
    }
}

#[test]
fn a_deleted_service_is_no_longer_known_as_a_partner() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.declare(&["one", "two"]);
    fleet.create_in_project("one");
    fleet.create_in_project("two");
    fleet.declare(&["one"]);
    fleet.delete_service("two");
    fleet.run_healthy_for(10);

    fleet.declare(&["two"]);
    fleet.create_in_project("two");
    assert_eq!(fleet.wanted("two"), []);
}
