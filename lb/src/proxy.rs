//! The request pipeline. Start reading here: each step is one call, with a comment that explains it.
//!
//! ```text
//! accept ► check source ► TLS ► read heads                  per connection: `worker`, `connection`, then `http1` or `http2`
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
//! hyper and h2 respond to requests whose head they cannot parse.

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
pub(crate) mod select;
mod stickiness;
pub(crate) mod tcp;
mod tried;
mod tunnel;
mod turn;
mod versions;

use std::sync::OnceLock;
use std::time::Instant;

use bytes::Bytes;
use http::{Response, StatusCode, request, response};

use crate::access_log::Entry;
use crate::client::{Client, Responder};
use crate::request_body::RequestBody;
use crate::target::Ticket;
use crate::upstream::TargetBody;
use attempt::Attempts;
pub(crate) use body::{BodyError, ResponseBody};
use kind::Kind;
use pick::{Picked, Search, Step};
use record::Record;
use refusal::Refusal;
pub(crate) use tunnel::Tunnel;

/// A response to send to a client.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) head: response::Parts,
    pub(crate) body: ResponseBody,
    /// An HTTP/1.1 connection must close, because any further bytes from the client could be misinterpreted.
    pub(crate) is_last: bool,
    /// The tunnel that takes over the connection once this response is sent.
    pub(crate) tunnel: Option<Box<Tunnel>>,
}

/// Takes a request through the whole pipeline. `body` is `None` if the request has none.
pub(crate) async fn answer(
    mut responder: Responder,
    mut head: Box<request::Parts>,
    body: Option<RequestBody>,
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
        Ok(answered) if answered.head.status == StatusCode::SWITCHING_PROTOCOLS => {
            body::switch(answered, record)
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
    body: Option<RequestBody>,
    begun: Instant,
    new_cookies: &mut Vec<String>,
) -> Result<TargetAnswer, LocalResponse> {
    // Admit: reject requests that servers could interpret in different ways.
    admission::check(&head)?;
    headers::count_hop(&mut head)?;
    headers::to_origin_form(&mut head);
    headers::join_cookies(&mut head);
    let responder = record.responder().clone();
    let (kind, attributes) = (
        Kind::from_request(&head),
        headers::attributes(&head, responder.client.address),
    );
    let mut search = Search::new(&responder, attributes, kind, begun);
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
    head: response::Parts,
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
