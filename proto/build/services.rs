//! Generates the clients and method descriptors of each gRPC service.
//!
//! tonic's own generator instantiates the whole gRPC stack once for each method. The code here only encodes and decodes, and leaves
//! the rest to `rpc`, which is compiled once.

use prost_build::{Method, Service, ServiceGenerator};

/// Services between the roles, which implement tonic's server traits. The operation table serves all others.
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

pub(crate) struct Services {
    servers: Box<dyn ServiceGenerator>,
}

impl Services {
    pub(crate) fn new() -> Self {
        let servers = tonic_prost_build::configure().build_client(false);
        Self {
            servers: servers.service_generator(),
        }
    }
}

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        code.push_str(&client(&service));
        if INTERNAL.contains(&service.name.as_str()) {
            self.servers.generate(service, code);
        } else {
            code.push_str(&descriptors(&service));
        }
    }

    fn finalize(&mut self, code: &mut String) {
        self.servers.finalize(code);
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
