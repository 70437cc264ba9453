//! Handlers of AWS's operations: one module for each service, and one file for each resource.

pub(super) mod acm;
pub(super) mod application_autoscaling;
pub(super) mod autoscaling;
pub(super) mod cloud_map;
pub(crate) mod cloudformation;
pub(super) mod cloudwatch;
pub(super) mod code_deploy;
pub(super) mod daemon;
pub(super) mod dashboard;
pub(super) mod ec2;
pub(crate) mod ecr;
pub(crate) mod ecs;
mod efs;
pub(super) mod elb;
mod events;
mod express;
pub(super) mod iam;
mod kms;
pub(super) mod logs;
pub(super) mod metric_data;
pub(super) mod route53;
mod scheduler;
mod sealed_token;
pub(super) mod secretsmanager;
mod sns;
pub(super) mod ssm;
pub(crate) mod staging;
pub(crate) mod sts;
pub(super) mod tags;
pub(super) mod waf;

use std::collections::BTreeMap;

use roadstead_core::Rejection;

use crate::api::page::{PaginationParams, page};
use crate::api::table::Sections;

/// The response of an operation that returns no fields.
#[derive(Debug, serde::Serialize)]
pub(in crate::api) struct Nothing {}

/// In the order of the compatibility page.
pub(super) static OPERATIONS: &[Sections] = &[
    ecs::OPERATIONS,
    ecs::tag::OPERATIONS,
    ecs::capacity_provider::OPERATIONS,
    ecs::service_deployment::OPERATIONS,
    ecs::task_protection::OPERATIONS,
    ecs::execute_command::OPERATIONS,
    ecs::account_setting::OPERATIONS,
    ecs::attribute::OPERATIONS,
    ecs::run_task::chosen::OPERATIONS,
    ecs::task_definition::deletion::OPERATIONS,
    express::OPERATIONS,
    daemon::OPERATIONS,
    daemon::definition::OPERATIONS,
    daemon::deployment::OPERATIONS,
    iam::OPERATIONS,
    iam::role::OPERATIONS,
    iam::user::OPERATIONS,
    iam::user::credential::OPERATIONS,
    iam::managed_policy::OPERATIONS,
    iam::identity_provider::OPERATIONS,
    iam::instance_profile::OPERATIONS,
    sts::OPERATIONS,
    logs::OPERATIONS,
    secretsmanager::OPERATIONS,
    secretsmanager::settings::OPERATIONS,
    secretsmanager::policy::OPERATIONS,
    secretsmanager::secret::several::OPERATIONS,
    ssm::OPERATIONS,
    ssm::parameter::tag::OPERATIONS,
    acm::OPERATIONS,
    acm::certificate::tag::OPERATIONS,
    elb::OPERATIONS,
    elb::load_balancer::OPERATIONS,
    ec2::OPERATIONS,
    ecr::OPERATIONS,
    application_autoscaling::OPERATIONS,
    cloudwatch::OPERATIONS,
    metric_data::OPERATIONS,
    dashboard::OPERATIONS,
    cloud_map::OPERATIONS,
    route53::OPERATIONS,
    code_deploy::OPERATIONS,
    autoscaling::OPERATIONS,
    waf::OPERATIONS,
    kms::OPERATIONS,
    sns::OPERATIONS,
    events::OPERATIONS,
    scheduler::OPERATIONS,
    efs::OPERATIONS,
    cloudformation::OPERATIONS,
    staging::OPERATIONS,
];

/// Removes an object's null fields. AWS omits a field that has no value.
fn without_nulls(mut object: serde_json::Value) -> serde_json::Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    object
}

/// Returns the requested page of items that have unique sort keys, and the token of the next page.
fn keyed_page<T>(
    items: impl IntoIterator<Item = (String, T)>,
    wanted: &PaginationParams<'_>,
) -> Result<(Vec<T>, Option<String>), Rejection> {
    let mut items = BTreeMap::from_iter(items);
    let (keys, token) = page(items.keys().cloned(), wanted)?;
    let page = keys.iter().filter_map(|key| items.remove(key));
    Ok((page.collect(), token))
}
