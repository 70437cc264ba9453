//! Decides the next steps of a stack.
//!
//! No plan is stored. Each pass evaluates the definition against the resources that exist, and returns a step for each resource whose
//! dependencies are ready. A rollback is the same pass with the previous definition.

pub mod deletion;
mod outcome;
mod outputs;
mod put;
pub mod status;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roadstead_core::state::document::stack::{self, Output, Stack, Status};
use serde_json::{Value, json};

use crate::evaluate::Evaluator;
use crate::graph::{Graph, Node};
use crate::readiness::{self, Readiness, World, find_stack};
use crate::resource::{Ownership, Resource, Wait, Waiting, current_instances};
use crate::secrets::MASK;
use crate::types;
use crate::value::{Invalid, invalid, is_same};
pub use outcome::{Attempt, Inputs, Outcome};
pub use outputs::check_exports;

/// The shortest time between two events about one wait.
const REPORT_INTERVAL: Duration = Duration::from_secs(20);

/// A stack with an operation under way.
#[derive(Debug)]
pub struct Run {
    pub stack: Stack,
    /// `None` for a deletion, which needs only the stored resources.
    pub graph: Option<Graph>,
    pub resources: BTreeMap<String, Resource>,
    /// A dry run waits for nothing, and continues after a failure to find the others. These are its failures so far.
    pub dry_run: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Creates, updates or replaces a resource, or returns to one that was replaced. Also records a new policy or new dependencies.
    Put {
        logical_id: String,
        properties: Value,
    },
    Complete {
        logical_id: String,
        attributes: BTreeMap<String, Value>,
    },
    Report {
        logical_id: String,
        cause: String,
    },
    Fail {
        logical_id: String,
        cause: String,
    },
    Delete(deletion::Target),
    EndDeletion {
        target: deletion::Target,
        failure: Option<String>,
    },
    /// Ends the phase.
    Finish(Vec<Output>),
    Abort(String),
    /// In a dry run, the server runs this nested stack next.
    Descend(String),
}

impl Run {
    /// Returns the steps that can be taken now, in any order. Ask again after one of them has changed the stack's status.
    #[must_use]
    pub fn due(&self, world: World<'_>) -> Vec<Step> {
        let parent = self.stack.ancestors.last();
        let is_parent_rolling_back = parent
            .and_then(|id| find_stack(world.state, id))
            .is_some_and(|parent| parent.status == Status::UpdateRollbackInProgress);
        let deadline = self.stack.operation.deadline;

        match self.stack.status {
            Status::UpdateInProgress | Status::UpdateCompleteCleanupInProgress
                if is_parent_rolling_back =>
            {
                vec![Step::Abort("The parent stack is rolling back.".to_owned())]
            }
            Status::CreateInProgress if deadline.is_some_and(|deadline| world.now > deadline) => {
                let cause = "The stack was not created within TimeoutInMinutes.";
                vec![Step::Abort(cause.to_owned())]
            }
            status if status.is_applying() => self.apply(world),
            status if status.is_cleanup() && self.delays_cleanup(world) => Vec::new(),
            status if status.is_active() => self.deletions(world),
            _ => Vec::new(),
        }
    }

    fn graph(&self) -> &Graph {
        self.graph
            .as_ref()
            .expect("only a deletion has no definition")
    }

    fn is_rollback(&self) -> bool {
        matches!(
            self.stack.status,
            Status::RollbackInProgress
                | Status::UpdateRollbackInProgress
                | Status::UpdateRollbackCompleteCleanupInProgress
        )
    }

    /// An outer stack may still roll back, and a nested one may still use the replaced resources.
    fn delays_cleanup(&self, world: World<'_>) -> bool {
        let status = |id: &str| find_stack(world.state, id).map(|stack| stack.status);
        let is_updating = |id: &String| {
            matches!(
                status(id),
                Some(Status::UpdateInProgress | Status::UpdateRollbackInProgress)
            )
        };
        let mut nested = current_instances(&self.resources).filter(|instance| {
            instance.type_name == types::NESTED_STACK && instance.deletion.is_none()
        });

        self.stack.ancestors.iter().any(is_updating)
            || nested.any(|instance| status(&instance.id).is_some_and(Status::is_cleanup))
    }

    fn apply(&self, world: World<'_>) -> Vec<Step> {
        let graph = self.graph();
        let mut evaluator = graph.evaluator(&self.resources);
        let (mut steps, mut settled) = (Vec::new(), BTreeSet::new());

        for node in &graph.nodes {
            let name = &node.logical_id;
            let has_failed = self
                .dry_run
                .as_ref()
                .is_some_and(|failures| failures.contains_key(name));
            if has_failed || !node.depends_on.iter().all(|name| settled.contains(name)) {
                continue;
            }
            match self.next_for(node, &mut evaluator, world) {
                Next::Settled => drop(settled.insert(name)),
                Next::Wait => {}
                Next::Take(step) => steps.push(step),
            }
        }

        let failures = Vec::from_iter(
            self.dry_run
                .iter()
                .flatten()
                .map(|(name, cause)| format!("{name}: {cause}")),
        );
        if steps.is_empty() && !failures.is_empty() {
            return vec![Step::Abort(failures.join("\n"))];
        }
        if settled.len() == graph.nodes.len() {
            return vec![self.outputs(&mut evaluator, world).map_or_else(
                |error| Step::Abort(graph.definition.mask(&error.0)),
                Step::Finish,
            )];
        }
        steps
    }

    fn next_for(&self, node: &Node, evaluator: &mut Evaluator<'_>, world: World<'_>) -> Next {
        let logical_id = node.logical_id.clone();
        if self.stack.operation.skipped.contains(&logical_id) {
            return Next::Settled;
        }
        let properties = match self.properties(node, evaluator) {
            Ok(properties) => properties,
            Err(Invalid(cause)) => return Next::Take(Step::Fail { logical_id, cause }),
        };

        let resource = self.resources.get(&logical_id);
        let Some((current, waiting)) = resource.and_then(|resource| {
            let current = resource.current.as_ref()?;
            let waiting = resource.waiting.as_ref();
            let is_current = current.ownership == node.ownership
                && (&current.depends_on, current.retention) == (&node.depends_on, node.retention)
                && is_same(&current.properties, &properties)
                && waiting.is_none_or(|waiting| waiting.operation == self.stack.operation.id)
                && !self.may_be_stale(resource, current);
            is_current.then_some((current, waiting))
        }) else {
            return Next::Take(Step::Put {
                logical_id,
                properties,
            });
        };

        if let Some(waiting) = waiting {
            return self.check(logical_id, waiting, world);
        }
        if current.type_name != "AWS::ECS::Service" || self.dry_run.is_some() || self.is_rollback()
        {
            return Next::Settled;
        }
        match readiness::of_finished_service(world, &self.stack, &current.id) {
            Readiness::Ready(_) => Next::Settled,
            Readiness::Pending(_) => Next::Wait,
            Readiness::Failed(cause) => Next::Take(Step::Fail { logical_id, cause }),
        }
    }

    fn properties(&self, node: &Node, evaluator: &mut Evaluator<'_>) -> Result<Value, Invalid> {
        let graph = self.graph();
        let resource_type = match node.ownership {
            Ownership::Inert => return Ok(json!({})),
            Ownership::Bound => {
                let binding = &graph.definition.bindings[&node.logical_id];
                return Ok(json!({"Ref": binding.value, "Attributes": binding.attributes}));
            }
            Ownership::Managed => types::find(&node.type_name)
                .ok_or_else(|| invalid!("The type is not supported."))?,
        };

        let mut properties = match evaluator.evaluate(&graph.entry(node)["Properties"])? {
            Value::Object(properties) => properties,
            _ => serde_json::Map::new(),
        };
        // The review has allowed the others, because they are false or empty.
        properties.retain(|name, _| resource_type.has_property(name));
        let mut properties = Value::Object(properties);

        let mut inherited = graph.definition.tags.clone();
        if node.type_name == "AWS::ECS::Service" {
            inherited.insert(stack::TAG.to_owned(), self.stack.name.clone());
        }
        if let Some(tags) = resource_type.tags {
            tags.merge(&mut properties, &inherited);
        }
        Ok(properties)
    }

    fn check(&self, logical_id: String, waiting: &Waiting, world: World<'_>) -> Next {
        let readiness = if self.dry_run.is_none() || matches!(waiting.wait, Wait::NestedStack(_)) {
            readiness::check(world, waiting, self.is_rollback())
        } else {
            Readiness::Ready(BTreeMap::new())
        };

        match (readiness, &waiting.wait) {
            (Readiness::Ready(attributes), _) => Next::Take(Step::Complete {
                logical_id,
                attributes,
            }),
            (Readiness::Failed(cause), _) => Next::Take(Step::Fail { logical_id, cause }),
            (Readiness::Pending(_), Wait::NestedStack(id)) if self.dry_run.is_some() => {
                Next::Take(Step::Descend(id.clone()))
            }
            (Readiness::Pending(cause), _) => match self.to_report(waiting, cause, world) {
                Some(cause) => Next::Take(Step::Report { logical_id, cause }),
                None => Next::Wait,
            },
        }
    }

    /// Returns the cause of a wait if it is news. A long wait is reported even without one.
    fn to_report(
        &self,
        waiting: &Waiting,
        cause: Option<String>,
        world: World<'_>,
    ) -> Option<String> {
        let (last, reported) = waiting
            .reported
            .as_ref()
            .map_or((waiting.since, None), |(at, cause)| (*at, Some(cause)));
        if world.now.since(last) < REPORT_INTERVAL {
            return None;
        }

        let is_overdue = reported.is_none() && world.now.since(waiting.since) > stack::STUCK_AFTER;
        let cause = cause.or_else(|| is_overdue.then(|| "It is not ready yet.".to_owned()))?;
        Some(self.mask(&cause)).filter(|cause| Some(cause) != reported)
    }

    fn mask(&self, message: &str) -> String {
        crate::secrets::mask(message, &self.secrets())
    }

    /// Clients use IDs in their own calls, so only a whole secret is masked in one.
    fn mask_id(&self, id: &str) -> String {
        let secrets = self.secrets().into_iter().filter(|secret| secret.len() > 3);
        secrets.fold(id.to_owned(), |id, secret| id.replace(&secret, MASK))
    }

    fn secrets(&self) -> Vec<String> {
        let parameters = self
            .graph
            .iter()
            .flat_map(|graph| graph.definition.secrets());
        let resolved = current_instances(&self.resources).flat_map(|instance| &instance.secrets);
        parameters.chain(resolved.cloned()).collect()
    }
}

enum Next {
    Settled,
    Wait,
    Take(Step),
}
