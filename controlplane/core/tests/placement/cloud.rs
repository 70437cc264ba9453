//! A fleet with the capacity provider `p`, whose driver is a list in memory.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::action::host_group;
use roadstead_core::deployment::{Queue, provisioning};
use roadstead_core::host_scaling::{self, ListedHost, Observation, Policy};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::plan::Change;
use roadstead_core::scheduler::Scratch;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document;
use roadstead_core::state::document::host_group::HostGroup;

use crate::fleet::{Fleet, cluster};

pub(crate) struct Cloud {
    pub(crate) fleet: Fleet,
    pub(crate) policy: Policy,
    pub(crate) listed: Vec<ListedHost>,
    pub(crate) list_error: Option<String>,
    pub(crate) servers: Option<BTreeSet<String>>,
    /// Whether requested hosts appear and join by themselves.
    pub(crate) delivers: bool,
    pub(crate) added: Vec<String>,
    pub(crate) removed: Vec<String>,
}

impl Cloud {
    pub(crate) fn new(hosts: &[&str]) -> Self {
        let mut cloud = Self {
            fleet: Fleet::new(hosts),
            policy: Policy {
                provider: "p".to_owned(),
                cluster: cluster(),
                min_hosts: 0,
                max_hosts: 10,
                join_timeout: Duration::from_mins(10),
                scale_in_after: Duration::from_mins(5),
                driver_assigns_ids: false,
            },
            listed: Vec::new(),
            list_error: None,
            servers: Some(BTreeSet::new()),
            delivers: true,
            added: Vec::new(),
            removed: Vec::new(),
        };
        for host in hosts {
            cloud.list(host);
        }
        cloud.pass();
        cloud
    }

    pub(crate) fn list(&mut self, id: &str) {
        self.listed.push(ListedHost {
            id: id.to_owned(),
            terminating: false,
        });
    }

    /// Creates a service, and starts the tasks that fit.
    pub(crate) fn serve(&mut self, count: u32, memory_mib: u32) {
        let definition = self.fleet.register("sized", |definition| {
            definition.memory_mib = Some(memory_mib);
        });
        self.fleet
            .create("web", count, |spec| spec.task_definition = definition);
        self.fleet.play(Change::default());
    }

    pub(crate) fn group(&self) -> HostGroup {
        self.policy
            .group(&self.fleet.state)
            .expect("the record is readable")
    }

    pub(crate) fn store(&mut self, name: &str, value: &impl document::Document) {
        let command = document::replacement(&self.fleet.state, name, value);
        self.fleet.apply(command.expect("it serializes"));
    }

    /// Makes one pass, 20 seconds later. Like a new leader, it knows only the state.
    pub(crate) fn pass(&mut self) {
        let fleet = &mut self.fleet;
        fleet.now = fleet.now.after(Duration::from_secs(20));
        let queued =
            Queue::new(&fleet.state, fleet.now).advance(&mut Scratch::new(&fleet.state), None);
        for command in queued {
            fleet.apply(command);
        }
        for command in provisioning::reconcile(&fleet.state, fleet.now, &mut fleet.ids) {
            fleet.apply(command);
        }
        let observation = Observation {
            hosts: self
                .list_error
                .clone()
                .map_or_else(|| Ok(self.listed.clone()), Err),
            servers: self.servers.clone(),
            nonce: self.added.len().try_into().expect("there are few"),
            term_age: Duration::MAX,
            now: fleet.now,
        };
        let decision =
            host_scaling::decide(&self.fleet.state, &self.policy, self.group(), &observation);
        self.store(&decision.group.key(), &decision.group);
        for command in decision.commands {
            self.fleet.apply(command);
        }
        for id in decision.add {
            if self.delivers {
                self.list(&id);
                self.fleet.join(&id);
            }
            self.added.push(id);
        }
        for id in decision.remove {
            assert_eq!(self.status(&id), InstanceStatus::Inactive);
            self.listed.retain(|host| host.id != id);
            self.removed.push(id);
        }
    }

    pub(crate) fn run(&mut self, minutes: u32) {
        for _ in 0..3 * minutes {
            self.pass();
            self.fleet.play(Change::default());
        }
    }

    pub(crate) fn status(&self, host: &str) -> InstanceStatus {
        let host = self
            .fleet
            .state
            .container_instances
            .get(&ContainerInstanceId::new(host));
        host.map_or(InstanceStatus::Inactive, |host| host.status)
    }

    #[track_caller]
    pub(crate) fn assert_explains(&self, text: &str) {
        let why = format!(
            "{:?}",
            host_group::explain(&self.fleet.state, &cluster(), "p")
        );
        assert!(why.contains(text), "{why}");
    }
}
