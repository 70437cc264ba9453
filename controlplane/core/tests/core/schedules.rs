//! Each occurrence of a schedule starts its tasks once.

use roadstead_core::id::TaskId;
use roadstead_core::state::schedule::{Schedule, ScheduleId};
use roadstead_core::state::task::{NewTask, StopCode, TaskSettings};
use roadstead_core::{ClusterState, Command, Exception, Timestamp, health};

use crate::world::{World, cluster};

fn id() -> ScheduleId {
    ScheduleId {
        cluster: cluster(),
        name: "backup".to_owned(),
    }
}

fn minute(minute: i64) -> Timestamp {
    Timestamp(minute * 60_000)
}

fn every_hundred_minutes(skip_if_running: bool) -> ClusterState {
    let (mut state, _) = World::new(100, 200).into_parts();
    let schedule = Schedule {
        expression: "rate(100 minutes)".to_owned(),
        next: Some(minute(100)),
        skip_if_running,
        ..Schedule::default()
    };
    state
        .apply(Command::PutSchedule {
            id: id(),
            schedule,
            before: None,
        })
        .expect("the cluster is there");
    state
}

/// Returns the command that a leader proposes at minute `now`.
fn decide(state: &ClusterState, now: i64, has_room: bool) -> Option<Command> {
    let task = NewTask {
        id: TaskId::new(now.to_string()),
        cluster: cluster(),
        task_definition: state.task_definitions.get_max()?.0.clone(),
        container_instance: state.container_instances.get_min()?.0.clone(),
        service: None,
        group: None,
        started_by: Some("schedule/backup".to_owned()),
        overrides: Vec::new(),
        settings: TaskSettings::default(),
    };
    let place = || has_room.then_some(vec![task]).ok_or("no room".to_owned());
    let run = state.schedules[&id()].decide(state, minute(now), place)?;
    Some(Command::RunSchedule { id: id(), run })
}

/// Returns how many tasks start in that minute, or why none does.
fn run(state: &mut ClusterState, now: i64, has_room: bool) -> Result<usize, String> {
    state
        .apply(decide(state, now, has_room).ok_or("nothing to do")?)
        .expect("the decision is fresh");
    Ok(state.schedules[&id()].runs[0].tasks.clone()?.len())
}

#[test]
fn two_leaders_that_both_find_it_due_start_one_task() {
    let mut state = every_hundred_minutes(false);
    assert_eq!(decide(&state, 99, true), None);
    let of_old_leader = decide(&state, 100, true).unwrap();
    assert_eq!(run(&mut state, 101, true), Ok(1));
    assert_eq!(
        state.apply(of_old_leader).unwrap_err().exception,
        Exception::Stale
    );
    assert_eq!((decide(&state, 102, true), state.tasks.len()), (None, 1));
}

#[test]
fn of_missed_times_the_last_one_runs_unless_it_is_an_hour_ago() {
    let mut state = every_hundred_minutes(false);
    assert_eq!(run(&mut state, 550, true), Ok(1));
    assert_eq!(decide(&state, 551, true), None);
    assert!(
        run(&mut state, 661, true)
            .unwrap_err()
            .starts_with("given up")
    );
    assert_eq!(run(&mut state, 700, true), Ok(1));
}

#[test]
fn a_run_waits_for_room() {
    let mut state = every_hundred_minutes(false);
    assert_eq!(run(&mut state, 100, false).unwrap_err(), "no room");
    assert_eq!(decide(&state, 101, false), None);
    assert_eq!(run(&mut state, 102, true), Ok(1));
    assert_eq!(state.schedules[&id()].runs.len(), 1);
}

#[test]
fn runs_need_not_overlap_and_their_ends_outlast_their_tasks() {
    let mut state = every_hundred_minutes(true);
    assert_eq!(run(&mut state, 100, true), Ok(1));
    for now in [200, 300] {
        assert!(
            run(&mut state, now, true)
                .unwrap_err()
                .contains("has not stopped")
        );
    }
    let (task, at) = (state.tasks[&TaskId::new("100")].clone(), minute(301));
    let tasks = vec![task.id.clone()];
    for command in [
        Command::StopTasks {
            tasks: tasks.clone(),
            code: StopCode::UserInitiated,
            reason: "enough".to_owned(),
            at,
        },
        Command::DeregisterContainerInstance {
            id: task.container_instance.clone(),
            force: true,
            at,
        },
        Command::Forget {
            tasks,
            services: Vec::new(),
            container_instances: vec![task.container_instance.clone()],
            task_definitions: Vec::new(),
        },
    ] {
        state.apply(command).unwrap();
    }
    assert!(state.tasks.is_empty());
    assert_eq!(
        state.schedules[&id()].runs[2]
            .end_of(&state, &task.id)
            .unwrap(),
        "enough"
    );
    assert_eq!(run(&mut state, 400, true), Ok(1));
}

#[test]
fn a_failed_run_outlasts_the_history_until_it_is_acknowledged() {
    let details = |state: &ClusterState| {
        let mut rows = health::Rows::new();
        health::add_unacknowledged_runs(state, &mut rows);
        Vec::from_iter(rows.into_values().map(|row| row.detail))
    };
    let acknowledge = |state: &mut ClusterState, due: i64| {
        let mut schedule = Schedule::clone(&state.schedules[&id()]);
        schedule.acknowledge(state, &[minute(due)]);
        let command = Command::PutSchedule {
            id: id(),
            before: Some(schedule.version),
            schedule,
        };
        state.apply(command).unwrap();
    };
    let mut state = every_hundred_minutes(true);
    for too_late in [161, 261] {
        run(&mut state, too_late, true).unwrap_err();
    }
    assert_eq!(details(&state), ["2 failed runs"]);
    acknowledge(&mut state, 200);
    assert_eq!(run(&mut state, 300, true), Ok(1));
    for skipped in 4..30 {
        run(&mut state, skipped * 100, true).unwrap_err();
    }
    assert_eq!(details(&state), ["1 failed run"]);
    acknowledge(&mut state, 100);
    assert!(details(&state).is_empty());
}
