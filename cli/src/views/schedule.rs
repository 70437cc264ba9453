//! Text output for task schedules.

use roadstead_base::output::grid::{ABSENT, Columns, fields, grid, joined, short, time};
use roadstead_client::proto::console::Schedule;

/// Returns one row for each schedule.
pub(crate) fn schedules(schedules: &[Schedule]) -> String {
    Columns::new(schedules)
        .column("SCHEDULE", |schedule| schedule.name().to_owned())
        .column("WHEN", when)
        .column("TASK DEFINITION", definition)
        .column("NEXT RUN", next)
        .column("LAST RUN", |schedule| {
            let last = schedule.runs.first();
            last.map_or(ABSENT, |run| run.outcome()).to_owned()
        })
        .render()
}

/// Returns a schedule with its runs.
pub(crate) fn schedule(schedule: &Schedule) -> String {
    let head = fields([
        ("Schedule", schedule.name().to_owned()),
        ("When", when(schedule)),
        ("Task definition", definition(schedule)),
        ("Next run", next(schedule)),
    ]);
    if schedule.runs.is_empty() {
        return head;
    }
    let runs = schedule.runs.iter().map(|run| {
        let tasks: Vec<_> = run.task_arns.iter().map(Some).map(short).collect();
        [time(run.due_at), joined(&tasks), run.outcome().to_owned()]
    });
    format!("{head}\n\n{}", grid(["DUE", "TASKS", "OUTCOME"], runs))
}

fn when(schedule: &Schedule) -> String {
    let timezone = schedule.timezone.as_deref().unwrap_or("UTC");
    format!("{} {timezone}", schedule.schedule_expression())
}

fn definition(schedule: &Schedule) -> String {
    short(
        schedule
            .run_task
            .as_ref()
            .and_then(|request| request.task_definition.as_ref()),
    )
}

fn next(schedule: &Schedule) -> String {
    if schedule.paused() {
        "paused".to_owned()
    } else {
        time(schedule.next_run_at)
    }
}
