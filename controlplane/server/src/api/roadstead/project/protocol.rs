//! Switches a port between TCP and HTTP. The targets and the sockets stay, so no connection is refused.

use roadstead_core::state::load_balancer::ListenerProtocol;
use roadstead_core::state::target_group::{TargetGroupSpec, TargetProtocol};
use roadstead_core::{Command, Rejection};
use roadstead_proto::console::{SwitchProtocolRequest, SwitchProtocolResponse};

use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;

pub(super) async fn switch(
    api: &Api,
    request: SwitchProtocolRequest,
) -> Result<SwitchProtocolResponse, ApiError> {
    let tcp = (TargetProtocol::Tcp, ListenerProtocol::Tcp);
    let http = (TargetProtocol::Http, ListenerProtocol::Http);
    let ((group_from, listener_from), (group_to, listener_to)) = match request.protocol() {
        "HTTP" => (tcp, http),
        "TCP" => (http, tcp),
        _ => return Err(Rejection::validation("protocol must be TCP or HTTP").into()),
    };
    let name = name::target_group(request.target_group_arn.as_deref())?;
    let state = api.read().await?;
    let group = state
        .target_groups
        .get(&name)
        .filter(|group| group.spec.protocol == group_from);
    let before = group
        .ok_or_else(|| {
            Rejection::validation(format!(
                "there is no {} target group {name}",
                group_from.name()
            ))
        })?
        .spec
        .clone();
    let spec = TargetGroupSpec {
        protocol: group_to,
        ..before.clone()
    };
    let mut commands = vec![Command::ModifyTargetGroup {
        name: name.clone(),
        spec,
        before: Some(before.into()),
    }];
    for listener in state
        .listeners
        .values()
        .filter(|listener| listener.forwards_to(&name))
    {
        if listener.protocol != listener_from {
            let balancer = &listener.id.load_balancer;
            let port = listener.port;
            let protocol = listener.protocol.name();
            return Err(Rejection::validation(format!("the {protocol} listener {balancer}:{port} forwards to it; delete that listener first")).into());
        }
        commands.push(Command::ModifyListener {
            id: listener.id.clone(),
            protocol: Some((listener_to.clone(), listener_from.clone())),
            attributes: Vec::new(),
            default: None,
            port: None,
            force: false,
        });
    }
    api.write_all(commands).await?;
    Ok(SwitchProtocolResponse {})
}
