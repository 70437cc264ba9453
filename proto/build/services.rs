//! Generates the code of each gRPC service.
//!
//! tonic generates every client, and the servers of the internal services. A public service has method descriptors in place of a
//! server, because the operation table checks an encoded request before any handler runs.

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
        let is_internal = INTERNAL.contains(&service.name.as_str());
        if !is_internal {
            code.push_str(&descriptors(&service));
        }

        tonic_prost_build::configure()
            .build_server(is_internal)
            .build_transport(false)
            .service_generator()
            .generate(service, code);
    }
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
        let path = format!("/{}.{}/{name}", service.package, service.proto_name);
        format!(
            "pub const {name}: crate::rpc::{kind}<super::{input}, super::{output}> =
                crate::rpc::{kind}(crate::rpc::Method::new({path:?}));"
        )
    };
    let descriptors: String = service.methods.iter().map(descriptor).collect();
    let module = snake_case(&service.name);
    format!(
        "#[allow(non_upper_case_globals, reason = \"named after the methods\")] pub mod {module}_rpc {{ {descriptors} }}"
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
