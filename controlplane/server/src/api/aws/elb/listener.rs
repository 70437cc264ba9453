//! Operations on listeners.

use roadstead_core::id::ListenerRef;
use roadstead_core::state::load_balancer::{ListenerAttribute, ListenerAttributes, TlsPolicy};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::weights::Weights;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::elb::{
    AddListenerCertificatesRequest, AddListenerCertificatesResponse, Certificate,
    CreateListenerRequest, CreateListenerResponse, DeleteListenerRequest, DeleteListenerResponse,
    DescribeListenerAttributesRequest, DescribeListenerAttributesResponse,
    DescribeListenerCertificatesRequest, DescribeListenerCertificatesResponse,
    DescribeListenersRequest, DescribeListenersResponse, Listener, ModifyListenerAttributesRequest,
    ModifyListenerAttributesResponse, ModifyListenerRequest, ModifyListenerResponse,
    RemoveListenerCertificatesRequest, RemoveListenerCertificatesResponse,
};

use super::{action, report};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::convert::{listener as convert, listener_attribute, name, protocol, within};
use crate::error::ApiError;
use crate::id;

pub(super) async fn create(
    api: &Api,
    request: CreateListenerRequest,
) -> Result<CreateListenerResponse, ApiError> {
    let wanted = protocol::ProtocolSettings {
        protocol: request.protocol.as_deref(),
        certificates: &request.certificates,
        mutual_authentication: request.mutual_authentication.as_ref(),
    };
    let protocol = wanted.create()?;
    if let Some(name) = &request.ssl_policy {
        TlsPolicy::from_request(name, &protocol)?;
    }
    let load_balancer = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let port = port(request.port.unwrap_or_default())?;
    let default = action::read(api, &load_balancer, &request.default_actions, None).await?;
    let mut attributes = listener_attribute::from_proto(&request.attributes)?;
    attributes.extend(request.ssl_policy.map(ListenerAttribute::SslPolicy));
    attributes.extend(written_arn(api, &request.certificates, false));
    ListenerAttributes::default().changed(attributes.clone())?;
    if request.share_port == Some(true) || shares_ports(api) {
        attributes.push(ListenerAttribute::SharesPort);
    }
    let id = ListenerRef {
        load_balancer,
        listener: id::listener(),
    };
    let before = report::newest(&api.node, &api.services.leader_terms).await;
    let mut commands = vec![Command::CreateListener {
        id: id.clone(),
        port,
        protocol,
        attributes,
        default,
    }];
    commands.extend(Tags::new(&request.tags).into_command(TaggedResource::Listener(id.clone())));
    let state = api.write_all(commands).await?;
    let leader = (&*api.node, &api.services.leader_terms);
    if !api.is_staged()
        && let Some(why) = report::refusal(leader, port, state.routing_version, &before).await
    {
        let force = false;
        api.write(Command::DeleteListener { id, force }).await?;
        return Err(cannot_open(port, &why).into());
    }
    let listener = convert::to_proto(&state.arns(), state.listener(&id)?.as_ref());
    Ok(CreateListenerResponse {
        listeners: for_client(api, vec![listener]),
    })
}

/// In AWS every load balancer has its own ports. `ctl` keeps rejecting a taken port, as Docker does, unless it is asked to share.
fn shares_ports(api: &Api) -> bool {
    api.context.dialect.is_aws()
}

/// Returns a certificate's ARN in Terraform's region, if Terraform has written another. The dry run of a plan rarely knows that region.
fn differing_arn(api: &Api, given: &Certificate) -> Option<String> {
    let id = name::certificate(given.certificate_arn.as_deref()).ok()?;
    let arn = api.newest().arns().certificate(&id);
    let is_apply = api.context.is_terraform && !api.is_dry_run();
    (is_apply && arn != given.certificate_arn()).then_some(arn)
}

/// Stores the default certificate's ARN as it is written, if Terraform would otherwise read another one and plan to change it forever.
fn written_arn(api: &Api, given: &[Certificate], is_stored: bool) -> Option<ListenerAttribute> {
    let default = given.first()?;
    (is_stored || differing_arn(api, default).is_some())
        .then(|| ListenerAttribute::CertificateArn(default.certificate_arn().to_owned()))
}

fn port(given: i32) -> Result<u16, Rejection> {
    let port = u16::try_from(given).ok().filter(|port| *port > 0);
    port.ok_or_else(|| Rejection::validation("port must be 1 to 65535"))
}

fn cannot_open(port: u16, why: &str) -> Rejection {
    let message = format!(
        "A load balancer cannot open port {port}: {why}. Stop the process that uses the port on its host, or choose another port."
    );
    Rejection::new(Exception::ResourceInUse, message)
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeListenersRequest,
) -> Result<DescribeListenersResponse, ApiError> {
    within(request.listener_arns.len(), 100, "listenerArns")?;
    let state = api.read().await?;
    let arns = state.arns();
    let weights = described_weights(api, &state);

    let mut listed = Vec::new();
    for arn in &request.listener_arns {
        listed.push(&**state.listener(&name::listener(Some(arn))?)?);
    }
    if listed.is_empty() {
        listed = match request.load_balancer_arn.as_deref() {
            Some(arn) => {
                let balancer = state.load_balancer(&name::load_balancer(Some(arn))?)?;
                state.listeners_of(&balancer.name).collect()
            }
            None => state.listeners.values().map(AsRef::as_ref).collect(),
        };
    }

    let listed = listed.into_iter().map(|listener| {
        let mut description = convert::to_proto(&arns, &weights.described(listener));
        if api.context.is_terraform
            && let Some(arn) = &listener.attributes.certificate_arn
            && let Some(default) = description.certificates.first_mut()
        {
            default.certificate_arn = Some(arn.clone());
        }
        description
    });
    Ok(DescribeListenersResponse {
        listeners: for_client(api, listed.collect()),
    })
}

/// Terraform gets the weights that it wrote. Otherwise it would plan to reset them after every second deployment.
pub(super) fn described_weights<'a>(api: &Api, state: &'a ClusterState) -> Weights<'a> {
    if api.context.is_terraform {
        return Weights::default();
    }
    Weights::from_state(state)
}

/// Updates only the fields set in the request.
pub(super) async fn modify(
    api: &Api,
    request: ModifyListenerRequest,
) -> Result<ModifyListenerResponse, ApiError> {
    let listener = changed(api, request).await?;
    Ok(ModifyListenerResponse {
        listeners: for_client(api, vec![listener]),
    })
}

/// Removes non-AWS fields for AWS clients, which read attributes with a separate operation.
fn for_client(api: &Api, mut listeners: Vec<Listener>) -> Vec<Listener> {
    if api.context.dialect.is_aws() {
        for listener in &mut listeners {
            listener.attributes.clear();
            listener.port_rank = None;
        }
    }
    listeners
}

async fn changed(api: &Api, request: ModifyListenerRequest) -> Result<Listener, ApiError> {
    let id = name::listener(request.listener_arn.as_deref())?;
    let default = match request.default_actions.as_slice() {
        [] => None,
        actions => {
            let state = api.read().await?;
            let current = state.listeners.get(&id).map(|listener| &listener.default);
            Some(action::read(api, &id.load_balancer, actions, current).await?)
        }
    };
    let wanted = protocol::ProtocolSettings {
        protocol: request.protocol.as_deref(),
        certificates: &request.certificates,
        mutual_authentication: request.mutual_authentication.as_ref(),
    };
    if let Some(name) = &request.ssl_policy {
        let state = api.read().await?;
        let listener = state.listener(&id)?;
        // Clients repeat the stored name with every change, and an earlier version may have stored any name.
        if listener.attributes.ssl_policy.as_ref() != Some(name) {
            let protocol = wanted.modify(&listener.protocol)?;
            TlsPolicy::from_request(name, protocol.as_ref().unwrap_or(&listener.protocol))?;
        }
    }
    let mut attributes = listener_attribute::from_proto(&request.attributes)?;
    attributes.extend(request.ssl_policy.map(ListenerAttribute::SslPolicy));
    let port = request.port.map(port).transpose()?;
    attributes
        .extend((port.is_some() && shares_ports(api)).then_some(ListenerAttribute::SharesPort));
    let decide = |state: &ClusterState| {
        let listener = state.listener(&id)?;
        let mut attributes = attributes.clone();
        let is_stored = listener.attributes.certificate_arn.is_some();
        attributes.extend(written_arn(api, wanted.certificates, is_stored));
        // Validate before proposing: a rejected command would still take up space in the raft log.
        listener.attributes.clone().changed(attributes.clone())?;
        let known = &listener.protocol;
        let protocol = wanted.modify(known)?;
        Ok(Command::ModifyListener {
            id: id.clone(),
            protocol: protocol.map(|protocol| (protocol, known.clone())),
            attributes,
            default: default.clone(),
            port,
            force: api.context.dialect.forces_deletes(),
        })
    };
    let earlier = api.read().await?.listener(&id)?.port;
    let moves = port.filter(|port| *port != earlier && !api.is_dry_run());
    let before = match moves {
        Some(_) => report::newest(&api.node, &api.services.leader_terms).await,
        None => Vec::new(),
    };
    let state = api.change(decide).await?;
    if let Some(port) = moves {
        let leader = (&*api.node, &api.services.leader_terms);
        if let Some(why) = report::refusal(leader, port, state.routing_version, &before).await {
            let back = Command::ModifyListener {
                id,
                protocol: None,
                attributes: Vec::new(),
                default: None,
                port: Some(earlier),
                force: false,
            };
            api.write(back).await?;
            return Err(cannot_open(port, &why).into());
        }
    }
    Ok(convert::to_proto(&state.arns(), state.listener(&id)?))
}

pub(super) async fn modify_attributes(
    api: &Api,
    request: ModifyListenerAttributesRequest,
) -> Result<ModifyListenerAttributesResponse, ApiError> {
    let id = name::listener(request.listener_arn.as_deref())?;
    let change = ModifyListenerRequest {
        listener_arn: request.listener_arn,
        attributes: request.attributes,
        ..ModifyListenerRequest::default()
    };
    changed(api, change).await?;
    Ok(ModifyListenerAttributesResponse {
        attributes: listener_attribute::with_defaults(api.newest().listener(&id)?),
    })
}

pub(super) async fn describe_attributes(
    api: &Api,
    request: DescribeListenerAttributesRequest,
) -> Result<DescribeListenerAttributesResponse, ApiError> {
    let id = name::listener(request.listener_arn.as_deref())?;
    let state = api.read().await?;
    Ok(DescribeListenerAttributesResponse {
        attributes: listener_attribute::with_defaults(state.listener(&id)?),
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteListenerRequest,
) -> Result<DeleteListenerResponse, ApiError> {
    let id = name::listener(request.listener_arn.as_deref())?;
    let force = api.context.dialect.forces_deletes();
    api.write(Command::DeleteListener { id, force }).await?;
    Ok(DeleteListenerResponse {})
}

pub(super) async fn add_certificates(
    api: &Api,
    request: AddListenerCertificatesRequest,
) -> Result<AddListenerCertificatesResponse, ApiError> {
    within(request.certificates.len(), 25, "certificates")?;
    let id = name::listener(request.listener_arn.as_deref())?;
    let certificates = protocol::certificates(&request.certificates)?;
    // Terraform looks for the ARN that it wrote, and would fail without saying why.
    let mut given = request.certificates.iter();
    if let Some(arn) = given.find_map(|certificate| differing_arn(api, certificate)) {
        let message = format!("Use the certificate's ARN in this listener's region: {arn}");
        return Err(Rejection::validation(message).into());
    }
    let command = Command::AddListenerCertificates {
        id,
        certificates: certificates.clone(),
    };
    let arns = api.write(command).await?.arns();
    let added = certificates.iter().map(|id| Certificate {
        certificate_arn: Some(arns.certificate(id)),
        is_default: Some(false),
    });
    Ok(AddListenerCertificatesResponse {
        certificates: added.collect(),
    })
}

pub(super) async fn remove_certificates(
    api: &Api,
    request: RemoveListenerCertificatesRequest,
) -> Result<RemoveListenerCertificatesResponse, ApiError> {
    within(request.certificates.len(), 25, "certificates")?;
    let id = name::listener(request.listener_arn.as_deref())?;
    let certificates = protocol::certificates(&request.certificates)?;
    api.write(Command::RemoveListenerCertificates { id, certificates })
        .await?;
    Ok(RemoveListenerCertificatesResponse {})
}

pub(super) async fn describe_certificates(
    api: &Api,
    request: DescribeListenerCertificatesRequest,
) -> Result<DescribeListenerCertificatesResponse, ApiError> {
    let id = name::listener(request.listener_arn.as_deref())?;
    let state = api.read().await?;
    let certificates = state.listener(&id)?.protocol.certificates();
    Ok(DescribeListenerCertificatesResponse {
        certificates: protocol::certificates_to_proto(&state.arns(), certificates),
    })
}
