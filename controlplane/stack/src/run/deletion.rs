//! Deletes the resources that a stack no longer needs, each after those that depend on it.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::{StackEvent, Status};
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
            let current = resource
                .current
                .iter()
                .filter(move |_| !is_declared)
                .map(|instance| (None, instance));
            let replaced = resource
                .replaced
                .iter()
                .enumerate()
                .rev()
                .map(|(index, instance)| (Some(index), instance));
            current.chain(replaced).map(|(replaced, instance)| {
                (
                    Target {
                        logical_id: name.clone(),
                        replaced,
                    },
                    instance,
                )
            })
        })
    }

    fn failure_of<'a>(&self, instance: &'a Instance) -> Option<&'a str> {
        let (operation, cause) = instance.undeletable.as_ref()?;
        (*operation == self.stack.operation.id).then_some(cause)
    }

    /// Describes the deletions that this operation has given up.
    pub(super) fn undeletable(&self) -> Option<String> {
        let failures = self.unwanted().filter_map(|(target, instance)| {
            Some(format!(
                "{}: {}",
                target.logical_id,
                self.failure_of(instance)?
            ))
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
        let waiting = instance
            .deletion
            .as_ref()
            .filter(|waiting| waiting.operation == self.stack.operation.id);
        let Some(waiting) = waiting.filter(|waiting| waiting.wait != Wait::Unused) else {
            return Some(Step::Delete(target));
        };

        match readiness::check(world, waiting, false) {
            Readiness::Ready(_) => Some(Step::EndDeletion {
                target,
                failure: None,
            }),
            Readiness::Failed(cause) => Some(Step::EndDeletion {
                target,
                failure: Some(cause),
            }),
            Readiness::Pending(cause) => {
                let cause = self.to_report(waiting, cause, world)?;
                Some(Step::Report {
                    logical_id: target.logical_id,
                    cause,
                })
            }
        }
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
        let event = |status| self.event(name, &instance.type_name, &instance.id, status, now);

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
            outcome.events.push(event(Status::DeleteSkipped));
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

        let earlier = instance
            .deletion
            .as_ref()
            .filter(|waiting| waiting.operation == self.stack.operation.id);
        let waiting = |wait| {
            Some(Waiting {
                wait,
                since: now,
                operation: self.stack.operation.id.clone(),
                reported: None,
            })
        };
        if earlier.is_none() {
            outcome.events.push(event(Status::DeleteInProgress));
        }

        match (result, change.wait) {
            (Err(Stop::Call(call)), _) => return Attempt::Call(call),
            (Ok(()), Some(wait)) => {
                target.find(self.edit(&mut outcome, name)).deletion = waiting(wait);
            }
            (Ok(()), None) => self.end_deletion(&mut outcome, target, None, now),
            (Err(Stop::Failed(failure)), _) => {
                match (
                    failure.kind,
                    earlier.map(|earlier| now.since(earlier.since)),
                ) {
                    (ErrorKind::NotFound, _) => {
                        self.end_deletion(&mut outcome, target, None, now);
                    }
                    (ErrorKind::InUse, Some(elapsed)) if elapsed < IN_USE_TIMEOUT => {
                        return Attempt::Postpone;
                    }
                    (ErrorKind::InUse, None) => {
                        target.find(self.edit(&mut outcome, name)).deletion = waiting(Wait::Unused);
                        let reason = Some(self.mask(&format!("Trying again: {}", failure.message)));
                        outcome.events.push(StackEvent {
                            reason,
                            ..event(Status::DeleteInProgress)
                        });
                    }
                    _ => self.end_deletion(&mut outcome, target, Some(&failure.message), now),
                }
                return Attempt::Discard(Box::new(outcome));
            }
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
        let cause = failure.map(|cause| self.mask(&crate::secrets::mask(cause, &instance.secrets)));
        let status = if failure.is_some() {
            Status::DeleteFailed
        } else {
            Status::DeleteComplete
        };
        let event = StackEvent {
            reason: cause.clone(),
            ..self.event(
                &target.logical_id,
                &instance.type_name,
                &instance.id,
                status,
                now,
            )
        };

        match cause {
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
