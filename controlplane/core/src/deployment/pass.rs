//! One reconciliation pass over a service: which tasks to keep, and how many may start or stop now.

mod stops;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::incumbent::incumbent;
use super::{Rest, crashes, floor_and_ceiling, sides};
use crate::Timestamp;
use crate::fitness::{Fitness, judge_for_replacement};
use crate::id::TaskId;
use crate::scheduler::daemon::DaemonScope;
use crate::scheduler::{Demand, Scratch};
use crate::state::ClusterState;
use crate::state::container_instance::InstanceStatus;
use crate::state::service::{Deployment, RolloutState, Service, ServiceStatus, Stage};
use crate::state::task::{DesiredStatus, LastStatus, Task};
use crate::wording::SCALING_ACTIVITY;

/// A task whose desired status is RUNNING, with its evaluation.
pub(super) struct Member<'a> {
    pub(super) task: &'a Arc<Task>,
    pub(super) fitness: Fitness,
    /// Whether the task belongs to the primary deployment.
    pub(super) newest: bool,
    /// Whether the task's instance is draining or gone.
    pub(super) drains: bool,
    /// Whether the task belongs to the primary deployment and its instance is not draining.
    pub(super) at_home: bool,
    /// Whether task protection applies. Draining the host or deleting the service overrides it.
    pub(super) protected: bool,
}

impl Member<'_> {
    pub(super) fn healthy(&self) -> bool {
        self.fitness == Fitness::Healthy
    }

    pub(super) fn runs(&self) -> bool {
        self.task.last_status == LastStatus::Running
    }

    /// Returns whether an older task may stay until the newest deployment has taken over.
    pub(super) fn stands_in(&self) -> bool {
        !self.newest && !self.drains
    }

    pub(super) fn stays(&self) -> bool {
        self.at_home && !matches!(self.fitness, Fitness::Unhealthy(_) | Fitness::Lost(_))
    }

    fn is_lost(&self) -> bool {
        matches!(self.fitness, Fitness::Lost(_))
    }
}

pub(super) struct Pass<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) service: &'a Service,
    pub(super) now: Timestamp,
    pub(super) desired: usize,
    pub(super) floor: usize,
    pub(super) ceiling: usize,
    pub(super) members: Vec<Member<'a>>,
    /// The deployment that replaces older tasks that die.
    pub(super) incumbent: Option<&'a Deployment>,
    /// Number of tasks that are still stopping. Excludes those on unreachable hosts, which may never report back.
    pub(super) leaving: usize,
    /// Whether each replica has a number and its own volumes.
    pub(super) is_numbered: bool,
    /// Number of non-member tasks that are meant to run, namely those on the service's other side.
    others: usize,
    /// Whether a new task waits until the old one is gone: both would write to one volume or host path.
    alone: bool,
    /// Whether the deployment in progress has healthy tasks, none of which has completed its minimum ready time.
    pub(super) on_trial: bool,
    /// Whether the primary deployment must wait after a failed start.
    pub(super) backs_off: bool,
    /// Whether even the tasks that the floor can spare keep running, as while hosts prefetch the new images.
    pub(super) defers_stops: bool,
    /// When this evaluation expires if the state does not change, or `None` if it never does.
    pub(super) until: Option<Timestamp>,
    /// The instances that a daemon should run on. Its tasks elsewhere are not members.
    pub(super) reach: Option<DaemonScope<'a>>,
}

impl<'a> Pass<'a> {
    pub(super) fn new(state: &'a ClusterState, service: &'a Service, now: Timestamp) -> Self {
        let primary = service.primary().id;
        let reach = DaemonScope::for_service(state, service);
        let is_old = |task: &Task| task.deployment().is_some_and(|id| id != primary);
        let draining = |task: &Task| {
            let instance = state.container_instances.get(&task.container_instance);
            instance.is_none_or(|instance| instance.status != InstanceStatus::Active)
                && !crate::volumes::will_move(state, task, now)
        };
        let spec = &service.spec;
        let (floor, ceiling) = floor_and_ceiling(spec.desired_count, spec.deployment_configuration);
        let (mut members, mut leaving, mut others) = (Vec::new(), 0, 0);
        let progress = &service.primary().progress;
        let awaits_images = service.awaits_images(state, now);
        let backoff_end = crashes::backoff_end(state, service, now);
        let times = [
            backoff_end,
            service.older_starts.retry_at,
            progress.deadline(),
            awaits_images,
        ];
        let mut until = times.into_iter().flatten().filter(|at| now < *at).min();
        for task in state.live_tasks_of(&service.id) {
            if reach.as_ref().is_some_and(|reach| !reach.counts(task)) {
                continue;
            }
            if task.desired_status == DesiredStatus::Stopped {
                leaving += usize::from(state.can_report_stop(task));
                continue;
            }
            if !sides::is_member(service, task) {
                others += 1;
                until = until.into_iter().chain(task.protection(now)).min();
                continue;
            }
            let (fitness, changes_at) = judge_for_replacement(state, service, task, now);
            let protected = task.protection(now);
            until = until.into_iter().chain(changes_at).chain(protected).min();
            let (newest, drains) = (!is_old(task), reach.is_none() && draining(task));
            let stays = service.status == ServiceStatus::Active && !drains;
            members.push(Member {
                task,
                fitness,
                newest,
                drains,
                at_home: newest && !drains,
                protected: stays && protected.is_some(),
            });
        }
        super::rebalance::mark_moves(&mut members);
        let desired = service.spec.desired_count as usize;
        let definition = state.task_definitions.get(&spec.task_definition);
        let is_numbered =
            definition.is_some_and(|definition| definition.content.has_replica_volumes());
        // Daemons and numbered replicas are replaced in place, so one at a time may always be missing.
        let floor = floor.min(desired.saturating_sub(usize::from(reach.is_some() || is_numbered)));
        let healthy = members.iter().filter(|member| member.healthy());
        let ready_at = healthy
            .filter_map(|member| service.ready_at(member.task))
            .min();
        let trial_ends = ready_at.filter(|at| {
            service
                .min_ready()
                .is_some_and(|wait| now.awaits(*at, wait))
        });
        let writes = definition.is_some_and(|definition| {
            definition.content.writes_to_shared_volume()
                || definition.content.writable_host_path().is_some()
        });
        Self {
            defers_stops: awaits_images.is_some(),
            backs_off: backoff_end.is_some(),
            is_numbered,
            alone: writes && ceiling <= desired,
            on_trial: trial_ends.is_some(),
            incumbent: incumbent(state, service).filter(|_| !progress.keeps_old_tasks()),
            service,
            now,
            desired,
            floor,
            ceiling,
            members,
            leaving,
            others,
            until: until.into_iter().chain(trial_ends).min(),
            reach,
            state,
        }
    }

    /// Keeps the old tasks for now. Reports change no state, so the next pass needs a timer.
    pub(super) fn extend_trial(&mut self) {
        self.on_trial = true;
        self.until = self
            .until
            .into_iter()
            .chain([self.now.after(Duration::from_secs(1))])
            .min();
    }

    /// Returns how long the service can be skipped after a pass that had nothing to do.
    pub(super) fn rest(&self) -> Rest {
        let waits_for_room = if self.is_numbered {
            super::replicas::missing(self).next().is_some()
        } else {
            !self.may_start().is_empty() || self.is_stranded()
        };
        if waits_for_room {
            return Rest::No;
        }
        self.until.map_or(Rest::UntilChange, Rest::Until)
    }

    /// Returns whether the service lacks healthy tasks, has tasks on a disconnected host, and cannot replace them
    /// elsewhere.
    ///
    /// Those tasks may be running normally. Stopping them would gain nothing, and would kill them when their agent
    /// reconnects.
    pub(super) fn is_stranded(&self) -> bool {
        let (state, service) = (self.state, self.service);
        let is_silent = |member: &Member<'_>| !member.healthy() && self.is_on_silent_host(member);
        if self.healthy_home() >= self.desired || !self.members.iter().any(is_silent) {
            return false;
        }
        let Some(definition) = state.task_definitions.get(&service.spec.task_definition) else {
            return false;
        };
        let demand = Demand::of_service(state, service, service.primary().id, definition);
        // Only at the ceiling does a task stop before its replacement has started.
        let mut scratch = if self.room() == 0 {
            Scratch::new(state)
        } else {
            Scratch::without_holds(state)
        };
        scratch.places(&demand).take().is_err()
    }

    pub(super) fn is_on_silent_host(&self, member: &Member<'_>) -> bool {
        let instances = &self.state.container_instances;
        let instance = instances.get(&member.task.container_instance);
        instance.is_some_and(|instance| !instance.agent_connected)
    }

    /// Returns how many tasks can start without exceeding the ceiling.
    pub(super) fn room(&self) -> usize {
        let leaving = if self.alone { self.leaving } else { 0 };
        self.ceiling.saturating_sub(self.members.len() + leaving)
    }

    pub(super) fn staying(&self) -> usize {
        self.members.iter().filter(|member| member.stays()).count()
    }

    pub(super) fn healthy(&self) -> usize {
        self.members
            .iter()
            .filter(|member| member.healthy())
            .count()
    }

    /// Returns whether stopping `leaving` respects the floor. Only healthy tasks count.
    pub(super) fn floor_kept_without(&self, leaving: &BTreeSet<&TaskId>) -> bool {
        let lost = self
            .members
            .iter()
            .filter(|member| member.healthy() && leaving.contains(&member.task.id));
        let lost = lost.count();
        lost == 0 || self.healthy() - lost >= self.floor
    }

    /// Returns whether `more` additional tasks fit under the ceiling.
    pub(super) fn ceiling_kept_with(&self, more: usize) -> bool {
        self.members.len() + more <= self.ceiling
    }

    /// Returns whether the primary deployment has failed, and so starts no more tasks.
    pub(super) fn failed(&self) -> bool {
        self.service.primary().rollout_state == RolloutState::Failed
    }

    /// Returns whether a hook or a pause keeps the primary deployment from replacing older tasks.
    pub(super) fn is_held(&self) -> bool {
        self.service
            .deployment_in_progress()
            .is_some_and(|deployment| {
                let progress = &deployment.progress;
                progress.stage() < Stage::ScaleUp
                    || (progress.paused && self.members.iter().any(|member| !member.newest))
            })
    }

    /// Returns the deployment that would replace a task that stops now.
    pub(super) fn next_deployment(&self) -> Option<&'a Deployment> {
        if self.failed() || self.is_held() {
            self.incumbent
        } else {
            Some(self.service.primary())
        }
    }

    /// Returns how many tasks the primary deployment lacks, or 0 if it has failed, is held or is backing off.
    pub(super) fn missing(&self) -> usize {
        if self.failed() || self.is_held() || self.backs_off {
            return 0;
        }
        self.desired.saturating_sub(self.staying())
    }

    /// Returns ECS's stopped reason for a task that is stopped by scaling or a rollout.
    pub(super) fn scaling_reason(&self) -> String {
        let deployment = self.service.primary().id;
        format!("{SCALING_ACTIVITY}{deployment})")
    }

    pub(super) fn healthy_home(&self) -> usize {
        let at_home = self.members.iter().filter(|member| member.at_home);
        at_home.filter(|member| member.healthy()).count()
    }

    /// Returns whether the service is in its desired state, with no tasks starting or stopping.
    pub(super) fn settled(&self) -> bool {
        let all_home = self
            .members
            .iter()
            .all(|member| member.at_home && member.healthy());
        all_home && self.members.len() == self.desired && self.leaving + self.others == 0
    }

    /// Returns whether the primary deployment meets the service's criteria of early success.
    pub(super) fn succeeds_early(&self) -> bool {
        self.service
            .spec
            .rollout
            .enabled_early_success()
            .is_some_and(|criteria| {
                let needed = (self.desired * criteria.healthy_percent as usize)
                    .div_ceil(100)
                    .max(1);
                let is_clean = self.leaving + self.others == 0
                    && self.members.iter().all(|member| member.newest);
                self.healthy_home() >= needed && (criteria.defers_cleanup || is_clean)
            })
    }

    /// Returns a problem message if the deployment's limits prevent both starting and stopping tasks.
    pub(super) fn stuck(&self) -> Option<String> {
        let wanted = self.desired > self.staying()
            && self.desired > 0
            && !self.is_held()
            && !self.defers_stops
            && !self.on_trial;
        let quiet = self.leaving == 0 && self.members.iter().all(Member::healthy);
        let full = self.members.len() >= self.ceiling;
        let stops_none =
            || self.may_stop(0).is_empty() && self.outgoing().iter().all(|(_, spare)| *spare == 0);
        (wanted && quiet && full && stops_none()).then(|| {
            "was unable to stop or start tasks during a deployment because of the service deployment \
             configuration. Update the minimumHealthyPercent or maximumPercent value and try again."
                .to_owned()
        })
    }
}
