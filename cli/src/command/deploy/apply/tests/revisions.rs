//! Requests name exact revisions.

use roadstead_client::proto::console::Schedule;
use roadstead_client::proto::ecs::{KeyValuePair, RunTaskRequest, TaskDefinition};
use roadstead_compose::fixture::convert;
use roadstead_project::{Action, steps};

use super::*;

const REPORT: &str = "services: {report: {image: a, x-roadstead: {schedule: '0 3 * * *'}}}";

fn arn(family: &str, number: i32) -> String {
    format!("arn:aws:ecs:r:1:task-definition/{family}:{number}")
}

fn revision(family: &str, number: i32, variables: &[&str]) -> (String, Revision) {
    let mut task_definition = TaskDefinition {
        task_definition_arn: Some(arn(family, number)),
        container_definitions: vec![Default::default()],
        ..TaskDefinition::default()
    };
    task_definition.container_definitions[0].environment =
        Vec::from_iter(variables.iter().map(|name| KeyValuePair {
            name: Some((*name).to_owned()),
            value: Some("1".to_owned()),
        }));
    let revision = Revision {
        task_definition,
        tags: Vec::new(),
    };
    (family.to_owned(), revision)
}

/// Plans `REPORT`, whose variables are A and B, against a schedule that runs `scheduled` and a newest revision 4.
fn replan(scheduled: &str, newest_variables: &[&str]) -> String {
    let (project, _) = convert(REPORT).unwrap();
    let wanted = project.schedules[0].clone();
    let schedule = Schedule {
        schedule_expression: wanted.schedule_expression,
        timezone: wanted.timezone,
        skip_if_running: wanted.skip_if_running,
        run_task: Some(RunTaskRequest {
            task_definition: Some(scheduled.to_owned()),
            ..wanted.run_task.unwrap()
        }),
        ..Schedule::default()
    };
    let found = Current {
        newest: [revision("shop-report", 4, newest_variables)].into(),
        next: [revision("shop-report", 5, &["A", "B"])].into(),
        schedules: [("shop-report".to_owned(), schedule)].into(),
        ..Current::default()
    };
    lines(&plan(&project, &found, false))
}

#[test]
fn services_jobs_and_schedules_use_the_verified_or_registered_revision() {
    let file = "services:
  web: {image: a, x-roadstead: {release: migrate}}
  report: {image: a, x-roadstead: {schedule: '0 3 * * *'}}";
    let (project, _) = convert(file).unwrap();
    let revisions = |families: &[&str]| {
        families
            .iter()
            .map(|family| revision(family, 4, &[]))
            .collect()
    };
    let current = Current {
        newest: revisions(&["shop-web", "shop-web-release", "shop-report"]),
        next: revisions(&["shop-web", "shop-web-release"]),
        ..Current::default()
    };
    let mut used = Vec::new();
    for (_, mut action) in steps::from_plan(
        &spec(&project, false),
        &current,
        &plan(&project, &current, false),
    ) {
        action.pin(&|family| (family == "shop-report").then(|| "shop-report:6".to_owned()));
        used.extend(match action {
            Action::RunJob(job) => job.run.task_definition,
            Action::CreateService(request) => request.task_definition,
            Action::CreateSchedule(request) => request.run_task.unwrap().task_definition,
            _ => None,
        });
    }
    assert_eq!(used, ["shop-web-release:4", "shop-web:4", "shop-report:6"]);
}

#[test]
fn a_schedule_changes_unless_it_is_pinned_to_the_files_revision() {
    assert!(replan("shop-report:4", &["A", "B"]).starts_with("no changes"));
    let unpinned = replan("shop-report", &["A", "B"]);
    assert!(
        unpinned.contains("taskDefinition: shop-report → shop-report:4"),
        "{unpinned}"
    );
}

#[test]
fn a_newest_revision_that_is_not_identical_is_not_adopted() {
    for variables in [&["A", "B", "LD_PRELOAD"][..], &["B", "A"][..]] {
        let plan = replan("shop-report:3", variables);
        assert!(
            plan.starts_with("register   task definition shop-report")
                && plan.contains("taskDefinition: shop-report:3 → shop-report:5"),
            "{plan}"
        );
    }
}
