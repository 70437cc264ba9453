//! The request pipeline. Start reading here: each step is one call, with a comment that explains it.
//!
//! ```text
//! accept ► check source ► TLS ► read heads                  per connection: `worker`, then `serve`
//!                                 │
//!                                 ▼
//! select ► begin the log ► admit ► route and pick ► exchange ► respond ► log     per request: `answer`, `forward`
//!                                    ▲                 │
//!                                    └─ another target ┘
//! ```
//!
//! Routing starts with the listener's web ACL. A rule's login, password cookie and rewrite run in `filter`, before its action.
//!
//! If no target is available and the target group allows queueing, the request waits in "route and pick".
//! `Forward::choose` in `routing.rs` splits requests between target groups by weight. During a rollout, `versions` chooses
//! between the old and the new targets.
//!
//! A request is retried on another target if the first cannot have acted on it: the connection was never established,
//! no byte was sent, or the target reports over HTTP/2 that it did not process the request. A read-only request (GET,
//! HEAD, OPTIONS or TRACE, without a body) is also retried once if the connection closed before the first response
//! byte. A request that spent 100 ms at its target may have crashed it, and is not retried on the last healthy target.
//!
//! The load balancer generates all other responses: redirects, fixed responses, and errors with ALB's status codes.
//! `lb/http1` responds to requests whose head it cannot parse.

mod admission;
mod attempt;
mod body;
mod elsewhere;
mod filter;
mod headers;
mod kind;
mod pick;
mod record;
mod refusal;
mod rule;
mod select;
mod stickiness;
mod tcp;
mod tried;
mod tunnel;
mod turn;
mod versions;

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Response, StatusCode, request};
use http_body::Body as _;
use roadstead_http1::server::{self, Answer, Listening, Next, Opening, Service, Settings};
use roadstead_http1::{Progress, ResponseHead};
use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tracing::debug;

use crate::access_log::Entry;
use crate::alarm::unless;
use crate::client::{Accepted, Client, Responder};
use crate::http2::{self, MultiplexedService};
use crate::proxy_protocol;
use crate::reason::Reason;
use crate::request_body::RequestBody;
use crate::socket::Socket;
use crate::table::ClientProtocol;
use crate::target::Ticket;
use crate::tls::{HTTP_2, Tls};
use crate::traffic::{self, ResponseOrigin};
use crate::upstream::TargetBody;
use attempt::Attempts;
use body::ResponseBody;
use kind::Kind;
use pick::{Picked, Search, Step};
use record::Record;
use refusal::Refusal;
use tunnel::Tunnel;

/// The handshake timeout, which applies even if the client timeout is longer.
const HANDSHAKE_DEADLINE: Duration = Duration::from_secs(10);

/// Serves a connection until it closes. The worker has already enforced the per-address connection limit.
pub(crate) async fn serve(mut accepted: Accepted, mut stream: Socket) {
    // Check source: use the newest table, because the listener may have changed since it was opened.
    let Some(terms) = terms(&mut accepted, &stream) else {
        return refuse_connection(&accepted, "its address may not connect");
    };
    // With the PROXY protocol, a front proxy supplies the real client address.
    if terms.proxy_protocol {
        match Box::pin(in_time(&accepted, proxy_protocol::read(&mut stream))).await {
            Ok(named) => accepted.peer = named.unwrap_or(accepted.peer),
            Err(error) => return refuse_connection(&accepted, &error.to_string()),
        }
    }
    // Read heads, after the handshake for HTTPS. Less common branches are boxed to keep this future small.
    match terms.speaks {
        ClientProtocol::Http => {
            let responder = responder(Client::new(accepted, None));
            converse(responder, stream, Opening::Either).await;
        }
        ClientProtocol::Https(tls) => Box::pin(secured(accepted, &tls, stream)).await,
        ClientProtocol::Tcp(told) => Box::pin(tcp::serve(accepted, stream, told)).await,
        ClientProtocol::Tls(tls) => Box::pin(tcp::serve_tls(accepted, &tls, stream)).await,
    }
}

/// Returns the responder of a new HTTP connection, with its listener's idle timeout.
fn responder(client: Client) -> Responder {
    let (table, limits) = (client.shared.table.load(), client.shared.limits);
    let responder = Responder::new(Arc::new(client), limits);
    if let Some(listener) = select::current(&table, &responder.client) {
        responder
            .progress
            .clock
            .set_timeout(listener.idle_timeout_seconds);
    }
    responder
}

fn refuse_connection(accepted: &Accepted, why: &str) {
    debug!(client = %accepted.peer, why, "a connection is refused");
    let traffic = &accepted.arrival.listener.traffic;
    traffic.refused_connection(accepted.worker);
}

/// The listener settings that apply to a new connection.
struct ConnectionSettings {
    speaks: ClientProtocol,
    /// Whether connections start with a PROXY protocol header.
    proxy_protocol: bool,
}

/// Returns the settings for a connection, or `None` if its source is not allowed or the listener was just removed.
fn terms(accepted: &mut Accepted, stream: &Socket) -> Option<ConnectionSettings> {
    let table = accepted.shared.table.load();
    select::for_connection(&table, accepted, stream).map(|listener| ConnectionSettings {
        speaks: listener.speaks.clone(),
        proxy_protocol: listener.proxy_protocol,
    })
}

/// Applies the handshake timeout to a step that precedes the first request.
async fn in_time<T>(
    accepted: &Accepted,
    said: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let limit = accepted
        .shared
        .config
        .client_timeout
        .min(HANDSHAKE_DEADLINE);
    let said = unless(|| accepted.listener.is_closed(), timeout(limit, said)).await;
    said.ok_or(io::ErrorKind::ConnectionAborted)??
}

/// Completes the handshake on a shared port, with the certificates of the listener that the server name selects.
async fn accept_by_name(accepted: &mut Accepted, stream: Socket) -> io::Result<TlsStream<Socket>> {
    let hello = LazyConfigAcceptor::new(Acceptor::default(), stream);
    let started = in_time(accepted, hello).await?;
    let Some(tls) = select::for_server_name(accepted, started.client_hello().server_name()) else {
        refuse_connection(accepted, "its address may not connect");
        return Err(io::ErrorKind::PermissionDenied.into());
    };
    Box::pin(in_time(accepted, tls.finish(started))).await
}

async fn secured(mut accepted: Accepted, tls: &Tls, stream: Socket) {
    let handshake = if accepted.arrival.is_selected {
        Box::pin(accept_by_name(&mut accepted, stream)).await
    } else {
        in_time(&accepted, tls.accept(stream)).await
    };
    let stream = match handshake {
        Ok(stream) => stream,
        // Like malformed HTTP, this is not actionable for an operator.
        Err(error) => {
            debug!(client = %accepted.peer, error = &error as &dyn std::error::Error, "no handshake");
            return;
        }
    };
    let session = stream.get_ref().1;
    let is_http2 = session.alpn_protocol() == Some(HTTP_2);
    let responder = responder(Client::new(accepted, Some(session)));
    if is_http2 {
        http2::serve(responder, stream).await;
    } else {
        converse(responder, stream, Opening::Http1).await;
    }
}

/// Answers HTTP/1.1 requests until the connection ends or switches to another protocol.
async fn converse<S>(responder: Responder, stream: S, opening: Opening)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let next = server::serve(&responder, stream, opening).await;
    if !matches!(next, Next::Nothing) {
        Box::pin(go_on(responder, next)).await;
    }
}

/// Serves a connection that has switched to another protocol.
async fn go_on<S>(responder: Responder, next: Next<S, Box<Tunnel>>)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    match next {
        Next::Nothing => {}
        Next::Http2(read, stream) => {
            // Replay the bytes consumed while detecting HTTP/2.
            let (reader, writer) = tokio::io::split(stream);
            let stream = tokio::io::join(AsyncReadExt::chain(&*read, reader), writer);
            http2::serve(responder, stream).await;
        }
        Next::Tunnel(tunnel, mut stream, read) => {
            // It does not matter how the connection ends: protocols such as WebSocket have a closing message.
            let _is_whole = tunnel.run(&responder, &mut stream, read, None).await;
        }
    }
}

impl Service for Responder {
    type RequestBody = RequestBody;
    type AnswerBody = ResponseBody;
    type Tunnel = Box<Tunnel>;

    fn progress(&self) -> &Arc<Progress> {
        &self.progress
    }

    fn settings(&self) -> &Settings {
        &self.client.shared.settings
    }

    fn listening(&self) -> Listening {
        self.client.listener.listening()
    }

    /// Closing an idle connection at the reboot could lose a request in transit. HTTP/2 has GOAWAY for that.
    fn allows_keep_alive(&self) -> bool {
        !self.client.shared.is_withdrawn()
    }

    fn answer(
        &self,
        head: Box<request::Parts>,
        body: RequestBody,
    ) -> impl Future<Output = Reply> + Send {
        answer(self.clone(), head, body)
    }

    fn refused(&self, status: StatusCode) {
        let answer =
            traffic::CountedAnswer::new(ResponseOrigin::LoadBalancer, status, Duration::ZERO);
        let (client, traffic) = (&self.client, &self.client.arrival.listener.traffic);
        traffic.answered(client.worker, answer);
        traffic.refused(client.worker, Reason::of_head(status));
    }
}

impl MultiplexedService for Responder {
    fn for_one(&self) -> Self {
        Self::new(Arc::clone(&self.client), self.client.shared.limits)
    }

    fn alarms(&self) -> u64 {
        self.client.shared.alarm.times()
    }
}

type Reply = Answer<ResponseBody, Box<Tunnel>>;

async fn answer(
    mut responder: Responder,
    mut head: Box<request::Parts>,
    body: RequestBody,
) -> Reply {
    let begun = responder.progress.begin();
    // Select: where listeners share a port, the host name decides whose rules, counters and log line the request gets.
    let selected = select::for_request(&mut responder.client, &mut head);
    // Begin the log: the line is written when the record is dropped, once the response has finished or failed.
    let entry = begin_entry(&responder.client, &mut head, begun);
    let mut record = Record::new(responder, &head, entry, begun);
    let mut new_cookies = Vec::new();
    let forwarded = if record.is_one_too_many() {
        Err(Refusal::Overload.into())
    } else if let Err(refusal) = selected {
        Err(refusal.into())
    } else {
        forward(&mut record, head, body, begun, &mut new_cookies).await
    };
    // Respond: relay the target's response, or generate one.
    let mut reply = match forwarded {
        Ok(TargetAnswer {
            head,
            body: TargetBody::Http1(connection),
            ticket,
        }) if head.status == StatusCode::SWITCHING_PROTOCOLS => {
            body::switch(head, connection, ticket, record)
        }
        Ok(answered) => body::relay(answered, record),
        Err(own) => {
            match &own {
                LocalResponse::Rule(priority, action, _) => record.followed(*priority, action),
                LocalResponse::Refusal(refusal) => record.refused(*refusal),
            }
            let is_last = own.ends_connection();
            body::own(own.into_response(), is_last, record)
        }
    };
    // Errors carry a refreshed session too, because the old one's refresh token is spent.
    if !new_cookies.is_empty() {
        filter::set_session(&mut reply.head.headers, new_cookies);
    }
    reply
}

/// Gives a request its trace ids, and begins its entry if the access log or a span needs one.
fn begin_entry(client: &Client, head: &mut request::Parts, begun: Instant) -> Option<Box<Entry>> {
    let (log, tracer) = (&client.shared.access_log, client.shared.tracer.as_ref());
    let span = tracer.and_then(|tracer| tracer.begin(&mut head.headers));
    (log.is_some() || span.is_some())
        .then(|| Entry::begin(log.clone(), span, &client.sender(), head, begun))
}

/// Forwards a request to a target. `Err` holds a response generated by the load balancer.
async fn forward(
    record: &mut Record,
    mut head: Box<request::Parts>,
    body: RequestBody,
    begun: Instant,
    new_cookies: &mut Vec<String>,
) -> Result<TargetAnswer, LocalResponse> {
    // Admit: reject requests that servers could interpret in different ways.
    admission::check(&head)?;
    headers::count_hop(&mut head)?;
    headers::to_origin_form(&mut head);
    headers::join_cookies(&mut head);
    let responder = record.responder().clone();
    let (kind, asked) = (
        Kind::from_request(&head),
        headers::asked(&head, responder.client.address),
    );
    let mut search = Search::new(&responder, asked, kind, begun);
    let body = (!body.is_end_stream()).then_some(body);
    let (filtered_head, application_head) = (OnceLock::new(), OnceLock::new());
    let mut attempts = Attempts::new(&responder, &head, body, kind);
    loop {
        // Route and pick: match a rule in the newest table and select a target. The request waits here if none is
        // available.
        let picked = search.next().await;
        if let Some(priority) = search.tried.rule {
            record.followed(priority, "forward");
        }
        let Picked {
            ticket,
            sticky,
            is_remote,
        } = match picked? {
            Step::Send(picked) => picked,
            Step::Filter(priority, filters) => {
                let is_https = responder.client.scheme == "https";
                let filtered = Box::pin(filter::run(
                    &filters,
                    priority,
                    &head,
                    is_https,
                    new_cookies,
                ))
                .await?;
                attempts.replace_head(filtered_head.get_or_init(|| filtered));
                search.passed_filters = Some(filters);
                continue;
            }
        };
        // Another region checks the password again, and then removes it.
        if let Some(filters) = &search.passed_filters
            && let Some(filtered) = filtered_head.get()
            && !(is_remote || filters.removed_passwords.is_empty())
        {
            attempts.replace_head(
                application_head.get_or_init(|| filter::without_passwords(filters, filtered)),
            );
        }
        record.enter(ticket.target());
        // Exchange: send the request and read the response head.
        let mut attempt = attempts.send(ticket, search.now(), &mut search.tried).await;
        if let Some(visit) = search.visit.take() {
            record.picked_at = Some(search.now());
            attempt = Box::pin(visit.finish(attempt, attempts.repetition(), record)).await;
        }
        if let Some(mut answered) = attempt? {
            responder.progress.clock.uploaded();
            if let Some(sticky) = sticky {
                sticky.add_to(&mut answered.head.headers);
            }
            return Ok(answered);
        }
    }
}

/// A target's response head and body stream.
struct TargetAnswer {
    head: Box<ResponseHead>,
    body: TargetBody,
    ticket: Ticket,
}

/// A response generated by the load balancer.
#[derive(Debug)]
enum LocalResponse {
    Refusal(Refusal),
    /// A rule's response, with the rule's priority and action name.
    Rule(u32, &'static str, Box<Response<Bytes>>),
}

impl LocalResponse {
    fn ends_connection(&self) -> bool {
        match self {
            Self::Refusal(refusal) => refusal.ends_connection(),
            Self::Rule(..) => false,
        }
    }

    fn into_response(self) -> Response<Bytes> {
        match self {
            Self::Refusal(refusal) => refusal.response(),
            Self::Rule(_, _, response) => *response,
        }
    }
}

impl From<Refusal> for LocalResponse {
    fn from(refusal: Refusal) -> Self {
        Self::Refusal(refusal)
    }
}
