//! The changes of a stack's status, and their events.

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::{OnFailure, Stack, StackEvent, Status};

use crate::types::NESTED_STACK;

/// Changes the status, and returns the event that reports it.
pub fn set(
    stack: &mut Stack,
    status: Status,
    reason: Option<String>,
    now: Timestamp,
) -> StackEvent {
    (stack.status, stack.changed_at, stack.waiting) = (status, now, None);
    stack.reason = reason;
    event(stack, now)
}

/// Returns an event about the stack itself.
pub(super) fn event(stack: &Stack, now: Timestamp) -> StackEvent {
    StackEvent {
        at: now,
        logical_id: stack.name.clone(),
        physical_id: stack.id.clone(),
        resource_type: NESTED_STACK.to_owned(),
        status: stack.status,
        reason: stack.reason.clone(),
        operation_id: stack.operation.id.clone(),
        client_token: stack.operation.client_token.clone(),
    }
}

/// Ends the current phase as failed.
pub fn abort(
    stack: &mut Stack,
    on_failure: OnFailure,
    cause: String,
    now: Timestamp,
) -> StackEvent {
    let status = match (stack.status, on_failure) {
        (Status::CreateInProgress, OnFailure::DoNothing) => Status::CreateFailed,
        (Status::CreateInProgress, OnFailure::Delete) => Status::DeleteInProgress,
        (Status::CreateInProgress | Status::CreateFailed, _) => Status::RollbackInProgress,
        (Status::UpdateInProgress, OnFailure::DoNothing) => Status::UpdateFailed,
        (
            Status::UpdateInProgress
            | Status::UpdateCompleteCleanupInProgress
            | Status::UpdateFailed,
            _,
        ) => {
            match stack.previous.take() {
                Some(previous) => {
                    stack.definition = Some(previous);
                    Status::UpdateRollbackInProgress
                }
                // No version of the stack has ever been complete.
                None => Status::RollbackInProgress,
            }
        }
        (Status::RollbackInProgress, _) => Status::RollbackFailed,
        (Status::DeleteInProgress, _) => Status::DeleteFailed,
        _ => Status::UpdateRollbackFailed,
    };
    set(stack, status, Some(cause), now)
}

/// Ends the current phase as complete. A rollback keeps the reason for which it began.
pub(super) fn advance(stack: &mut Stack, now: Timestamp) -> StackEvent {
    let status = match stack.status {
        Status::CreateInProgress => Status::CreateComplete,
        Status::UpdateInProgress => Status::UpdateCompleteCleanupInProgress,
        Status::UpdateCompleteCleanupInProgress => Status::UpdateComplete,
        Status::UpdateRollbackInProgress => Status::UpdateRollbackCompleteCleanupInProgress,
        Status::UpdateRollbackCompleteCleanupInProgress => Status::UpdateRollbackComplete,
        Status::RollbackInProgress => Status::RollbackComplete,
        _ => Status::DeleteComplete,
    };
    let is_rollback = matches!(
        status,
        Status::RollbackComplete
            | Status::UpdateRollbackCompleteCleanupInProgress
            | Status::UpdateRollbackComplete
    );
    if status == Status::UpdateComplete {
        stack.previous = None;
    }

    let reason = stack.reason.take().filter(|_| is_rollback);
    let event = set(stack, status, None, now);
    stack.reason = reason;
    event
}
