//! The data that format 14 adds, for its fixture.

use roadstead_core::state::volume::{DeletedProject, VolumeChange};

use super::World;

impl World {
    pub(crate) fn add_format_14_data(&mut self) {
        let files = self
            .state
            .deleted_volumes()
            .next()
            .expect("a deleted volume")
            .files();
        let secret = self.state.secrets.keys().next().expect("a secret").clone();
        let project = DeletedProject {
            name: "shop-pr-7".to_owned(),
            preview_of: Some("shop".to_owned()),
            is_delegated: true,
        };
        self.must(&VolumeChange::KeepSecret(files, project, secret).at(self.now));
    }
}
