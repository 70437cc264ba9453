//! Targets that are registered by IP address, such as a server outside the cluster.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use roadstead_core::{Command, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::target_group::find;
use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;
use crate::webhook;

type Addresses = BTreeSet<SocketAddr>;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TargetsRequest {
    target_group_arn: Option<String>,
    targets: Vec<roadstead_proto::elb::TargetDescription>,
}

pub(super) async fn register(api: &Api, request: TargetsRequest) -> Result<Value, ApiError> {
    change(api, &request, |registered, named| registered | named).await
}

pub(super) async fn deregister(api: &Api, request: TargetsRequest) -> Result<Value, ApiError> {
    change(api, &request, |registered, named| registered - named).await
}

async fn change(
    api: &Api,
    request: &TargetsRequest,
    combine: fn(&Addresses, &Addresses) -> Addresses,
) -> Result<Value, ApiError> {
    let name = name::target_group(request.target_group_arn.as_deref())?;
    api.change(|state| {
        let before = &find(state, &name)?.spec;
        let named = request.targets.iter().map(|target| {
            address(
                target.id(),
                target.port.or(before.declared.port.map(i32::from)),
            )
        });
        let named = named
            .collect::<Result<_, _>>()
            .map_err(Rejection::validation)?;
        let mut spec = before.clone();
        spec.elsewhere.registered = combine(&before.elsewhere.registered, &named);
        Ok(Command::ModifyTargetGroup {
            name: name.clone(),
            spec,
            before: Some(Box::new(before.clone())),
        })
    })
    .await?;
    Ok(json!({}))
}

fn address(id: &str, port: Option<i32>) -> Result<SocketAddr, String> {
    let ip = id.parse::<IpAddr>().map_err(|_| format!("target '{id:.100}' is not an IP address; the tasks of a service are registered automatically"))?.to_canonical();
    webhook::check_address(ip)?;
    // A loopback target would publish services that the load balancer's host keeps private.
    if ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() {
        return Err(format!(
            "target {ip} is a loopback, unspecified or multicast address"
        ));
    }
    let port = port
        .and_then(|port| u16::try_from(port).ok())
        .filter(|port| *port != 0);
    Ok(SocketAddr::new(
        ip,
        port.ok_or_else(|| format!("target {ip} needs a port from 1 to 65535"))?,
    ))
}
