//! The leader's job for stacks. `roadstead-stack` decides, and this module makes the calls.
//!
//! The calls of one step and its progress are one transaction, so a new leader never repeats a step.

use std::time::Duration;

use futures_util::future::BoxFuture;
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_core::state::document::{self, DueTimes};
use roadstead_core::{Rejection, Timestamp};
use roadstead_stack::change::Call;
use roadstead_stack::limits::MAX_NESTED_RESOURCES;
use roadstead_stack::lookup;
use roadstead_stack::readiness::World;
use roadstead_stack::run::{Attempt, Inputs, Outcome, Run, Step};
use roadstead_wire::{ErrorKind, Fault};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};
use tracing::info;

use super::{storage, validation};
use crate::access::audit;
use crate::api::Api;
use crate::api::aws::elb::report;
use crate::api::local_client::LocalClient;
use crate::error::ApiError;
use crate::jobs::{self, Job};
use crate::{actions, clock, id};

/// Timeouts and the load balancers' reports change without a change of the state.
const INTERVAL: Duration = Duration::from_millis(500);
/// The shortest time between two passes over a waiting stack.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// After this long, a stack lets the others have a turn.
const TURN: Duration = Duration::from_secs(5);

pub(crate) fn job(api: &Api) -> Job<'_> {
    let mut active = DueTimes::default();
    let job = Job::new("stack", Duration::from_secs(10), move |state| {
        let names = active.due(state, Timestamp(0), |stack: Stack| {
            stack.status.is_active().then_some(Timestamp(0))
        });
        let step = |name: String| {
            jobs::Step::new(
                name.clone(),
                Box::pin(async move { Ok(take_turn(api, &name).await?) }),
            )
        };
        names.into_iter().map(step).collect()
    });
    Job {
        pause: Duration::ZERO,
        follows_state: true,
        last_retry: Duration::from_secs(4),
        ..job
    }
}

/// `name` is that of the stack's document.
async fn take_turn(api: &Api, name: &str) -> Result<(), ApiError> {
    let (end, mut states, mut run) = (Instant::now() + TURN, api.node.watch(), None::<Run>);

    while Instant::now() < end {
        states.mark_unchanged();
        let Some(stack) =
            document::find::<Stack>(&api.newest(), name)?.filter(|stack| stack.status.is_active())
        else {
            break;
        };
        let run = match run.take().filter(|run| run.stack == stack) {
            Some(current) => run.insert(current),
            None => run.insert(load(api, stack).await?),
        };

        let (api, author) = (api.for_stack(&run.stack), run.stack.author.name.clone());
        // The ID tells which deployments belong to this operation.
        let (operation, mut changes) = (run.stack.operation.id.clone(), Vec::new());
        let pass = crate::trace::resume(Some(&operation), Box::pin(pass(&api, run, &mut changes)));
        if !actions::by(author, Box::pin(pass)).await? {
            sleep(MIN_PAUSE).await;
            drop(timeout(INTERVAL, states.changed()).await);
        }
    }
    Ok(())
}

async fn load(api: &Api, stack: Stack) -> Result<Run, ApiError> {
    // A deletion must work even if the template no longer does.
    let graph = match stack.status {
        Status::DeleteInProgress => None,
        _ => storage::current_graph(api, &stack).await?,
    };
    Ok(Run {
        resources: storage::resources(api, &stack).await?,
        graph,
        stack,
        dry_run: None,
    })
}

/// Runs a stack's operation up to its clean-up on a copy of the state, and returns the changes.
pub(super) async fn dry_run(copy: &Api, id: &str) -> Result<Vec<Value>, ApiError> {
    let mut changes = Vec::new();
    let run = simulate(copy, id, &mut changes).await?;

    if run.stack.status.is_failed() {
        let causes = run.stack.reason.unwrap_or_default();
        return Err(validation(format!(
            "The stack would fail, and nothing was changed.\n{causes}"
        )));
    }
    // The changes inside a nested stack show as one change of that stack.
    changes.retain(|(stack, _)| stack == id);
    Ok(changes
        .into_iter()
        .map(|(_, change)| change)
        .chain(run.removals())
        .collect())
}

/// Each change with the ID of its stack.
type Changes = Vec<(String, Value)>;

fn simulate<'a>(
    copy: &'a Api,
    id: &'a str,
    changes: &'a mut Changes,
) -> BoxFuture<'a, Result<Run, ApiError>> {
    Box::pin(async move {
        let mut run = load(copy, storage::existing(&copy.newest(), id)?).await?;
        run.dry_run = Some(std::collections::BTreeMap::new());

        let api = copy.for_stack(&run.stack);
        while run.stack.status.is_deploying() {
            if !pass(&api, &mut run, changes).await? {
                return Err(validation(
                    "The stack waits for another operation. Try again when that has finished.",
                ));
            }
        }
        Ok(run)
    })
}

/// Takes the steps that are due, and returns whether the next pass should follow at once.
async fn pass(api: &Api, run: &mut Run, changes: &mut Changes) -> Result<bool, ApiError> {
    let (state, reports) = (
        api.newest(),
        report::of_this_leader(&api.services.leader_terms),
    );
    let term = api.services.leader_terms.current().ok();
    let steps = run.due(World {
        witness: &|deployment| {
            term.as_ref()
                .map(|term| term.presence.evidence(deployment))
                .unwrap_or_default()
        },
        state: &state,
        now: clock::now(),
        port_error: &|port| {
            reports
                .iter()
                .find_map(|report| report::port_error(report, port))
        },
        is_routed: reports
            .iter()
            .all(|report| report.table_revision >= state.routing_version),
    });

    let (status, definition, mut has_progressed) =
        (run.stack.status, run.stack.definition.clone(), false);
    for step in steps {
        if changes.len() > MAX_NESTED_RESOURCES {
            return Err(validation(format!(
                "A stack and its nested stacks can change at most {MAX_NESTED_RESOURCES} resources at once."
            )));
        }
        if let Step::Descend(nested) = &step {
            simulate(api, nested, changes).await?;
            has_progressed = true;
            continue;
        }

        match Box::pin(take(api, run, &step)).await? {
            Taken::Postponed => {}
            Taken::Overtaken => return Ok(false),
            Taken::Stored(mut outcome) => {
                changes.extend(
                    outcome
                        .summary
                        .take()
                        .map(|summary| (run.stack.id.clone(), summary)),
                );
                run.accept(*outcome);
                has_progressed = true;
            }
        }
        if run.stack.status != status {
            info!(
                stack = run.stack.name,
                status = run.stack.status.name(),
                is_dry_run = api.is_dry_run(),
                "a stack has a new status"
            );
            break;
        }
        // A dry run never waits, and must not keep raft from running.
        tokio::task::yield_now().await;
    }

    if run.stack.definition != definition && run.stack.status.is_active() {
        run.graph = storage::current_graph(api, &run.stack).await?;
    }
    Ok(has_progressed)
}

enum Taken {
    Stored(Box<Outcome>),
    Postponed,
    /// Another write came first.
    Overtaken,
}

async fn take(api: &Api, run: &Run, step: &Step) -> Result<Taken, ApiError> {
    let mut staged = api.transaction().await?;
    let (place, nonce) = (
        storage::place(&staged.newest(), &run.stack),
        id::name_suffix(),
    );
    let (mut responses, mut audited) = (Vec::new(), Vec::new());

    let (mut outcome, is_discarded) = loop {
        match run.take(
            step,
            Inputs {
                responses: &responses,
                nonce: &nonce,
                now: clock::now(),
                place: &place,
            },
        ) {
            Attempt::Done(outcome) => break (outcome, false),
            Attempt::Discard(outcome) => break (outcome, true),
            Attempt::Postpone => return Ok(Taken::Postponed),
            Attempt::Call(Call { action, input }) => {
                if action == "ecr:CreateRepository" && !api.is_dry_run() {
                    api.services
                        .registry
                        .learn_ecr_address(&place.region)
                        .await?;
                }

                let client = LocalClient::new(staged.clone());
                let response = match client.call_json(action, &input).await {
                    Err(error) if error.kind() == ErrorKind::Transient => return Err(error),
                    response => response.map_err(Fault::from),
                };
                let code = response.as_ref().err().map(|failure| failure.code.clone());
                let entries = client.audited.into_inner().into_iter();
                audited.extend(entries.map(|entry| (entry, code.clone())));
                responses.push(response);
            }
        }
    };

    if is_discarded {
        staged = api.transaction().await?;
        audited.retain(|(_, error)| error.is_some());
    }
    if lookup::stack(&staged.newest(), &run.stack.id)?.as_ref() != Some(&run.stack) {
        return Ok(Taken::Overtaken);
    }
    match (store(&staged, &mut outcome).await, step) {
        // The record is too large, and would be in every attempt.
        (Err(ApiError::Rejected(Rejection { message, .. })), Step::Put { logical_id, .. }) => {
            return Box::pin(take(
                api,
                run,
                &Step::Fail {
                    logical_id: logical_id.clone(),
                    cause: message,
                },
            ))
            .await;
        }
        (stored, _) => stored?,
    }
    if !api.commit(&staged).await? {
        return Ok(Taken::Overtaken);
    }

    for (call, error) in audited.into_iter().filter(|_| !api.is_dry_run()) {
        let entry = api.services.audit.begin_on_leader(
            run.stack.author.name.clone(),
            Some(format!("stack {}", run.stack.name)),
            call,
        );
        entry.end(error.as_deref().unwrap_or(audit::DONE));
    }
    Ok(Taken::Stored(outcome))
}

async fn store(staged: &Api, outcome: &mut Outcome) -> Result<(), ApiError> {
    if let Some(resource) = &outcome.resource {
        storage::save_resource(staged, &outcome.stack, resource, &outcome.events).await?;
    }
    storage::save(staged, &mut outcome.stack, &outcome.events).await
}
