//! The public methods on encoded messages, so that the operation table and `ctl` need one transport for all of them.
//!
//! `ctl` passes the path of a method to [`call`]. A server receives an [`Incoming`] call. On both sides, the method's descriptor
//! ([`Unary`], [`ServerStream`] or [`Bidirectional`]) converts between bytes and messages.

#![expect(
    clippy::needless_pass_by_value,
    reason = "the three kinds of method share the signatures of `decode` and `encode`"
)]

use std::marker::PhantomData;
use std::pin::Pin;

pub use prost::Message;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::BoxFuture;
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

/// Returns a client that is ready for one call, and accepts response messages of up to `max_response` bytes.
pub async fn client(channel: Channel, max_response: usize) -> Result<Grpc<Channel>, Status> {
    let mut client = Grpc::new(channel).max_decoding_message_size(max_response);
    let not_ready = |error| Status::unknown(format!("Service was not ready: {error}"));
    client.ready().await.map_err(not_ready)?;
    Ok(client)
}

/// Calls a unary method with an encoded request, and returns the encoded response.
pub fn call(
    channel: Channel,
    max_response: usize,
    path: &'static str,
    request: Request<Bytes>,
) -> BoxFuture<Response<Bytes>, Status> {
    let path = PathAndQuery::from_static(path);
    Box::pin(async move {
        let mut client = client(channel, max_response).await?;
        client.unary(request, path, RawCodec).await
    })
}

/// The metadata key of the ID under which servers and agents log a request.
pub const REQUEST_ID: &str = "roadstead-request-id";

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
#[derive(Clone)]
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
#[derive(Clone)]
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
