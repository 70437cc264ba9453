//! The contract, and nothing but the contract.
//!
//! `ecs`, `elb`, `acm`, `secretsmanager`, `ssm` and `iam` are the public API in the words of Amazon ECS, Elastic Load Balancing v2,
//! Certificate Manager, Secrets Manager, Systems Manager and Identity and Access Management; serde gives their messages the JSON shapes of the AWS CLI.
//! `console` is what `ctl` needs beside them. `agent`, `lb`, `raft`, `join`, `maintenance` and `stream` are internal.
//! `rpc` carries the calls of all of them.

#![allow(
    missing_debug_implementations,
    unreachable_pub,
    clippy::all,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]

mod blob;
pub mod container_log;
mod document;
mod json;
mod role_report;
pub mod rpc;
mod secret;

/// The `.proto` files as an encoded `FileDescriptorSet`, for tests that visit every method.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Returns the request of a public method in the JSON that AWS has for it, by the path of its call and its encoded message.
pub fn request_as_json(path: &str, message: &[u8]) -> Option<String> {
    fn as_json<T: prost::Message + Default + serde::Serialize>(message: &[u8]) -> Option<String> {
        serde_json::to_string(&T::decode(message).ok()?).ok()
    }
    include!(concat!(env!("OUT_DIR"), "/requests.rs"))
}

/// Amazon ECS, operation by operation.
pub mod ecs {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.ecs.v1");
    }
}

/// Elastic Load Balancing v2, operation by operation.
pub mod elb {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.elb.v1");
    }
}

/// AWS Certificate Manager, operation by operation.
pub mod acm {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.acm.v1");
    }
}

/// AWS Secrets Manager, operation by operation.
pub mod secretsmanager {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.secretsmanager.v1");
    }
}

/// The parameters of AWS Systems Manager, operation by operation.
pub mod ssm {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.ssm.v1");
    }
}

/// Access keys of AWS Identity and Access Management, operation by operation.
pub mod iam {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.iam.v1");
    }
}

/// Live views and logs: what a console needs and AWS has no operation for.
pub mod console {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.console.v1");
    }
}

/// The session of an agent.
pub mod agent {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.agent.v1");
    }
}

/// The session of a load balancer.
pub mod lb {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.lb.v1");
    }
}

/// Between a client and the agent of a container's host.
pub mod stream {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.stream.v1");
    }
}

/// Orders to the process of a role.
pub mod maintenance {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.maintenance.v1");
    }
}

/// A token for a certificate.
pub mod join {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.join.v1");
    }
}

/// What the servers of the control plane say to each other.
pub mod raft {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.raft.v1");
    }
}
