//! OTLP over HTTP, in protobuf. The messages have only the fields that are used here.

use prost::Message;
use roadstead_client::delivery::{Failure, Sender};
use roadstead_client::http::Trust;
use roadstead_client::proto::agent::ForwardingTarget;
use tokio::sync::OnceCell;

use super::Source;
use crate::logs::Line;

#[derive(Debug, Default)]
pub(super) struct Client {
    http: OnceCell<reqwest::Client>,
    sender: Sender,
}

impl Client {
    /// Returns the number of lines that the collector has left out of a partial success.
    pub(super) async fn send(
        &self,
        target: &ForwardingTarget,
        source: &Source,
        lines: &[Line],
    ) -> Result<u64, Failure> {
        let build = async || {
            roadstead_client::http::builder(Trust::Host)
                .redirect(reqwest::redirect::Policy::none())
                .build()
        };
        let request = self.http.get_or_try_init(build).await?.post(&target.url);
        let request = request.header("content-type", "application/x-protobuf");
        let headers = target.headers.iter();
        let request = headers.fold(request, |request, (name, value)| {
            request.header(name, value.as_bytes())
        });
        let mut response = self
            .sender
            .send(request.body(encode(source, lines)))
            .await?;
        let body = response.chunk().await.ok().flatten();
        let partial = body.and_then(|body| ExportResponse::decode(body).ok()?.partial_success);
        Ok(partial.map_or(0, |partial| partial.rejected.min(lines.len() as u64)))
    }
}

fn encode(source: &Source, lines: &[Line]) -> Vec<u8> {
    let text = |text: &str| {
        Some(AnyValue {
            text: Some(text.to_owned()),
        })
    };
    let attribute = |key: &str, value: &str| KeyValue {
        key: key.to_owned(),
        value: text(value),
    };
    let attributes = vec![
        attribute("service.name", &source.service),
        attribute("service.namespace", &source.cluster),
        attribute("host.name", &source.host),
        attribute("container.name", &source.container),
        attribute("aws.ecs.task.arn", &source.task_arn),
        attribute("aws.ecs.task.family", &source.family),
        attribute("aws.ecs.task.revision", &source.revision.to_string()),
        attribute("roadstead.log.group", &source.group),
    ];
    let records = lines.iter().map(|line| LogRecord {
        time_unix_nano: line.timestamp.unsigned_abs().saturating_mul(1_000_000),
        body: text(&line.text),
        attributes: vec![attribute("log.iostream", line.stream.name())],
    });
    let logs = ResourceLogs {
        resource: Some(Resource { attributes }),
        scope_logs: vec![ScopeLogs {
            records: records.collect(),
        }],
    };
    ExportRequest {
        resource_logs: vec![logs],
    }
    .encode_to_vec()
}

#[derive(Message)]
struct ExportRequest {
    #[prost(message, repeated, tag = "1")]
    resource_logs: Vec<ResourceLogs>,
}

#[derive(Message)]
struct ResourceLogs {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scope_logs: Vec<ScopeLogs>,
}

#[derive(Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct ScopeLogs {
    #[prost(message, repeated, tag = "2")]
    records: Vec<LogRecord>,
}

#[derive(Message)]
struct LogRecord {
    #[prost(fixed64, tag = "1")]
    time_unix_nano: u64,
    #[prost(message, optional, tag = "5")]
    body: Option<AnyValue>,
    #[prost(message, repeated, tag = "6")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

#[derive(Message)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
}

#[derive(Message)]
struct ExportResponse {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

#[derive(Message)]
struct PartialSuccess {
    #[prost(uint64, tag = "1")]
    rejected: u64,
}
