//! Who gives a command.
//!
//! The name belongs to the task that serves a request, and raft reads it there when the task proposes. So no handler can forget to
//! pass it on. It is for the action log alone and allows nothing.

tokio::task_local! {
    static AUTHOR: Option<String>;
}

/// Has the commands that `work` proposes logged as given by `author`.
pub(crate) fn by<F: Future>(author: String, work: F) -> impl Future<Output = F::Output> {
    AUTHOR.scope(Some(author), work)
}

/// Returns for whom the current task works.
pub(crate) fn author() -> Option<String> {
    AUTHOR.try_with(Clone::clone).ok().flatten()
}

/// Spawns a task that works for the current task's author.
pub(crate) fn spawn_for_author<F: Future<Output: Send> + Send + 'static>(
    work: F,
) -> tokio::task::JoinHandle<F::Output> {
    roadstead_client::spawn(AUTHOR.scope(author(), work))
}
