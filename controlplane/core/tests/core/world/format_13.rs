//! The data that format 13 adds, for its fixture.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{JoinTokenId, VolumeId};
use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::join::{JoinToken, Role};
use roadstead_core::state::log_group::LogGroupChange;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::schedule::{Schedule, ScheduleId};
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::sealed::rotation::RotationStep;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::state::volume::VolumeChange;

use super::{World, cluster};

impl World {
    pub(crate) fn add_format_13_data(&mut self) {
        let at = self.now;
        self.must(&Command::ChangeSetting(SettingChange::StrictPermissions(
            true,
        )));
        self.must(&Command::ChangeSetting(SettingChange::EnforceLimits));
        self.must(&Command::ChangeSetting(SettingChange::RestartSources));
        self.keep_authors();
        self.keep_aws_settings();
        let dashboard = Command::ChangeDocument {
            id: DocumentId {
                kind: DocumentKind::Dashboard,
                name: "atomic".to_owned(),
            },
            before: None,
            after: Some("{}".to_owned()),
        };
        let mut parts = self
            .state
            .preconditions_for(std::slice::from_ref(&dashboard));
        parts.push(dashboard);
        self.must(&Command::Atomic(parts));
        self.keep_a_deleted_volume();
        self.keep_a_loss_and_a_dispute();
        let definition = &self.state.task_definitions[&self.service(0).spec.task_definition];
        self.must(&Command::RegisterForClusters {
            definition: definition.content.clone(),
            clusters: vec![cluster()],
            at,
        });
        let token = JoinToken {
            id: JoinTokenId::new("for-one-cluster"),
            role: Role::Agent,
            secret_hash: vec![7; 32],
            created_at: at,
            expires_at: at.after(Duration::from_secs(3600)),
            user: None,
            cluster: Some(cluster()),
        };
        self.must(&Command::CreateJoinToken { token, at });

        let replaces = self
            .state
            .sealing_key
            .clone()
            .expect("the world has secrets");
        let retired = Sealed {
            bytes: vec![7; 60],
            with: "rotated".to_owned(),
            kms_key: None,
        };
        self.must(&Command::RotateSealingKey(RotationStep::Start {
            fingerprint: "rotated".to_owned(),
            retired_keys: [(replaces.clone(), retired)].into(),
            replaces,
            at,
        }));
    }

    fn keep_aws_settings(&mut self) {
        let (at, group) = (self.now, "encrypted".to_owned());
        self.must(&Command::ChangeSetting(SettingChange::EncryptedDisks(true)));
        self.must(&Command::CreateLogGroup {
            group: group.clone(),
            tags: Vec::new(),
            at,
        });
        for change in [
            LogGroupChange::KmsKey(Some("key".to_owned())),
            LogGroupChange::DeletionProtection(true),
            LogGroupChange::InfrequentAccess,
        ] {
            self.must(&Command::ConfigureLogGroup {
                group: group.clone(),
                change,
            });
        }
        let task = self.state.tasks.values().next().expect("a task").clone();
        for resource in [
            TaggedResource::Task(cluster(), task.id.clone()),
            TaggedResource::ContainerInstance(cluster(), task.container_instance.clone()),
        ] {
            self.must(&Command::Tag {
                resource,
                added: vec![("team".to_owned(), "shop".to_owned())],
                removed: Vec::new(),
            });
        }
        let mut definition = self.state.task_definitions[&task.task_definition]
            .content
            .clone();
        let volume = serde_json::json!({"name": "ebs", "source": "AtLaunch"});
        definition
            .volumes
            .push(serde_json::from_value(volume).expect("a volume"));
        self.must(&Command::RegisterTaskDefinition { definition, at });
    }

    fn keep_a_deleted_volume(&mut self) {
        let (at, host) = (
            self.now,
            self.state
                .volumes
                .values()
                .next()
                .expect("a volume")
                .container_instance
                .clone(),
        );
        for name in ["purged", "deleted"] {
            let id = VolumeId {
                cluster: cluster(),
                name: name.to_owned(),
            };
            self.must(&Command::RestoreVolume {
                id: id.clone(),
                container_instance: host.clone(),
                generation: 7,
                at,
            });
            let files = self.state.files_of(&id).expect("it was just restored");
            self.must(&VolumeChange::Delete(id.clone()).at(at));
            if name == "purged" {
                self.must(&VolumeChange::Purge(id, files).at(at));
            }
        }
    }

    fn keep_authors(&mut self) {
        let author = Box::new(Author {
            infrastructure_role: None,
            name: "alice".to_owned(),
            principal: Principal::User("alice".to_owned()),
            user_id: Some("AIDA1".to_owned()),
            address: Some([192, 0, 2, 7].into()),
            is_secure: true,
            region: "us-east-1".to_owned(),
        });
        let id = ScheduleId {
            cluster: cluster(),
            name: "report".to_owned(),
        };
        self.must(&Command::Authored {
            author: author.clone(),
            automations: vec![Automation::Schedule(id.clone())],
            command: Box::new(Command::PutSchedule {
                id,
                schedule: Schedule::default(),
                before: None,
            }),
        });
        // Every variant is in the log. Only those whose resource exists stay in the state.
        let service = self.service(0).id.clone();
        let volume = self
            .state
            .volumes
            .keys()
            .next()
            .expect("the world has volumes")
            .clone();
        let automations = vec![
            Automation::RuleTarget {
                rule: "failures".to_owned(),
                target: "1".to_owned(),
            },
            Automation::Hooks(service.clone()),
            Automation::DeploymentGroup("shop/web".to_owned()),
            Automation::Scaling(service),
            Automation::AlarmActions("errors".to_owned()),
            Automation::SnapshotCommand(volume, "snapshot-before".to_owned()),
            Automation::PreviewExpiry("default:shop-pr".to_owned()),
        ];
        self.must(&Command::SetAuthor {
            author: author.clone(),
            automations,
        });
        self.keep_releases(&author);
    }
}
