//! Inspects the roles on all hosts, and sends them the commands of `ctl upgrade` and `ctl drill`.

use std::time::Duration;

use prost::Message as _;
use roadstead_core::state::document::host_patch::HostPatch;
use roadstead_core::wording::name_of;
use roadstead_proto::console::{InspectHostsRequest, InspectHostsResponse};
use roadstead_proto::maintenance::order::Kind;
use roadstead_proto::maintenance::{Answer, Order};
use tonic::Status;

use crate::api::table::prelude::{Admin, Global, read, write};
use crate::api::table::{Check, Request, Requirement, fields};
use crate::api::{Api, operations};

operations! {
    [grpc(console::hosts_rpc), servers] {
        InspectHosts: inspect, read(Global(Viewer)).on_leader();
    }
    [grpc(maintenance::orders_rpc), servers] {
        GiveOrder: give_order, by_request(order_requirement).on_leader().direct(OtherEffects);
    }
}

/// Shorter than `ctl`'s timeout.
const DEADLINE: Duration = Duration::from_secs(12);

pub(super) async fn inspect(
    api: &Api,
    request: InspectHostsRequest,
) -> Result<InspectHostsResponse, Status> {
    let hosts = &api.services.hosts;
    hosts.leading()?;
    let roles = hosts.inspect(&request).await?;
    Ok(InspectHostsResponse { roles })
}

async fn give_order(api: &Api, order: Order) -> Result<Answer, Status> {
    let hosts = &api.services.hosts;
    hosts.leading()?;
    let kind = order
        .kind
        // Only the leader's own jobs send these.
        .filter(|kind| {
            !matches!(
                kind,
                Kind::RunHostCommand(_) | Kind::StoreBackup(_) | Kind::DescribeHostTasks(_)
            )
        })
        .ok_or_else(|| Status::invalid_argument("this server does not support that command"))?;
    let stops_role = matches!(
        kind,
        Kind::TryProgram(_) | Kind::Crash(_) | Kind::CutNetwork(_)
    );
    if stops_role && HostPatch::is_running(&api.newest()) {
        return Err(Status::failed_precondition(
            "hosts are being patched; wait with `ctl host patch`, or add --cancel",
        ));
    }
    hosts.ask(&order.role, &order.id, kind, DEADLINE).await
}

/// Each kind of order is an action of its own. Only the first part of a binary is audited.
fn order_requirement(request: &Request<'_>) -> Requirement {
    let order = Order::decode(request.message).unwrap_or_default();
    let requirement = order.kind.map_or_else(Requirement::unreadable, |kind| {
        let spec = match &kind {
            Kind::Inspect(_) => read(Global(Admin)),
            Kind::SendProgram(part) if part.offset > 0 => read(Global(Admin)),
            _ => write(Global(Admin)),
        };
        Check::own(&name_of(&kind), spec, fields([])).into()
    });
    requirement.about(vec![format!("{}/{}", order.role, order.id)])
}
