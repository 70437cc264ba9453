//! Operations on load balancers.

mod attribute;
mod network;

use std::collections::BTreeSet;
use std::net::IpAddr;

use roadstead_core::id::LoadBalancerName;
use roadstead_core::network::vpc::{Subnets, check_one_vpc};
use roadstead_core::state::document::vpc::Subnet;
use roadstead_core::state::document::zone::load_balancer_zone_id;
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::elb::{
    AvailabilityZone, CreateLoadBalancerRequest, CreateLoadBalancerResponse,
    DeleteLoadBalancerRequest, DeleteLoadBalancerResponse, DescribeLoadBalancersRequest,
    DescribeLoadBalancersResponse, LoadBalancer, SetLoadBalancerAddressesRequest,
};

use crate::api::aws::ec2;
use crate::api::{Api, operations, unless_gone};
use crate::blocking::blocking;
use crate::clock;
use crate::convert::listener::load_balancer_to_proto;
use crate::convert::tag::Tags;
use crate::convert::{name, within};
use crate::error::ApiError;

operations! {
    [aws(ElasticLoadBalancing), grpc(elb::elb_rpc)] {
        SetSecurityGroups: network::set_security_groups, write(Global(Operator)).on(&[on::elb::load_balancer]);
    }
    [grpc(elb::load_balancer_addresses_rpc)] {
        SetLoadBalancerAddresses: set_addresses, write(Global(Admin));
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
) -> Result<CreateLoadBalancerResponse, ApiError> {
    let is_network = match request.r#type.as_deref() {
        None | Some("application") => false,
        Some("network") => true,
        Some(other) => {
            return Err(Rejection::validation(format!(
                "type '{other}' is not supported; use application or network"
            ))
            .unsupported()
            .into());
        }
    };
    let settings = LoadBalancerSettings {
        is_network,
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
        domain: api.services.config.load_balancer_domain.clone(),
        ..LoadBalancerSettings::default()
    };
    let state = api.read().await?;
    network::check(&state, &settings)?;
    check_one_vpc(&state, &settings.subnets, &settings.security_groups)?;
    let name = LoadBalancerName::new(request.name.unwrap_or_default());
    // As in AWS, repeating a request returns the load balancer that it created.
    let existing = state
        .load_balancers
        .get(&name)
        .filter(|_| api.context.dialect.is_aws());
    if existing.is_some_and(|existing| is_same_request(&existing.settings, &settings)) {
        return Ok(CreateLoadBalancerResponse {
            load_balancers: described(&state, &[name])?,
        });
    }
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
    commands
        .extend(Tags::new(&request.tags).into_command(TaggedResource::LoadBalancer(name.clone())));
    let state = api.write_all(commands).await?;
    Ok(CreateLoadBalancerResponse {
        load_balancers: described(&state, &[name])?,
    })
}

fn is_same_request(existing: &LoadBalancerSettings, wanted: &LoadBalancerSettings) -> bool {
    let same =
        |one: &[String], other: &[String]| BTreeSet::from_iter(one) == BTreeSet::from_iter(other);
    existing.internal == wanted.internal
        && existing.is_network == wanted.is_network
        && existing.address_type() == wanted.address_type()
        && same(&existing.subnets, &wanted.subnets)
        && same(&existing.security_groups, &wanted.security_groups)
}

async fn set_addresses(
    api: &Api,
    request: SetLoadBalancerAddressesRequest,
) -> Result<DescribeLoadBalancersResponse, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    within(request.addresses.len(), 100, "addresses")?;
    let parse = |text: &String| {
        let address = text.parse().map(|address: IpAddr| address.to_canonical());
        address.map_err(|_| Rejection::validation(format!("'{text:.100}' is not an IP address")))
    };
    let addresses: BTreeSet<_> = request
        .addresses
        .iter()
        .map(parse)
        .collect::<Result<_, _>>()?;
    change(api, &name, |_, settings| {
        settings.addresses.clone_from(&addresses);
        Ok(())
    })
    .await?;
    Ok(DescribeLoadBalancersResponse {
        load_balancers: described(&api.newest(), &[name])?,
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLoadBalancersRequest,
) -> Result<DescribeLoadBalancersResponse, ApiError> {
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
        load_balancers: blocking(move || described(&state, &names)).await?,
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteLoadBalancerRequest,
) -> Result<DeleteLoadBalancerResponse, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let force = api.context.dialect.forces_deletes();
    let deleted = api.write(Command::DeleteLoadBalancer { name, force }).await;
    unless_gone(api, deleted, Exception::LoadBalancerNotFound)?;
    Ok(DeleteLoadBalancerResponse {})
}

/// Updates a load balancer's settings.
pub(in crate::api) async fn change(
    api: &Api,
    name: &LoadBalancerName,
    change: impl Fn(&ClusterState, &mut LoadBalancerSettings) -> Result<(), Rejection> + Sync,
) -> Result<LoadBalancerSettings, ApiError> {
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
    let (arns, subnets) = (state.arns(), Subnets::from_state(state));
    let find = |name: &LoadBalancerName| {
        let balancer = state.load_balancer(name)?;
        Ok(LoadBalancer {
            vpc_id: Some(subnets.vpc(&balancer.settings.subnets).to_owned()),
            availability_zones: zones(state, &balancer.settings.subnets),
            dns_name: state.dns_name(balancer),
            canonical_hosted_zone_id: Some(load_balancer_zone_id(name)),
            ..load_balancer_to_proto(&arns, balancer)
        })
    };
    names.iter().map(find).collect()
}

fn zones(state: &ClusterState, subnets: &[String]) -> Vec<AvailabilityZone> {
    let zone = |subnet: &String| AvailabilityZone {
        zone_name: ec2::resource::find::<Subnet>(state, subnet)
            .ok()
            .map(|subnet| ec2::zone::of_subnet(state, &subnet)),
        subnet_id: Some(subnet.clone()),
    };
    subnets.iter().map(zone).collect()
}
