//! The data that format 15 adds, for its fixture.

use roadstead_core::Command;
use roadstead_core::id::ClusterName;
use roadstead_core::state::release::{Declarations, ProjectId, ReleaseChange};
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
    }
}
