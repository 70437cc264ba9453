//! Keeps a schedule for each task that a rule or a Scheduler schedule runs, so that `ctl schedule` and the problem list cover it.

use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::event_rule::Target;
use roadstead_core::state::schedule::{STARTED_BY, Schedule, ScheduleId};
use roadstead_core::{ClusterState, Command, Exception, Rejection, Timestamp};
use serde_json::{Value, json};

use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;
use crate::launch::scheduled;
use crate::launch::target::{Kind, kind, run_task};
use crate::store::MAX_UPDATE_ATTEMPTS;
use crate::{clock, effects, id};

#[derive(Debug)]
pub(in crate::api) struct TimedTask<'a> {
    pub(in crate::api) name: &'a str,
    /// Tells it from others with the same name.
    pub(in crate::api) scope: String,
    pub(in crate::api) target: &'a Target,
    /// The author of a target that the request leaves unchanged.
    pub(in crate::api) author: Option<&'a Author>,
    pub(in crate::api) expression: &'a str,
    pub(in crate::api) timezone: Option<String>,
    pub(in crate::api) is_enabled: bool,
    pub(in crate::api) start: Option<Timestamp>,
    pub(in crate::api) end: Option<Timestamp>,
}

impl TimedTask<'_> {
    fn id(&self) -> ScheduleId {
        let suffix = id::derived(&format!("{} {}", self.scope, self.name));
        ScheduleId {
            cluster: name::cluster(Some(&self.target.arn)),
            name: format!("{:.55}-{suffix:.8}", self.name.replace('.', "_")),
        }
    }

    fn put(&self, state: &ClusterState) -> Result<Command, Rejection> {
        let Target {
            input,
            input_transformer,
            ..
        } = self.target;
        let has_variables = input_transformer
            .as_ref()
            .is_some_and(|transformer| transformer.input_template.contains('<'))
            || input
                .as_ref()
                .is_some_and(|input| input.contains("<aws.scheduler."));
        if kind(self.target) != Ok(Kind::Task) || has_variables {
            return Err(Rejection::validation(
                "A schedule can only run an ECS task, with an input that has no variables. To scale a service at set times, use a scheduled action of Application Auto Scaling.",
            ));
        }
        let (id, now) = (self.id(), clock::now());
        let known = state.schedules.get(&id);
        let mut request = run_task(self.target, &Value::Null, self.name)?;
        request.started_by = Some(format!("{STARTED_BY}{}", id.name));
        let old = known
            .map(|known| Schedule::clone(known))
            .unwrap_or_default();
        // Saving the same times again must neither postpone a run nor drop one that is due.
        let origin = self.start.unwrap_or(if old.expression == self.expression {
            old.origin.min(now)
        } else {
            now
        });
        let mut schedule = Schedule {
            expression: self.expression.to_owned(),
            timezone: self.timezone.clone(),
            origin,
            ends_at: self.end,
            paused: !self.is_enabled,
            ..old.clone()
        };
        if schedule != old {
            schedule.next = schedule
                .next_after(now)
                .map_err(Rejection::validation)?
                .filter(|_| self.is_enabled);
        }
        schedule.request = json!(request).to_string();
        let put = Command::PutSchedule {
            before: known.map(|known| known.version),
            id: id.clone(),
            schedule,
        };
        Ok(match self.author.filter(|_| known.is_none()) {
            Some(author) => effects::authored(author.clone(), vec![Automation::Schedule(id)], put),
            None => put,
        })
    }
}

/// Checks that the caller may run a target's task, and that `RunTask` would accept it.
pub(in crate::api) fn authorize(api: &Api, rule: &str, target: &Target) -> Result<(), ApiError> {
    let request = run_task(target, &Value::Null, rule)?;
    api.require("ecs:RunTask", &json!(request))?;
    Ok(scheduled::write(&api.newest(), &request).map(drop)?)
}

/// Returns the commands that replace the schedules of `old` with those of `new`.
pub(in crate::api) fn commands(
    state: &ClusterState,
    old: &[TimedTask<'_>],
    new: &[TimedTask<'_>],
) -> Result<Vec<Command>, Rejection> {
    let gone = old
        .iter()
        .map(TimedTask::id)
        .filter(|id| state.schedules.contains_key(id) && new.iter().all(|task| task.id() != *id));
    // A target whose cluster was deleted must not prevent the removal of the others.
    let current = new.iter().filter(|task| {
        kind(task.target) != Ok(Kind::Task) || state.active_cluster(&task.id().cluster).is_ok()
    });
    gone.map(|id| Ok(Command::DeleteSchedule { id }))
        .chain(current.map(|task| task.put(state)))
        .collect()
}

type Decide<'a> = &'a (dyn Fn(&ClusterState) -> Result<Vec<Command>, ApiError> + Sync);

/// Writes a document with its schedules, and decides again if another write came first.
pub(in crate::api) async fn write(api: &Api, decide: Decide<'_>) -> Result<(), ApiError> {
    let mut attempts = 1..MAX_UPDATE_ATTEMPTS;
    loop {
        match api.write_all(decide(&*api.read().await?)?).await {
            Err(ApiError::Rejected(rejection))
                if rejection.exception == Exception::Stale && attempts.next().is_some() => {}
            written => return written.map(drop),
        }
    }
}
