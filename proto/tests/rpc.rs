//! A generated server, called without a network.

use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use prost::bytes::Bytes;
use roadstead_proto::agent::blobs_server::{Blobs, BlobsServer};
use roadstead_proto::agent::{BlobChunk, ReadBlobRequest};
use roadstead_proto::rpc::Messages;
use tonic::body::Body;
use tonic::codegen::{Service as _, http, tokio_stream};
use tonic::{Code, Request, Response, Status};

const READ_BLOB: &str = "/roadstead.agent.v1.Blobs/ReadBlob";
const DECODING_LIMIT: usize = 100;
const ENCODING_LIMIT: usize = 50;

/// Responds with the digest, followed by the request's `suffix` header.
struct Echo;

#[tonic::async_trait]
impl Blobs for Echo {
    type ReadBlobStream = Messages<BlobChunk>;

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<Self::ReadBlobStream>, Status> {
        let digest = request.get_ref().digest.as_bytes();
        if digest.is_empty() {
            return Err(Status::not_found("no digest"));
        }
        let suffix = request.metadata().get("suffix").expect("`call` sets it");
        let data = [digest, suffix.as_bytes()].concat();
        Ok(Response::new(Box::pin(tokio_stream::once(Ok(BlobChunk {
            data,
        })))))
    }
}

/// Returns the status of a call and its response body.
async fn call(path: &str, message: &[u8]) -> (Code, Bytes) {
    let length = u32::try_from(message.len()).expect("the message is short");
    let frame = [&[0], &length.to_be_bytes()[..], message].concat();
    let request = http::Request::post(path).header("suffix", "!");
    let request = request.body(Body::new(Full::new(Bytes::from(frame))));
    let mut server = BlobsServer::new(Echo)
        .max_decoding_message_size(DECODING_LIMIT)
        .max_encoding_message_size(ENCODING_LIMIT);
    let Ok(response) = server.call(request.expect("the path is valid")).await;
    let (head, body) = response.into_parts();
    let body = body.collect().await.expect("errors are in the trailers");
    let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
    (status.expect("a call has a status").code(), body.to_bytes())
}

fn request(digest: &str) -> Vec<u8> {
    let digest = digest.to_owned();
    ReadBlobRequest { digest, offset: 0 }.encode_to_vec()
}

#[tokio::test]
async fn a_method_gets_its_message_and_metadata() {
    let (code, body) = call(READ_BLOB, &request("abc")).await;
    assert_eq!(code, Code::Ok);
    assert_eq!(BlobChunk::decode(&body[5..]).unwrap().data, b"abc!");
}

#[tokio::test]
async fn each_failure_has_its_code() {
    let cases = [
        (READ_BLOB, request(""), Code::NotFound),
        (READ_BLOB, vec![0xff], Code::Internal),
        (READ_BLOB, vec![0xff; DECODING_LIMIT + 1], Code::OutOfRange),
        (
            READ_BLOB,
            request(&"a".repeat(ENCODING_LIMIT)),
            Code::OutOfRange,
        ),
        // A newer peer recognises an older version by this code.
        (
            "/roadstead.agent.v1.Blobs/Later",
            request("abc"),
            Code::Unimplemented,
        ),
    ];
    for (path, message, expected) in cases {
        assert_eq!(call(path, &message).await.0, expected, "{message:?}");
    }
}
