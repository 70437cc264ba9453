//! The data that format 14 adds, for its fixture.

use roadstead_core::Command;
use roadstead_core::state::author::Author;
use roadstead_core::state::document::DocumentId;
use roadstead_core::state::registry::RepositoryChange;
use roadstead_core::state::release::{
    Declarations, Kind, Progress, ProjectId, Release, ReleaseChange, ReleaseId, Step, Verb,
};
use roadstead_core::state::task::{DesiredStatus, LastStatus, StopCode, TaskStateChange};
use roadstead_core::state::volume::{DeletedProject, VolumeChange};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::World;

fn parse<T: DeserializeOwned>(stored: Value) -> T {
    serde_json::from_value(stored).expect("the fixture is valid")
}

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

        self.add_ports_and_unclean_stop();
        self.add_crash_loop();
        self.add_capacity_settings();
        self.add_project_state();
        self.add_retirement();
        self.add_terraform_features();
    }

    fn add_terraform_features(&mut self) {
        self.must(&Command::ChangeSetting(parse(
            json!({"AcceptedDifferences": ["efs-backups"]}),
        )));

        let mut author = Author::clone(self.state.authors.values().next().expect("an author"));
        let session = json!({"role": "infrastructure", "role_id": "AROA1", "name": "ecs-express", "tags": []});
        author.infrastructure_role =
            parse(json!({"service": self.service(0).id, "session": session}));
        let automations = Vec::from_iter(self.state.authors.keys().take(1).cloned());
        self.must(&Command::SetAuthor {
            author: Box::new(author),
            automations,
        });

        let id = parse::<DocumentId>(json!({"kind": "Repository", "name": "old"}));
        self.must(&Command::ChangeDocument {
            id,
            before: None,
            after: Some("{}".to_owned()),
        });
        self.change_registry(RepositoryChange::ForceDelete.of("old"))
            .expect("the repository exists");
    }

    fn add_retirement(&mut self) {
        self.push(2, Some("00112233445566ff"))
            .expect("the repository exists");
        self.release_image(&format!("s1:7480/app@{}", super::registry::digest(2)), true);
        self.release_image("blog:2", true);
        self.forget_releases_and_retire();
        self.release_image("blog:3", true);
        self.must(&Command::ChangeSetting(parse(json!("RaiseLimits"))));
    }

    fn add_project_state(&mut self) {
        let (at, mut release) = (
            self.now,
            Release::clone(
                self.state
                    .releases
                    .values()
                    .find(|release| release.id.project == "wiki")
                    .expect("a release"),
            ),
        );
        let project = ProjectId::new(&release.id.cluster, "wiki");
        let mut declarations = Declarations::default();
        declarations
            .depends_on
            .insert("web".to_owned(), parse(json!(["db"])));
        let git = json!({"id": "4f1c20a", "subject": "Open", "time": 1, "branch": "main", "repository": "git.example/wiki", "compared_to": ["9d41c7e", "Descendant"]});
        let source = json!({"git": git, "promoted_from": "release 2 of wiki-staging", "env_files": [".env"], "checkout": "00ff", "unset": ["DEBUG"]});
        declarations.configuration = parse(json!({
            "variables": {"LEVEL": {"Plain": "info"}, "KEY": {"Secret": "v2"}},
            "retired_secrets": {"OLD_KEY": "v1"},
            "inputs": {"HOST": {"template": "wiki", "origin": "EnvFile"}},
            "provided": {"DATABASE_URL": {"template": "db://${KEY}", "origin": {"Service": "db"}}},
            "env_files": {"": [["HOST", "wiki"]]},
            "containers": {"web/web": {"receives": "All", "templates": {"URL": "https://${HOST}/"}}},
            "mentioned": ["HOST", "URL"],
            "file_variables": ["TAG"],
            "login_secrets": {"wiki:443:40000": "KEY:v2"},
            "source": source,
        }));
        self.must(&ReleaseChange::ForgetDeclarations(project.clone()).at(at));
        self.must(
            &ReleaseChange::Declare {
                project: project.clone(),
                declarations,
            }
            .at(at),
        );

        let after = Some(release.version);
        release = Release::new(
            ReleaseId {
                number: release.id.number + 1,
                ..release.id
            },
            release.author,
            at,
        );
        let fields = parse(
            json!({"changed": ["matcher"], "declared_before": ["protocol"], "declared": {"matcher": "00ff"}}),
        );
        release.steps = vec![
            Step {
                fields,
                ..Step::new(Verb::Change, Kind::TargetGroup, "web")
            }
            .into(),
        ];
        release.request_id = Some("7f3a".to_owned());
        release.source = parse(source);
        release.variables = parse(
            json!([{"name": "KEY", "is_unset": false, "secret": {"before": "v1", "after": "v2"}}]),
        );
        self.must(
            &ReleaseChange::StartRelease {
                release: release.clone().into(),
                after,
            }
            .at(at),
        );
        self.must(&release.advance(Progress::Applied(1), at));

        let after = parse(json!({
            "author": release.author, "request_id": "7f3a", "deletes_volumes": true, "updated_at": at,
            "unreported": [{"kind": "service", "name": "web"}], "kept": ["volume data"],
        }));
        self.must(
            &ReleaseChange::ChangeRemoval {
                project,
                before: None,
                after,
            }
            .at(at),
        );
        self.must(&Command::RequireNextRevision(parse(
            json!({"family": "wiki", "revision": 1}),
        )));
    }

    fn add_capacity_settings(&mut self) {
        let task = self
            .pick(0, |task| task.service.is_some() && !task.is_provisioning())
            .expect("a service's task");
        self.must(&Command::ChangeSetting(parse(
            json!({"CpuOvercommitPercent": 250}),
        )));
        self.must(&Command::ReportInstanceCondition {
            id: task.container_instance.clone(),
            condition: parse(json!({"Load": {"excess_memory_mib": 300, "shortage": "Memory"}})),
        });

        let spot = json!({"capacity_providers": [{"name": "FARGATE_SPOT"}], "low_priority": "Spot", "names_zero_grace": true});
        self.must(&Command::UpdateService {
            id: task.service_id().expect("it has a service"),
            update: parse(
                json!({"force_new_deployment": false, "keeps_tasks": true, "unset": ["alarms"], "request_id": "7f3a", "settings": spot}),
            ),
            deployment: parse(json!(1400)),
            at: self.now,
        });

        let waiting = json!({
            "id": "spot", "cluster": task.cluster, "task_definition": task.task_definition, "container_instance": "", "overrides": [],
            "settings": {"low_priority": "Preview", "request_id": "7f3a"},
        });
        self.must(&Command::StartTasks {
            tasks: vec![parse(waiting)],
            at: self.now,
        });
        self.must(&Command::StopTasks {
            tasks: parse(json!(["spot"])),
            code: StopCode::Displaced,
            reason: "Displaced".to_owned(),
            at: self.now,
        });
    }

    fn add_ports_and_unclean_stop(&mut self) {
        let task = self
            .pick(0, |task| {
                task.service.is_some()
                    && task.last_status == LastStatus::Running
                    && task.desired_status == DesiredStatus::Running
            })
            .expect("a running task");

        let mut definition = self.state.task_definitions[&task.task_definition]
            .content
            .clone();
        definition.extensions = parse(json!({"exposedPorts": [80]}));
        definition.containers[0].advanced.extensions =
            parse(json!({"preStop": [{"command": ["true"]}]}));
        self.must(&Command::RegisterTaskDefinition {
            definition,
            at: self.now,
        });

        let changes = [LastStatus::Running, LastStatus::Stopped].map(|last_status| TaskStateChange {
            task: task.id.clone(),
            container_instance: task.container_instance.clone(),
            last_status,
            containers: task.containers.clone(),
            health: task.health,
            times: task.times,
            stop_code: Some(StopCode::EssentialContainerExited),
            stopped_reason: Some("it was killed".to_owned()),
            address: None,
            ports: parse(json!({"open": [["Tcp", 80]], "awaited": []})),
            unclean_stop: parse(json!({"killed": true, "busy_connections": 2, "pre_stop_failure": "exit code 1"})),
        });
        self.must(&Command::SubmitTaskStateChanges {
            changes: changes.into(),
            at: self.now,
        });
    }

    fn add_crash_loop(&mut self) {
        let (at, failed) = (
            self.now,
            self.state
                .releases
                .values()
                .find(|release| !release.failures.is_empty())
                .expect("a failed release"),
        );
        let (id, failure) = (
            ReleaseId {
                project: "wiki".to_owned(),
                ..failed.id.clone()
            },
            Box::new(failed.failures[0].clone()),
        );

        let release = Box::new(Release::new(id.clone(), failed.author.clone(), at));
        self.must(&Command::ChangeReleases {
            change: ReleaseChange::StartRelease {
                release,
                after: None,
            },
            at,
        });
        self.must(&self.state.releases[&id].advance(Progress::End(Vec::new()), at));
        self.must(&Command::ChangeReleases {
            change: ReleaseChange::MarkCrashLoop { id, failure },
            at,
        });
    }
}
