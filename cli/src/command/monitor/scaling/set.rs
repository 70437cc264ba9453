//! `ctl scaling set`: the scalable target, its policies and their alarms in one command.

use std::time::Duration;

use roadstead_base::connection::{Connection, Transaction, json_output};
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::Service;
use serde_json::{Value, json};

use super::{Capacity, alarm_of, describe};
use crate::command::monitor::alarm::metric::warn_if_unpublished;
use crate::command::monitor::alarm::threshold::{self, Reading, Threshold};
use crate::command::route::target_group;

const TRACKED: [(&str, &str); 3] = [
    ("cpu", "ECSServiceAverageCPUUtilization"),
    ("memory", "ECSServiceAverageMemoryUtilization"),
    ("requests", "ALBRequestCountPerTarget"),
];

#[derive(Debug, clap::Args)]
pub(crate) struct Set {
    /// Name of the service.
    service: String,
    #[command(flatten)]
    capacity: Capacity,
    /// Keep a metric at a target value, such as cpu=60 (repeatable).
    ///
    /// The metric is `cpu` or `memory`, in percent, or `requests`, per task per minute.
    #[arg(long, value_name = "METRIC=VALUE", value_parser = tracked)]
    track: Vec<Tracked>,
    /// Add tasks when a metric crosses a threshold, such as 'cpu>70 for 2m'.
    ///
    /// The metric is cpu, memory, requests, errors, latency or NAMESPACE/NAME.
    #[arg(long = "out", value_name = "THRESHOLD")]
    scale_out: Option<Threshold>,
    /// Remove tasks when a metric crosses a threshold, such as 'cpu<30 for 5m'.
    #[arg(long = "in", value_name = "THRESHOLD")]
    scale_in: Option<Threshold>,
    /// Number of tasks that --out adds and --in removes at a time.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..=5000), value_name = "TASKS")]
    step: i32,
    /// Time that these policies wait after a change before they scale again.
    #[arg(long, default_value = "1m", value_parser = humantime::parse_duration, value_name = "DURATION")]
    cooldown: Duration,
    #[command(flatten)]
    reading: Reading,
}

#[derive(Debug, Clone, Copy)]
struct Tracked {
    name: &'static str,
    kind: &'static str,
    value: f64,
}

fn tracked(text: &str) -> Result<Tracked, &'static str> {
    let found = TRACKED.into_iter().find_map(|(name, kind)| {
        let value = threshold::number(text.strip_prefix(name)?.strip_prefix('=')?)?;
        (value > 0.0).then_some(Tracked { name, kind, value })
    });
    found.ok_or("expected cpu, memory or requests with a number above 0, as in cpu=60")
}

pub(super) async fn run(connection: &Connection, set: Set) -> Result<(), Error> {
    let service = threshold::service(connection, &set.service).await?;
    let resource = threshold::resource(service.service_arn());
    // Build all requests before sending any, so that invalid input changes nothing.
    let thresholds = Vec::from_iter(set.scale_out.iter().chain(&set.scale_in));
    set.reading.check_dimensions(thresholds.iter().copied())?;
    let mut policies = Vec::new();
    for tracked in &set.track {
        policies.push((
            tracking(connection, &service, *tracked, set.cooldown).await?,
            None,
        ));
    }
    for (threshold, side, amount) in [
        (&set.scale_out, "out", set.step),
        (&set.scale_in, "in", -set.step),
    ] {
        let Some(threshold) = threshold else { continue };
        let name = format!("{}-{side}", threshold.metric);
        let alarm = threshold.alarm(&alarm_of(resource, &name), &set.reading, Some(&service))?;
        policies.push((step(&name, amount, set.cooldown), Some(alarm)));
    }
    let mut target = set.capacity.members();
    target["ResourceId"] = resource.into();
    put(connection, &target, policies).await?;
    for threshold in thresholds {
        Box::pin(warn_if_unpublished(connection, &threshold.metric)).await;
    }
    describe(connection, resource).await
}

/// Writes a target and its policies, each with its alarm, in one transaction.
async fn put(
    connection: &Connection,
    target: &Value,
    mut policies: Vec<(Value, Option<Value>)>,
) -> Result<(), Error> {
    let mut transaction = Transaction::default();
    transaction.add_auto_scaling("RegisterScalableTarget", target.clone());
    for (policy, _) in &mut policies {
        policy["ResourceId"] = target["ResourceId"].clone();
        transaction.add_auto_scaling("PutScalingPolicy", policy.clone());
    }

    // An alarm needs its policy's ARN, which follows from the policy's name.
    let responses = transaction.dry_run(connection).await?;
    for ((_, alarm), response) in policies.into_iter().zip(&responses[1..]) {
        if let Some(mut alarm) = alarm {
            alarm["AlarmActions"] = json!([json_output(response)?["PolicyARN"]]);
            transaction.add_alarms("PutMetricAlarm", &alarm);
        }
    }
    transaction.commit(connection).await.map(drop)
}

fn step(name: &str, amount: i32, cooldown: Duration) -> Value {
    json!({
        "PolicyName": name,
        "PolicyType": "StepScaling",
        "StepScalingPolicyConfiguration": {
            "AdjustmentType": "ChangeInCapacity",
            "StepAdjustments": [{"ScalingAdjustment": amount}],
            "Cooldown": cooldown.as_secs(),
        },
    })
}

async fn tracking(
    connection: &Connection,
    service: &Service,
    tracked: Tracked,
    cooldown: Duration,
) -> Result<Value, Error> {
    let mut metric = json!({"PredefinedMetricType": tracked.kind});
    if tracked.name == "requests" {
        metric["ResourceLabel"] = label(connection, threshold::target_group(service)?)
            .await?
            .into();
    }
    Ok(json!({
        "PolicyName": tracked.name,
        "PolicyType": "TargetTrackingScaling",
        "TargetTrackingScalingPolicyConfiguration": {
            "TargetValue": tracked.value,
            "PredefinedMetricSpecification": metric,
            "ScaleOutCooldown": cooldown.as_secs(),
            "ScaleInCooldown": cooldown.as_secs(),
        },
    }))
}

/// Returns `app/NAME/ID/targetgroup/NAME/ID` for the ARN of a target group.
async fn label(connection: &Connection, arn: &str) -> Result<String, Error> {
    let response = target_group::list(connection, vec![arn.to_owned()]).await?;
    let group = threshold::resource(arn);
    let balancer = response
        .target_groups
        .iter()
        .find_map(|group| group.load_balancer_arns.first());
    let balancer =
        balancer.ok_or_else(|| Error::InvalidInput(format!("no listener forwards to {group}")))?;
    let balancer = threshold::resource(balancer).trim_start_matches("loadbalancer/");
    Ok(format!("{balancer}/{group}"))
}
