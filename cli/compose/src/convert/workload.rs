//! One Compose service on its way to a task definition with a service, a job or a schedule.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::console::PutScheduleRequest;
use roadstead_client::proto::ecs::{
    ContainerDefinition, ContainerDependency, ContainerExtensions, CreateServiceRequest,
    LinuxParameters, RegisterTaskDefinitionRequest, RunTaskRequest, TaskExtensions,
};
use serde_json::Value;

use super::fields::Fields;
use super::{Scope, deploy, order, routes};
use crate::crontab;
use crate::project::{Job, Project};

/// ECS needs a memory setting, and Compose does not. A container can use more than it reserves.
const MEMORY_RESERVATION: i32 = 64;
/// For a job with `restart: on-failure` and no limit.
const DEFAULT_JOB_RESTARTS: u32 = 5;
pub(super) const EXTENSION_KEYS: [&str; 10] = [
    "release",
    "schedule",
    "timezone",
    "idle_timeout",
    "max_runtime",
    "host_docker",
    "primary_check",
    "warning_check",
    "provides",
    "uses",
];

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) enum Kind {
    #[default]
    Service,
    /// Runs once for each revision.
    Job,
    Scheduled {
        expression: String,
        timezone: Option<String>,
    },
}

#[derive(Debug, Clone, Default)]
pub(super) struct Workload {
    /// As the file has it.
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) definition: RegisterTaskDefinitionRequest,
    pub(super) container: ContainerDefinition,
    pub(super) service: CreateServiceRequest,
    /// The services that it depends on, and whether each must be healthy first.
    pub(super) dependencies: BTreeMap<String, bool>,
    /// The service whose network namespace it shares.
    pub(super) joins: Option<String>,
    pub(super) release_command: Vec<String>,
    /// From `deploy.update_config.order`.
    pub(super) starts_first: Option<bool>,
    /// From `deploy.update_config.parallelism`. 0 replaces all tasks at once.
    pub(super) parallelism: Option<i32>,
    pub(super) uploaded_bytes: usize,
    pub(super) uses_host_docker: bool,
}

impl Workload {
    /// Reads the service's `x-roadstead` keys.
    pub(super) fn new(
        scope: &Scope<'_>,
        name: &str,
        fields: &mut Fields<'_>,
        project: &mut Project,
    ) -> Self {
        let mut workload = Self {
            name: name.to_owned(),
            ..Self::default()
        };
        workload.container.name = Some(name.replace('.', "-"));
        let mut extension = fields.child("x-roadstead");
        workload.task_extensions().idle_timeout_seconds =
            extension.seconds("idle_timeout").map(i32::unsigned_abs);
        workload.task_extensions().max_runtime_seconds =
            extension.seconds("max_runtime").map(i32::unsigned_abs);

        workload.extensions().primary_check = check_command(&mut extension, "primary_check");
        workload.extensions().warning_check = check_command(&mut extension, "warning_check");
        workload.uses_host_docker = extension.flag("host_docker") == Some(true);
        project
            .routes
            .extend(routes::read(scope, name, &mut extension));
        if extension.one_of("release", &["true", "false"]) == Some("true")
            || order::is_awaited_job(scope, name)
        {
            workload.kind = Kind::Job;
        }
        workload.release_command = extension.command("release").unwrap_or_default();
        let timezone = extension.text("timezone");
        match extension
            .text("schedule")
            .map(|when| crontab::to_expression(&when))
        {
            Some(Ok(_)) if workload.kind == Kind::Job => extension.reject(
                "schedule",
                "a service that runs once for each release cannot have a schedule",
            ),
            Some(Ok(expression)) => {
                workload.kind = Kind::Scheduled {
                    expression,
                    timezone,
                }
            }
            Some(Err(error)) => extension.reject("schedule", error.to_string()),
            None if timezone.is_some() => extension.reject("timezone", "it needs a `schedule`"),
            None => {}
        }
        extension.reject_rest(&[&routes::KEYS[..], &EXTENSION_KEYS].concat());
        workload
    }

    pub(super) fn task_extensions(&mut self) -> &mut TaskExtensions {
        self.definition.roadstead.get_or_insert_default()
    }

    pub(super) fn extensions(&mut self) -> &mut ContainerExtensions {
        self.container.roadstead.get_or_insert_default()
    }

    pub(super) fn linux(&mut self) -> &mut LinuxParameters {
        self.container.linux_parameters.get_or_insert_default()
    }

    pub(super) fn is_daemon(&self) -> bool {
        self.service.scheduling_strategy.is_some()
    }

    pub(super) fn is_single(&self) -> bool {
        !self.is_daemon() && self.service.desired_count <= Some(1)
    }

    /// Returns an empty mapping through which to report on the service.
    pub(super) fn reporter<'a>(&self, scope: &Scope<'a>) -> Fields<'a> {
        Fields::new(&format!("services.{}", self.name), Value::Null, scope.notes)
    }

    pub(super) fn finish(mut self, scope: &Scope<'_>, project: &mut Project) {
        if !self.release_command.is_empty() {
            self.release_job(scope).finish(scope, project);
            self.dependencies
                .insert(format!("{}-release", self.name), false);
        }
        let family = scope.service_name(&self.name);
        let reporter = self.reporter(scope);
        self.definition.family = Some(family.clone());
        self.definition
            .container_definitions
            .insert(0, self.container.clone());
        for container in &mut self.definition.container_definitions {
            complete(container, &scope.context.prefix);
        }
        let policy = self.task_extensions().exit_policy;
        // A task that is not restarted gets only one chance to reach its dependencies.
        let awaits_all =
            self.kind == Kind::Job || policy.is_some_and(|policy| policy.max_restarts.is_some());
        let names = |all: bool| {
            BTreeSet::from_iter(
                self.dependencies
                    .iter()
                    .filter(|(_, healthy)| all || **healthy)
                    .map(|(name, _)| scope.service_name(name)),
            )
        };
        project.depends_on.insert(family.clone(), names(true));
        project.waits_for.insert(family.clone(), names(awaits_all));

        let run = RunTaskRequest {
            task_definition: Some(family.clone()),
            placement_constraints: self.service.placement_constraints.clone(),
            ..Default::default()
        };
        if self.kind != Kind::Service {
            self.task_extensions().exit_policy = None;
            if !self.is_single() || self.task_extensions().idle_timeout_seconds.is_some() {
                reporter.reject("", "a job cannot have several replicas or an idle timeout");
            }
        }
        match self.kind.clone() {
            Kind::Service => {
                deploy::choose_rollout(&reporter, &mut self);
                project.services.push(CreateServiceRequest {
                    service_name: Some(family.clone()),
                    task_definition: Some(family),
                    ..self.service
                });
            }
            _ if self.service.desired_count == Some(0) => {}
            Kind::Job => {
                let is_default =
                    policy.is_some_and(|policy| policy.completion_window_seconds.is_some());
                let restarts = if is_default {
                    0
                } else {
                    policy
                        .and_then(|policy| policy.max_restarts)
                        .unwrap_or(DEFAULT_JOB_RESTARTS)
                };
                project.jobs.push(Job {
                    run,
                    restarts,
                    has_new_image: false,
                });
            }
            Kind::Scheduled {
                expression,
                timezone,
            } => project.schedules.push(PutScheduleRequest {
                name: Some(family),
                schedule_expression: Some(expression),
                timezone,
                run_task: Some(run),
                skip_if_running: Some(true),
            }),
        }
        project.task_definitions.push(self.definition);
    }

    /// Returns a copy that runs the release command, without ports, names and health checks.
    fn release_job(&mut self, scope: &Scope<'_>) -> Self {
        let command = std::mem::take(&mut self.release_command);
        let mut job = Self {
            name: format!("{}-release", self.name),
            kind: Kind::Job,
            ..self.clone()
        };
        job.service = CreateServiceRequest {
            placement_constraints: job.service.placement_constraints,
            ..Default::default()
        };
        job.definition.container_definitions.clear();
        job.dependencies = order::release_dependencies(scope, &self.name)
            .map(|name| (name.to_owned(), true))
            .collect();
        job.container = ContainerDefinition {
            command,
            port_mappings: Vec::new(),
            health_check: None,
            ..job.container
        };
        let extensions = job.extensions();
        (
            extensions.host_ports,
            extensions.own_names,
            extensions.image_health_check,
            extensions.primary_check,
            extensions.warning_check,
            extensions.pre_stop,
        ) = Default::default();
        let networks = std::mem::take(&mut job.task_extensions().networks);
        *job.task_extensions() = TaskExtensions {
            networks,
            exit_policy: Some(deploy::NEVER_RESTART),
            ..Default::default()
        };
        job
    }
}

/// As in `healthcheck.test`, a string is a shell command.
fn check_command(fields: &mut Fields<'_>, key: &str) -> Vec<String> {
    if fields.remaining().get(key).is_some_and(Value::is_array) {
        return fields.texts(key);
    }
    fields
        .text(key)
        .map_or_else(Vec::new, |line| vec!["CMD-SHELL".to_owned(), line])
}

fn complete(container: &mut ContainerDefinition, project: &str) {
    if container.memory.is_none() {
        container
            .memory_reservation
            .get_or_insert(MEMORY_RESERVATION);
    }
    container
        .linux_parameters
        .take_if(|linux| *linux == LinuxParameters::default());
    let labels = [
        ("project", project.to_owned()),
        ("service", container.name().to_owned()),
    ];
    container
        .docker_labels
        .extend(labels.map(|(key, value)| (format!("com.docker.compose.{key}"), value)));
}

/// Moves each service with `network_mode: service:NAME` into the task of that service.
pub(super) fn merge_sidecars(scope: &Scope<'_>, workloads: Vec<Workload>) -> Vec<Workload> {
    let (sidecars, mut workloads): (Vec<_>, Vec<_>) = workloads
        .into_iter()
        .partition(|workload| workload.joins.is_some());
    let owners = BTreeMap::from_iter(
        sidecars
            .iter()
            .filter_map(|sidecar| Some((sidecar.name.clone(), sidecar.joins.clone()?))),
    );
    for mut sidecar in sidecars {
        let reporter = sidecar.reporter(scope);
        let owner = workloads.iter_mut().find(|owner| {
            Some(&owner.name) == sidecar.joins.as_ref() && owner.kind == Kind::Service
        });
        let has_own_settings = sidecar.definition.pid_mode.is_some()
            || sidecar.definition.ipc_mode.is_some()
            || !sidecar.release_command.is_empty()
            || sidecar
                .task_extensions()
                .max_runtime_seconds
                .or(sidecar.task_extensions().idle_timeout_seconds)
                .is_some();
        let Some(owner) = owner
            .filter(|_| sidecar.kind == Kind::Service && sidecar.is_single() && !has_own_settings)
        else {
            reporter.reject("network_mode", "a service that shares another's network runs in the same task, so it cannot be a job, or have its own replicas, timeouts, `pid` or `ipc`");
            continue;
        };
        let runs_once = sidecar.task_extensions().exit_policy == Some(deploy::NEVER_RESTART);
        sidecar.container.essential = Some(!runs_once);
        let lifetime = if runs_once {
            "once in each"
        } else {
            "and both always restart when either exits; `restart: \"no\"` runs it once"
        };
        reporter.remark(
            "network_mode",
            format!("runs in the tasks of {}, {lifetime}", owner.name),
        );
        let awaits_health = sidecar.dependencies.remove(&owner.name) == Some(true);
        let condition = Some(if awaits_health { "HEALTHY" } else { "START" }.to_owned());
        sidecar.container.depends_on.push(ContainerDependency {
            container_name: owner.container.name.clone(),
            condition,
        });
        owner
            .definition
            .container_definitions
            .push(sidecar.container);
        sidecar
            .definition
            .volumes
            .retain(|volume| !owner.definition.volumes.contains(volume));
        owner.definition.volumes.extend(sidecar.definition.volumes);
        owner
            .service
            .placement_constraints
            .extend(sidecar.service.placement_constraints);
        owner.dependencies.extend(sidecar.dependencies);
        owner.task_extensions().exit_policy.take_if(|_| !runs_once);
    }
    for workload in &mut workloads {
        let renamed = std::mem::take(&mut workload.dependencies)
            .into_iter()
            .map(|(name, healthy)| (owners.get(&name).cloned().unwrap_or(name), healthy));
        workload.dependencies = renamed.filter(|(name, _)| *name != workload.name).collect();
    }
    workloads
}
