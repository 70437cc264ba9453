//! Gives the resources of earlier versions the protections that new ones get. The leader requests this once.

use std::sync::Arc;

use crate::Event;
use crate::state::ClusterState;
use crate::state::priority::{self, Priority};

impl ClusterState {
    pub(super) fn adopt_safe_defaults(&mut self) -> Vec<Event> {
        if self.settings.has_safe_defaults {
            return Vec::new();
        }
        self.settings.has_safe_defaults = true;

        self.enforce_security_groups();
        self.protect_volumes();
        self.allow_snapshot_commands();
        self.withdraw_critical_labels();
        self.adopt_host_names();
        self.note_routes_changed();
        vec![Event::SettingChanged]
    }

    /// Version 0.2.0 only stored the groups of load balancers.
    fn enforce_security_groups(&mut self) {
        for name in Vec::from_iter(self.load_balancers.keys().cloned()) {
            if let Some(balancer) = self.load_balancers.get_mut(&name) {
                let settings = &mut Arc::make_mut(balancer).settings;
                settings.enforces_security_groups = !settings.security_groups.is_empty();
            }
        }
    }

    /// Version 0.2.0 took no snapshots. A volume that only names a host directory still gets none.
    fn protect_volumes(&mut self) {
        let is_bind = |name: &str| {
            let definitions = self.task_definitions.values();
            definitions
                .filter_map(|definition| definition.content.docker_volume(name))
                .any(|volume| volume.driver_opts.contains_key("device"))
        };
        let unprotected = self
            .volumes
            .iter()
            .filter(|(id, volume)| !volume.protection.is_on_by_default && !is_bind(&id.name));

        for id in Vec::from_iter(unprotected.map(|(id, _)| id.clone())) {
            self.change_protection(&id, |protection| protection.is_on_by_default = true);
        }
    }

    /// Before 0.6.0, snapshot commands ran without `enableExecuteCommand`.
    fn allow_snapshot_commands(&mut self) {
        let with_commands = self
            .volumes
            .iter()
            .filter(|(_, volume)| volume.protection.commands().next().is_some());
        let services = with_commands
            .flat_map(|(id, _)| self.tasks_with_volume(id))
            .filter_map(|task| self.tasks[task].service_id());

        for id in Vec::from_iter(services) {
            if let Some(service) = self.services.get_mut(&id) {
                Arc::make_mut(service).spec.settings.execute_command = Some(true);
            }
        }
    }

    /// Before 0.5.0, the label needed no permission. A cluster's operator who has that permission can register it again.
    fn withdraw_critical_labels(&mut self) {
        let unchecked = self.task_definitions.values().filter(|definition| {
            !definition.registered_for.is_empty()
                && definition.content.declared_priority() == Some(Priority::Critical)
        });

        for id in Vec::from_iter(unchecked.map(|definition| definition.id.clone())) {
            if let Some(definition) = self.task_definitions.get_mut(&id) {
                for container in &mut Arc::make_mut(definition).content.containers {
                    container.docker_labels.remove(priority::LABEL);
                }
            }
        }
    }
}
