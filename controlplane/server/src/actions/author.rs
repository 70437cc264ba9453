//! Tracks the author of a command.
//!
//! The name is a task-local of the task that serves a request. Raft reads it when the task proposes a command, so
//! handlers cannot forget to pass it on. It is used only for the action log and grants no permissions.

tokio::task_local! {
    static AUTHOR: Option<String>;
}

/// Attributes the commands that `work` proposes to `author`.
pub(crate) fn by<F: Future>(author: String, work: F) -> impl Future<Output = F::Output> {
    AUTHOR.scope(Some(author), work)
}

/// Returns the current task's author.
pub(crate) fn author() -> Option<String> {
    AUTHOR.try_with(Clone::clone).ok().flatten()
}

/// Spawns a task that inherits the current task's author.
pub(crate) fn spawn_for_author<F: Future<Output: Send> + Send + 'static>(
    work: F,
) -> tokio::task::JoinHandle<F::Output> {
    roadstead_client::spawn(AUTHOR.scope(author(), work))
}
