//! A restored control plane keeps the tasks that have replaced those of its backup.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::TaskId;
use roadstead_core::plan::Change;
use roadstead_core::recovery::adoption::{self, FoundTask};
use roadstead_core::state::task::{StopCode, Task, TaskStateChange};

use crate::fleet::{Fleet, service};
use crate::volume_fleet::data;

fn ids(fleet: &Fleet, name: &str) -> BTreeSet<TaskId> {
    let service = service(name);
    let tasks = fleet.state.live_tasks_of(&service);
    tasks.map(|task| task.id.clone()).collect()
}

/// Returns what the task's agent knows.
fn found(fleet: &Fleet, task: &Task) -> FoundTask {
    let volumes = fleet.state.volumes_of(task).into_iter();
    FoundTask {
        service: task.service_id().expect("it is the task of a service"),
        task_definition: task.task_definition.to_string(),
        assigned_address: task.assigned_address,
        volume_generations: volumes
            .map(|id| (id.name.clone(), fleet.state.volumes[&id].generation))
            .collect(),
        report: TaskStateChange {
            task: task.id.clone(),
            container_instance: task.container_instance.clone(),
            last_status: task.last_status,
            containers: task.containers.clone(),
            health: task.health,
            times: task.times,
            stop_code: None,
            stopped_reason: None,
            address: None,
            ports: None,
            unclean_stop: None,
        },
    }
}

/// Takes a backup, replaces the service's tasks, and restores the backup. Returns the new tasks.
fn restore_after_replacement(fleet: &mut Fleet, name: &str) -> Vec<FoundTask> {
    let backup = fleet.state.clone();
    fleet.apply(Command::StopTasks {
        tasks: ids(fleet, name).into_iter().collect(),
        code: StopCode::UserInitiated,
        reason: String::new(),
        at: fleet.now,
    });
    fleet.play(Change::default());
    let service = service(name);
    let tasks = fleet.state.live_tasks_of(&service);
    let tasks = Vec::from_iter(tasks.map(|task| found(fleet, task)));

    fleet.state = backup;
    fleet.apply(Command::BeginRestore {
        lost_servers: Vec::new(),
        grace: Duration::ZERO,
        checks_copies: true,
        at: fleet.now,
    });
    let present = tasks.iter().map(|task| task.report.task.clone()).collect();
    for host in Vec::from_iter(fleet.state.container_instances.keys().cloned()) {
        if let Some(end) = adoption::end_missing_tasks(&fleet.state, &host, &present, fleet.now) {
            fleet.apply(end);
        }
    }
    tasks
}

fn adopt(fleet: &mut Fleet, task: &FoundTask) -> bool {
    let commands = adoption::adopt(&fleet.state, task.clone(), fleet.now);
    commands.is_some_and(|commands| {
        commands
            .into_iter()
            .all(|command| fleet.state.apply(command).is_ok())
    })
}

#[test]
fn tasks_of_the_backups_revision_continue_up_to_the_desired_count() {
    let mut fleet = Fleet::new(&["a", "b"]);
    fleet.create("web", 2, |_| {});
    fleet.play(Change::default());
    let tasks = restore_after_replacement(&mut fleet, "web");

    let mut newer = tasks[0].clone();
    newer.task_definition = "web:2".to_owned();
    assert!(!adopt(&mut fleet, &newer));
    assert!(tasks.iter().all(|task| adopt(&mut fleet, task)));
    let mut surplus = tasks[0].clone();
    surplus.report.task = TaskId::new("surplus");
    assert!(!adopt(&mut fleet, &surplus));

    fleet.apply(Command::FinishRestore);
    fleet.play(Change::default());
    let expected = tasks.into_iter().map(|task| task.report.task);
    assert_eq!(ids(&fleet, "web"), expected.collect());
}

#[test]
fn a_database_continues_only_on_the_backups_copy_and_as_its_only_writer() {
    let mut fleet = Fleet::with_database(&[]);
    let [task] = restore_after_replacement(&mut fleet, "db")
        .try_into()
        .unwrap();

    let mut restored = task.clone();
    restored.volume_generations.insert(data().name, u64::MAX);
    let mut moved = task.clone();
    moved.report.container_instance = roadstead_core::id::ContainerInstanceId::new("b");
    assert!(!adopt(&mut fleet, &restored) && !adopt(&mut fleet, &moved));

    assert!(adopt(&mut fleet, &task));
    assert_eq!(fleet.state.tasks_with_volume(&data()).count(), 1);
}

#[test]
fn a_task_that_may_have_been_failed_over_is_not_adopted() {
    let mut fleet = Fleet::with_database(&[("failover-after", "2m")]);
    let tasks = restore_after_replacement(&mut fleet, "db");
    assert!(!adopt(&mut fleet, &tasks[0]));
}

#[test]
fn nothing_is_adopted_after_the_restore() {
    let mut fleet = Fleet::with_database(&[]);
    let tasks = restore_after_replacement(&mut fleet, "db");
    fleet.apply(Command::FinishRestore);
    assert!(!adopt(&mut fleet, &tasks[0]));
}
