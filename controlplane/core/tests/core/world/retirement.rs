//! Releases that register revisions, for the tests of their retirement.

use roadstead_core::Command;
use roadstead_core::id::ClusterName;
use roadstead_core::retirement::Retirement;
use roadstead_core::state::release::{
    Kind, Progress, Release, ReleaseChange, ReleaseId, Step, Verb,
};
use serde_json::json;

use super::World;
use super::setup::definition;

impl World {
    /// Completes a release of the project `blog`, which registers one revision of the family `blog`.
    pub(crate) fn release_image(&mut self, image: &str, retires_revisions: bool) {
        let (cluster, at) = (ClusterName::new("default"), self.now);
        let earlier = self
            .state
            .releases_of(&cluster, "blog")
            .last()
            .map(|last| (last.id.number, last.version));
        let id = ReleaseId {
            cluster,
            project: "blog".to_owned(),
            number: earlier.map_or(1, |(number, _)| number + 1),
        };
        let author = serde_json::from_value(json!({"principal": {"Operator": "admin"}, "name": "admin", "is_secure": true, "region": "local"})).expect("an author");
        let release = Box::new(Release {
            steps: vec![Step::new(Verb::Register, Kind::TaskDefinition, "blog").into()],
            retires_revisions,
            ..Release::new(id.clone(), author, at)
        });
        self.must(
            &ReleaseChange::StartRelease {
                release,
                after: earlier.map(|(_, version)| version),
            }
            .at(at),
        );

        let mut definition = definition("blog", 0);
        image.clone_into(&mut definition.containers[0].image);
        self.must(&Command::RegisterTaskDefinition { definition, at });
        for progress in [Progress::Applied(1), Progress::End(Vec::new())] {
            self.must(&self.state.releases[&id].advance(progress, at));
        }
    }

    /// Deletes the project's releases, and retires what is then due.
    pub(crate) fn forget_releases_and_retire(&mut self) {
        let deletion = ReleaseChange::DeleteReleases {
            cluster: ClusterName::new("default"),
            project: "blog".to_owned(),
        };
        self.must(&deletion.at(self.now));
        self.must(
            &Retirement::default()
                .decide(&self.state, self.now)
                .expect("a revision is due"),
        );
    }
}
