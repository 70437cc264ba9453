//! Admits an agent by its signed EC2 instance identity document.

use std::net::SocketAddr;
use std::time::Duration;

use roadstead_aws::api::AUTO_SCALING;
use roadstead_aws::{IdentityCertificates, InstanceIdentity, SignedIdentity};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::document::ec2_join::{Ec2Join, JOIN_WINDOW};
use roadstead_core::state::join::Role;
use roadstead_core::state::settings::aws::{AwsSettings, JoinGroup};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::join::{JoinEc2Request, JoinResponse};
use serde_json::json;
use tokio::time::timeout;
use tonic::Status;
use tracing::info;

use super::{certified, check_name, key_of};
use crate::access::audit;
use crate::api::Api;
use crate::clock;
use crate::error::ApiError;
use crate::pki::{Holder, cluster_label, renewal};
use crate::store::document;

const AWS_TIMEOUT: Duration = Duration::from_secs(8);
/// Each join deletes up to this many obsolete records.
const MAX_PRUNED: usize = 16;

pub(super) async fn join(
    api: &Api,
    from: Option<SocketAddr>,
    request: JoinEc2Request,
) -> Result<JoinResponse, Status> {
    let state = api.read().await?;
    let signed = SignedIdentity {
        document: request.document,
        signature: request.signature,
    };
    let identity = verify(&state.settings.aws, &signed).map_err(Status::permission_denied)?;
    let key = key_of(&request.certificate_signing_request)?;
    let mut holder = Holder::joining(&state, Role::Agent, &request.container_instance_id);
    check_name(&state, Role::Agent, &holder.id)?;

    let resource = format!("instance/{}", identity.instance_id);
    let entry = api.services.audit.begin(
        holder.name(),
        from,
        audit::Call::new("roadstead:Join", vec![resource]),
    );
    let admitted = async {
        let group = find_group(api, &state.settings.aws, &identity).await?;
        record(api, &state, &identity, &holder.id).await?;
        Ok::<_, Status>(group.cluster)
    };
    let admitted = admitted.await;
    entry.end(if admitted.is_ok() {
        audit::DONE
    } else {
        audit::DENIED
    });
    let cluster = admitted?.unwrap_or_else(|| crate::convert::name::cluster(None));
    holder.cluster = Some(cluster_label(&cluster));
    info!(
        name = holder.id,
        instance = identity.instance_id,
        "an EC2 instance joined"
    );
    Ok(certified(
        api,
        &key,
        &holder,
        renewal::lifetime(Role::Agent, api.services.config.certificate_lifetime),
    )?)
}

/// Checks everything that needs no call to AWS. Any AWS customer can get a document with a valid signature.
fn verify(settings: &AwsSettings, signed: &SignedIdentity) -> Result<InstanceIdentity, String> {
    let certificates = settings
        .identity_certificates
        .as_ref()
        .filter(|_| !settings.join_groups.is_empty());
    let certificates = certificates
        .ok_or("joining by instance identity is off; see ec2-join-groups in `ctl setting list`")?;
    let identity = IdentityCertificates::parse(certificates)
        .and_then(|certificates| certificates.verify(signed));
    let identity = identity.map_err(|error| {
        format!("{error}; ec2-certificates must contain the certificate of the instance's region")
    })?;
    if !settings
        .join_groups
        .iter()
        .any(|group| group.account == identity.account_id)
    {
        return Err(format!(
            "account {} is not in ec2-join-groups",
            identity.account_id
        ));
    }
    let started_at = identity.started_at().map_err(|error| error.to_string())?;
    if clock::system_time() > started_at + JOIN_WINDOW {
        return Err(format!(
            "instance {} started more than an hour ago; replace it, or join it with a token",
            identity.instance_id
        ));
    }
    Ok(identity)
}

/// Asks AWS for the instance's Auto Scaling group, which must be allowed to join.
async fn find_group(
    api: &Api,
    settings: &AwsSettings,
    identity: &InstanceIdentity,
) -> Result<JoinGroup, Status> {
    let id = &identity.instance_id;
    let client = api.services.config.aws_client.in_region(&identity.region);
    let input = json!({"InstanceIds.member.1": id});
    let response = timeout(
        AWS_TIMEOUT,
        client.call(AUTO_SCALING, "DescribeAutoScalingInstances", &input),
    )
    .await;
    let unavailable = |cause: String| {
        Status::unavailable(format!(
            "the server cannot look up the group of instance {id}: {cause}"
        ))
    };
    let response = response
        .map_err(|_| unavailable("timed out".to_owned()))?
        .map_err(|error| unavailable(error.to_string()))?;

    let mut instances = response["autoScalingInstances"]
        .as_array()
        .into_iter()
        .flatten();
    let Some(instance) = instances.find(|instance| instance["instanceId"] == *id) else {
        return Err(Status::permission_denied(format!(
            "instance {id} is not in an Auto Scaling group of the servers' account"
        )));
    };
    let [name, lifecycle] = ["autoScalingGroupName", "lifecycleState"]
        .map(|field| instance[field].as_str().unwrap_or_default());
    let mut groups = settings.join_groups.iter();
    let Some(group) =
        groups.find(|group| group.account == identity.account_id && group.name == name)
    else {
        return Err(Status::permission_denied(format!(
            "the group {name} of instance {id} is not in ec2-join-groups"
        )));
    };
    if lifecycle != "InService" && !lifecycle.starts_with("Pending") {
        return Err(Status::permission_denied(format!(
            "instance {id} is {lifecycle}, not Pending or InService"
        )));
    }
    Ok(group.clone())
}

/// Of two concurrent joins with one document, only one writes the record.
async fn record(
    api: &Api,
    state: &ClusterState,
    identity: &InstanceIdentity,
    agent: &str,
) -> Result<(), ApiError> {
    let (id, now) = (&identity.instance_id, clock::now());
    let obsolete = document::readable::<Ec2Join>(state)
        .into_iter()
        .filter(|join| join.is_obsolete(state, now));
    let removals = Vec::from_iter(
        obsolete
            .take(MAX_PRUNED)
            .map(|join| document::removal::<Ec2Join>(state, &join.instance_id)),
    );
    if !removals.is_empty() {
        api.write_each(removals).await?;
    }
    let join = Ec2Join {
        instance_id: id.clone(),
        container_instance: ContainerInstanceId::new(agent),
        joined_at: now,
    };
    let decide = |_: &ClusterState, first: Option<Ec2Join>| match first {
        Some(first) if !join.is_retry_of(&first) => Err(Rejection::client(format!(
            "instance {id} has already joined; replace it, or join it with a token"
        ))
        .into()),
        first => Ok(first.or_else(|| Some(join.clone()))),
    };
    document::change(api, id, decide).await.map(drop)
}
