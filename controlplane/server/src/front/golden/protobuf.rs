//! Builds gRPC requests from the `.proto` files, so that the test finds every method without a list of its own.

use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint};
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FileDescriptorSet};
use serde_json::Value;

/// Services that only servers, agents and load balancers call, or that need no certificate.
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

pub(super) struct Schema(FileDescriptorSet);

pub(super) struct Method {
    /// `Service.Method`
    pub(super) name: String,
    pub(super) path: String,
    /// The full name of the request message.
    pub(super) request: String,
}

impl Schema {
    pub(super) fn read() -> Self {
        Self(FileDescriptorSet::decode(roadstead_proto::DESCRIPTORS).unwrap())
    }

    pub(super) fn public_methods(&self) -> Vec<Method> {
        let mut methods = Vec::new();
        for file in &self.0.file {
            let services = file.service.iter();
            for service in services.filter(|service| !INTERNAL.contains(&service.name())) {
                methods.extend(service.method.iter().map(|method| Method {
                    name: format!("{}.{}", service.name(), method.name()),
                    path: format!("/{}.{}/{}", file.package(), service.name(), method.name()),
                    request: method.input_type().to_owned(),
                }));
            }
        }
        methods.sort_by_key(|method| method.name.clone());
        methods
    }

    fn message(&self, name: &str) -> &DescriptorProto {
        let (package, name) = name.trim_start_matches('.').rsplit_once('.').unwrap();
        let files = self.0.file.iter().filter(|file| file.package() == package);
        let mut messages = files.flat_map(|file| &file.message_type);
        messages.find(|message| message.name() == name).unwrap()
    }

    pub(super) fn text_fields(&self, message: &str) -> Vec<String> {
        let fields = self.message(message).field.iter();
        let texts = fields.filter(|field| field.r#type() == Type::String);
        texts.map(|field| field.name().to_owned()).collect()
    }

    /// Returns the fields of a message's `oneof`.
    pub(super) fn variants(&self, message: &str) -> Vec<String> {
        let fields = self.message(message).field.iter();
        let variants =
            fields.filter(|field| field.oneof_index.is_some() && !field.proto3_optional());
        variants.map(|field| field.name().to_owned()).collect()
    }

    /// Encodes an object of strings, unsigned numbers and such objects.
    pub(super) fn encode(&self, message: &str, value: &Value) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (name, value) in value.as_object().unwrap() {
            let mut fields = self.message(message).field.iter();
            let field = fields.find(|field| field.name() == name).unwrap();
            let number = field.number().unsigned_abs();
            if let Some(value) = value.as_u64() {
                encode_key(number, WireType::Varint, &mut bytes);
                encode_varint(value, &mut bytes);
                continue;
            }
            let content = match value {
                Value::String(text) => text.clone().into_bytes(),
                nested => self.encode(field.type_name(), nested),
            };
            encode_key(number, WireType::LengthDelimited, &mut bytes);
            encode_varint(content.len() as u64, &mut bytes);
            bytes.extend(content);
        }
        bytes
    }
}
