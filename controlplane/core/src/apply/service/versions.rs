//! Sends load balancers a new table when the split between a service's versions changes.

use crate::ClusterState;
use crate::deployment::versions;
use crate::id::ServiceId;

impl ClusterState {
    pub(in crate::apply) fn note_split_changed(&mut self, id: &ServiceId) {
        if self
            .services
            .get(id)
            .is_some_and(|service| versions::affects_routes(self, service))
        {
            self.routing_version = self.version;
        }
    }
}
