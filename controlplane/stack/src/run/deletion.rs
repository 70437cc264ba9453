//! Deletes the resources that a stack no longer needs, each after those that depend on it.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::Status;
use roadstead_wire::ErrorKind;

use super::outcome::{Attempt, Inputs, Outcome};
use super::{Run, Step};
use crate::change::{Change, Stop};
use crate::readiness::{self, Readiness, World};
use crate::resource::{Instance, Ownership, Resource, Wait, Waiting};
use crate::types;

/// Longer than tasks take to drain and stop with the default settings.
const IN_USE_TIMEOUT: Duration = Duration::from_mins(10);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    logical_id: String,
    /// The index of a replaced instance, or `None` for the current one.
    replaced: Option<usize>,
}

impl Target {
    fn find<'a>(&self, resource: &'a mut Resource) -> &'a mut Instance {
        match self.replaced {
            Some(index) => &mut resource.replaced[index],
            None => resource
                .current
                .as_mut()
                .expect("the step is from this state"),
        }
    }
}

impl Run {
    /// Returns the instances to delete, the newest of each logical ID first.
    fn unwanted(&self) -> impl Iterator<Item = (Target, &Instance)> {
        self.resources.iter().flat_map(|(name, resource)| {
            let is_declared = self.stack.status.is_cleanup() && self.graph().node(name).is_some();
            let current = resource.current.iter().filter(move |_| !is_declared);
            let replaced = resource.replaced.iter().enumerate().rev();
            let target = move |replaced| Target {
                logical_id: name.clone(),
                replaced,
            };
            current
                .map(move |instance| (target(None), instance))
                .chain(replaced.map(move |(index, instance)| (target(Some(index)), instance)))
        })
    }

    /// Returns the deletion that this operation has begun.
    fn deletion_of<'a>(&self, instance: &'a Instance) -> Option<&'a Waiting> {
        let deletion = instance.deletion.as_ref();
        deletion.filter(|waiting| waiting.operation == self.stack.operation.id)
    }

    fn failure_of<'a>(&self, instance: &'a Instance) -> Option<&'a str> {
        let (operation, cause) = instance.undeletable.as_ref()?;
        (*operation == self.stack.operation.id).then_some(cause)
    }

    /// Describes the deletions that this operation has given up.
    pub(super) fn undeletable(&self) -> Option<String> {
        let failures = self.unwanted().filter_map(|(target, instance)| {
            let cause = self.failure_of(instance)?;
            Some(format!("{}: {cause}", target.logical_id))
        });
        let failures = Vec::from_iter(failures).join(" ");
        (!failures.is_empty())
            .then(|| format!("Some resources could not be deleted. {failures:.2000}"))
    }

    pub(super) fn deletions(&self, world: World<'_>) -> Vec<Step> {
        let (failed, pending): (Vec<_>, Vec<_>) = self
            .unwanted()
            .partition(|(_, instance)| self.failure_of(instance).is_some());

        // A stack that cannot be deleted keeps what its remaining resources need.
        let holders = pending
            .iter()
            .chain(failed.iter().filter(|_| !self.stack.status.is_cleanup()));
        let needed = BTreeSet::from_iter(holders.flat_map(|(_, instance)| &instance.depends_on));
        let mut ready = Vec::from_iter(
            pending
                .iter()
                .filter(|(target, _)| !needed.contains(&target.logical_id)),
        );

        // Instances from different updates can depend on each other in a circle.
        if ready.is_empty() && failed.is_empty() {
            ready.extend(&pending);
        }
        if ready.is_empty() {
            return vec![match self.undeletable() {
                _ if self.stack.status.is_cleanup() => Step::Finish(self.stack.outputs.clone()),
                Some(cause) => Step::Abort(cause),
                None => Step::Finish(Vec::new()),
            }];
        }

        // A step changes the indexes of its logical ID.
        ready.dedup_by_key(|(target, _)| target.logical_id.clone());
        ready
            .into_iter()
            .filter_map(|(target, instance)| self.next_deletion(target.clone(), instance, world))
            .collect()
    }

    fn next_deletion(&self, target: Target, instance: &Instance, world: World<'_>) -> Option<Step> {
        let waiting = self.deletion_of(instance);
        let Some(waiting) = waiting.filter(|waiting| waiting.wait != Wait::Unused) else {
            return Some(Step::Delete(target));
        };

        let failure = match readiness::check(world, waiting, false) {
            Readiness::Ready(_) => None,
            Readiness::Failed(cause) => Some(cause),
            Readiness::Pending(cause) => {
                let logical_id = target.logical_id;
                let cause = self.to_report(waiting, cause, world)?;
                return Some(Step::Report { logical_id, cause });
            }
        };
        Some(Step::EndDeletion { target, failure })
    }

    fn is_retained(&self, target: &Target, instance: &Instance) -> bool {
        let (operation, retention) = (&self.stack.operation, instance.retention);
        let is_new = instance.created_in == operation.id
            && (self.is_rollback() || self.stack.status == Status::DeleteInProgress);

        let by_policy = match (is_new, target.replaced) {
            // Nothing has relied on a replacement that is rolled back.
            (true, Some(_)) => false,
            (true, None) => retention.on_failed_creation && !operation.deletes_new_resources,
            (false, Some(_)) => retention.on_replacement,
            (false, None) => retention.on_deletion,
        };
        let is_skipped = self.stack.status == Status::DeleteInProgress
            && operation.skipped.contains(&target.logical_id);
        by_policy || is_skipped || instance.ownership == Ownership::Bound
    }

    /// Returns the instance of another logical ID that is the same physical resource, as it is after a logical ID was renamed.
    pub(super) fn other_owner(&self, logical_id: &str, instance: &Instance) -> Option<&Instance> {
        self.resources
            .iter()
            .filter(|(name, _)| name.as_str() != logical_id)
            .filter_map(|(_, resource)| resource.current.as_ref())
            .find(|other| types::is_same_resource(other, instance))
    }

    pub(super) fn delete(&self, target: &Target, inputs: Inputs<'_>) -> Attempt {
        let (mut outcome, name, now) = (self.outcome(), &target.logical_id, inputs.now);
        let instance = target.find(self.edit(&mut outcome, name)).clone();
        let event = |status, reason: Option<&str>| self.event(name, &instance, status, reason, now);

        // The rollback of a rename leaves the resource to its first owner, with that owner's properties.
        let owner = self.other_owner(name, &instance);
        let restored = owner.filter(|owner| {
            self.is_rollback()
                && owner.ownership == Ownership::Managed
                && owner.created_in != self.stack.operation.id
                && owner.sent() != instance.sent()
        });
        if restored.is_none() && (owner.is_some() || self.is_retained(target, &instance)) {
            self.remove(&mut outcome, target);
            outcome.events.push(event(Status::DeleteSkipped, None));
            return Attempt::Done(Box::new(outcome));
        }

        let properties = restored.unwrap_or(&instance).sent().clone();
        let mut change = Change::new(self.context(name, inputs), properties);
        change.start_from(&instance);
        let result = match types::find(&instance.type_name) {
            Some(found) if instance.ownership == Ownership::Managed => match restored {
                Some(_) => found.put(&mut change),
                None => found.delete(&mut change),
            },
            _ => Ok(()),
        };

        let earlier = self.deletion_of(&instance);
        if earlier.is_none() {
            outcome.events.push(event(Status::DeleteInProgress, None));
        }

        let is_failed = result.is_err();
        let mut wait = None;
        match result {
            Err(Stop::Call(call)) => return Attempt::Call(call),
            Ok(()) if change.wait.is_some() => wait = change.wait,
            Ok(()) => self.end_deletion(&mut outcome, target, None, now),
            Err(Stop::Failed(failure)) => match (failure.kind, earlier) {
                (ErrorKind::NotFound, _) => self.end_deletion(&mut outcome, target, None, now),
                (ErrorKind::InUse, Some(earlier)) if now.since(earlier.since) < IN_USE_TIMEOUT => {
                    return Attempt::Postpone;
                }
                (ErrorKind::InUse, None) => {
                    wait = Some(Wait::Unused);
                    let reason = format!("Trying again: {}", failure.message);
                    let event = event(Status::DeleteInProgress, Some(&reason));
                    outcome.events.push(event);
                }
                _ => self.end_deletion(&mut outcome, target, Some(&failure.message), now),
            },
        }
        if let Some(wait) = wait {
            target.find(self.edit(&mut outcome, name)).deletion = Some(self.waiting(wait, now));
        }

        if is_failed {
            return Attempt::Discard(Box::new(outcome));
        }
        Attempt::Done(Box::new(outcome))
    }

    pub(super) fn end_deletion(
        &self,
        outcome: &mut Outcome,
        target: &Target,
        failure: Option<&str>,
        now: Timestamp,
    ) {
        let instance = target.find(self.edit(outcome, &target.logical_id));
        let cause = failure.map(|cause| crate::secrets::mask(cause, &instance.secrets));
        let status = if failure.is_some() {
            Status::DeleteFailed
        } else {
            Status::DeleteComplete
        };
        let event = self.event(&target.logical_id, instance, status, cause.as_deref(), now);

        match event.reason.clone() {
            Some(cause) => {
                (instance.deletion, instance.undeletable) =
                    (None, Some((self.stack.operation.id.clone(), cause)));
            }
            None => self.remove(outcome, target),
        }
        outcome.events.push(event);
    }

    fn remove(&self, outcome: &mut Outcome, target: &Target) {
        let resource = self.edit(outcome, &target.logical_id);
        match target.replaced {
            Some(index) => drop(resource.replaced.remove(index)),
            None => (resource.current, resource.waiting) = (None, None),
        }
    }
}
