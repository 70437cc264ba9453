//! Runs scheduled scaling actions. One write both updates a target's bounds and marks the actions done, so each
//! occurrence runs once.

use std::collections::BTreeMap;

use roadstead_core::id::ServiceId;
use roadstead_core::state::document::scalable_target::ScalableTarget;
use roadstead_core::state::document::scheduled_action::ScheduledAction;
use roadstead_core::state::service::scaling::service_of;
use roadstead_core::{ClusterState, Command, Rejection, Timestamp, scaling};
use tracing::warn;

use crate::convert::count;
use crate::store::document;

/// The scheduled actions of one target. Valid until the source documents change.
#[derive(Debug)]
pub(crate) struct Timetable {
    target: ScalableTarget,
    actions: Vec<scaling::ScheduledAction>,
    next: Timestamp,
}

/// Returns the timetables that have something left to do.
pub(crate) fn timetables(state: &ClusterState, now: Timestamp) -> Vec<Timetable> {
    let mut by_resource = BTreeMap::<_, Vec<_>>::new();
    for action in document::readable::<ScheduledAction>(state) {
        match action.rule() {
            Ok(rule) => by_resource.entry(action.resource).or_default().push(rule),
            // Older versions stored actions unchecked.
            Err(why) => warn!(
                action.resource,
                action.name, why, "this scheduled action has no effect; put it again"
            ),
        }
    }
    let targets = document::readable::<ScalableTarget>(state).into_iter();
    let targets = targets.filter(|target| !target.suspended.scheduled_scaling_suspended);
    let timetables = targets.filter_map(|target| {
        let mut actions = by_resource.remove(&target.resource)?;
        for action in &mut actions {
            action.after = action.after.max(target.scheduled_until);
        }
        let next = actions.iter().filter_map(|action| action.next(now)).min()?;
        Some(Timetable {
            target,
            actions,
            next,
        })
    });
    timetables.collect()
}

impl Timetable {
    pub(crate) fn service(&self) -> Option<ServiceId> {
        service_of(&self.target.resource)
    }

    /// Returns the commands for due actions. The count changes first, so the actions remain due if the later commands
    /// are lost.
    pub(crate) fn due(
        &self,
        state: &ClusterState,
        now: Timestamp,
    ) -> Result<Vec<Command>, Rejection> {
        let due =
            (self.next <= now).then(|| self.target.bounds().after_actions(&self.actions, now));
        let Some(((bounds, name), service)) = due.flatten().zip(self.service()) else {
            return Ok(Vec::new());
        };
        let target = ScalableTarget {
            least: count(bounds.least),
            most: count(bounds.most),
            scheduled_until: now,
            ..self.target.clone()
        };
        let mut commands = Vec::from_iter(bounds.enforce(
            state,
            &service,
            &format!("scheduled action {name}"),
            now,
        ));
        commands.push(document::replacement(state, &target.resource, &target)?);
        Ok(commands)
    }
}
