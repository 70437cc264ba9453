//! Fixtures that start tasks automatically: metric-based scaling, a schedule and a daemon.

use roadstead_core::id::{ServiceId, ServiceName};
use roadstead_core::scaling::Autoscaler;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::schedule::{Schedule, ScheduleId};
use roadstead_core::state::service::scaling::ScalingChange;
use roadstead_core::state::service::{ManagedDaemon, Scheduling};
use roadstead_core::{ClusterState, Command};

use super::{Step, World, cluster, revision, service_id};

impl World {
    pub(crate) fn keep_a_schedule_and_a_daemon(&mut self) {
        self.must(&Command::PutSchedule {
            id: ScheduleId {
                cluster: cluster(),
                name: "backup".to_owned(),
            },
            schedule: Schedule {
                expression: "rate(1 day)".to_owned(),
                ..Schedule::default()
            },
            before: None,
        });
        let mut spec = self.service(1).spec.clone();
        spec.task_definition = revision("web", 1);
        spec.deployment_configuration.maximum_percent = 100;
        spec.settings.scheduling = Scheduling::Managed(ManagedDaemon::default());
        let id = ServiceId {
            cluster: cluster(),
            service: ServiceName::new("collector"),
        };
        let (deployment, at) = (self.deployment(), self.now);
        self.must(&Command::CreateService {
            request_id: None,
            id,
            spec,
            deployment,
            at,
        });
    }

    pub(crate) fn make_web_scalable(&mut self) {
        let id = DocumentId {
            kind: DocumentKind::ScalableTarget,
            name: format!("service/{}", service_id(0)),
        };
        self.must(&Command::ChangeDocument {
            id,
            before: None,
            after: Some("{}".into()),
        });
    }

    pub(super) fn scale_by_policy(&mut self, to: u32) {
        let service = service_id(0);
        let Some(seen) = self.old.services.get(&service) else {
            return;
        };
        let from = seen.spec.desired_count;
        let change = ScalingChange {
            from,
            to,
            base: Some(from),
            cause: "a policy".to_owned(),
            at: self.now,
        };
        self.attempt(&Command::ScaleService { service, change });
    }

    /// Advances ten seconds and runs the autoscaler with every metric data point set to `value`.
    pub(crate) fn autoscale(
        &mut self,
        autoscaler: &mut Autoscaler,
        value: Option<f64>,
    ) -> &ClusterState {
        self.take(&Step::Wait(10));
        for command in autoscaler.pass(&self.state, self.now, self.now, &|_, window| {
            Ok(vec![value; window.periods as usize])
        }) {
            self.must(&command);
        }
        &self.state
    }
}
