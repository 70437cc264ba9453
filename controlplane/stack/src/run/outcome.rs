//! Takes one step, and returns the changes for the server to store.

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::{OnFailure, Output, Stack, StackEvent, Status};
use serde_json::Value;

use super::{Run, Step, status};
use crate::change::{Call, Context, Response};
use crate::definition::Place;
use crate::resource::Resource;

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
                self.note(
                    &mut outcome,
                    logical_id,
                    self.statuses(logical_id)[1],
                    None,
                    now,
                );
            }
            Step::Report { logical_id, cause } => self.report(&mut outcome, logical_id, cause, now),
            Step::Fail { logical_id, cause } => self.fail(&mut outcome, logical_id, cause, now),
            Step::Finish(outputs) => self.finish(&mut outcome, outputs, now),
            Step::Abort(cause) => {
                // A nested stack must follow its parent.
                let is_parent_cause = self.stack.status == Status::UpdateCompleteCleanupInProgress;
                let on_failure = if is_parent_cause {
                    OnFailure::Rollback
                } else {
                    self.on_failure()
                };
                outcome.events.push(status::abort(
                    &mut outcome.stack,
                    on_failure,
                    format!("{cause:.10000}"),
                    now,
                ));
            }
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
        let id = self
            .edit(outcome, logical_id)
            .current
            .as_ref()
            .map(|current| current.id.clone());
        let type_name = &self
            .graph()
            .node(logical_id)
            .expect("the step is from this graph")
            .type_name;
        outcome.events.push(StackEvent {
            reason: reason.map(|reason| self.mask(reason)),
            ..self.event(logical_id, type_name, &id.unwrap_or_default(), status, now)
        });
    }

    pub(super) fn event(
        &self,
        logical_id: &str,
        type_name: &str,
        id: &str,
        status: Status,
        now: Timestamp,
    ) -> StackEvent {
        StackEvent {
            at: now,
            logical_id: logical_id.to_owned(),
            physical_id: self.mask_id(id),
            resource_type: type_name.to_owned(),
            status,
            reason: None,
            operation_id: self.stack.operation.id.clone(),
            client_token: self.stack.operation.client_token.clone(),
        }
    }

    fn report(&self, outcome: &mut Outcome, logical_id: &str, cause: &str, now: Timestamp) {
        let resource = self.edit(outcome, logical_id);
        let deleted = resource
            .current
            .iter_mut()
            .chain(&mut resource.replaced)
            .find(|instance| instance.deletion.is_some());

        let (waiting, event) = match deleted {
            Some(instance) => {
                let event = self.event(
                    logical_id,
                    &instance.type_name,
                    &instance.id,
                    Status::DeleteInProgress,
                    now,
                );
                (instance.deletion.as_mut(), Some(event))
            }
            None => (resource.waiting.as_mut(), None),
        };
        let waiting = waiting.expect("only a wait is reported");
        waiting.reported = Some((now, cause.to_owned()));

        match event {
            Some(event) => outcome.events.push(StackEvent {
                reason: Some(cause.to_owned()),
                ..event
            }),
            None => self.note(
                outcome,
                logical_id,
                self.statuses(logical_id)[0],
                Some(cause),
                now,
            ),
        }
    }

    pub(super) fn fail(
        &self,
        outcome: &mut Outcome,
        logical_id: &str,
        cause: &str,
        now: Timestamp,
    ) {
        self.note(
            outcome,
            logical_id,
            self.statuses(logical_id)[2],
            Some(cause),
            now,
        );

        let cause = self.mask(cause);
        if self.dry_run.is_some() {
            outcome.failure = Some((logical_id.to_owned(), cause));
        } else {
            let reason = format!("{logical_id} failed: {cause}");
            outcome.events.push(status::abort(
                &mut outcome.stack,
                self.on_failure(),
                reason,
                now,
            ));
        }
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
