//! Moves each machine through its phases, from the driver's list and the state of its container instance.

use std::time::Duration;

use super::{Decision, ListedHost, Pass, shrink};
use crate::Command;
use crate::advice::Step;
use crate::scheduler::capacity;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::document::host_group::{Machine, Phase};

const EC2_ID: &str = "ec2.instance-id";
/// The agent's attributes that identify its machine. Attributes set through the API do not count.
pub(super) const ID_ATTRIBUTES: [&str; 2] = ["host-id", EC2_ID];
/// How far a driver's list may lag behind reality.
const LIST_LAG: Duration = Duration::from_mins(1);
const REMOVE_AGAIN_AFTER: Duration = Duration::from_secs(30);
/// After an outage or a restore, agents need time to reach the new leader.
const NEW_TERM_GRACE: Duration = Duration::from_mins(1);
/// Twice the longest deregistration delay.
const DRAIN_TIMEOUT: Duration = Duration::from_hours(2);

fn machine_id(host: &ContainerInstance) -> &str {
    let id = ID_ATTRIBUTES
        .iter()
        .find_map(|name| host.attributes.get(*name));
    id.unwrap_or(&host.host_name)
}

impl Pass<'_> {
    pub(super) fn track(&mut self, listed: &[ListedHost]) {
        self.discard_restored_intents();
        for host in listed {
            self.discover(host);
        }
        let mut machines = self.decision.group.machines.clone();
        machines.retain_mut(|machine| {
            let entry = listed.iter().find(|host| host.id == machine.id);
            machine.unlisted_since = entry
                .is_none()
                .then(|| machine.unlisted_since.unwrap_or(self.now));
            self.bind(machine);
            let terminating = entry.is_some_and(|host| host.terminating);
            match machine.host(self.state) {
                Some(host) if self.has_vanished(machine, host) => {
                    self.deregister_vanished(machine, host, listed);
                }
                Some(host) => self.track_registered(machine, host, terminating),
                None => return self.track_unregistered(machine, terminating),
            }
            true
        });
        let group = &mut self.decision.group;
        group.machines = machines;
        if group.count(&[Phase::Removing]) == 0 {
            group.remove_failure = None;
        }
    }

    /// A machine that was starting or leaving at the time of a backup may have acquired data since.
    fn discard_restored_intents(&mut self) {
        let Some(restore) = &self.state.restore else {
            return;
        };
        let Decision {
            group, commands, ..
        } = &mut self.decision;
        for machine in group
            .machines
            .iter_mut()
            .filter(|machine| machine.since < restore.at)
        {
            let host = machine.host(self.state);
            if let Some(host) = host.filter(|_| machine.phase == Phase::Draining) {
                commands.push(Command::SetContainerInstanceStatus {
                    id: host.id.clone(),
                    status: InstanceStatus::Active,
                });
            }
            machine.enter(
                if host.is_some() {
                    Phase::Joined
                } else {
                    Phase::Unknown
                },
                self.now,
            );
        }
    }

    /// Matches a listed machine with the request for it, or else records it as unknown.
    fn discover(&mut self, host: &ListedHost) {
        let machines = &mut self.decision.group.machines;
        let is_awaited =
            |machine: &Machine| matches!(machine.phase, Phase::Requested | Phase::Failed);
        let mut index = machines.iter().position(|machine| machine.id == host.id);
        if self.policy.driver_assigns_ids && !host.terminating {
            index = index.or_else(|| machines.iter().position(is_awaited));
        }
        match index {
            Some(index) if is_awaited(&machines[index]) => {
                machines[index].id.clone_from(&host.id);
                machines[index].phase = Phase::Booting;
            }
            Some(_) => {}
            None => machines.push(Machine::new(host.id.clone(), Phase::Unknown, self.now)),
        }
    }

    /// Finds the container instance of a machine that has none.
    fn bind(&mut self, machine: &mut Machine) {
        if machine.host(self.state).is_some() {
            return;
        }
        let hosts = self.state.registered_hosts();
        let matching = hosts.filter(|host| machine_id(host) == machine.id);
        if let Some(host) = matching.min_by_key(|host| (!host.agent_connected, host.registered_at))
        {
            machine.instance = Some(host.id.clone());
            machine.enter(Phase::Joined, self.now);
            self.record(machine, "joined");
            self.decision.group.add_failure = None;
        }
    }

    fn has_vanished(&self, machine: &Machine, host: &ContainerInstance) -> bool {
        let since = machine
            .unlisted_since
            .map(|since| since.max(host.connection_changed_at));
        !host.agent_connected
            && self.term_age >= NEW_TERM_GRACE
            && since.is_some_and(|since| self.now.since(since) >= LIST_LAG)
    }

    fn deregister_vanished(
        &mut self,
        machine: &Machine,
        host: &ContainerInstance,
        listed: &[ListedHost],
    ) {
        // A driver with the wrong credentials or filter lists nothing, and the agent may only be restarting.
        let doubt = listed
            .is_empty()
            .then(|| "the driver's list is empty".to_owned());
        if let Some(reason) = doubt.or_else(|| shrink::stored_data(self.state, &host.id)) {
            self.problem(format!(
                "Host {} is disconnected and not listed, but stays registered because {reason}. If it is gone, run {}.",
                machine.id, Step::Deregister(host.cluster.clone(), host.id.clone())
            ));
        } else {
            self.record(machine, "no longer exists and is deregistered");
            self.deregister(host, true);
        }
    }

    fn track_registered(
        &mut self,
        machine: &mut Machine,
        host: &ContainerInstance,
        terminating: bool,
    ) {
        if host.attribute(capacity::ATTRIBUTE).is_none() {
            self.decision.commands.push(Command::ChangeAttributes {
                container_instance: host.id.clone(),
                added: vec![(capacity::ATTRIBUTE.to_owned(), self.policy.provider.clone())],
                removed: Vec::new(),
            });
        }
        if host.agent_connected
            && machine
                .unlisted_since
                .is_some_and(|since| self.now.since(since) >= LIST_LAG)
        {
            self.problem(format!("Host {} is connected, but the driver does not list it. Check the driver's list operation.", machine.id));
        }
        if host.cluster != self.policy.cluster {
            self.problem(format!(
                "Host {} is in cluster {}. Set its agent's cluster to {}.",
                machine.id, host.cluster, self.policy.cluster
            ));
        }
        if terminating && (machine.phase != Phase::Draining || host.is_in_service()) {
            machine.enter(Phase::Draining, self.now);
            self.record(
                machine,
                "is draining because its platform is terminating it",
            );
            self.set_status(host, InstanceStatus::Draining);
        } else if machine.phase == Phase::Draining {
            self.track_drain(machine, host, terminating);
        }
    }

    fn track_drain(&mut self, machine: &mut Machine, host: &ContainerInstance, terminating: bool) {
        if host.is_in_service() {
            machine.enter(Phase::Joined, self.now);
            self.decision.group.surplus_since = None;
            return;
        }
        let is_empty = self.state.count_live_tasks_on(&host.id) == 0;
        let obstacle = self.obstacle(host);
        let cancel = if terminating {
            None
        } else if !self.scaling.is_enabled() {
            Some("managed scaling is disabled")
        } else if self.is_needed_again(host) {
            Some("tasks are waiting for a host")
        } else if !is_empty && self.now.since(machine.since) >= DRAIN_TIMEOUT {
            Some("its tasks did not move in time")
        } else {
            obstacle.as_deref()
        };
        if let Some(reason) = cancel {
            self.record(machine, &format!("is no longer draining because {reason}"));
            self.set_status(host, InstanceStatus::Active);
        } else if let Some(reason) = obstacle {
            self.problem(format!(
                "The platform is terminating host {}, but {reason}.",
                machine.id
            ));
        } else if is_empty && (terminating || self.servers.is_some()) {
            // Without force, `apply` checks again that the host has no task and no volume.
            self.deregister(host, false);
        }
    }

    /// Returns whether the machine stays in the record.
    fn track_unregistered(&mut self, machine: &mut Machine, terminating: bool) -> bool {
        let is_listed = machine.unlisted_since.is_none();
        let age = self.now.since(machine.since);
        let has_data = machine
            .instance
            .as_ref()
            .is_some_and(|id| shrink::stored_data(self.state, id).is_some());
        match machine.phase {
            Phase::Failed => return age < LIST_LAG,
            Phase::Removing if !is_listed => {
                self.record(machine, "was removed");
                return false;
            }
            Phase::Removing if age >= REMOVE_AGAIN_AFTER => self.remove(machine),
            Phase::Draining if !has_data => self.remove(machine),
            Phase::Joined | Phase::Draining | Phase::Unknown if !is_listed => return false,
            // The operator has deregistered it.
            Phase::Joined | Phase::Draining => machine.enter(Phase::Unknown, self.now),
            Phase::Booting | Phase::Unknown if terminating && !has_data => self.remove(machine),
            Phase::Requested | Phase::Booting if age >= self.policy.join_timeout && self.term_age >= NEW_TERM_GRACE => return self.time_out(machine),
            Phase::Unknown if age >= self.policy.join_timeout => self.problem(format!(
                "The driver lists host {}, which is not a container instance. Join it or delete it.",
                machine.id
            )),
            Phase::Requested | Phase::Booting | Phase::Unknown | Phase::Removing => {}
        }
        true
    }

    /// Gives up on a requested machine. Returns whether it stays in the record.
    fn time_out(&mut self, machine: &mut Machine) -> bool {
        if let Some(name) = self.unidentified_host(machine) {
            let predicate = format!(
                "has not joined, unless it is {name}. If so, start its agent with `--attribute host-id={}`",
                machine.id
            );
            self.record(machine, &predicate);
            self.decision
                .group
                .fail(format!("Host {} {predicate}.", machine.id), self.now);
            // It keeps its age, so it no longer counts as capacity on its way.
            machine.phase = Phase::Unknown;
            return machine.unlisted_since.is_none();
        }
        let seconds = self.policy.join_timeout.as_secs();
        let was_created = machine.phase == Phase::Booting;
        let predicate = if was_created {
            format!(
                "did not join within {seconds} s and is removed. Check its startup script, or raise join_timeout"
            )
        } else {
            format!(
                "did not appear in the driver's list within {seconds} s. Check the platform's quota and capacity"
            )
        };
        self.record(machine, &predicate);
        self.decision
            .group
            .fail(format!("Host {} {predicate}.", machine.id), self.now);
        let has_real_id = was_created || !self.policy.driver_assigns_ids;
        if has_real_id {
            self.remove(machine);
        }
        has_real_id
    }

    /// Names a host that could be this machine under another name, and that may already run tasks.
    fn unidentified_host(&self, machine: &Machine) -> Option<String> {
        let machines = &self.decision.group.machines;
        let host = self.state.registered_hosts().find(|host| {
            host.registered_at >= machine.since
                && !(self.policy.driver_assigns_ids && host.attributes.contains_key(EC2_ID))
                && host
                    .attribute(capacity::ATTRIBUTE)
                    .is_none_or(|name| name == self.policy.provider)
                && !machines.iter().any(|known| known.id == machine_id(host))
        })?;
        Some(host.host_name.clone())
    }

    fn remove(&mut self, machine: &mut Machine) {
        machine.enter(Phase::Removing, self.now);
        self.decision.remove.push(machine.id.clone());
    }

    fn deregister(&mut self, host: &ContainerInstance, force: bool) {
        self.decision
            .commands
            .push(Command::DeregisterContainerInstance {
                id: host.id.clone(),
                force,
                at: self.now,
            });
    }

    pub(super) fn set_status(&mut self, host: &ContainerInstance, status: InstanceStatus) {
        self.decision
            .commands
            .push(Command::SetContainerInstanceStatus {
                id: host.id.clone(),
                status,
            });
    }

    pub(super) fn record(&mut self, machine: &Machine, predicate: &str) {
        self.decision.group.record(machine, predicate, self.now);
    }
}
