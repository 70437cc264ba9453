//! Deployment flags for `ctl service create` and `update`. The settings are stored with the service.

use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{
    CanaryConfiguration, DeploymentAlarms, DeploymentCircuitBreaker, DeploymentConfiguration,
    DeploymentEarlySuccessCriteria, DeploymentLifecycleHook, LinearConfiguration, LoadBalancer,
    ThresholdConfiguration, TrafficAnalysis,
};

use crate::command::lookup::name;

/// Deployment settings of a service.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Deployments")]
pub(crate) struct Rollout {
    /// Minimum healthy tasks during a deployment, as a percentage of desired count.
    ///
    /// The default is 100, or 0 for a daemon service or a service that writes to a shared volume.
    #[arg(long, value_name = "PERCENT")]
    minimum_healthy_percent: Option<i32>,
    /// Maximum tasks during a deployment, as a percentage of desired count.
    ///
    /// Both running and pending tasks count. The default is 200, or 100 for a daemon service or a service that writes
    /// to a shared volume.
    #[arg(long, value_name = "PERCENT")]
    pub(super) maximum_percent: Option<i32>,
    /// Seconds to ignore a new task's failing health checks [default: 0].
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    pub(super) health_check_grace_period: Option<i32>,
    /// How long a new task must stay healthy before it replaces old tasks.
    ///
    /// The default for a new service is 10s. A deployment does not complete until one of its tasks has been healthy for
    /// this long. 0 turns the wait off.
    #[arg(long, value_name = "TIME", value_parser = config::seconds)]
    min_ready: Option<i32>,
    /// Action to take when too many of a deployment's tasks fail.
    ///
    /// By default, a new service retries its first deployment indefinitely, and rolls later ones back.
    #[arg(long, value_enum, value_name = "ACTION")]
    circuit_breaker: Option<CircuitBreaker>,
    /// Failed tasks that trip the circuit breaker, such as 5 or 20%.
    ///
    /// A percentage refers to the desired count. The default is half of the desired count, but at least 3 and at
    /// most 200.
    #[arg(long, value_name = "COUNT", requires = "circuit_breaker", value_parser = threshold)]
    failure_threshold: Option<ThresholdConfiguration>,
    /// Complete a rolling deployment once this percentage of its tasks is healthy.
    ///
    /// The remaining tasks are replaced afterwards. The value must be at least --minimum-healthy-percent. 100 turns
    /// early success off.
    #[arg(long, value_name = "PERCENT")]
    early_success: Option<i32>,
    /// Strategy for moving traffic to the new revision [default: rolling].
    ///
    /// `rolling` replaces tasks gradually. The other strategies run the old and new tasks side by side: `blue-green`
    /// moves all traffic at once, `canary` moves a small share first, and `linear` moves it in equal steps.
    #[arg(long, value_enum, ignore_case = true)]
    strategy: Option<Strategy>,
    /// Deploy as a canary with this traffic share and duration, such as 5%:10m.
    ///
    /// Implies `--strategy canary`, which defaults to 5%:10m. The new revision then receives all traffic.
    #[arg(long, value_name = "PERCENT[:TIME]", value_parser = step, conflicts_with = "linear")]
    canary: Option<Step>,
    /// Shift traffic in steps of this size and duration, such as 10%:6m.
    ///
    /// Implies `--strategy linear`, which defaults to 10%:6m.
    #[arg(long, value_name = "PERCENT[:TIME]", value_parser = step)]
    linear: Option<Step>,
    /// How long to watch the new revision after it receives all traffic.
    ///
    /// Use seconds, or a duration such as 5m. The default is 5m if the service has deployment alarms. Otherwise it is
    /// 1m if the service rolls back on traffic analysis (--when-worse), and 0 if not.
    #[arg(long, value_name = "TIME", value_parser = config::seconds)]
    bake_time: Option<i32>,
    /// Second target group for blue/green, canary and linear deployments.
    ///
    /// These strategies require it if the service is behind a load balancer.
    #[arg(long, value_name = "TARGET_GROUP")]
    alternate_target_group: Option<String>,
    /// Listener or rule that routes to the new revision before production traffic.
    #[arg(long, value_name = "LOAD_BALANCER:PORT[:PRIORITY]")]
    test_listener: Option<String>,
    /// Hold deployments at a lifecycle stage, such as post-scale-up (repeatable).
    ///
    /// With a URL, the deployment waits for that webhook to approve it. Without one, it waits for
    /// `ctl service deployment continue`. These hooks replace the service's current hooks, and `none` removes them all.
    ///
    /// The stages are reconcile-service, pre-scale-up, post-scale-up, test-traffic-shift, post-test-traffic-shift,
    /// pre-production-traffic-shift, production-traffic-shift and post-production-traffic-shift.
    #[arg(long = "hook", value_name = "STAGE[=URL]")]
    hooks: Vec<String>,
    /// Roll back if this alarm fires during a deployment (repeatable).
    ///
    /// These alarms replace the service's current deployment alarms, and `none` removes them all.
    #[arg(long = "alarm", value_name = "NAME")]
    alarms: Vec<String>,
    /// Action to take when the new revision has more errors or is slower.
    ///
    /// `report` records the verdict in the service's events and continues the deployment. The default is `rollback` for
    /// canary and linear deployments. Others report latency, and fail on errors if they have a minimum ready time and a
    /// circuit breaker.
    #[arg(long, value_enum, value_name = "ACTION")]
    when_worse: Option<WhenWorse>,
    /// Error rate increase that counts as worse, in percentage points [default: 1].
    ///
    /// An error is a request with a 5xx response or no response.
    #[arg(long, value_name = "PERCENT", value_parser = percent::<f64>)]
    error_threshold: Option<f64>,
    /// Latency that counts as worse, as a percentage of the old p95 [default: 180].
    #[arg(long, value_name = "PERCENT", value_parser = percent::<i32>)]
    latency_threshold: Option<i32>,
}

/// Action to take when a deployment's tasks fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum CircuitBreaker {
    /// Keep starting new tasks indefinitely.
    Off,
    /// Fail the deployment, and keep the old revision's tasks.
    Fail,
    /// Fail the deployment, and roll back to the last completed revision.
    Rollback,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Strategy {
    Rolling,
    BlueGreen,
    Canary,
    Linear,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum WhenWorse {
    Report,
    Rollback,
}

#[derive(Debug, Clone, Copy)]
struct Step {
    percent: f64,
    seconds: Option<i32>,
}

impl Rollout {
    /// Overrides `below` with the flags. Returns `None` if neither sets anything.
    pub(crate) fn over(
        &self,
        below: Option<DeploymentConfiguration>,
    ) -> Option<DeploymentConfiguration> {
        let below = below.unwrap_or_default();
        let breaker = self
            .circuit_breaker
            .map(|breaker| DeploymentCircuitBreaker {
                enable: Some(breaker != CircuitBreaker::Off),
                rollback: Some(breaker == CircuitBreaker::Rollback),
                threshold_configuration: self.failure_threshold.clone(),
                ..DeploymentCircuitBreaker::default()
            });
        let canary = self.canary.map(|step| CanaryConfiguration {
            canary_percent: Some(step.percent),
            canary_bake_time_in_minutes: None,
            canary_bake_time_in_seconds: step.seconds,
        });
        let linear = self.linear.map(|step| LinearConfiguration {
            step_percent: Some(step.percent),
            step_bake_time_in_minutes: None,
            step_bake_time_in_seconds: step.seconds,
        });
        let early_success = self
            .early_success
            .map(|percent| DeploymentEarlySuccessCriteria {
                enable: Some(percent != 100),
                healthy_percent: Some(percent),
                source_service_revision_cleanup: Some("DEFERRED".to_owned()),
            });
        let hooks =
            (!self.hooks.is_empty()).then(|| self.hooks.iter().map(|text| hook(text)).collect());
        let configuration = DeploymentConfiguration {
            maximum_percent: self.maximum_percent.or(below.maximum_percent),
            minimum_healthy_percent: self
                .minimum_healthy_percent
                .or(below.minimum_healthy_percent),
            deployment_circuit_breaker: breaker.or(below.deployment_circuit_breaker),
            alarms: self.alarms().or(below.alarms),
            strategy: self.strategy().or(below.strategy),
            bake_time_in_minutes: below.bake_time_in_minutes,
            bake_time_in_seconds: self.bake_time.or(below.bake_time_in_seconds),
            lifecycle_hooks: hooks.unwrap_or(below.lifecycle_hooks),
            canary_configuration: canary.or(below.canary_configuration),
            linear_configuration: linear.or(below.linear_configuration),
            early_success_criteria: early_success.or(below.early_success_criteria),
            min_ready_seconds: self.min_ready.or(below.min_ready_seconds),
            traffic_analysis: self.analysis(below.traffic_analysis.unwrap_or_default()),
        };
        (configuration != DeploymentConfiguration::default()).then_some(configuration)
    }

    fn strategy(&self) -> Option<String> {
        let implied = self
            .canary
            .map(|_| Strategy::Canary)
            .or(self.linear.map(|_| Strategy::Linear));
        let name = match self.strategy.or(implied)? {
            Strategy::Rolling => "ROLLING",
            Strategy::BlueGreen => "BLUE_GREEN",
            Strategy::Canary => "CANARY",
            Strategy::Linear => "LINEAR",
        };
        Some(name.to_owned())
    }

    fn alarms(&self) -> Option<DeploymentAlarms> {
        match self.alarms.as_slice() {
            [] => None,
            [only] if only == "none" => Some(DeploymentAlarms::default()),
            names => Some(DeploymentAlarms {
                alarm_names: names.to_vec(),
                rollback: Some(true),
                enable: Some(true),
            }),
        }
    }

    fn analysis(&self, below: TrafficAnalysis) -> Option<TrafficAnalysis> {
        let analysis = TrafficAnalysis {
            rollback: self
                .when_worse
                .map(|what| what == WhenWorse::Rollback)
                .or(below.rollback),
            error_percent: self.error_threshold.or(below.error_percent),
            latency_percent: self.latency_threshold.or(below.latency_percent),
        };
        (analysis != TrafficAnalysis::default()).then_some(analysis)
    }

    /// Applies the flags to a service's load balancers. Returns `None` if no flag affects them.
    pub(super) async fn load_balancers(
        &self,
        connection: &Connection,
        below: &[LoadBalancer],
    ) -> Result<Option<Vec<LoadBalancer>>, Error> {
        if self.alternate_target_group.is_none() && self.test_listener.is_none() {
            return Ok(None);
        }
        let [balancer] = below else {
            return Err(Error::InvalidInput(format!(
                "--alternate-target-group and --test-listener are for a service with one target group, and this one has {}; \
                 a file can give each its advancedConfiguration",
                below.len()
            )));
        };
        let mut balancer = balancer.clone();
        let advanced = balancer.advanced_configuration.get_or_insert_default();
        if let Some(group) = &self.alternate_target_group {
            advanced.alternate_target_group_arn =
                Some(name::target_group(connection, group).await?);
        }
        if let Some(test) = &self.test_listener {
            advanced.test_listener_rule = Some(match test.matches(':').count() {
                2 => name::rule(connection, test).await?,
                _ => name::listener(connection, test).await?,
            });
        }
        Ok(Some(vec![balancer]))
    }
}

fn hook(text: &str) -> DeploymentLifecycleHook {
    if text == "none" {
        return DeploymentLifecycleHook::default();
    }
    let (stage, url) = text.split_once('=').unzip();
    DeploymentLifecycleHook {
        target_type: url.is_none().then(|| "PAUSE".to_owned()),
        hook_target_arn: url.map(str::to_owned),
        lifecycle_stages: vec![stage.unwrap_or(text).replace('-', "_")],
        ..DeploymentLifecycleHook::default()
    }
}

fn percent<N: std::str::FromStr>(text: &str) -> Result<N, String> {
    let number = text.trim_end_matches('%').parse();
    number.map_err(|_| format!("expected a number such as 5 or 5%, not `{text}`"))
}

fn step(text: &str) -> Result<Step, String> {
    let (share, time) = text.split_once(':').unzip();
    Ok(Step {
        percent: percent(share.unwrap_or(text))?,
        seconds: time.map(config::seconds).transpose()?,
    })
}

fn threshold(text: &str) -> Result<ThresholdConfiguration, String> {
    let kind = if text.ends_with('%') {
        "UNBOUNDED_PERCENT"
    } else {
        "COUNT"
    };
    Ok(ThresholdConfiguration {
        r#type: Some(kind.to_owned()),
        value: Some(percent(text)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_flag_value_configures_the_circuit_breaker() {
        let sent = |breaker| {
            let rollout = Rollout {
                circuit_breaker: Some(breaker),
                ..Rollout::default()
            };
            let configuration = rollout.over(None).unwrap();
            let breaker = configuration.deployment_circuit_breaker.unwrap();
            (breaker.enable, breaker.rollback)
        };
        assert_eq!(sent(CircuitBreaker::Off), (Some(false), Some(false)));
        assert_eq!(sent(CircuitBreaker::Fail), (Some(true), Some(false)));
        assert_eq!(sent(CircuitBreaker::Rollback), (Some(true), Some(true)));
    }

    #[test]
    fn a_deployment_configuration_is_sent_only_when_there_is_one() {
        assert_eq!(Rollout::default().over(None), None);
    }
}
