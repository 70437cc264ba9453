//! Describes a request as a span, following OpenTelemetry's semantic conventions for HTTP servers.

use super::line::Line;
use crate::reason::Reason;
use crate::routing::host_of;
use crate::trace::{Outcome, Value};

/// The maximum attribute size, so that the span queue is also bounded in bytes.
const MAX_TEXT_LENGTH: usize = 512;
/// Methods allowed in span names. Collectors index these names, so clients must not control them.
const METHODS: [&str; 9] = [
    "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT",
];

pub(super) fn outcome(line: &Line) -> Outcome {
    let text =
        |text: &str| Value::Text(text[..text.floor_char_boundary(MAX_TEXT_LENGTH)].to_owned());
    let method = METHODS.into_iter().find(|method| *method == line.method);
    // The query may have secrets.
    let path = line.path.split('?').next().unwrap_or_default();
    let scheme = if line.tls_protocol.is_some() {
        "https"
    } else {
        "http"
    };
    let mut attributes = vec![
        ("http.request.method", text(method.unwrap_or("_OTHER"))),
        (
            "http.response.status_code",
            Value::Number(line.status.into()),
        ),
        ("url.scheme", text(scheme)),
        ("url.path", text(path)),
        ("server.address", text(host_of(&line.host))),
        ("server.port", Value::Number(line.listener_port.into())),
        ("client.address", Value::Text(line.client.to_string())),
        ("roadstead.attempts", Value::Number(line.attempts)),
    ];
    if let (Some(group), Some(target)) = (&line.target_group, line.target) {
        attributes.push(("roadstead.target_group", text(group)));
        attributes.push(("roadstead.target", Value::Text(target.to_string())));
    }
    attributes.extend(line.error.map(|error| ("error.type", text(error))));
    Outcome {
        name: method.unwrap_or("HTTP"),
        began: line.time,
        took: line.duration,
        failed: line.status >= 500 || line.error == Some(Reason::AnswerBrokenOff.name()),
        attributes,
    }
}
