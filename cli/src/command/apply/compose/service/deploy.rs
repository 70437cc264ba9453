//! How a service of a Compose file is checked, and how it is deployed.

use roadstead_client::proto::ecs::{
    DeploymentCircuitBreaker, DeploymentConfiguration, HealthCheck,
};

use super::super::amount::{cpu_units, mebibytes, seconds};
use super::super::{members, text, texts};
use super::{Service, count};
use crate::command::placement::{DAEMON, constraint, strategy};
use crate::input::Value;

/// The labels of Swarm's nodes are the attributes of container instances.
const LABEL: &str = "node.labels.";

/// Says a constraint of Swarm in the cluster query language. Its `!=` also holds for a node without the label.
fn expression(constraint: &str) -> Option<String> {
    let equals = constraint.split_once("==");
    let (subject, value) = equals.or_else(|| constraint.split_once("!="))?;
    let subject = match subject.trim() {
        "node.hostname" => "ec2InstanceId".to_owned(),
        other => format!("attribute:{}", other.strip_prefix(LABEL)?),
    };
    let test = format!("{subject} == '{}'", value.trim());
    Some(if equals.is_some() {
        test
    } else {
        format!("not({test})")
    })
}

impl Service<'_> {
    pub(super) fn health_check(&mut self, value: &Value) {
        let mut check = HealthCheck::default();
        for (name, value) in members(value) {
            let member = format!("healthcheck.{name}");
            match name.as_str() {
                "disable" if *value == Value::Bool(true) => return,
                "test" => {
                    check.command = match value {
                        Value::List(_) => texts(value),
                        one => ["CMD-SHELL".to_owned()]
                            .into_iter()
                            .chain(text(one))
                            .collect(),
                    };
                }
                // ECS has no shorter ones.
                "interval" => {
                    let interval = self.amount(&member, value, seconds, "30s");
                    check.interval = interval.map(|one| one.clamp(5, 300));
                }
                "timeout" => {
                    let timeout = self.amount(&member, value, seconds, "5s");
                    check.timeout = timeout.map(|one| one.clamp(2, 60));
                }
                "retries" => {
                    let retries = self.amount(&member, value, count, "3");
                    check.retries = retries.map(|one| one.clamp(1, 10));
                }
                "start_period" => {
                    let period = self.amount(&member, value, seconds, "10s");
                    check.start_period = period.map(|one| one.clamp(0, 300));
                }
                "disable" => {}
                _ => self.leave_out(&member, "not supported"),
            }
        }
        if check.command.first().map(String::as_str) != Some("NONE") {
            self.container.health_check = Some(check);
        }
    }

    pub(super) fn deploy(&mut self, value: &Value) {
        for (name, value) in members(value) {
            let member = format!("deploy.{name}");
            match name.as_str() {
                "replicas" => self.request.desired_count = self.amount(&member, value, count, "2"),
                "resources" => self.resources(value),
                "update_config" => self.update(value),
                "mode" if text(value).as_deref() == Some("replicated") => {}
                "mode" if text(value).as_deref() == Some("global") => {
                    self.request.scheduling_strategy = Some(DAEMON.to_owned());
                }
                "placement" => self.placement(value),
                "restart_policy"
                    if value.member("condition").and_then(text).as_deref() != Some("none") => {}
                "labels" => {
                    self.leave_out(&member, "use the service's `labels` to label containers");
                }
                _ => self.leave_out(&member, "not supported"),
            }
        }
    }

    fn placement(&mut self, value: &Value) {
        for (name, value) in members(value) {
            let member = format!("deploy.placement.{name}");
            match (name.as_str(), value) {
                ("max_replicas_per_node", _) if text(value).as_deref() == Some("1") => {
                    self.request
                        .placement_constraints
                        .push(constraint("distinctInstance"));
                }
                ("constraints", _) => {
                    for one in texts(value) {
                        match expression(&one) {
                            Some(query) => {
                                self.request.placement_constraints.push(constraint(&query));
                            }
                            None => self.leave_out(
                                &member,
                                "only node.labels.NAME and node.hostname constraints are supported",
                            ),
                        }
                    }
                }
                ("preferences", Value::List(preferences)) => {
                    for one in preferences {
                        let label = one.member("spread").and_then(text).unwrap_or_default();
                        match label.strip_prefix(LABEL) {
                            Some(name) => self
                                .request
                                .placement_strategy
                                .push(strategy(&format!("spread:attribute:{name}"))),
                            None => {
                                self.leave_out(
                                    &member,
                                    "tasks can be spread only by node.labels.NAME",
                                );
                            }
                        }
                    }
                }
                _ => self.leave_out(&member, "not supported"),
            }
        }
    }

    fn resources(&mut self, value: &Value) {
        for (kind, value) in members(value) {
            for (name, value) in members(value) {
                let member = format!("deploy.resources.{kind}.{name}");
                match (kind.as_str(), name.as_str()) {
                    ("limits", "memory") => {
                        self.container.memory = self.amount(&member, value, mebibytes, "64m");
                    }
                    ("reservations", "memory") => {
                        let reservation = self.amount(&member, value, mebibytes, "64m");
                        self.container.memory_reservation = reservation;
                    }
                    ("reservations", "devices") => self.device_reservations(&member, value),
                    ("limits" | "reservations", "cpus") => {
                        self.container.cpu = self.amount(&member, value, cpu_units, "0.5");
                    }
                    _ => self.leave_out(&member, "not supported"),
                }
            }
        }
    }

    fn update(&mut self, value: &Value) {
        for (name, value) in members(value) {
            let member = format!("deploy.update_config.{name}");
            match (name.as_str(), text(value).as_deref()) {
                ("order", Some("start-first")) => self.starts_first = true,
                ("order", Some("stop-first")) => self.replace(0, 100),
                ("monitor", _) => {
                    let seconds = self.amount(&member, value, seconds, "10s");
                    let configuration = self
                        .request
                        .deployment_configuration
                        .get_or_insert_default();
                    configuration.min_ready_seconds = seconds.map(|seconds| seconds.min(300));
                }
                ("failure_action", Some(action @ ("rollback" | "pause" | "continue"))) => {
                    let breaker = DeploymentCircuitBreaker {
                        enable: Some(action != "continue"),
                        rollback: Some(action == "rollback"),
                        ..DeploymentCircuitBreaker::default()
                    };
                    let configuration: &mut DeploymentConfiguration = self
                        .request
                        .deployment_configuration
                        .get_or_insert_default();
                    configuration.deployment_circuit_breaker = Some(breaker);
                }
                _ => self.leave_out(
                    &member,
                    "a deployment proceeds as fast as its tasks become healthy",
                ),
            }
        }
    }

    /// Keeps two tasks from writing to the same files, and a service with a bind mount on the host that has its data.
    pub(super) fn protect_files(&mut self) {
        let is_daemon = self.request.scheduling_strategy.is_some();
        let is_single = !is_daemon && self.request.desired_count <= Some(1);
        // A daemon never has two tasks on a host.
        if self.starts_first && !is_daemon {
            self.replace(100, 200);
        } else if self.keeps_files
            || (self.writes_to_host && is_single)
            || (self.gpu_count() > 0 && is_single)
        {
            // As Compose itself does. A second task might also find no free GPU.
            self.replace(0, 100);
        }
        if self.writes_to_host && is_single {
            self.request
                .placement_constraints
                .push(constraint("sameInstance"));
        } else if self.writes_to_host && !is_daemon {
            self.leave_out(
                "volumes",
                "replicas on different hosts do not share a writable bind mount; use a named volume, or add `:ro`",
            );
        }
        let configuration = self
            .request
            .deployment_configuration
            .as_mut()
            .filter(|_| is_daemon);
        if configuration.is_some_and(|one| one.min_ready_seconds.take().is_some()) {
            self.leave_out(
                "deploy.update_config.monitor",
                "not supported with `mode: global`",
            );
        }
    }

    /// Says how many tasks a deployment keeps, and how many there may be meanwhile.
    fn replace(&mut self, minimum_healthy_percent: i32, maximum_percent: i32) {
        let configuration = &mut self.request.deployment_configuration;
        let configuration = configuration.get_or_insert_default();
        configuration.minimum_healthy_percent = Some(minimum_healthy_percent);
        configuration.maximum_percent = Some(maximum_percent);
    }
}
