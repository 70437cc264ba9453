//! Fixtures for task network state.

use std::net::Ipv4Addr;

use roadstead_core::Command;
use roadstead_core::id::{NodeId, ServiceId, ServiceName};
use roadstead_core::state::network::{
    HostFacts, Link, Mode, NetworkChange, NetworkSettings, Transport,
};
use roadstead_core::state::node::Location;
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::service::{
    ClientAlias, NetworkConfiguration, ServiceConnect, ServiceRegistry,
};
use roadstead_core::state::task_definition::NetworkMode;

use super::setup::definition;
use super::{Step, World, cluster, revision};

impl World {
    pub(crate) fn keep_a_task_network(&mut self) {
        let before = NetworkSettings::default();
        let settings = NetworkSettings {
            mode: Mode::Vxlan,
            range: "10.96.0.0/14".parse().ok(),
            ..before
        };
        let mut changes = vec![NetworkChange::Configure {
            before,
            after: settings,
        }];
        let newest = self.register_instance();
        let facts = HostFacts {
            networks: vec![Ipv4Addr::new(10, 0, 0, 1).into()],
            mtu: 1500,
            ..HostFacts::default()
        };
        let hosts = self.state.container_instances.keys();
        changes.extend(hosts.map(|id| NetworkChange::ReportHost {
            id: id.clone(),
            facts: Some(facts.clone()),
        }));
        let links = [
            Link::Up {
                transport: Transport::Vxlan,
                mtu: 1450,
            },
            Link::Down {
                dropped_at: Some(newest.clone()),
            },
        ];
        for (other, link) in self.instances.iter().zip(links) {
            changes.push(NetworkChange::SetLink {
                hosts: (other.clone(), newest.clone()),
                link,
                settings,
            });
        }
        let location = Location {
            addresses: vec![Ipv4Addr::new(10, 0, 0, 9)],
            ..Location::default()
        };
        let nodes = self.state.load_balancer_nodes.keys();
        changes.extend(nodes.map(|id| NetworkChange::LocateNode {
            id: id.clone(),
            location: location.clone(),
        }));
        changes.push(NetworkChange::ForgetFormerNode(NodeId::new("gone")));
        for change in changes {
            self.must(&Command::ChangeNetwork(change));
        }
        self.must(&Command::SetDefaultNamespace {
            cluster: cluster(),
            namespace: Some("ns-1".into()),
        });
        self.keep_a_service_with_names();
    }

    fn keep_a_service_with_names(&mut self) {
        let (deployment, at) = (self.deployment(), self.now);
        let mut definition = definition("orders", 0);
        definition.network_mode = NetworkMode::Awsvpc;
        let mapping = &mut definition.containers[0].port_mappings[0];
        (mapping.host_port, mapping.name) = (mapping.container_port, Some("http".into()));
        self.must(&Command::RegisterTaskDefinition { definition, at });

        let mut spec = self.service(1).spec.clone();
        spec.task_definition = revision("orders", 1);
        let settings = &mut spec.settings;
        settings.placement_constraints = vec![Constraint::DistinctInstance];
        settings.network_configuration = Some(NetworkConfiguration {
            subnets: Vec::new(),
            security_groups: vec!["sg-1".into()],
            assign_public_ip: None,
        });
        settings.registries = vec![ServiceRegistry {
            arn: "srv-1".into(),
            port: Some(80),
            container_name: None,
            container_port: None,
        }];
        let aliases = vec![ClientAlias {
            dns_name: "orders".into(),
            port: Some(81),
            port_name: "http".into(),
        }];
        settings.service_connect = Some(ServiceConnect {
            namespace: Some("mesh".into()),
            aliases,
            sent: "{}".into(),
        });
        let id = ServiceId {
            cluster: cluster(),
            service: ServiceName::new("orders"),
        };
        self.must(&Command::CreateService {
            request_id: None,
            id,
            spec,
            deployment,
            at,
        });
        self.take(&Step::Pass);
    }
}
