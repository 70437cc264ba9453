//! Asks the AWS and gRPC front ends what they decide about a request, without running it.

use roadstead_core::ClusterState;
use roadstead_wire::json;
use roadstead_wire::protocol::{Call, Protocol, Service};
use roadstead_wire::shape::Shape;

use crate::api::Principal;
use crate::audit;
use crate::aws::{Origin, permission, served};
use crate::gate::right::Asked;

pub(super) struct Decision {
    pub(super) action: String,
    pub(super) resources: Vec<String>,
    pub(super) audited: bool,
    pub(super) denial: Option<String>,
}

fn origin() -> Origin {
    Origin {
        address: "127.0.0.1:1".parse().unwrap(),
        secure: true,
    }
}

pub(super) fn aws_operations() -> Vec<(Service, String, Shape)> {
    let of_service = |(service, operations): (Service, Vec<(String, Shape)>)| {
        let operations = operations.into_iter();
        operations.map(move |(name, shape)| (service, name, shape))
    };
    served().into_iter().flat_map(of_service).collect()
}

pub(super) fn aws(
    state: &ClusterState,
    user: &str,
    service: Service,
    operation: &str,
    input: &serde_json::Value,
) -> Decision {
    let user = Principal::User(user.to_owned());
    let call = Call {
        service,
        operation: operation.to_owned(),
        input: json::parse(&input.to_string()).unwrap(),
    };
    let checked = permission::check(state, &user, Protocol::Json, &call, origin());
    Decision {
        action: permission::action(&call),
        resources: permission::resources(state, &user, &call),
        audited: !audit::only_reads(operation),
        denial: checked.err().map(|fault| fault.message),
    }
}

pub(super) fn grpc(state: &ClusterState, user: &str, path: &str, message: &[u8]) -> Decision {
    let user = Principal::User(user.to_owned());
    let asked = Asked::of(state, path, message, Some(&user));
    let checked = asked.check(state, &user, origin());
    Decision {
        action: asked.action(),
        resources: asked.resources(state, Some(&user)),
        audited: asked.is_audited(),
        denial: checked.err().map(|status| status.message().to_owned()),
    }
}
