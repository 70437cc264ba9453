//! Replicas, resources, placement, restarts and rollouts.

use roadstead_client::proto::ecs::{DeploymentCircuitBreaker, ExitPolicy};
use roadstead_core::state::volume::policy::is_per_replica;
use roadstead_project::defaults::{DAEMON, DAEMON_HEALTHY_PERCENT};
use roadstead_project::storage::written_host_paths;

use super::fields::Fields;
use super::gpu;
use super::workload::{Kind, Workload};
use crate::placement::{constraint, strategy};

/// Swarm's node labels are the attributes of container instances.
const LABEL: &str = "node.labels.";
/// Compose never replaces a container that is slow to start. This is how long one may take here.
const START_SECONDS: i32 = 300;
/// The same for a service that only its own `healthcheck` judges, which can set a longer `start_period`.
const CHECKED_START_SECONDS: i32 = 120;
pub(super) const NEVER_RESTART: ExitPolicy = ExitPolicy {
    max_restarts: Some(0),
    completion_window_seconds: None,
};
/// Without `restart`, a setup script runs once. A server that exits later is replaced, whatever its exit code.
const DEFAULT_POLICY: ExitPolicy = ExitPolicy {
    max_restarts: None,
    completion_window_seconds: Some(600),
};

pub(super) fn convert(fields: &mut Fields<'_>, workload: &mut Workload) {
    let mut deploy = fields.child("deploy");
    workload.service.desired_count = deploy
        .count("replicas")
        .or(fields.count("scale"))
        .or(Some(1));
    match deploy.one_of("mode", &["replicated", "global", "replicated-job"]) {
        Some("global") => workload.service.scheduling_strategy = Some(DAEMON.to_owned()),
        Some("replicated-job") => workload.kind = Kind::Job,
        _ => {}
    }
    // `network` reads it.
    deploy.one_of("endpoint_mode", &["vip", "dnsrr"]);
    resources(fields, deploy.child("resources"), workload);
    placement(deploy.child("placement"), workload);
    update_config(deploy.child("update_config"), workload);
    workload.task_extensions().exit_policy = exit_policy(fields, deploy.child("restart_policy"));
}

fn exit_policy(fields: &mut Fields<'_>, mut policy: Fields<'_>) -> Option<ExitPolicy> {
    let on_failure = |max_restarts: Option<u32>| ExitPolicy {
        max_restarts: max_restarts.filter(|max| *max > 0),
        completion_window_seconds: None,
    };
    let parse = |text: &str| match text {
        "" => Some(Some(DEFAULT_POLICY)),
        "always" | "unless-stopped" | "any" => Some(None),
        "no" | "none" | "false" => Some(Some(NEVER_RESTART)),
        "on-failure" => Some(Some(on_failure(None))),
        _ => Some(Some(on_failure(Some(
            text.strip_prefix("on-failure:")?.parse().ok()?,
        )))),
    };
    let restart = fields.parsed(
        "restart",
        "no, always, unless-stopped or on-failure[:N]",
        parse,
    );
    match policy.parsed("condition", "none, any or on-failure", parse) {
        Some(Some(condition)) if condition == on_failure(None) => Some(on_failure(
            policy.count("max_attempts").map(i32::unsigned_abs),
        )),
        condition => condition.or(restart).unwrap_or(Some(DEFAULT_POLICY)),
    }
}

fn resources(fields: &mut Fields<'_>, mut resources: Fields<'_>, workload: &mut Workload) {
    let (mut limits, mut reservations) =
        (resources.child("limits"), resources.child("reservations"));
    let memory = limits.mebibytes("memory").or(fields.mebibytes("mem_limit"));
    workload.container.memory = memory;
    workload.container.memory_reservation = reservations
        .mebibytes("memory")
        .or(fields.mebibytes("mem_reservation"));
    workload.container.cpu = reservations.cpu_units("cpus");
    workload.extensions().cpu_limit = limits
        .cpu_units("cpus")
        .or(fields.cpu_units("cpus"))
        .map(i32::unsigned_abs);
    let processes = |fields: &mut Fields<'_>, key| {
        fields
            .one_of(key, &["-1", "0"])
            .map(|_| i32::MAX)
            .or(fields.count(key))
    };
    workload.extensions().process_limit = processes(&mut limits, "pids")
        .or(processes(fields, "pids_limit"))
        .map(i32::unsigned_abs);
    if let Some(memory) = memory {
        let total = fields
            .one_of("memswap_limit", &["-1"])
            .map(|_| i32::MAX)
            .or(fields.mebibytes("memswap_limit"));
        workload.linux().max_swap = total.map(|total| (total - memory).max(0));
    }
    gpu::convert(fields, reservations.children("devices"), workload);
}

fn placement(mut fields: Fields<'_>, workload: &mut Workload) {
    let service = &mut workload.service;
    service.placement_constraints.extend(
        fields
            .one_of("max_replicas_per_node", &["1"])
            .map(|_| constraint("distinctInstance")),
    );
    for written in fields.texts("constraints") {
        match expression(&written) {
            Some(query) => service.placement_constraints.push(constraint(&query)),
            None => fields.leave_out(
                "constraints",
                "only node.labels.NAME and node.hostname constraints are supported",
            ),
        }
    }
    for mut preference in fields.children("preferences") {
        match preference
            .text("spread")
            .as_deref()
            .and_then(|label| label.strip_prefix(LABEL))
        {
            Some(name) => service
                .placement_strategy
                .push(strategy(&format!("spread:attribute:{name}"))),
            None => preference.leave_out("", "tasks can be spread only by node.labels.NAME"),
        }
    }
}

/// Translates a Swarm constraint to the cluster query language. Its `!=` also holds for a node without the label.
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

fn update_config(mut fields: Fields<'_>, workload: &mut Workload) {
    workload.starts_first = fields
        .one_of("order", &["start-first", "stop-first"])
        .map(|order| order == "start-first");
    if !workload.is_daemon() {
        workload.parallelism = fields.count("parallelism");
    }
    if let Some(seconds) = fields.seconds("monitor") {
        if seconds > START_SECONDS {
            fields.remark("monitor", "a new task is monitored for at most 5 minutes");
        }
        workload
            .service
            .deployment_configuration
            .get_or_insert_default()
            .min_ready_seconds = Some(seconds.min(START_SECONDS));
    }
    if let Some(action) = fields.one_of("failure_action", &["rollback", "pause", "continue"]) {
        let breaker = DeploymentCircuitBreaker {
            enable: Some(action != "continue"),
            rollback: Some(action == "rollback"),
            ..Default::default()
        };
        workload
            .service
            .deployment_configuration
            .get_or_insert_default()
            .deployment_circuit_breaker = Some(breaker);
    }
}

/// Narrows the minimum and maximum percentages so that only `parallelism` replicas are replaced at a time.
fn in_batches(
    percentages: Option<(i32, i32)>,
    parallelism: Option<i32>,
    replicas: i32,
) -> Option<(i32, i32)> {
    // As in Swarm, one replica stops at a time by default.
    let stops_first = percentages == Some((0, 100));
    let Some(batch) = parallelism.or(stops_first.then_some(1)) else {
        return percentages;
    };
    let batch = if batch == 0 {
        replicas
    } else {
        batch.min(replicas)
    };

    let share = (100 * u64::from(batch.unsigned_abs())).div_ceil(replicas.unsigned_abs().into());
    let share = i32::try_from(share).ok()?;
    Some(if stops_first {
        (100 - share, 100)
    } else {
        (100, 100 + share)
    })
}

/// Keeps two tasks from sharing files, a GPU or a host port, and keeps a service on the host that has its data or its port.
pub(super) fn choose_rollout(reporter: &Fields<'_>, workload: &mut Workload) {
    let definition = &workload.definition;
    let containers = || definition.container_definitions.iter();
    let writable = containers()
        .flat_map(|container| &container.mount_points)
        .filter(|point| !point.read_only());
    let written_volumes = Vec::from_iter(writable.filter_map(|point| {
        let volume = definition
            .volumes
            .iter()
            .find(|volume| volume.name == point.source_volume)?;
        volume.docker_volume_configuration.as_ref()
    }));
    // Such volumes have several writers at all times, so one more during a deployment does no harm.
    let shares_volumes = workload.service.desired_count() > 1
        && !workload.is_daemon()
        && !written_volumes
            .iter()
            .any(|volume| is_per_replica(&volume.labels));
    let has_host_port = containers()
        .flat_map(|container| &container.roadstead)
        .flat_map(|extensions| &extensions.host_ports)
        .any(|port| port.host_port() != 0);
    let is_tied_to_host = workload.is_single()
        && (has_host_port
            || definition.network_mode() == "host"
            || written_host_paths(definition).next().is_some());
    let has_gpu = workload.is_single()
        && containers().any(|container| !container.resource_requirements.is_empty());

    if !workload.is_single()
        && !workload.is_daemon()
        && written_host_paths(definition).next().is_some()
    {
        reporter.leave_out("volumes", "replicas on different hosts do not share a writable bind mount; use a named volume, or add `:ro`");
    }
    let percentages = match workload.starts_first {
        _ if workload.is_daemon() => Some((DAEMON_HEALTHY_PERCENT, 100)),
        Some(true) => Some((100, 200)),
        Some(false) => Some((0, 100)),
        _ if is_tied_to_host || has_gpu || has_host_port => Some((0, 100)),
        _ if written_volumes.is_empty() => None,
        _ if shares_volumes => Some((100, 200)),
        _ => Some((0, 100)),
    };
    // Numbered replicas are always replaced one at a time.
    let percentages = if shares_volumes {
        in_batches(
            percentages,
            workload.parallelism,
            workload.service.desired_count(),
        )
    } else {
        // The percentages from a release with more replicas would leave no room for a new task.
        percentages.or(workload.parallelism.map(|_| (100, 200)))
    };
    let service = &mut workload.service;
    if let Some((minimum, maximum)) = percentages {
        let configuration = service.deployment_configuration.get_or_insert_default();
        (
            configuration.minimum_healthy_percent,
            configuration.maximum_percent,
        ) = (Some(minimum), Some(maximum));
    }
    service
        .placement_constraints
        .extend(is_tied_to_host.then(|| constraint("sameInstance")));
    let is_balanced = !service.load_balancers.is_empty();
    let has_only_own_check = !is_balanced && workload.container.health_check.is_some();
    service.health_check_grace_period_seconds = Some(if has_only_own_check {
        CHECKED_START_SECONDS
    } else {
        START_SECONDS
    });

    let is_daemon = workload.is_daemon();
    let policy = &mut workload.task_extensions().exit_policy;
    policy
        .take_if(|policy| *policy == DEFAULT_POLICY && (is_balanced || has_host_port || is_daemon));
    if policy.take_if(|_| is_daemon).is_some() {
        reporter.leave_out("restart", "a service with `mode: global` always restarts");
    }
}

#[cfg(test)]
mod tests {
    use roadstead_core::deployment::floor_and_ceiling;
    use roadstead_core::state::service::DeploymentConfiguration;

    use super::*;

    fn bounds(order: Option<(i32, i32)>, parallelism: Option<i32>, replicas: u8) -> (usize, usize) {
        let (minimum, maximum) = in_batches(order, parallelism, replicas.into()).unwrap();
        let configuration = DeploymentConfiguration {
            minimum_healthy_percent: minimum.unsigned_abs(),
            maximum_percent: maximum.unsigned_abs(),
            circuit_breaker: None,
        };
        floor_and_ceiling(replicas.into(), configuration)
    }

    #[test]
    fn parallelism_is_the_size_of_a_batch() {
        for replicas in 2..=100_u8 {
            let all = usize::from(replicas);
            for batch in 1..=replicas {
                let (parallelism, size) = (Some(batch.into()), usize::from(batch));
                assert_eq!(
                    bounds(Some((0, 100)), parallelism, replicas),
                    (all - size, all)
                );
                assert_eq!(bounds(None, parallelism, replicas), (all, all + size));
            }
            assert_eq!(bounds(Some((0, 100)), None, replicas), (all - 1, all));
            assert_eq!(bounds(Some((0, 100)), Some(0), replicas), (0, all));
        }
    }
}
