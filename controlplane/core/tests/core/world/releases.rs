//! Releases with every kind of change, for the fixture of format 13.

use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::state::author::Author;
use roadstead_core::state::release::{
    Baseline, Cause, Difference, Exemption, Failure, Kind, Payload, Progress, Release,
    ReleaseChange, ReleaseId, Step, Verb,
};

use super::{World, cluster};

impl World {
    pub(super) fn keep_releases(&mut self, author: &Author) {
        let update = Arc::new(Step {
            differences: vec![Difference {
                path: "desiredCount".to_owned(),
                from: Some("1".to_owned()),
                to: None,
            }],
            action: Some(Payload::Plain(
                r#"{"UpdateService":{"service":"web"}}"#.to_owned(),
            )),
            before: Some(r#"{"Service":{"serviceName":"web"}}"#.to_owned()),
            previous_revision: Some(self.service(0).spec.task_definition.clone()),
            ..Step::new(Verb::Change, Kind::Service, "web")
        });
        let task = self
            .state
            .tasks
            .keys()
            .next()
            .expect("the world has tasks")
            .clone();
        let failure = |cause| Failure {
            cause,
            rejected_for: None,
            kind: Kind::Service,
            name: "web".to_owned(),
            reason: "it failed".to_owned(),
            task: Some(task.clone()),
        };
        let progress = [
            Progress::JobStarted(task.clone()),
            Progress::RetryJob,
            Progress::JobStarted(task.clone()),
            Progress::JobEnded,
            Progress::Applied(1),
            Progress::RollBack {
                failure: failure(Cause::Deployment),
                steps: vec![Arc::clone(&update)],
                services: ["web".to_owned()].into(),
                exemptions: [("db".to_owned(), Exemption::Database)].into(),
            },
            Progress::Skipped(1, failure(Cause::Rejected("ClientException".to_owned()))),
            Progress::End(vec![failure(Cause::Timeout)]),
        ];
        let at = self.now;
        for (project, number, reached) in [
            ("shop", 1, progress.len()),
            ("shop", 2, 1),
            ("shop", 3, 0),
            ("blog", 1, 0),
        ] {
            let id = ReleaseId {
                cluster: cluster(),
                project: project.to_owned(),
                number,
            };
            let release = Box::new(Release {
                baseline: Some(Baseline::default()),
                steps: vec![
                    Arc::new(Step::new(Verb::Run, Kind::Job, "migrate")),
                    Arc::clone(&update),
                ],
                ..Release::new(id.clone(), author.clone(), at)
            });
            let after = self
                .state
                .releases_of(&cluster(), project)
                .pop()
                .map(|newest| newest.version);
            self.must(&Command::ChangeReleases {
                change: ReleaseChange::StartRelease { release, after },
                at,
            });
            for progress in &progress[..reached] {
                let command = self.state.releases[&id].advance(progress.clone(), at);
                self.must(&command);
                assert!(
                    self.state.clone().apply(command).is_err(),
                    "a former leader repeated {progress:?}"
                );
            }
        }
        let change = ReleaseChange::DeleteReleases {
            cluster: cluster(),
            project: "blog".to_owned(),
        };
        self.must(&Command::ChangeReleases { change, at });
    }
}
