//! Health of CloudFormation stacks.

use super::{Health, Kind, RECENT, Row, sentence};
use crate::state::document::readable;
use crate::state::document::stack::{STUCK_AFTER, Stack, Status};
use crate::{ClusterState, Timestamp};

/// Returns only the stacks that have a problem. An outer stack reports the problems of its nested stacks.
pub(super) fn rows(state: &ClusterState, now: Timestamp) -> impl Iterator<Item = Row> {
    let stacks = readable::<Stack>(state).into_iter();
    let outermost = stacks.filter(|stack| stack.ancestors.is_empty());

    outermost.filter_map(move |stack| {
        let reason = problem(&stack, now)?;
        // Only the ID finds the stack from every region.
        let row = Row {
            name: stack.name,
            ..Row::healthy(Kind::Stack, None, &stack.id, stack.status.name())
        };
        Some(row.unless(Health::Degraded, Some(reason)))
    })
}

fn problem(stack: &Stack, now: Timestamp) -> Option<String> {
    let mut cause = stack.reason.as_ref();
    let next_step = match (stack.status, &stack.waiting) {
        (status, Some((since, awaited)))
            if status.is_active() && now.since(*since) > STUCK_AFTER =>
        {
            cause = Some(awaited);
            if status == Status::UpdateInProgress {
                "Fix the cause, or run `aws cloudformation cancel-update-stack`."
            } else {
                "It continues when the cause is fixed."
            }
        }
        (Status::RollbackComplete, _) => "Delete the stack, and deploy it again.",
        (Status::CreateFailed | Status::UpdateFailed, _) => {
            "Deploy a corrected template, or run `aws cloudformation rollback-stack`."
        }
        (Status::UpdateRollbackFailed, _) => {
            "Fix the cause, and run `aws cloudformation continue-update-rollback`."
        }
        (Status::RollbackFailed | Status::DeleteFailed, _) => {
            "Fix the cause, and delete the stack again."
        }
        // The earlier version works, so this passes as a service's failed deployment does.
        (Status::UpdateRollbackComplete, _) if now.since(stack.changed_at) < RECENT => {
            "The update was rolled back. Deploy a corrected template."
        }
        (Status::UpdateComplete, _) if stack.reason.is_some() => {
            "The next update tries to delete them again."
        }
        _ => return None,
    };

    let cause = cause.map(|cause| sentence(cause)).unwrap_or_default();
    Some(format!("{cause} {next_step}").trim_start().to_owned())
}
