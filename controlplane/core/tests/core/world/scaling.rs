//! `web` scales by a metric that the test sets.

use roadstead_core::scaling::Autoscaler;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::{ClusterState, Command};

use super::{Step, World, service_id};

impl World {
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

    /// Ten seconds pass, and the leader finds that every metric has had this value all along.
    pub(crate) fn autoscale(
        &mut self,
        autoscaler: &mut Autoscaler,
        value: Option<f64>,
    ) -> &ClusterState {
        self.take(&Step::Wait(10));
        for command in autoscaler.pass(&self.state, self.now, &|_, window| {
            Ok(vec![value; window.periods as usize])
        }) {
            self.must(&command);
        }
        &self.state
    }
}
