//! Gets the authorization decisions of the AWS and gRPC front ends for a request, without running it.

use roadstead_core::ClusterState;
use roadstead_core::state::principal::Principal;
use roadstead_wire::json;
use roadstead_wire::protocol::Service;
use roadstead_wire::shape::Shape;

use crate::access::permission::Origin;
use crate::api::table::{self, Check, Operation};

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
    let describe = |operation: &Operation| {
        Some((
            operation.service?,
            operation.name.to_owned(),
            (operation.json?.request)(),
        ))
    };
    table::all().filter_map(describe).collect()
}

pub(super) fn aws(
    state: &ClusterState,
    user: &str,
    service: Service,
    operation: &str,
    input: &serde_json::Value,
) -> Decision {
    let user = Principal::User(user.to_owned());
    let input = json::parse(&input.to_string()).unwrap();
    let check = Check::of(table::aws(service, operation).unwrap(), input);
    let checked = check.authorize(state, &user, origin());
    Decision {
        action: check.action(),
        resources: check.resources(state, &user),
        audited: check.is_audited(),
        denial: checked.err().map(|denial| denial.message),
    }
}

pub(super) fn grpc(state: &ClusterState, user: &str, path: &str, message: &[u8]) -> Decision {
    let user = Principal::User(user.to_owned());
    let operation = table::find(path).unwrap_or_else(|| panic!("{path} is not in the table"));
    let requirement = operation.requirement(Some(&user), message);
    let checked = requirement.authorize(state, &user, origin());
    Decision {
        action: requirement.action(),
        resources: requirement.resources(state, &user),
        audited: requirement.is_audited(),
        denial: checked.err().map(|denial| denial.message),
    }
}
