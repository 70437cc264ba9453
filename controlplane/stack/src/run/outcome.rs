//! Takes one step, and returns the changes for the server to store.

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::{OnFailure, Output, Stack, StackEvent, Status};
use serde_json::Value;

use super::{Run, Step, status};
use crate::change::{Call, Context, Response};
use crate::definition::Place;
use crate::resource::{Instance, Resource, Wait, Waiting};

#[derive(Debug)]
pub enum Attempt {
    /// Make this call, and try again with its response.
    Call(Call),
    /// Store the outcome together with the effects of the calls.
    Done(Box<Outcome>),
    /// Store the outcome without them.
    Discard(Box<Outcome>),
    /// Store nothing, and try again later.
    Postpone,
}

#[derive(Debug)]
pub struct Outcome {
    pub stack: Stack,
    /// The logical ID and the new state of a resource. An empty one is removed.
    pub resource: Option<(String, Resource)>,
    pub events: Vec<StackEvent>,
    /// A `ResourceChange` of a change set.
    pub summary: Option<Value>,
    /// The logical ID and the cause, in a dry run.
    pub(super) failure: Option<(String, String)>,
}

/// The inputs of a step.
#[derive(Debug, Clone, Copy)]
pub struct Inputs<'a> {
    /// To the calls that earlier attempts have asked for.
    pub responses: &'a [Response],
    /// A few random letters and digits, the same in every attempt.
    pub nonce: &'a str,
    pub now: Timestamp,
    pub place: &'a Place,
}

impl Run {
    /// # Panics
    /// Panics for [`Step::Descend`], which the server takes itself.
    #[must_use]
    pub fn take(&self, step: &Step, inputs: Inputs<'_>) -> Attempt {
        let mut attempt = self.attempt(step, inputs);
        if let Attempt::Done(outcome) | Attempt::Discard(outcome) = &mut attempt
            && outcome.stack.status == self.stack.status
        {
            outcome.stack.waiting = self.longest_wait(outcome);
        }
        attempt
    }

    /// Returns the start and the cause of the oldest reported wait of this phase.
    fn longest_wait(&self, outcome: &Outcome) -> Option<(Timestamp, String)> {
        let is_applying = self.stack.status.is_applying();
        let changed = outcome
            .resource
            .as_ref()
            .map(|(name, resource)| (name, resource));
        let others = self
            .resources
            .iter()
            .filter(|(name, _)| changed.is_none_or(|(changed, _)| changed != *name));

        let waits = others.chain(changed).flat_map(|(name, resource)| {
            let change = resource
                .waiting
                .iter()
                .filter(move |_| is_applying && self.graph().node(name).is_some());
            let deletions = resource
                .current
                .iter()
                .chain(&resource.replaced)
                .filter_map(|instance| instance.deletion.as_ref());
            change.chain(deletions).filter_map(move |waiting| {
                Some((
                    waiting.since,
                    format!("{name}: {}", waiting.reported.as_ref()?.1),
                ))
            })
        });
        waits.min()
    }

    fn attempt(&self, step: &Step, inputs: Inputs<'_>) -> Attempt {
        let (mut outcome, now) = (self.outcome(), inputs.now);
        match step {
            Step::Put {
                logical_id,
                properties,
            } => return self.put(logical_id, properties, inputs),
            Step::Delete(target) => return self.delete(target, inputs),
            Step::EndDeletion { target, failure } => {
                self.end_deletion(&mut outcome, target, failure.as_deref(), now);
            }
            Step::Complete {
                logical_id,
                attributes,
            } => {
                let resource = self.edit(&mut outcome, logical_id);
                resource.waiting = None;
                if let Some(current) = resource.current.as_mut().filter(|_| !attributes.is_empty())
                {
                    current.attributes.clone_from(attributes);
                }
                let [_, complete, _] = self.statuses(logical_id);
                self.note(&mut outcome, logical_id, complete, None, now);
            }
            Step::Report { logical_id, cause } => self.report(&mut outcome, logical_id, cause, now),
            Step::Fail { logical_id, cause } => self.fail(&mut outcome, logical_id, cause, now),
            Step::Finish(outputs) => self.finish(&mut outcome, outputs, now),
            Step::Abort(cause) => self.abort(&mut outcome, format!("{cause:.10000}"), now),
            Step::Descend(_) => unreachable!("the server runs nested stacks"),
        }
        Attempt::Done(Box::new(outcome))
    }

    /// Continues with an outcome that has been stored.
    pub fn accept(&mut self, outcome: Outcome) {
        self.stack = outcome.stack;
        match outcome.resource {
            Some((name, resource)) if resource.is_empty() => drop(self.resources.remove(&name)),
            resource => self.resources.extend(resource),
        }
        if let Some(failures) = &mut self.dry_run {
            failures.extend(outcome.failure);
        }
    }

    pub(super) fn outcome(&self) -> Outcome {
        Outcome {
            stack: self.stack.clone(),
            resource: None,
            events: Vec::new(),
            summary: None,
            failure: None,
        }
    }

    pub(super) fn edit<'a>(&self, outcome: &'a mut Outcome, logical_id: &str) -> &'a mut Resource {
        let stored = || {
            (
                logical_id.to_owned(),
                self.resources.get(logical_id).cloned().unwrap_or_default(),
            )
        };
        &mut outcome.resource.get_or_insert_with(stored).1
    }

    pub(super) fn context<'a>(&'a self, logical_id: &'a str, inputs: Inputs<'a>) -> Context<'a> {
        Context {
            place: inputs.place,
            logical_id,
            resources: &self.resources,
            capabilities: self
                .graph
                .as_ref()
                .map_or(&[], |graph| &graph.definition.capabilities),
            nonce: inputs.nonce,
            is_rollback: self.is_rollback(),
            is_repeated: false,
            responses: inputs.responses,
        }
    }

    /// Returns the statuses with which a resource's change begins, succeeds and fails.
    pub(super) fn statuses(&self, logical_id: &str) -> [Status; 3] {
        let is_update = self.resources.get(logical_id).is_some_and(|resource| {
            let mut instances = resource.current.iter().chain(&resource.replaced);
            instances.any(|instance| instance.created_in != self.stack.operation.id)
        });
        if is_update {
            [
                Status::UpdateInProgress,
                Status::UpdateComplete,
                Status::UpdateFailed,
            ]
        } else {
            [
                Status::CreateInProgress,
                Status::CreateComplete,
                Status::CreateFailed,
            ]
        }
    }

    /// Adds an event about a resource's current instance.
    pub(super) fn note(
        &self,
        outcome: &mut Outcome,
        logical_id: &str,
        status: Status,
        reason: Option<&str>,
        now: Timestamp,
    ) {
        let node = self.graph().node(logical_id);
        let current = self.edit(outcome, logical_id).current.as_ref();
        let event = StackEvent {
            logical_id: logical_id.to_owned(),
            physical_id: current.map_or_else(String::new, |current| self.mask_id(&current.id)),
            resource_type: node.expect("the step is from this graph").type_name.clone(),
            status,
            reason: reason.map(|reason| self.mask(reason)),
            ..status::event(&self.stack, now)
        };
        outcome.events.push(event);
    }

    /// Returns an event about the deletion of an instance, which the graph may no longer have.
    pub(super) fn event(
        &self,
        logical_id: &str,
        instance: &Instance,
        status: Status,
        reason: Option<&str>,
        now: Timestamp,
    ) -> StackEvent {
        StackEvent {
            logical_id: logical_id.to_owned(),
            physical_id: self.mask_id(&instance.id),
            resource_type: instance.type_name.clone(),
            status,
            reason: reason.map(|reason| self.mask(reason)),
            ..status::event(&self.stack, now)
        }
    }

    /// Begins a wait of this operation.
    pub(super) fn waiting(&self, wait: Wait, now: Timestamp) -> Waiting {
        Waiting {
            wait,
            since: now,
            operation: self.stack.operation.id.clone(),
            reported: None,
        }
    }

    fn report(&self, outcome: &mut Outcome, logical_id: &str, cause: &str, now: Timestamp) {
        let reported = Some((now, cause.to_owned()));
        let resource = self.edit(outcome, logical_id);
        for instance in resource.current.iter_mut().chain(&mut resource.replaced) {
            if let Some(waiting) = &mut instance.deletion {
                waiting.reported = reported;
                let status = Status::DeleteInProgress;
                let event = self.event(logical_id, instance, status, Some(cause), now);
                outcome.events.push(event);
                return;
            }
        }

        let waiting = resource.waiting.as_mut().expect("only a wait is reported");
        waiting.reported = reported;
        let [begun, ..] = self.statuses(logical_id);
        self.note(outcome, logical_id, begun, Some(cause), now);
    }

    pub(super) fn fail(
        &self,
        outcome: &mut Outcome,
        logical_id: &str,
        cause: &str,
        now: Timestamp,
    ) {
        let [.., failed] = self.statuses(logical_id);
        self.note(outcome, logical_id, failed, Some(cause), now);

        let cause = self.mask(cause);
        if self.dry_run.is_some() {
            outcome.failure = Some((logical_id.to_owned(), cause));
        } else {
            let reason = format!("{logical_id} failed: {cause}");
            self.abort(outcome, reason, now);
        }
    }

    fn abort(&self, outcome: &mut Outcome, cause: String, now: Timestamp) {
        let on_failure = match self.dry_run {
            Some(_) => OnFailure::DoNothing,
            None => self.stack.operation.on_failure,
        };
        let event = status::abort(&mut outcome.stack, on_failure, cause, now);
        outcome.events.push(event);
    }

    fn finish(&self, outcome: &mut Outcome, outputs: &[Output], now: Timestamp) {
        let stack = &mut outcome.stack;
        stack.outputs = outputs.to_vec();
        outcome.events.push(status::advance(stack, now));

        if !stack.status.is_active() {
            let imports = self
                .graph
                .iter()
                .flat_map(|graph| graph.definition.imports.keys().cloned());
            stack.imports = imports.collect();
        }
        // As in AWS, a failed clean-up does not fail the update.
        if stack.status == Status::UpdateComplete {
            stack.reason = self.undeletable();
        }
    }
}
