//! Fixtures for state created by AWS clients.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::Command;
use roadstead_core::id::{Family, LoadBalancerName, RoleName, SecretName};
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_core::state::role::{self, RoleChange};
use roadstead_core::state::service::CapacityProvider;
use roadstead_core::state::tagged::TaggedResource;

use super::{World, cluster};

impl World {
    /// Adds the resources that Terraform creates besides services.
    pub(crate) fn add_terraform_resources(&mut self) {
        let (at, tags) = (self.now, vec![("team".to_owned(), "a".to_owned())]);
        self.must(&Command::UpdateCluster {
            cluster: cluster(),
            settings: Some(vec![("containerInsights".into(), "enabled".into())]),
            tags: Some(tags.clone()),
        });
        for group in ["/ecs/web", "/ecs/old"] {
            self.must(&Command::CreateLogGroup {
                group: group.into(),
                tags: tags.clone(),
                at,
            });
        }
        self.must(&Command::DeleteLogGroup {
            group: "/ecs/old".into(),
            at,
        });
        let name = RoleName::new("ecsTaskExecutionRole");
        self.must(&Command::CreateRole {
            role: role::Role {
                permissions_boundary: None,
                name: name.clone(),
                id: "AROAAAAAAAAAAAAAAAAAA".into(),
                path: "/".into(),
                description: None,
                trust_policy: "{}".into(),
                max_session_seconds: 3600,
                tags,
                created_at: at,
                inline_policies: BTreeMap::new(),
                attached_policies: BTreeSet::new(),
            },
        });
        self.must(&Command::ChangeRole {
            name,
            change: RoleChange::AttachPolicy("arn:aws:iam::aws:policy/ReadOnlyAccess".into()),
        });
        self.keep_an_ordinary_web_service();
    }

    pub(crate) fn keep_a_console_session(&mut self) {
        let id = DocumentId {
            kind: DocumentKind::ConsoleSession,
            name: "0".repeat(32),
        };
        self.must(&Command::ChangeDocument {
            id,
            before: None,
            after: Some("{}".into()),
        });
    }

    fn keep_an_ordinary_web_service(&mut self) {
        self.must(&Command::ChangeDocument {
            id: DocumentId {
                kind: DocumentKind::CapacityProvider,
                name: "gpu".into(),
            },
            before: None,
            after: Some(r#"{"name": "gpu"}"#.into()),
        });
        self.must(&Command::PutClusterCapacityProviders {
            cluster: cluster(),
            providers: vec!["gpu".into(), "FARGATE".into()],
            default_strategy: vec![CapacityProvider {
                name: "FARGATE".into(),
                weight: Some(1),
                base: None,
            }],
        });
        let balancer = LoadBalancerName::new("main");
        self.must(&Command::ModifyLoadBalancer {
            name: balancer.clone(),
            settings: LoadBalancerSettings {
                enforces_security_groups: false,
                subnets: vec!["subnet-1".into()],
                security_groups: vec!["sg-1".into()],
                internal: true,
                ip_address_type: Some("ipv4".into()),
                attributes: BTreeMap::from([("idle_timeout.timeout_seconds".into(), "120".into())]),
                ..LoadBalancerSettings::default()
            },
            before: LoadBalancerSettings::default(),
        });
        self.must(&Command::Tag {
            resource: TaggedResource::LoadBalancer(balancer),
            added: vec![("team".into(), "a".into())],
            removed: Vec::new(),
        });
        self.must(&Command::ScheduleSecretDeletion {
            name: SecretName::new("prod/db"),
            delete_at: Some(self.now),
        });
        let family = Family::new("web");
        let oldest = self.state.revisions(&family).next();
        if let Some(id) = oldest.map(|definition| definition.id.clone()) {
            let at = self.now;
            self.must(&Command::DeregisterTaskDefinition { id: id.clone(), at });
            self.must(&Command::DeleteTaskDefinition { id, at });
        }
        self.must(&Command::ChangeAttributes {
            container_instance: self.instances[0].clone(),
            added: vec![("rack".into(), "a".into())],
            removed: Vec::new(),
        });
        let tasks = self.state.tasks.keys().cloned().collect();
        self.must(&Command::ProtectTasks {
            tasks,
            until: Some(self.now),
            at: None,
        });
    }
}
