//! Creates, modifies and deletes load balancers and listeners.

mod protocol;
mod rule;

use std::sync::Arc;

use crate::apply::target_group::check_name;
use crate::id::{ListenerRef, LoadBalancerName};
use crate::state::ClusterState;
use crate::state::Unstored;
use crate::state::keys::LoadBalancerKey;
use crate::state::load_balancer::action::Action;
use crate::state::load_balancer::attribute::{ListenerAttribute, ListenerAttributes};
use crate::state::load_balancer::protocol::ListenerProtocol;
use crate::state::load_balancer::settings::LoadBalancerSettings;
use crate::state::load_balancer::{Listener, ListenerChange, LoadBalancer};
use crate::state::service::ServiceStatus;
use crate::state::target_group::group_not_found;
use crate::{Event, Exception, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn create_load_balancer(
        &mut self,
        name: LoadBalancerName,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check_name(name.as_str())?;
        if self.load_balancers.contains_key(&name) {
            return Err(Rejection::new(
                Exception::DuplicateLoadBalancerName,
                format!("A load balancer with the name '{name}' exists already."),
            ));
        }
        self.load_balancers.insert(
            name.clone(),
            Arc::new(LoadBalancer {
                name,
                created_at: at,
                settings: LoadBalancerSettings::default(),
                tags: Vec::new(),
            }),
        );
        Ok(self.routing_changed())
    }

    pub(super) fn modify_load_balancer(
        &mut self,
        name: &LoadBalancerName,
        settings: LoadBalancerSettings,
        before: &LoadBalancerSettings,
    ) -> Result<Vec<Event>, Rejection> {
        let mut changed = self.load_balancer(name)?.as_ref().clone();
        settings.check()?;
        if changed.settings != *before {
            return Err(Rejection::stale(format!(
                "load balancer '{name}' has changed meanwhile; look again, and try again"
            )));
        }
        if changed.settings == settings {
            return Ok(Vec::new());
        }
        let changes_routing = settings.enforces_security_groups
            || before.enforces_security_groups
            || (self.settings.has_safe_defaults
                && settings.address_type() != before.address_type())
            || settings.addresses != before.addresses
            || settings.web_acl != before.web_acl
            || settings.drops_invalid_headers() != before.drops_invalid_headers()
            || settings.idle_timeout_seconds() != before.idle_timeout_seconds()
            || (settings.subnets != before.subnets && crate::network::vpc::has_subnets(self));
        changed.settings = settings;
        let mut after = self.clone();
        after.load_balancers.insert(name.clone(), Arc::new(changed));
        self.check_shared_ports(&after, name)?;
        self.load_balancers = after.load_balancers;
        self.routes_version = Unstored(self.version);
        if changes_routing {
            self.routing_version = self.version;
        }
        Ok(vec![Event::LoadBalancerChanged(name.clone())])
    }

    /// Records that the rules or the members of a security group have changed. Routing tables list the clients that groups admit.
    pub(super) fn security_groups_changed(&mut self) {
        if self
            .load_balancers
            .has(LoadBalancerKey::EnforcesSecurityGroups)
            || crate::network::vpc::has_subnets(self)
        {
            self.note_routes_changed();
        }
    }

    pub(super) fn delete_load_balancer(
        &mut self,
        name: &LoadBalancerName,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        if self.load_balancer(name)?.settings.is_protected() {
            return Err(Rejection::new(
                Exception::OperationNotPermitted,
                format!(
                    "Load balancer '{name}' cannot be deleted because deletion protection is enabled"
                ),
            ));
        }
        let leaving = Vec::from_iter(self.listeners_of(name));
        self.check_traffic_remains(&leaving, None, force)?;
        let listeners = Vec::from_iter(leaving.into_iter().map(|listener| listener.id.clone()));
        for listener in listeners {
            self.listeners.remove(&listener);
        }
        self.load_balancers.remove(name);
        Ok(self.routing_changed())
    }

    pub(crate) fn create_listener(
        &mut self,
        id: ListenerRef,
        port: u16,
        protocol: ListenerProtocol,
        attributes: Vec<ListenerAttribute>,
        default: Action,
    ) -> Result<Vec<Event>, Rejection> {
        self.load_balancer(&id.load_balancer)?;
        let attributes = ListenerAttributes::default().changed(attributes)?;
        self.check_protocol(&protocol)?;
        self.check_action(&default)?;
        let mut listener = Listener {
            id,
            port,
            port_rank: 0,
            protocol,
            attributes,
            default,
            rules: Vec::new(),
            tags: Vec::new(),
        };
        self.take_port(&mut listener, port)?;
        self.check_listener_compatibility(&listener)?;
        self.store_listener(listener)
    }

    /// Assigns a port to a listener, ranking it after the listeners that already use the port.
    fn take_port(&self, listener: &mut Listener, port: u16) -> Result<(), Rejection> {
        if port == 0 {
            return Err(Rejection::validation("port must be 1 to 65535"));
        }
        let own = &listener.id.load_balancer;
        let is_in_the_way = |other: &&Listener| self.share_address(own, &other.id.load_balancer);
        let duplicate = self
            .listeners_of(own)
            .find(|other| other.port == port)
            .or_else(|| {
                let others = self.listeners_on(port);
                others
                    .take_while(|_| !listener.attributes.shares_port)
                    .find(is_in_the_way)
            });
        if let Some(owner) = duplicate.map(|other| &other.id.load_balancer) {
            // `ctl up` names a project's load balancer after the project.
            let user = match self.find_project(owner.as_str()) {
                _ if owner == own => String::new(),
                Some(_) => format!(", for project {owner}"),
                None => format!(", in load balancer {owner}"),
            };
            return Err(Rejection::new(
                Exception::DuplicateListener,
                format!("A listener already exists on port {port}{user}"),
            ));
        }

        let newest = self.listeners_on(port).next_back();
        let rank = newest.map_or(0, |newest| newest.port_rank.saturating_add(1));
        (listener.port, listener.port_rank) = (port, rank);
        listener
            .protocol
            .transports()
            .iter()
            .try_for_each(|transport| self.check_port_is_free(*transport, port))
    }

    fn store_listener(&mut self, listener: Listener) -> Result<Vec<Event>, Rejection> {
        let (mut after, id) = (self.clone(), listener.id.clone());
        after.listeners.insert(id.clone(), Arc::new(listener));
        self.check_shared_ports(&after, &id.load_balancer)?;
        self.listeners = after.listeners;
        Ok(self.routing_changed())
    }

    pub(super) fn delete_listener(
        &mut self,
        id: &ListenerRef,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        self.check_traffic_remains(&[self.listener(id)?], None, force)?;
        self.listeners.remove(id);
        Ok(self.routing_changed())
    }

    /// Updates only the fields set in `change`.
    pub(super) fn modify_listener(
        &mut self,
        id: &ListenerRef,
        change: ListenerChange,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        let mut changed = self.listener(id)?.as_ref().clone();
        if let Some((protocol, before)) = change.protocol {
            if changed.protocol != before {
                return Err(Rejection::stale(format!(
                    "the certificates of the listener on port {} have changed meanwhile; look again, and try again",
                    changed.port
                )));
            }
            self.check_protocol(&protocol)?;
            for transport in protocol
                .transports()
                .iter()
                .filter(|transport| !before.transports().contains(transport))
            {
                self.check_port_is_free(*transport, change.port.unwrap_or(changed.port))?;
            }
            changed.protocol = protocol;
        }
        changed.attributes = changed.attributes.changed(change.attributes)?;
        if let Some(default) = change.default {
            self.check_action(&default)?;
            changed.default = default;
        }
        if let Some(port) = change.port.filter(|port| *port != changed.port) {
            self.take_port(&mut changed, port)?;
        }
        self.replace_listener(changed, force)
    }

    /// Replaces a listener, unless a service would lose its traffic.
    fn replace_listener(
        &mut self,
        mut changed: Listener,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        changed.sort_rules()?;
        self.check_listener_compatibility(&changed)?;
        self.check_traffic_remains(&[self.listener(&changed.id)?], Some(&changed), force)?;
        self.store_listener(changed)
    }

    fn check_action(&self, action: &Action) -> Result<(), Rejection> {
        action.check()?;
        let mut groups = action
            .forwards()
            .iter()
            .map(|forward| &forward.target_group);
        match groups.find(|group| !self.target_groups.contains_key(*group)) {
            Some(missing) => Err(group_not_found(missing)),
            None => Ok(()),
        }
    }

    /// Rejects a change that would leave a service's target group without a listener, silently cutting off its traffic.
    fn check_traffic_remains(
        &self,
        leaving: &[&Listener],
        replacement: Option<&Listener>,
        force: bool,
    ) -> Result<(), Rejection> {
        if force {
            return Ok(());
        }

        let stays = |listener: &Listener| leaving.iter().all(|other| other.id != listener.id);
        for group in leaving.iter().flat_map(|listener| listener.target_groups()) {
            let is_reached = replacement.is_some_and(|listener| listener.forwards_to(group))
                || self.listeners_to(group).any(stays);
            let mut services = self.services_of_group(group).filter(|_| !is_reached);
            if let Some(service) = services.find(|service| {
                service.status == ServiceStatus::Active
                    && service.spec.target_groups().any(|own| own == group)
            }) {
                return Err(Rejection::new(
                    Exception::ResourceInUse,
                    format!(
                        "service {} has no other route for requests to target group '{group}'; delete the service, or forward to '{group}' from elsewhere first",
                        service.id
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Records a change after which load balancers need a whole table. A change of services or tasks sets only `routing_version`.
    pub(super) fn note_routes_changed(&mut self) {
        self.routing_changed();
        self.whole_table_version = Unstored(self.version);
    }

    /// Records a change of a load balancer, listener, target group or certificate. Sessions find it by comparing the rows.
    pub(super) fn routing_changed(&mut self) -> Vec<Event> {
        self.routing_version = self.version;
        self.routes_version = Unstored(self.version);
        vec![Event::RoutingChanged]
    }
}
