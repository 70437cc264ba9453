//! The AWS actions that the console also accepts for our own operations, because AWS's managed policies name no `roadstead:` action.

use roadstead_core::arn;
use roadstead_wire::json::Value;

use super::on::field;
use super::{Check, fields};
use crate::convert::name;

/// Covers the request's cluster, and the cluster of an ARN in it.
pub(crate) fn describe_clusters(input: &Value) -> Check {
    let text = |name| field(input, name).and_then(Value::text);
    let updated = field(input, "update").and_then(|update| field(update, "service")?.text());
    let mut clusters = vec![name::cluster(text("cluster")).to_string()];
    for name in [text("name"), updated].into_iter().flatten() {
        if let Some([_, cluster, _]) = arn::resource(name).as_deref() {
            clusters.push((*cluster).to_owned());
        }
    }
    let clusters = Value::List(clusters.into_iter().map(Value::Text).collect());
    Check::like(
        "ecs:DescribeClusters",
        Value::Members(vec![("clusters".to_owned(), clusters)]),
    )
}

pub(crate) fn get_metric_data(_input: &Value) -> Check {
    Check::like("cloudwatch:GetMetricData", fields([]))
}

pub(crate) fn register_task_definition(input: &Value) -> Check {
    Check::like("ecs:RegisterTaskDefinition", input.clone())
}
