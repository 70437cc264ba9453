//! The data that format 15 adds, for its fixture.

use roadstead_core::Command;
use roadstead_core::id::ClusterName;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::settings::aws::{AwsChange, JoinGroup};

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
    }
}
