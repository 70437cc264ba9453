//! Runs work that must not use a shared thread, because it enters another namespace or may block forever.

use std::io;

use tokio::sync::oneshot;

/// Runs `work` on a new thread, which continues if the future is dropped.
pub(crate) async fn dedicated<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (send, receive) = oneshot::channel();
    // The receiver is gone if the caller has stopped waiting.
    let run = move || drop(send.send(work()));
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(run)?;
    receive
        .await
        .map_err(|_| io::Error::other("the thread died"))
}
