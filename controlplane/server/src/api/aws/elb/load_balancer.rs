//! Operations on load balancers.

mod attribute;
mod network;

use roadstead_core::id::LoadBalancerName;
use roadstead_core::network::names;
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_core::state::tagged::Tagged;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::elb::{
    AvailabilityZone, CreateLoadBalancerRequest, CreateLoadBalancerResponse,
    DeleteLoadBalancerRequest, DeleteLoadBalancerResponse, DescribeLoadBalancersRequest,
    DescribeLoadBalancersResponse, LoadBalancer,
};

use crate::api::aws::ec2;
use crate::api::aws::elb::tags;
use crate::api::{Api, operations, unless_gone};
use crate::clock;
use crate::convert::listener::load_balancer_to_proto;
use crate::convert::name;
use crate::convert::within;
use crate::error::Refusal;

operations! {
    [aws(ElasticLoadBalancing), grpc(elb::elb_rpc)] {
        SetSecurityGroups: network::set_security_groups, write(Global(Operator)).on(&[on::elb::load_balancer]);
    }
    [aws(ElasticLoadBalancing)] {
        ModifyLoadBalancerAttributes: attribute::modify, write(Global(Operator)).on(&[on::elb::load_balancer]);
        DescribeLoadBalancerAttributes: attribute::describe, read(InAnyCluster(Viewer)).on(&[on::elb::load_balancer]);
        SetSubnets: network::set_subnets, write(Global(Operator)).on(&[on::elb::load_balancer]);
        SetIpAddressType: network::set_ip_address_type, write(Global(Operator)).on(&[on::elb::load_balancer]);
        DescribeTags: super::tag::describe, read(InAnyCluster(Viewer)).on(&[on::elb::any]);
        AddTags: super::tag::add, write(Global(Operator)).on(&[on::elb::any]);
        RemoveTags: super::tag::remove, write(Global(Operator)).on(&[on::elb::any]);
    }
}

pub(super) async fn create(
    api: &Api,
    request: CreateLoadBalancerRequest,
) -> Result<CreateLoadBalancerResponse, Refusal> {
    match request.r#type.as_deref() {
        None | Some("application") => {}
        Some(other) => {
            return Err(Rejection::validation(format!(
                "type '{other}' is not supported; use application"
            ))
            .into());
        }
    }
    let settings = LoadBalancerSettings {
        internal: match request.scheme.as_deref() {
            None | Some("internet-facing") => false,
            Some("internal") => true,
            Some(other) => {
                return Err(Rejection::validation(format!(
                    "scheme '{other}' is unknown; use internet-facing or internal"
                ))
                .into());
            }
        },
        subnets: request.subnets,
        enforces_security_groups: !request.security_groups.is_empty(),
        security_groups: request.security_groups,
        ip_address_type: network::ip_address_type(request.ip_address_type)?,
        attributes: std::collections::BTreeMap::new(),
    };
    network::check(&*api.read().await?, &settings)?;
    let name = LoadBalancerName::new(request.name.unwrap_or_default());
    let mut commands = vec![Command::CreateLoadBalancer {
        name: name.clone(),
        at: clock::now(),
    }];
    if settings != LoadBalancerSettings::default() {
        commands.push(Command::ModifyLoadBalancer {
            name: name.clone(),
            settings,
            before: LoadBalancerSettings::default(),
        });
    }
    commands.extend(tags(Tagged::LoadBalancer(name.clone()), request.tags));
    let state = api.write_whole(commands).await?;
    Ok(CreateLoadBalancerResponse {
        load_balancers: described(&state, &[name])?,
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLoadBalancersRequest,
) -> Result<DescribeLoadBalancersResponse, Refusal> {
    within(
        request.load_balancer_arns.len() + request.names.len(),
        100,
        "names",
    )?;
    let state = api.read().await?;
    let mut names: Vec<LoadBalancerName> = Vec::new();
    for reference in request.load_balancer_arns.iter().chain(&request.names) {
        names.push(name::load_balancer(Some(reference))?);
    }
    if names.is_empty() {
        names = state.load_balancers.keys().cloned().collect();
    }
    Ok(DescribeLoadBalancersResponse {
        load_balancers: described(&state, &names)?,
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteLoadBalancerRequest,
) -> Result<DeleteLoadBalancerResponse, Refusal> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let force = api.context.dialect.forces_deletes();
    let deleted = api.write(Command::DeleteLoadBalancer { name, force }).await;
    unless_gone(api, deleted, Exception::LoadBalancerNotFound)?;
    Ok(DeleteLoadBalancerResponse {})
}

/// Changes what a load balancer says of itself.
async fn change(
    api: &Api,
    name: &LoadBalancerName,
    change: impl Fn(&ClusterState, &mut LoadBalancerSettings) -> Result<(), Rejection> + Sync,
) -> Result<LoadBalancerSettings, Refusal> {
    let state = api.change(|state| {
        let before = state.load_balancer(name)?.settings.clone();
        let mut settings = before.clone();
        change(state, &mut settings)?;
        Ok(Command::ModifyLoadBalancer {
            name: name.clone(),
            settings,
            before,
        })
    });
    Ok(state.await?.load_balancer(name)?.settings.clone())
}

fn described(
    state: &ClusterState,
    names: &[LoadBalancerName],
) -> Result<Vec<LoadBalancer>, Rejection> {
    let arns = state.arns();
    let find = |name: &LoadBalancerName| {
        let found = state.load_balancers.get(name).map(|one| LoadBalancer {
            vpc_id: Some(ec2::network(state)),
            availability_zones: zones(state, &one.settings.subnets),
            dns_name: if one.settings.internal {
                Some(names::of_load_balancer(name))
            } else {
                state.load_balancer_addresses().next().map(str::to_owned)
            },
            ..load_balancer_to_proto(&arns, one)
        });
        found.ok_or_else(|| {
            Rejection::new(
                Exception::LoadBalancerNotFound,
                format!("Load balancer '{name}' not found"),
            )
        })
    };
    names.iter().map(find).collect()
}

fn zones(state: &ClusterState, subnets: &[String]) -> Vec<AvailabilityZone> {
    if subnets.is_empty() {
        return Vec::new();
    }
    let known = ec2::zones(state);
    let zone = |subnet: &String| AvailabilityZone {
        zone_name: known
            .iter()
            .find(|zone| zone.subnet == *subnet)
            .map(|zone| zone.name.clone()),
        subnet_id: Some(subnet.clone()),
    };
    subnets.iter().map(zone).collect()
}
