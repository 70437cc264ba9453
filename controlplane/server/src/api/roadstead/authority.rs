//! Certificate authority operations for `ctl`: describe, rotate, revoke a host, and readmit hosts with expired
//! certificates. Also starts rotations of the sealing key.

use std::time::Duration;

use roadstead_client::join::encode_digest;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::join::Role;
use roadstead_core::state::trust::TrustChange;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;

use crate::api::{Api, operations};
use crate::clock;
use crate::convert::seconds;
use crate::error::ApiError;
use crate::pki::{self, CertificateDetails};

operations! {
    [grpc(console::authority_rpc)] {
        DescribeAuthority: describe, read(Global(Viewer));
        RotateAuthority: rotate, write(Global(Admin));
        RetireAuthority: retire, write(Global(Admin));
        Readmit: readmit, write(Global(Admin));
        Revoke: revoke, write(Global(Admin));
        RotateSealingKey: rotate_sealing_key, write(Global(Admin)).direct(OtherEffects);
    }
}

const MAX_READMISSION_DURATION: Duration = Duration::from_hours(7 * 24);

pub(in crate::api) fn command(change: TrustChange) -> Command {
    Command::ChangeTrust {
        change,
        at: clock::now(),
    }
}

async fn describe(
    api: &Api,
    _: wire::DescribeAuthorityRequest,
) -> Result<wire::AuthorityDescription, ApiError> {
    description(&*api.read().await?)
}

async fn rotate(
    api: &Api,
    _: wire::RotateAuthorityRequest,
) -> Result<wire::AuthorityDescription, ApiError> {
    let state = api.read().await?;
    if state.trust.predecessor().is_some() {
        let text = "Two authorities are trusted already. Retire the older one first: `ctl authority retire`.";
        return Err(Rejection::client(text).into());
    }
    let change = pki::rotation(&state, api.services.config.authority_lifetime)?;
    description(&*api.write(command(change)).await?)
}

async fn rotate_sealing_key(
    api: &Api,
    _: wire::RotateSealingKeyRequest,
) -> Result<wire::AuthorityDescription, ApiError> {
    Box::pin(api.services.sealing.start_rotation()).await??;
    description(&api.newest())
}

async fn retire(
    api: &Api,
    _: wire::RetireAuthorityRequest,
) -> Result<wire::AuthorityDescription, ApiError> {
    let number = api.read().await?.trust.number();
    description(&*api.write(command(TrustChange::Retire { number })).await?)
}

async fn readmit(
    api: &Api,
    request: wire::ReadmitRequest,
) -> Result<wire::AuthorityDescription, ApiError> {
    let time = Duration::from_secs(request.seconds());
    if time > MAX_READMISSION_DURATION {
        return Err(
            Rejection::invalid("Expired certificates are readmitted for 7 days at most.").into(),
        );
    }
    let until = clock::now().after(time);
    description(&*api.write(command(TrustChange::Readmit { until })).await?)
}

async fn revoke(api: &Api, request: wire::RevokeRequest) -> Result<wire::RevokedHolder, ApiError> {
    let (state, id, at) = (api.read().await?, request.id(), clock::now());
    let role = Role::named(request.role()).filter(|role| *role != Role::Operator);
    let role = role.ok_or_else(|| {
        Rejection::invalid(
            "The role must be server, agent or load-balancer; `ctl operator delete` is for people.",
        )
    })?;
    // A host that is no longer in the state may still hold a certificate, so accept any well-formed ID.
    let is_id = match role {
        Role::Server => id
            .parse::<u64>()
            .is_ok_and(|number| number.to_string() == id),
        _ => {
            pki::is_label(id)
                && (id.len() == 32 || state.load_balancer_nodes.contains_key(&NodeId::new(id)))
        }
    };
    if !is_id {
        let text = format!(
            "`{id:.64}` is not the whole id of a {}; `ctl doctor -o json` lists them.",
            role.name()
        );
        return Err(Rejection::invalid(text).into());
    }
    if role == Role::Server
        && api
            .node
            .members()
            .iter()
            .any(|member| member.id.to_string() == id)
    {
        return Err(Rejection::client(format!(
            "Server {id} is a member; `ctl server delete {id}` revokes it too."
        ))
        .into());
    }
    let holder = role.holder(id);
    let mut commands = vec![command(TrustChange::Revoke {
        holder: holder.clone(),
    })];
    let instance = state.container_instances.get(&ContainerInstanceId::new(id));
    // Deregister the instance, so that its tasks are replaced and it leaves the task network.
    if let Some(instance) = instance
        .filter(|instance| role == Role::Agent && instance.status != InstanceStatus::Inactive)
    {
        let id = instance.id.clone();
        commands.push(Command::DeregisterContainerInstance {
            id,
            force: true,
            at,
        });
    }
    api.write_all(commands).await?;
    Ok(wire::RevokedHolder {
        holder: Some(holder),
        revoked_at: Some(seconds(at)),
    })
}

fn description(state: &ClusterState) -> Result<wire::AuthorityDescription, ApiError> {
    let (current, trust) = (pki::authority(state)?, &state.trust);
    let ends = |certificate: &str| {
        CertificateDetails::from_pem(certificate).map(|details| seconds(details.ends))
    };
    let revoked = trust
        .revocations
        .iter()
        .map(|(holder, revocation)| wire::RevokedHolder {
            holder: Some(holder.clone()),
            revoked_at: Some(seconds(revocation.at)),
        });
    Ok(wire::AuthorityDescription {
        number: Some(trust.number()),
        digest: Some(encode_digest(pki::digest(current)?)),
        expires_at: Some(ends(&current.certificate)?),
        predecessor_expires_at: trust
            .predecessor()
            .map(|predecessor| ends(&predecessor.authority.certificate))
            .transpose()?,
        readmits_until: trust
            .readmits_until
            .filter(|until| *until > clock::now())
            .map(seconds),
        revoked: revoked.collect(),
        certificates: state.trusted_authorities(),
        sealing_key_rotation: state.key_rotation.as_ref().map(|rotation| {
            wire::SealingKeyRotation {
                fingerprint: state.sealing_key.clone(),
                started_at: Some(seconds(rotation.started_at)),
                finished_at: rotation.finished_at.map(seconds),
                reencrypted_values: Some(rotation.resealed),
                remaining_values: Some(rotation.remaining),
            }
        }),
    })
}
