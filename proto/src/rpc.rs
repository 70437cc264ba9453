//! gRPC on encoded messages, so that the transport is compiled once and not once for each method.
//!
//! The generated clients call [`Transport`], and so does `ctl` with the descriptor of a method. A server receives an [`Incoming`] call, and the method's descriptor ([`Unary`],
//! [`ServerStream`] or [`Bidirectional`]) converts between its bytes and the handler's types.

#![expect(
    clippy::needless_pass_by_value,
    reason = "the three kinds of method share the signatures of `decode` and `encode`"
)]

pub(crate) mod server;

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

pub use prost::Message;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::tokio_stream::{self, Stream, StreamExt as _};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

/// A stream of messages in either direction.
pub type Messages<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Passes messages through without decoding them.
#[derive(Debug, Clone, Copy)]
pub struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

fn decode<T: Message + Default>(message: &[u8]) -> Result<T, Status> {
    T::decode(message).map_err(|error| undecodable(&error))
}

fn undecodable(error: &prost::DecodeError) -> Status {
    Status::internal(error.to_string())
}

/// A client's connection.
#[derive(Debug, Clone)]
pub struct Transport {
    grpc: Grpc<Channel>,
    timeout: Option<Duration>,
}

impl Transport {
    pub fn new(channel: Channel) -> Self {
        Self {
            grpc: Grpc::new(channel),
            timeout: None,
        }
    }

    #[must_use]
    pub fn max_decoding_message_size(self, limit: usize) -> Self {
        Self {
            grpc: self.grpc.max_decoding_message_size(limit),
            ..self
        }
    }

    #[must_use]
    pub fn max_encoding_message_size(self, limit: usize) -> Self {
        Self {
            grpc: self.grpc.max_encoding_message_size(limit),
            ..self
        }
    }

    /// Limits the duration of each unary call.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self {
            timeout: Some(timeout),
            ..self
        }
    }

    /// Waits until the channel can take a call.
    pub async fn ready(&mut self) -> Result<&mut Grpc<Channel>, Status> {
        let not_ready = |error| Status::unknown(format!("Service was not ready: {error}"));
        self.grpc.ready().await.map_err(not_ready)?;
        Ok(&mut self.grpc)
    }

    pub(crate) fn unary<T>(&self, path: &'static str, request: Request<impl Message>) -> Reply<T> {
        let (metadata, extensions, message) = request.into_parts();
        let request = Request::from_parts(metadata, extensions, encode(&message));
        Reply(self.clone().send(path, request), PhantomData)
    }

    /// Calls a unary method with an encoded request, and returns the encoded response.
    pub async fn call(
        self,
        path: &'static str,
        request: impl tonic::IntoRequest<Bytes>,
    ) -> Result<Response<Bytes>, Status> {
        self.send(path, request.into_request()).await
    }

    fn send(mut self, path: &'static str, mut request: Request<Bytes>) -> RawReply {
        if let Some(timeout) = self.timeout {
            request.set_timeout(timeout);
        }
        let path = PathAndQuery::from_static(path);
        Box::pin(async move { self.ready().await?.unary(request, path, RawCodec).await })
    }
}

/// The metadata key of the ID under which servers and agents log a request.
pub const REQUEST_ID: &str = "roadstead-request-id";

type RawReply = Pin<Box<dyn Future<Output = Result<Response<Bytes>, Status>> + Send>>;

/// The future of a unary call.
#[must_use = "the request is sent only when the reply is awaited"]
pub struct Reply<T>(RawReply, PhantomData<fn() -> T>);

impl<T: Message + Default> Future for Reply<T> {
    type Output = Result<Response<T>, Status>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let (metadata, message, extensions) = ready!(self.0.as_mut().poll(context))?.into_parts();
        Poll::Ready(Ok(Response::from_parts(
            metadata,
            decode(&message)?,
            extensions,
        )))
    }
}

/// A call as a server receives it.
pub struct Incoming {
    pub first: Bytes,
    /// Empty unless the method is bidirectional.
    pub rest: Messages<Bytes>,
}

impl Incoming {
    /// Returns all messages of the call.
    pub fn into_messages(self) -> Messages<Bytes> {
        Box::pin(once(self.first).chain(self.rest))
    }
}

fn once(message: Bytes) -> Messages<Bytes> {
    Box::pin(tokio_stream::once(Ok(message)))
}

fn encode_all<T: Message + 'static>(messages: Messages<T>) -> Messages<Bytes> {
    Box::pin(messages.map(|message| Ok(encode(&message?))))
}

/// The path and the message types of a method.
pub struct Method<Req, Resp> {
    /// `/PACKAGE.SERVICE/METHOD`
    pub path: &'static str,
    types: PhantomData<fn(Req) -> Resp>,
}

impl<Req, Resp> Method<Req, Resp> {
    pub(crate) const fn new(path: &'static str) -> Self {
        let types = PhantomData;
        Self { path, types }
    }
}

/// A method with one request and one response.
pub struct Unary<Req, Resp>(pub Method<Req, Resp>);

impl<Req: Message + Default, Resp: Message + Default> Unary<Req, Resp> {
    pub const fn client_streams(&self) -> bool {
        false
    }

    pub fn encode_request(&self, request: &Req) -> Bytes {
        encode(request)
    }

    pub fn decode_response(&self, response: &[u8]) -> Result<Resp, Status> {
        decode(response)
    }

    pub fn decode(&self, call: Incoming) -> Result<Req, Status> {
        decode(&call.first)
    }

    pub fn encode(&self, response: Resp) -> Messages<Bytes> {
        once(encode(&response))
    }
}

/// A method with one request and a stream of responses.
pub struct ServerStream<Req, Resp>(pub Method<Req, Resp>);

impl<Req: Message + Default, Resp: Message + 'static> ServerStream<Req, Resp> {
    pub const fn client_streams(&self) -> bool {
        false
    }

    pub fn decode(&self, call: Incoming) -> Result<Req, Status> {
        decode(&call.first)
    }

    pub fn encode(&self, responses: Messages<Resp>) -> Messages<Bytes> {
        encode_all(responses)
    }
}

/// A method with a stream in each direction.
pub struct Bidirectional<Req, Resp>(pub Method<Req, Resp>);

impl<Req: Message + Default + 'static, Resp: Message + 'static> Bidirectional<Req, Resp> {
    pub const fn client_streams(&self) -> bool {
        true
    }

    pub fn decode(&self, call: Incoming) -> Result<Messages<Req>, Status> {
        Ok(Box::pin(
            call.into_messages().map(|message| decode(&message?)),
        ))
    }

    pub fn encode(&self, responses: Messages<Resp>) -> Messages<Bytes> {
        encode_all(responses)
    }
}
