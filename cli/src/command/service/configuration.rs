//! The flags of `ctl service create` and `update` that say how the service is deployed. The service keeps what they say.

use roadstead_client::proto::ecs::{
    CanaryConfiguration, DeploymentAlarms, DeploymentCircuitBreaker, DeploymentConfiguration,
    DeploymentEarlySuccessCriteria, DeploymentLifecycleHook, LinearConfiguration, LoadBalancer,
    ThresholdConfiguration, TrafficAnalysis,
};

use crate::command::name;
use crate::config;
use crate::connection::Connection;
use crate::error::Error;

/// How deployments of the service proceed.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Deployments")]
pub(crate) struct Rollout {
    /// Least healthy tasks during a deployment, in percent of the desired count.
    #[arg(long, value_name = "PERCENT")]
    minimum_healthy_percent: Option<i32>,
    /// Most running and pending tasks during a deployment, in percent of the desired count.
    #[arg(long, value_name = "PERCENT")]
    pub(super) maximum_percent: Option<i32>,
    /// How long a new task's failing health checks are ignored.
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    pub(super) health_check_grace_period: Option<i32>,
    /// Whether a deployment fails when too many of its tasks do.
    #[arg(long, value_enum, value_name = "WHAT")]
    circuit_breaker: Option<CircuitBreaker>,
    /// How many tasks have to fail, such as 5 or 20% [default: half of the desired count, but 3 to 200].
    #[arg(long, value_name = "COUNT", requires = "circuit_breaker", value_parser = threshold)]
    failure_threshold: Option<ThresholdConfiguration>,
    /// Complete a rolling deployment when so many of its tasks are healthy; the rest follow.
    #[arg(long, value_name = "PERCENT")]
    early_success: Option<i32>,
    /// How requests get to the new revision [default: rolling].
    #[arg(long, value_enum, ignore_case = true)]
    strategy: Option<Strategy>,
    /// Deploy as a canary that gets this share for so long, such as 5%:10m.
    #[arg(long, value_name = "PERCENT[:TIME]", value_parser = step, conflicts_with = "linear")]
    canary: Option<Step>,
    /// Shift requests in steps of this share and time, such as 10%:6m.
    #[arg(long, value_name = "PERCENT[:TIME]", value_parser = step)]
    linear: Option<Step>,
    /// How long the new revision is watched once it has all requests.
    #[arg(long, value_name = "TIME", value_parser = config::seconds)]
    bake_time: Option<i32>,
    /// The second target group, which every strategy but rolling needs.
    #[arg(long, value_name = "TARGET_GROUP")]
    alternate_target_group: Option<String>,
    /// A listener or a rule that leads to the new revision before the others do.
    #[arg(long, value_name = "LOAD_BALANCER:PORT[:PRIORITY]")]
    test_listener: Option<String>,
    /// At a stage such as post-scale-up, call this URL, or without one wait for `ctl service deployment continue`; `none` removes all.
    #[arg(long = "hook", value_name = "STAGE[=URL]")]
    hooks: Vec<String>,
    /// Roll back when this alarm goes off during a deployment; `none` removes all.
    #[arg(long = "alarm", value_name = "NAME")]
    alarms: Vec<String>,
    /// What follows when the new revision answers worse than the old one [default: rollback for canary and linear, else report].
    #[arg(long, value_enum, value_name = "WHAT")]
    when_worse: Option<WhenWorse>,
    /// Worse is when so many more of a hundred requests fail [default: 1].
    #[arg(long, value_name = "PERCENT", value_parser = percent::<f64>)]
    error_threshold: Option<f64>,
    /// Worse is when the p95 is so long, in percent of the old revision's [default: 180].
    #[arg(long, value_name = "PERCENT", value_parser = percent::<i32>)]
    latency_threshold: Option<i32>,
}

/// What becomes of a deployment whose tasks fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum CircuitBreaker {
    /// It is tried for ever.
    Off,
    /// It fails, and the tasks of the old revision stay.
    Fail,
    /// It fails, and the service goes back to the revision that completed last.
    Rollback,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Strategy {
    Rolling,
    #[value(alias = "blue_green")]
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
    /// Returns the configuration with what the flags say; `None` when neither says anything.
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
                reset_on_healthy_task: None,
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

    /// Returns a service's load balancers with what the flags say; `None` when they say nothing of them.
    pub(super) async fn load_balancers(
        &self,
        connection: &Connection,
        below: &[LoadBalancer],
    ) -> Result<Option<Vec<LoadBalancer>>, Error> {
        if self.alternate_target_group.is_none() && self.test_listener.is_none() {
            return Ok(None);
        }
        let [balancer] = below else {
            return Err(Error::Unfit(format!(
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
    fn a_circuit_breaker_is_asked_for_in_one_word() {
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
