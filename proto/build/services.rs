//! Generates the clients, servers and method descriptors of each gRPC service.
//!
//! tonic's own generator instantiates the whole gRPC stack once for each method. The code here only encodes and decodes, and leaves
//! the rest to `rpc`, which is compiled once.

use prost_build::{Method, Service, ServiceGenerator};

/// Services between the roles, which get a trait to implement and a server for it. The operation table serves all others.
const INTERNAL: [&str; 11] = [
    "AgentSession",
    "AuditCopies",
    "BlobCopies",
    "Blobs",
    "ImageSources",
    "Join",
    "LoadBalancerSession",
    "Maintenance",
    "MetricCopies",
    "Raft",
    "VolumePeer",
];

pub(crate) struct Services;

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        code.push_str(&client(&service));
        if INTERNAL.contains(&service.name.as_str()) {
            code.push_str(&server(&service));
        } else {
            code.push_str(&descriptors(&service));
        }
    }
}

fn client(service: &Service) -> String {
    let (module, name) = (snake_case(&service.name), &service.name);
    let methods = service.methods.iter();
    let methods: String = methods
        .map(|method| client_method(service, method))
        .collect();
    format!(
        "pub mod {module}_client {{
            #[derive(Debug, Clone)]
            pub struct {name}Client(crate::rpc::Transport);
            impl {name}Client {{
                pub fn new(channel: tonic::transport::Channel) -> Self {{
                    Self(crate::rpc::Transport::new(channel))
                }}
                #[must_use]
                pub fn max_decoding_message_size(self, limit: usize) -> Self {{
                    Self(self.0.max_decoding_message_size(limit))
                }}
                #[must_use]
                pub fn max_encoding_message_size(self, limit: usize) -> Self {{
                    Self(self.0.max_encoding_message_size(limit))
                }}
                #[must_use]
                pub fn timeout(self, timeout: std::time::Duration) -> Self {{
                    Self(self.0.timeout(timeout))
                }}
                {methods}
            }}
        }}"
    )
}

fn client_method(service: &Service, method: &Method) -> String {
    let (input, output) = (&method.input_type, &method.output_type);
    let (request, converted) = if method.client_streaming {
        let request = format!("IntoStreamingRequest<Message = super::{input}>");
        (request, "request.into_streaming_request()")
    } else {
        let request = format!("IntoRequest<super::{input}>");
        (request, "request.into_request()")
    };
    let mut code = String::new();
    method.comments.append_with_indent(0, &mut code);
    let (name, path) = (&method.name, path(service, method));
    let signature = format!("fn {name}(&mut self, request: impl tonic::{request})");
    let stream = format!("tonic::Streaming<super::{output}>");
    let (call, response) = match (method.client_streaming, method.server_streaming) {
        (false, false) => {
            return format!(
                "{code}pub {signature} -> crate::rpc::Reply<super::{output}> {{
                    self.0.unary({path:?}, {converted})
                }}"
            );
        }
        (true, false) => ("client_streaming", format!("super::{output}")),
        (false, true) => ("server_streaming", stream),
        (true, true) => ("streaming", stream),
    };
    format!(
        "{code}pub async {signature} -> Result<tonic::Response<{response}>, tonic::Status> {{
            let path = tonic::codegen::http::uri::PathAndQuery::from_static({path:?});
            self.0.ready().await?.{call}({converted}, path, tonic_prost::ProstCodec::default()).await
        }}"
    )
}

fn server(service: &Service) -> String {
    let (module, name) = (snake_case(&service.name), &service.name);
    let full_name = format!("{}.{}", service.package, service.proto_name);
    let (mut declarations, mut arms) = (String::new(), String::new());
    for method in &service.methods {
        declarations += &declaration(method);
        arms += &server_arm(service, method);
    }
    format!(
        "pub mod {module}_server {{
            use std::sync::Arc;
            use std::task::{{Context, Poll}};
            use tonic::codegen::http;
            use crate::rpc::server::{{Call, HttpResponse, Limits, unimplemented}};

            pub trait {name}: Send + Sync + 'static {{ {declarations} }}

            #[derive(Debug)]
            pub struct {name}Server<T>(Arc<T>, Limits);
            impl<T> {name}Server<T> {{
                pub fn new(service: T) -> Self {{ Self::from_arc(Arc::new(service)) }}
                pub fn from_arc(service: Arc<T>) -> Self {{ Self(service, Limits::default()) }}
                #[must_use]
                pub fn max_decoding_message_size(mut self, limit: usize) -> Self {{ self.1.decoding = Some(limit); self }}
                #[must_use]
                pub fn max_encoding_message_size(mut self, limit: usize) -> Self {{ self.1.encoding = Some(limit); self }}
            }}
            impl<T> Clone for {name}Server<T> {{
                fn clone(&self) -> Self {{ Self(Arc::clone(&self.0), self.1) }}
            }}
            impl<T> tonic::server::NamedService for {name}Server<T> {{
                const NAME: &'static str = {full_name:?};
            }}
            impl<T: {name}> tonic::codegen::Service<http::Request<tonic::body::Body>> for {name}Server<T> {{
                type Response = http::Response<tonic::body::Body>;
                type Error = std::convert::Infallible;
                type Future = HttpResponse;
                fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {{ Poll::Ready(Ok(())) }}
                fn call(&mut self, request: http::Request<tonic::body::Body>) -> HttpResponse {{
                    let call = Call {{ service: Arc::clone(&self.0), request, limits: self.1 }};
                    match call.request.uri().path() {{ {arms} _ => unimplemented() }}
                }}
            }}
        }}"
    )
}

/// Declares a method in the trait of its service.
///
/// It does not use `async_trait`, whose lifetime bounds make the compiler prove `Send` again for all that the service contains.
fn declaration(method: &Method) -> String {
    let (mut request, mut response) = (
        format!("super::{}", method.input_type),
        format!("super::{}", method.output_type),
    );
    let mut code = String::new();
    if method.client_streaming {
        request = format!("tonic::Streaming<{request}>");
    }
    if method.server_streaming {
        let name = format!("{}Stream", method.proto_name);
        code += &format!(
            "type {name}: tonic::codegen::tokio_stream::Stream<Item = Result<{response}, tonic::Status>> + Send + 'static;\n"
        );
        response = format!("Self::{name}");
    }
    method.comments.append_with_indent(0, &mut code);
    format!(
        "{code}fn {}(&self, request: tonic::Request<{request}>)
            -> impl Future<Output = Result<tonic::Response<{response}>, tonic::Status>> + Send;\n",
        method.name
    )
}

fn server_arm(service: &Service, method: &Method) -> String {
    let kind = match (method.client_streaming, method.server_streaming) {
        (false, false) => "unary",
        (true, false) => "client_streaming",
        (false, true) => "server_streaming",
        (true, true) => "streaming",
    };
    let mut response = format!("service.{}(request).await", method.name);
    if method.server_streaming {
        response = format!(
            "Ok({response}?.map(|stream| Box::pin(stream) as crate::rpc::Messages<super::{}>))",
            method.output_type
        );
    }
    format!(
        "{:?} => call.{kind}(|service, request| Box::pin(async move {{ {response} }})),\n",
        path(service, method)
    )
}

/// One constant for each method, named as in the `.proto` file.
fn descriptors(service: &Service) -> String {
    let descriptor = |method: &Method| {
        let kind = match (method.client_streaming, method.server_streaming) {
            (false, false) => "Unary",
            (false, true) => "ServerStream",
            (true, true) => "Bidirectional",
            (true, false) => panic!("{}: `rpc` has no client streaming", method.proto_name),
        };
        let (name, input, output) = (&method.proto_name, &method.input_type, &method.output_type);
        format!(
            "pub const {name}: crate::rpc::{kind}<super::{input}, super::{output}> =
                crate::rpc::{kind}(crate::rpc::Method::new({:?}));",
            path(service, method)
        )
    };
    let descriptors: String = service.methods.iter().map(descriptor).collect();
    let module = snake_case(&service.name);
    format!("#[allow(non_upper_case_globals)] pub mod {module}_rpc {{ {descriptors} }}")
}

fn path(service: &Service, method: &Method) -> String {
    format!(
        "/{}.{}/{}",
        service.package, service.proto_name, method.proto_name
    )
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}
