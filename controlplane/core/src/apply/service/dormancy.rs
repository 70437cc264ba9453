//! Puts services to sleep, wakes them, and applies their exit policy.

use crate::id::ServiceId;
use crate::state::schedule::outcome::essential_containers;
use crate::state::service::ServiceSpec;
use crate::state::task::Task;
use crate::wording::ESSENTIAL_EXITED;
use crate::{ClusterState, Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn check_dormancy(&self, spec: &ServiceSpec) -> Result<(), Rejection> {
        let Some(extensions) = self.extensions_of(spec) else {
            return Ok(());
        };
        let sleeps = extensions.idle_timeout_seconds.is_some();
        if spec.settings.is_daemon() && (sleeps || extensions.exit_policy.is_some()) {
            return Err(Rejection::invalid(
                "A daemon cannot have an idle timeout or an exit policy.",
            ));
        }
        let is_http = |name| {
            self.target_groups
                .get(name)
                .is_none_or(|group| group.spec.protocol.is_http())
        };
        if sleeps && (spec.load_balancers.is_empty() || !spec.target_groups().all(is_http)) {
            return Err(Rejection::invalid(
                "A service with an idle timeout needs a load balancer, and all its target groups must use HTTP, because only a request wakes it.",
            ));
        }
        Ok(())
    }

    pub(in crate::apply) fn set_sleeping(
        &mut self,
        id: ServiceId,
        sleeping: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let service = self.active_service(&id)?;
        let applies = if sleeping {
            self.idle_timeout(service).is_some() && service.may_sleep()
        } else {
            service.dormancy.sleeping > 0
        };
        if !applies {
            return Err(Rejection::stale(format!("service {id} has changed")));
        }
        self.with_service(&id, |service| {
            std::mem::swap(
                &mut service.dormancy.sleeping,
                &mut service.spec.desired_count,
            );
            service.steady = false;
        });
        self.tell(
            &id,
            if sleeping {
                "is idle, and scales to zero until the next request."
            } else {
                "received a request, and wakes up."
            },
            at,
        );
        Ok(vec![Event::ServiceUpdated(id)])
    }

    /// Applies the exit policy to a task that has stopped. Returns whether the task completed its work.
    pub(super) fn apply_exit_policy(&mut self, id: &ServiceId, task: &Task, at: Timestamp) -> bool {
        let service = self
            .services
            .get(id)
            .filter(|service| service.is_primary(task) && service.spec.desired_count > 0);
        let Some(service) =
            service.filter(|_| task.stopped_reason.as_deref() == Some(ESSENTIAL_EXITED))
        else {
            return false;
        };
        let Some(policy) = self
            .extensions_of(&service.spec)
            .and_then(|extensions| extensions.exit_policy)
        else {
            return false;
        };
        // A release that exits where its predecessor kept running is broken, and must be rolled back.
        let replaces_tasks = service.deployment_in_progress().is_some_and(|deployment| {
            deployment.replaces != Some(0) && deployment.source.is_some()
        });
        let codes = Option::<Vec<i32>>::from_iter(
            essential_containers(self, task)
                .iter()
                .map(|container| container.exit_code),
        );
        let Some(codes) = codes.filter(|_| !replaces_tasks) else {
            return false;
        };

        let ran = at.since(task.running_since.unwrap_or(at));
        let succeeded = codes.iter().all(|code| *code == 0);
        let mut dormancy = service.dormancy;
        if succeeded
            && policy
                .completion_window_seconds
                .is_none_or(|seconds| ran.as_secs() <= seconds.into())
        {
            dormancy.completed += 1;
        } else if succeeded || policy.max_restarts.is_none() {
            return false;
        } else if Some(dormancy.restarts) < policy.max_restarts {
            self.with_service(id, |service| service.dormancy.restarts += 1);
            return false;
        } else {
            dormancy.failed += 1;
        }
        self.with_service(id, |service| {
            service.dormancy = dormancy;
            service.spec.desired_count -= 1;
            service.steady = false;
        });
        let outcome = if succeeded { "completed" } else { "failed" };
        self.tell(
            id,
            &format!(
                "(task {}) {outcome}, and its restart policy does not replace it.",
                task.id
            ),
            at,
        );
        succeeded
    }
}
