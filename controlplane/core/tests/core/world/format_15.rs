//! The data that format 15 adds, for its fixture.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{ClusterName, DeploymentId};
use roadstead_core::state::release::{Declarations, ProjectId, ReleaseChange};
use roadstead_core::state::service::{DeploymentChange, Failure, ServiceUpdate, Withheld};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::settings::aws::{AwsChange, JoinGroup};
use roadstead_core::state::volume::VolumeChange;

use super::World;

impl World {
    pub(crate) fn add_format_15_data(&mut self) {
        let group = JoinGroup {
            account: "123456789012".to_owned(),
            name: "agents".to_owned(),
            cluster: Some(ClusterName::new("prod")),
        };
        for change in [
            SettingChange::Aws(AwsChange::IdentityCertificates(Some("PEM".to_owned()))),
            SettingChange::Aws(AwsChange::JoinGroups([group].into())),
            SettingChange::AdoptSafeDefaults,
        ] {
            self.must(&Command::ChangeSetting(change));
        }

        let deleted = self
            .state
            .deleted_volumes()
            .next()
            .expect("a deleted volume");
        let (files, owner) = (
            deleted.files(),
            deleted.project.clone().expect("its project"),
        );
        let secret = deleted.secrets.keys().next().expect("its secret").clone();
        let declared = self
            .state
            .declarations
            .values()
            .find(|own| own.configuration.is_some());
        let change = ReleaseChange::Declare {
            project: ProjectId::new(&deleted.id.cluster, &owner.name),
            declarations: Declarations {
                configuration: declared
                    .expect("a project with variables")
                    .configuration
                    .clone(),
                ..Declarations::default()
            },
        };
        self.must(&change.at(self.now));
        self.must(&VolumeChange::KeepSecret(files, owner, secret).at(self.now));
        self.add_deployment_with_terms();
    }

    fn add_deployment_with_terms(&mut self) {
        let id = self.service(0).id.clone();
        let mut active = self
            .state
            .task_definitions
            .values()
            .filter(|revision| revision.active());
        let family = &self.service(0).spec.task_definition.family;
        let revision = active
            .find(|revision| revision.id.family == *family)
            .expect("an active revision")
            .id
            .clone();
        let update = |deployment| Command::UpdateService {
            id: id.clone(),
            update: ServiceUpdate {
                force_new_deployment: true,
                task_definition: Some(revision.clone()),
                progress_timeout: Some(Duration::from_secs(90)),
                ignores_errors: true,
                ..ServiceUpdate::default()
            },
            deployment: DeploymentId(deployment),
            at: self.now,
        };
        let change = |deployment, change| Command::ChangeDeployment {
            service: id.clone(),
            deployment: DeploymentId(deployment),
            change,
            at: self.now,
        };

        let failures = [
            Failure::Crashes,
            Failure::OldImage("429".to_owned()),
            Failure::Timeout("no progress".to_owned()),
        ];
        let commands = Vec::from_iter(failures.into_iter().zip(1500..).flat_map(
            |(failure, deployment)| {
                [
                    update(deployment),
                    change(
                        deployment,
                        DeploymentChange::Withhold(Some(Withheld::Dependencies)),
                    ),
                    change(
                        deployment,
                        DeploymentChange::Withhold(Some(Withheld::Control)),
                    ),
                    change(
                        deployment,
                        DeploymentChange::Fail {
                            failure,
                            rollback: None,
                        },
                    ),
                ]
            },
        ));
        for command in &commands {
            self.must(command);
        }
    }
}
