//! A constant-rate load generator whose schedule does not depend on the server's speed.
//!
//! Request k is due at start + k / rate and is sent on the first free connection. Its latency is measured from its due
//! time. The number of connections is bounded, and they are kept alive by default.
//!
//! Requests are not retried. A request succeeds only if a complete 2xx response with the expected body arrives in time.
//! The generator runs on its own thread, so a blocking test does not slow it.

mod histogram;
mod report;
#[cfg(test)]
mod tests;
mod timer;

use std::io;
use std::num::{NonZeroU32, NonZeroUsize};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

pub use self::histogram::Histogram;
use self::report::Counts;
pub use self::report::{FailureAt, Latency, Report};
use self::timer::Timer;
use crate::eventually;
use crate::http::{Connection, Failure, HttpResponse, Tls, Url};

const ANSWERS_DEADLINE: Duration = Duration::from_secs(30);

/// The URL, rate and success criteria of a load.
#[derive(Debug, Clone)]
pub struct Options {
    pub url: Url,
    /// The TLS configuration, or `None` for plain HTTP.
    pub tls: Option<Tls>,
    /// Requests per second.
    pub rate: NonZeroU32,
    /// The maximum number of connections. Each carries one request at a time.
    pub connections: NonZeroUsize,
    /// Whether to reuse connections. If false, each request opens its own.
    pub keep_alive: bool,
    /// The time limit for a complete response.
    pub timeout: Duration,
    /// Text that the body must contain. `None` accepts any body.
    pub expect: Option<String>,
}

impl Options {
    /// Returns the defaults: 300 requests per second to `url`, 32 connections and a 10 s timeout.
    #[must_use]
    pub fn new(url: Url) -> Self {
        Self {
            url,
            tls: None,
            rate: NonZeroU32::new(300).expect("300 is not zero"),
            connections: NonZeroUsize::new(32).expect("32 is not zero"),
            keep_alive: true,
            timeout: Duration::from_secs(10),
            expect: None,
        }
    }
}

/// A running load; stops when dropped.
#[derive(Debug)]
pub struct Load {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Load {
    /// Starts sending requests.
    ///
    /// # Errors
    /// Fails if the thread, the runtime or the timers cannot be created.
    pub fn start(options: Options) -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let timers: Vec<Timer> = {
            let _context = runtime.enter();
            let timers = (0..options.connections.get()).map(|_| Timer::new());
            timers.collect::<io::Result<_>>()?
        };
        let shared = Arc::new(Shared {
            options,
            started: Instant::now(),
            next: AtomicU64::new(0),
            counts: Mutex::default(),
            stop: CancellationToken::new(),
        });
        let for_thread = Arc::clone(&shared);
        let thread = std::thread::Builder::new()
            .name("load".to_owned())
            .spawn(move || runtime.block_on(ask_until_stopped(for_thread, timers)))?;
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }

    /// Returns the counts up to now.
    #[must_use]
    pub fn so_far(&self) -> Report {
        self.shared.report()
    }

    /// Waits for `more` additional successful responses, which shows that the service is currently serving.
    ///
    /// # Errors
    /// Times out after 30 s.
    pub async fn wait_for_answers(&self, more: u64) -> anyhow::Result<()> {
        let enough = self.so_far().ok + more;
        eventually(ANSWERS_DEADLINE, "more answers", async || {
            Ok((self.so_far().ok >= enough).then_some(()))
        })
        .await
    }

    /// Stops sending, waits for in-flight requests to finish or time out, and returns the counts.
    ///
    /// # Panics
    /// Panics if the load thread panicked, since its counts would be unreliable.
    #[must_use]
    pub fn stop(mut self) -> Report {
        self.shared.stop.cancel();
        let thread = self.thread.take().expect("only stop takes the thread");
        thread.join().expect("the load runs to its end");
        self.shared.report()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.shared.stop.cancel();
    }
}

#[derive(Debug)]
struct Shared {
    options: Options,
    started: Instant,
    /// The next request of the schedule that no connection has taken yet.
    next: AtomicU64,
    counts: Mutex<Counts>,
    stop: CancellationToken,
}

impl Shared {
    fn take_due(&self) -> Instant {
        let ticket = self.next.fetch_add(1, Ordering::Relaxed);
        let rate = u64::from(self.options.rate.get());
        let whole = Duration::from_secs(ticket / rate);
        let part = Duration::from_nanos(ticket % rate * 1_000_000_000 / rate);
        self.started + whole + part
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn report(&self) -> Report {
        self.counts().report(self.started.elapsed())
    }
}

async fn ask_until_stopped(shared: Arc<Shared>, timers: Vec<Timer>) {
    let mut lanes = JoinSet::new();
    for timer in timers {
        lanes.spawn(lane(Arc::clone(&shared), timer));
    }
    lanes.join_all().await;
}

/// One connection's part of the load.
async fn lane(shared: Arc<Shared>, timer: Timer) {
    let mut connection = None;
    loop {
        let due = shared.take_due();
        tokio::select! {
            biased;
            () = shared.stop.cancelled() => return,
            waited = timer.until(due) => waited.expect("the kernel takes any time"),
        }
        match ask(&shared, &mut connection).await {
            Ok(answer) => shared.counts().succeeded(&answer, due.elapsed()),
            Err(failure) => shared.counts().failed(&failure, shared.started.elapsed()),
        }
    }
}

async fn ask(
    shared: &Shared,
    connection: &mut Option<Connection>,
) -> Result<HttpResponse, Failure> {
    let options = &shared.options;
    let exchange = async {
        // No request is sent on a connection known to be closed, so reconnecting hides no failure.
        let mut idle = connection.take();
        if let Some(kept) = &mut idle
            && !kept.is_usable().await
        {
            shared.counts().reconnected();
            idle = None;
        }
        let (open, answer) = loop {
            let mut open = match (idle.take(), &options.tls) {
                (Some(kept), _) => kept,
                (None, Some(tls)) => Connection::open_in_tls(&options.url, tls).await?,
                (None, None) => Connection::open(&options.url).await?,
            };
            match open.get(&options.url).await {
                // The server sent GOAWAY before this request started, so this is not a lost request.
                Err(Failure::Unsent(_)) => shared.counts().reconnected(),
                answered => break (open, answered?),
            }
        };
        *connection = options.keep_alive.then_some(open);
        Ok(answer)
    };
    let answer = timeout(options.timeout, exchange)
        .await
        .unwrap_or(Err(Failure::Timeout(options.timeout)))?;
    check(answer, options.expect.as_deref())
}

fn check(answer: HttpResponse, expect: Option<&str>) -> Result<HttpResponse, Failure> {
    if !answer.status.is_success() {
        return Err(Failure::Status(answer.status));
    }
    match expect {
        Some(text) if !answer.text().contains(text) => Err(Failure::Body(answer.text())),
        Some(_) | None => Ok(answer),
    }
}
