//! Cost reports and prices. Reads service usage and passes it to the core crate, which computes the bill.

use std::collections::BTreeMap;

use roadstead_core::cost::{self, Amount, FargatePrices, Group, MeasuredUsage};
use roadstead_core::id::ServiceId;
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{Command, Rejection};
use roadstead_proto::console::{
    ContainerSize, DescribeCostRequest, DescribeCostResponse, GroupCost, PutPriceRequest,
    PutPriceResponse, SizeProposal, SpareHost, TaskSize,
};
use roadstead_store::metrics::{MetricStore, MetricsError, Tier};

use super::strain;
use crate::api::Api;
use crate::convert::{name, within};
use crate::error::ApiError;
use crate::metrics::INTERVAL;

const DAY: u64 = 86_400;
const MAX_HOSTS: usize = 100;

pub(super) async fn describe(
    api: &Api,
    request: DescribeCostRequest,
) -> Result<DescribeCostResponse, ApiError> {
    let since = request.since_seconds();
    if !(INTERVAL..=Tier::MINUTES.retention).contains(&since) {
        return Err(Rejection::invalid("The usage period must be 10 seconds to 14 days.").into());
    }
    let prices = FargatePrices {
        vcpu: request
            .fargate_vcpu_price
            .unwrap_or(FargatePrices::LIST.vcpu),
        gigabyte: request
            .fargate_gb_price
            .unwrap_or(FargatePrices::LIST.gigabyte),
    };
    if ![prices.vcpu, prices.gigabyte]
        .iter()
        .all(|price| (0.0..=1e9).contains(price))
    {
        return Err(Rejection::invalid("A Fargate price must be 0 to 1,000,000,000.").into());
    }
    let (state, cluster) = (api.read().await?, name::cluster(request.cluster.as_deref()));
    state.active_cluster(&cluster)?;
    let described = api.services.metrics.read(move |store| {
        let mut uses = BTreeMap::new();
        for service in state.services.keys().filter(|id| id.cluster == cluster) {
            uses.extend(used(store, service, since)?.map(|used| (service.clone(), used)));
        }
        let bill = cost::bill(&state, &cluster, &uses);
        let spare = cost::spare(&state, &cluster);
        let reserved: f64 = bill.groups.iter().map(|group| group.cost).sum();
        let groups = Vec::from_iter(bill.groups.into_iter().map(|each| group(each, prices)));
        Ok(DescribeCostResponse {
            total: Some(cents(bill.total)),
            unreserved: Some(cents(bill.total - reserved)),
            fargate_total: Some(cents(
                groups
                    .iter()
                    .fold(0.0, |sum, group| sum + group.fargate_cost()),
            )),
            groups,
            unpriced_hosts: bill
                .unpriced
                .iter()
                .map(|host| host.host_name.clone())
                .collect(),
            no_spare_reason: spare.as_ref().err().map(ToString::to_string),
            spare_host: spare.ok().map(|host| SpareHost {
                container_instance: Some(host.id.to_string()),
                host_name: Some(host.host_name.clone()),
                price: cost::price(host),
            }),
        })
    });
    described.await
}

/// Reads a service's usage. Peaks use the busiest task in each step: the maximum for memory, and the 95th percentile
/// for CPU, since a CPU shortage only slows a task. They require samples covering half the period, or one day.
fn used(
    store: &MetricStore,
    service: &ServiceId,
    since: u64,
) -> Result<Option<MeasuredUsage>, MetricsError> {
    let tier = if since > 3600 {
        Tier::MINUTES
    } else {
        Tier::SECONDS
    };
    let read = |name| strain::points(store, name, service, tier, since);
    let (throttled, _) = read("roadstead_service_cpu_throttled_percent")?;
    let throttled_steps = throttled
        .iter()
        .filter(|step| step.maximum >= strain::THROTTLED_PERCENT)
        .count();
    let (mut steps, cpu) = read("roadstead_service_cpu_units")?;
    let (_, memory) = read("roadstead_service_memory_bytes")?;
    steps.sort_by(|one, other| one.maximum.total_cmp(&other.maximum));
    let is_exhausted = steps.len() as u64 * tier.step >= DAY.min(since / 2);
    let amount = |cpu_units, bytes: f64| Amount {
        cpu_units,
        memory_mib: bytes / 1_048_576.0,
    };
    Ok(steps.get(steps.len() * 95 / 100).map(|busy| MeasuredUsage {
        // Like the peak, this ignores the busiest twentieth, which includes the tasks' starts.
        is_throttled: throttled_steps > throttled.len() / 20,
        mean: amount(cpu.mean(), memory.mean()),
        peak: is_exhausted.then(|| amount(busy.maximum, memory.maximum)),
    }))
}

fn group(group: Group<'_>, prices: FargatePrices) -> GroupCost {
    GroupCost {
        group: Some(group.name.to_owned()),
        service: group.service.map(|id| id.service.to_string()),
        tasks: u32::try_from(group.tasks).ok(),
        cost: Some(cents(group.cost)),
        fargate_cost: group.on_fargate.map(|size| cents(prices.monthly(size))),
        unused: group.unused.map(cents),
        reserved: Some(size(group.reserved)),
        used: group.used.map(size),
        proposal: group
            .proposal
            .map(|(sized, saving)| proposal(&sized, saving)),
    }
}

fn proposal(sized: &TaskDefinition, saving: f64) -> SizeProposal {
    let containers = sized
        .content
        .containers
        .iter()
        .map(|container| ContainerSize {
            name: Some(container.name.clone()),
            cpu: Some(container.cpu_units),
            memory: container.memory_mib,
            memory_reservation: container.memory_reservation_mib,
        });
    SizeProposal {
        task_definition: Some(sized.id.to_string()),
        size: Some(size((&sized.reservation()).into())),
        saving: Some(cents(saving)),
        cpu: sized.content.cpu_units,
        memory: sized.content.memory_mib,
        containers: containers.collect(),
    }
}

fn size(amount: Amount) -> TaskSize {
    TaskSize {
        cpu_units: Some(cents(amount.cpu_units)),
        memory_mib: Some(cents(amount.memory_mib)),
    }
}

/// Rounds to two decimals. Adding zero turns -0 into 0.
fn cents(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0 + 0.0
}

pub(super) async fn put_price(
    api: &Api,
    request: PutPriceRequest,
) -> Result<PutPriceResponse, ApiError> {
    let unfit = || {
        Rejection::invalid(
            "A price is a number from 0 to 1000000000 without a currency, such as 39.90.",
        )
    };
    let price = cost::parse_price(request.price()).ok_or_else(unfit)?;
    within(request.hosts.len(), MAX_HOSTS, "hosts")?;
    let (state, cluster) = (api.read().await?, name::cluster(request.cluster.as_deref()));
    state.active_cluster(&cluster)?;
    let mut hosts = cost::hosts(&state, &cluster);
    let is_named =
        |host: &ContainerInstance, name: &str| host.host_name == name || host.id.as_str() == name;
    let unknown = request
        .hosts
        .iter()
        .find(|name| !hosts.iter().any(|host| is_named(host, name)));
    if let Some(name) = unknown
        .map(String::as_str)
        .or(hosts.is_empty().then_some("yet"))
    {
        return Err(Rejection::invalid(format!(
            "Cluster {cluster} has no host {name:.255}; see `ctl instance list`."
        ))
        .into());
    }
    hosts.retain(|host| {
        request.hosts.is_empty() || request.hosts.iter().any(|name| is_named(host, name))
    });
    let commands = hosts
        .iter()
        .map(|host| Command::ChangeAttributes {
            container_instance: host.id.clone(),
            added: vec![(cost::PRICE.to_owned(), price.to_string())],
            removed: Vec::new(),
        })
        .collect();
    api.write_all(commands).await?;
    Ok(PutPriceResponse {
        host_names: hosts.iter().map(|host| host.host_name.clone()).collect(),
    })
}
