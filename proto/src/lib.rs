//! Roadstead's API and wire protocol definitions.
//!
//! `ecs`, `elb`, `acm`, `secretsmanager`, `ssm` and `iam` are the public API. They mirror Amazon ECS, Elastic Load
//! Balancing v2, Certificate Manager, Secrets Manager, Systems Manager and Identity and Access Management, and serde
//! gives their messages the JSON shapes of the AWS CLI.
//!
//! `console` has the additional operations that `ctl` needs. `agent`, `lb`, `raft`, `join`, `maintenance` and `stream`
//! are internal. `rpc` has the descriptors of the public methods.

#![allow(
    missing_debug_implementations,
    unreachable_pub,
    clippy::all,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]

mod blob;
pub mod container_log;
pub mod counters;
mod desired_tasks;
mod document;
mod network_view;
pub mod pull_failure;
mod role_report;
pub mod rpc;
mod secret;

/// The `.proto` files as an encoded `FileDescriptorSet`, for tests that visit every method.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Converts a public method's encoded request to AWS's JSON form. `path` is the method's gRPC path.
pub fn request_as_json(path: &str, message: &[u8]) -> Option<String> {
    fn as_json<T: prost::Message + Default + serde::Serialize>(message: &[u8]) -> Option<String> {
        serde_json::to_string(&T::decode(message).ok()?).ok()
    }
    include!(concat!(env!("OUT_DIR"), "/requests.rs"))
}

/// The Amazon ECS API.
pub mod ecs {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.ecs.v1");
    }
}

/// The Elastic Load Balancing v2 API.
pub mod elb {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.elb.v1");
    }
}

/// The AWS Certificate Manager API.
pub mod acm {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.acm.v1");
    }
}

/// The AWS Secrets Manager API.
pub mod secretsmanager {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.secretsmanager.v1");
    }
}

/// The AWS Systems Manager Parameter Store API.
pub mod ssm {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.ssm.v1");
    }
}

/// The access key operations of AWS Identity and Access Management.
pub mod iam {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.iam.v1");
    }
}

/// Console operations that have no AWS equivalent, such as live views and logs.
pub mod console {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.console.v1");
    }
}

/// The session protocol between an agent and the control plane.
pub mod agent {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.agent.v1");
    }
}

/// The session protocol between a load balancer and the control plane.
pub mod lb {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.lb.v1");
    }
}

/// Streams between a client and the agent on a container's host.
pub mod stream {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.stream.v1");
    }
}

/// Maintenance commands sent to a role's process.
pub mod maintenance {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.maintenance.v1");
    }
}

/// Exchanges a join token for a certificate.
pub mod join {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.join.v1");
    }
}

/// The protocol between control plane servers.
pub mod raft {
    pub use v1::*;
    pub mod v1 {
        tonic::include_proto!("roadstead.raft.v1");
    }
}
