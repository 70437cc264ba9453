//! Serves one call of an internal service. The generated servers choose the method, and [`Call`] does the rest.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use prost::Message;
use prost::bytes::Bytes;
use tonic::body::Body;
use tonic::codec::Codec;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::Grpc;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

use super::{Messages, RawCodec, decode, encode, encode_all};

pub(crate) type HttpResponse = BoxFuture<http::Response<Body>, Infallible>;

/// A method of the service `T`.
type Method<T, Req, Resp> = fn(Arc<T>, Request<Req>) -> BoxFuture<Response<Resp>, Status>;

/// The largest messages in bytes. By default, tonic decodes 4 MiB and encodes any size.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) decoding: Option<usize>,
    pub(crate) encoding: Option<usize>,
}

impl Limits {
    fn grpc<C: Codec>(self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(self.decoding, self.encoding)
    }
}

pub(crate) struct Call<T> {
    pub(crate) service: Arc<T>,
    pub(crate) request: http::Request<Body>,
    pub(crate) limits: Limits,
}

impl<T: Send + Sync + 'static> Call<T> {
    pub(crate) fn unary<Req: Message + Default + 'static, Resp: Message + 'static>(
        self,
        method: Method<T, Req, Resp>,
    ) -> HttpResponse {
        let handler = Handler::encoded(self.service, method, |response| encode(&response));
        serve_unary(handler, self.request, self.limits)
    }

    pub(crate) fn server_streaming<Req: Message + Default + 'static, Resp: Message + 'static>(
        self,
        method: Method<T, Req, Messages<Resp>>,
    ) -> HttpResponse {
        let handler = Handler::encoded(self.service, method, encode_all);
        serve_stream(handler, self.request, self.limits)
    }

    // tonic's `Streaming` has to know the type of its messages, so the next two are compiled for each method. They are few.

    pub(crate) fn client_streaming<Req: Message + Default + 'static, Resp: Message + 'static>(
        self,
        method: Method<T, Streaming<Req>, Resp>,
    ) -> HttpResponse {
        let handler = Handler::typed(self.service, method);
        let mut grpc = self.limits.grpc(ProstCodec::default());
        Box::pin(async move { Ok(grpc.client_streaming(handler, self.request).await) })
    }

    pub(crate) fn streaming<Req: Message + Default + 'static, Resp: Message + 'static>(
        self,
        method: Method<T, Streaming<Req>, Messages<Resp>>,
    ) -> HttpResponse {
        let handler = Handler::typed(self.service, method);
        let mut grpc = self.limits.grpc(ProstCodec::default());
        Box::pin(async move { Ok(grpc.streaming(handler, self.request).await) })
    }
}

/// The response to a method that this version does not have.
pub(crate) fn unimplemented() -> HttpResponse {
    Box::pin(async { Ok(Status::unimplemented("").into_http()) })
}

fn serve_unary(
    handler: Handler<Bytes, Bytes>,
    request: http::Request<Body>,
    limits: Limits,
) -> HttpResponse {
    Box::pin(async move { Ok(limits.grpc(RawCodec).unary(handler, request).await) })
}

fn serve_stream(
    handler: Handler<Bytes, Messages<Bytes>>,
    request: http::Request<Body>,
    limits: Limits,
) -> HttpResponse {
    let mut grpc = limits.grpc(RawCodec);
    Box::pin(async move { Ok(grpc.server_streaming(handler, request).await) })
}

type Handle<Req, Resp> = dyn Fn(Request<Req>) -> BoxFuture<Response<Resp>, Status> + Send;

/// A method that is bound to its service.
struct Handler<Req, Resp>(Box<Handle<Req, Resp>>);

impl<Req: 'static, Resp: 'static> Handler<Req, Resp> {
    fn typed<T: Send + Sync + 'static>(service: Arc<T>, method: Method<T, Req, Resp>) -> Self {
        Self(Box::new(move |request| {
            method(Arc::clone(&service), request)
        }))
    }
}

impl<Encoded: 'static> Handler<Bytes, Encoded> {
    fn encoded<T: Send + Sync + 'static, Req: Message + Default + 'static, Resp: 'static>(
        service: Arc<T>,
        method: Method<T, Req, Resp>,
        encode: fn(Resp) -> Encoded,
    ) -> Self {
        Self(Box::new(move |request| {
            let (metadata, extensions, message) = request.into_parts();
            let response = decode(&message).map(|message| {
                let request = Request::from_parts(metadata, extensions, message);
                method(Arc::clone(&service), request)
            });
            Box::pin(async move { Ok(response?.await?.map(encode)) })
        }))
    }
}

impl<Req, Resp> Service<Request<Req>> for Handler<Req, Resp> {
    type Response = Response<Resp>;
    type Error = Status;
    type Future = BoxFuture<Response<Resp>, Status>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Req>) -> Self::Future {
        (self.0)(request)
    }
}
