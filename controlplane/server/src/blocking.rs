//! Runs blocking work without stalling async tasks.

/// Runs `work` on a blocking thread and propagates its panic.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match roadstead_client::spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down and will drop the caller.
        Err(_) => std::future::pending().await,
    }
}
