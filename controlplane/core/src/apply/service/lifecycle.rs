//! Service creation, update and deletion.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use imbl::Vector;

use super::{routing, validate};
use crate::deployment::incumbent_of_next;
use crate::id::{DeploymentId, ServiceId};
use crate::state::ClusterState;
use crate::state::placement::default_strategy;
use crate::state::service::{
    Attempts, Connectivity, Deployment, DeploymentConfiguration, RolloutState, Service,
    ServiceSettings, ServiceSpec, ServiceStatus, ServiceUpdate, Terms,
};
use crate::state::task::{DesiredStatus, LastStatus, Task};
use crate::state::task_definition::validate::is_name;
use crate::{Cause, Event, Exception, Rejection, Timestamp};

impl ClusterState {
    /// Returns the service if it is active.
    ///
    /// # Errors
    /// The errors of [`ClusterState::service`], and `ServiceNotActiveException`.
    pub(super) fn active_service(&self, id: &ServiceId) -> Result<&Arc<Service>, Rejection> {
        let service = self.service(id)?;
        if service.status == ServiceStatus::Active {
            return Ok(service);
        }
        Err(Rejection::new(
            Exception::ServiceNotActiveException,
            "Service was not ACTIVE.",
        ))
    }

    pub(in crate::apply) fn create_service(
        &mut self,
        id: ServiceId,
        spec: ServiceSpec,
        deployment: DeploymentId,
        at: Timestamp,
        request_id: Option<String>,
    ) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(&id.cluster)?;
        if !is_name(id.service.as_str()) {
            return Err(Rejection::invalid(
                "serviceName must have 1 to 255 letters, digits, hyphens or underscores.",
            ));
        }
        let spec = self.with_daemon_count(&id, spec);
        self.check_placement(&spec)?;
        // Version 0.1.0 did not record whether the placement strategy was set explicitly.
        let same = |known: &ServiceSpec| {
            let mut requested_spec = spec.clone();
            requested_spec.settings.names_placement_strategy =
                known.settings.names_placement_strategy;
            *known == requested_spec
        };
        match self
            .services
            .get(&id)
            .map(|known| (known.status, same(&known.spec)))
        {
            Some((ServiceStatus::Active, true)) => return Ok(Vec::new()),
            Some((ServiceStatus::Active, false)) => {
                return Err(
                    Rejection::invalid("Creation of service was not idempotent.")
                        .because(Cause::ServiceExists),
                );
            }
            Some((ServiceStatus::Draining, _)) => {
                return Err(Rejection::invalid(
                    "Unable to Start a service that is still Draining.",
                ));
            }
            Some((ServiceStatus::Inactive, _)) | None => {}
        }
        self.check_spec(&id, &spec)?;
        let first = Deployment {
            request_id,
            ..Deployment::new(deployment, spec.task_definition.clone(), 0, at)
        };
        let deployments = VecDeque::from([first.with_steps(&spec, None)]);
        // A service that is deleted and created again finds its data where it was.
        let pinned_to = self.services.get(&id).and_then(|old| old.pinned_to.clone());
        let service = Service {
            id: id.clone(),
            spec,
            status: ServiceStatus::Active,
            created_at: at,
            deployments,
            history: Vector::new(),
            events: Vector::new(),
            steady: false,
            problem: None,
            failed_starts: 0,
            retry_at: None,
            completed: Vec::new(),
            paused_until: None,
            older_starts: Attempts::default(),
            dormancy: crate::state::service::Dormancy::default(),
            pinned_to,
            served_ports: BTreeMap::new(),
            host_names: self
                .services
                .get(&id)
                .map_or_else(Vec::new, |old| old.host_names.clone()),
        };
        self.services.insert(id.clone(), Arc::new(service));
        self.update_pin(&id);
        self.warn_of_two_writers(&id, at);
        self.routing_version = self.version;
        Ok(vec![
            Event::ServiceCreated(id.clone()),
            Event::DeploymentStarted(id, deployment),
        ])
    }

    /// Returns the deployment configuration to use unless the update overrides it. A service on the defaults that
    /// starts writing to a shared volume switches to stopping the old task first.
    fn configuration_for(
        &self,
        before: &ServiceSpec,
        update: &ServiceUpdate,
    ) -> DeploymentConfiguration {
        let stored = before.deployment_configuration;
        let definition = |id| self.task_definitions.get(id);
        let old = definition(&before.task_definition)
            .map(|definition| DeploymentConfiguration::default_for(definition));
        let new = update.task_definition.as_ref().and_then(definition);
        let chosen = DeploymentConfiguration {
            circuit_breaker: None,
            ..stored
        };
        match (old, new) {
            (Some(old), Some(new)) if old == chosen => DeploymentConfiguration {
                circuit_breaker: stored.circuit_breaker,
                ..DeploymentConfiguration::default_for(new)
            },
            _ => stored,
        }
    }

    pub(in crate::apply) fn update_service(
        &mut self,
        id: &ServiceId,
        update: ServiceUpdate,
        deployment: DeploymentId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let service = self.active_service(id)?;
        let before = &mut service.spec.clone();
        for setting in &update.unset {
            setting.remove_from(before);
        }
        crate::state::service::check_desired_count(
            &before.settings.scheduling,
            update.desired_count,
        )?;
        let configuration = self.configuration_for(before, &update);
        if let Some(from) = update.from.filter(|from| *from != before.task_definition) {
            return Err(Rejection::new(
                Exception::ConflictException,
                format!(
                    "Service {id} now uses task definition {} instead of {from}: somebody else has updated it.",
                    before.task_definition
                ),
            ));
        }
        let (placement_strategy, names_placement_strategy) = match update.placement_strategy {
            None => (
                before.placement_strategy.clone(),
                before.settings.names_placement_strategy,
            ),
            Some(none) if none.is_empty() => (default_strategy(), false),
            Some(named) => (named, true),
        };
        let returns_to = update
            .task_definition
            .as_ref()
            .filter(|_| update.rolls_back);
        let load_balancers = update.load_balancers.unwrap_or_else(|| match returns_to {
            Some(revision) => routing::with_ports_of(service, revision),
            None => before.load_balancers.clone(),
        });
        let mut spec = ServiceSpec {
            task_definition: update
                .task_definition
                .unwrap_or_else(|| before.task_definition.clone()),
            desired_count: update.desired_count.unwrap_or(before.desired_count),
            deployment_configuration: DeploymentConfiguration {
                minimum_healthy_percent: update
                    .minimum_healthy_percent
                    .unwrap_or(configuration.minimum_healthy_percent),
                maximum_percent: update
                    .maximum_percent
                    .unwrap_or(configuration.maximum_percent),
                circuit_breaker: update.circuit_breaker.or(configuration.circuit_breaker),
            },
            rollout: before.rollout.clone().updated(update.rollout),
            health_check_grace_period_seconds: update
                .health_check_grace_period_seconds
                .unwrap_or(before.health_check_grace_period_seconds),
            load_balancers,
            placement_strategy,
            settings: ServiceSettings {
                network_configuration: update
                    .network_configuration
                    .or_else(|| before.settings.network_configuration.clone()),
                platform_version: update
                    .platform_version
                    .or_else(|| before.settings.platform_version.clone()),
                names_placement_strategy,
                ..before.settings.clone().updated(update.settings)
            },
        };
        self.check_placement(&spec)?;

        let before = &service.spec;
        let connectivity = Connectivity::from_settings(&before.settings);
        let rolls = update.force_new_deployment
            || update.rolls_back && !update.images.is_empty()
            || spec.task_definition != before.task_definition
            || spec.load_balancers != before.load_balancers
            || Connectivity::from_settings(&spec.settings) != connectivity
            || spec.settings.platform_version != before.settings.platform_version;
        let ends_dormancy =
            !service.dormancy.is_empty() && (rolls || update.desired_count.is_some());
        if ends_dormancy && update.desired_count.is_none() {
            spec.desired_count += service.dormancy.tasks();
        }
        if spec == *before && !rolls && !ends_dormancy {
            return Ok(Vec::new());
        }
        // A service may keep running a deregistered revision, but cannot start a rollout of it.
        if rolls {
            self.check_spec(id, &spec)?;
        } else {
            validate::check_numbers(&spec)?;
            self.check_strategy(&spec)?;
            spec.settings.check()?;
        }
        let mut events = vec![Event::ServiceUpdated(id.clone())];
        let of = |task: &Arc<Task>| task.deployment();
        let with_tasks: BTreeSet<_> = self.live_tasks_of(id).filter_map(of).collect();
        let newest = service.primary().id;
        let source = incumbent_of_next(self, service).map(|deployment| deployment.id);
        let newest_runs = self.live_tasks_of(id).any(|task| {
            of(task) == Some(newest)
                && task.instruction() == DesiredStatus::Running
                && task.last_status == LastStatus::Running
        });
        let retiring = self.retiring_tasks(service);
        if rolls {
            // Version 0.1.0 did not store resolved digests in the deployment, so recover them from the tasks.
            let tasks: Vec<_> = self.live_tasks_of(id).cloned().collect();
            for task in &tasks {
                self.note_images(task);
            }
            self.pin_routing(id, &spec.load_balancers);
            self.with_service(id, |service| service.archive(at));
        }
        let service = self
            .services
            .get_mut(id)
            .map(Arc::make_mut)
            .expect("the service was found above");
        let before = std::mem::replace(&mut service.spec, spec);
        if ends_dormancy {
            service.dormancy = crate::state::service::Dormancy::default();
        }
        // Raft logs that predate the task network must replay identically.
        if Connectivity::from_settings(&service.spec.settings) != connectivity
            && !self.network.hosts.is_empty()
        {
            for older in &mut service.deployments {
                older
                    .connectivity
                    .get_or_insert_with(|| Arc::new(connectivity.clone()));
            }
        }
        let breaker = |spec: &ServiceSpec| spec.deployment_configuration.circuit_breaker;
        if breaker(&before) != breaker(&service.spec) {
            // The new circuit breaker counts only future failures.
            service.deployments[0].failed_tasks = 0;
        }
        service.steady = false;
        // The user has changed something: it may work now.
        service.problem = None;
        service.forgive();
        service.older_starts = Attempts::default();
        if !rolls && !newest_runs {
            // Only an older revision can provide the added capacity.
            let replaces = &mut service.deployments[0].replaces;
            *replaces = (*replaces).max(Some(service.spec.desired_count));
        }
        if rolls {
            let next = Deployment {
                request_id: update.request_id,
                images: update.images,
                terms: Terms {
                    progress_timeout: update.progress_timeout,
                    ignores_errors: update.ignores_errors,
                    ..service.primary().terms.clone()
                },
                ..service.next_deployment(deployment, before.desired_count, at)
            };
            let next = if update.rolls_back {
                Deployment {
                    rolls_back: true,
                    ..next
                }
            } else {
                next.with_steps(&service.spec, source)
            };
            // Keep a completed deployment even if it has no tasks, so it can replace those it has just lost.
            service.deployments.retain(|deployment| {
                with_tasks.contains(&deployment.id)
                    || deployment.rollout_state == RolloutState::Completed
            });
            service.deployments.push_front(next);
            if update.keeps_tasks {
                self.adopt_equal_tasks(id);
            }
            // Load balancers tell only two versions apart, so these would get the current version's clients.
            events.extend(self.stop_retiring_tasks(id, retiring, at));
            self.routing_version = self.version;
            events.push(Event::DeploymentStarted(id.clone(), deployment));
            self.warn_of_two_writers(id, at);
        }
        self.update_pin(id);
        Ok(events)
    }

    pub(in crate::apply) fn delete_service(
        &mut self,
        id: &ServiceId,
        force: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let service = self.service(id)?;
        if service.status == ServiceStatus::Inactive {
            return Err(Rejection::new(
                Exception::ServiceNotFoundException,
                "Service not found.",
            ));
        }
        if service.spec.desired_count > 0 && !force && !service.spec.settings.is_daemon() {
            return Err(Rejection::invalid(
                "The service cannot be stopped while it is scaled above 0.",
            )
            .because(Cause::ServiceHasTasks));
        }
        if service.status == ServiceStatus::Draining {
            return Ok(Vec::new());
        }
        let service = self
            .services
            .get_mut(id)
            .map(Arc::make_mut)
            .expect("the service was found above");
        service.status = ServiceStatus::Draining;
        service.spec.desired_count = 0;
        service.deployments[0].updated_at = at;
        Ok(vec![Event::ServiceDeleted(id.clone())])
    }

    pub(in crate::apply) fn finish_service_deletion(
        &mut self,
        id: &ServiceId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let stopping = |task: &Arc<Task>| task.instruction() == DesiredStatus::Stopped;
        let alive = !self.live_tasks_of(id).all(stopping);
        let draining = |service: &&mut Arc<Service>| service.status == ServiceStatus::Draining;
        match self
            .services
            .get_mut(id)
            .filter(draining)
            .map(Arc::make_mut)
        {
            Some(service) if !alive => {
                service.status = ServiceStatus::Inactive;
                service.deployments[0].updated_at = at;
                self.routing_version = self.version;
                Ok(vec![Event::ServiceDeleted(id.clone())])
            }
            Some(_) | None => Err(Rejection::stale(format!(
                "service {id} cannot be made inactive now"
            ))),
        }
    }
}
