//! Every volume command, kind of job, phase and cause of failure, for the fixture of format 12.

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, TaskId, VolumeId};
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::registry::Bucket;
use roadstead_core::state::task::{NewTask, TaskSettings};
use roadstead_core::state::task_definition::{DockerVolume, Volume, VolumeSource};
use roadstead_core::state::volume::{
    Cause, HostCopy, Job, JobKind, Listing, Outcome, Part, Phase, RepositoryId, Snapshot, Store,
    VolumeChange,
};

use super::{World, cluster, revision, setup};

const SNAPSHOT: &str = "5eed";

fn volume() -> VolumeId {
    VolumeId {
        cluster: cluster(),
        name: "pg-0".to_owned(),
    }
}

impl World {
    pub(crate) fn keep_volume_jobs(&mut self) {
        let [lost, store, spare] = [1, 2, 3].map(|number| self.register_peer(number));
        self.start_replica(&lost);
        let settings = [
            ("failover-after".to_owned(), Some("1m".to_owned())),
            ("snapshot-keep".to_owned(), None),
        ];
        self.change_volumes(VolumeChange::Configure(volume(), settings.into()));
        let snapshot = JobKind::Snapshot(Store::Host(store.clone()));
        self.complete_job(snapshot.clone(), &lost);
        self.complete_job(JobKind::Drill, &store);
        self.must(&Command::SetAgentConnected {
            id: lost.clone(),
            connected: false,
            at: self.now,
        });
        self.complete_job(JobKind::Failover { from: lost }, &store);
        self.complete_job(JobKind::Move { to: spare.clone() }, &store);
        for (kind, cause) in [
            (snapshot, Cause::DiskFull),
            (JobKind::Prune, Cause::Other),
            (JobKind::Drill, Cause::Damage),
            (JobKind::Restore, Cause::Cancelled),
        ] {
            let (id, message) = (self.start_job(kind, &spare).id, "it failed".to_owned());
            self.change_volumes(VolumeChange::EndJob(id, Outcome::Failed { message, cause }));
        }
        let bucket = Bucket {
            url: "https://s3.example/snapshots".to_owned(),
            region: "us-east-1".to_owned(),
            secret: String::new(),
        };
        self.change_volumes(VolumeChange::DeleteSnapshot(volume(), "dead".to_owned()));
        // The fence of the replica's task stays in the state.
        self.change_volumes(VolumeChange::LiftFence(TaskId::new("other")));
        self.change_volumes(VolumeChange::SetBucket(Some(bucket.clone())));
        self.start_job(JobKind::Snapshot(Store::Bucket(bucket)), &spare);
    }

    pub(crate) fn keep_a_loss_and_a_dispute(&mut self) {
        let running = self
            .state
            .job_of(&volume())
            .expect("a snapshot runs")
            .clone();
        self.must(&Command::BeginRestore {
            lost_servers: Vec::new(),
            grace: std::time::Duration::ZERO,
            checks_copies: true,
            at: self.now,
        });
        self.must(&Command::FinishRestore);
        let host = self.register_peer(4);
        self.must(&Command::SetAgentConnected {
            id: running.host.clone(),
            connected: false,
            at: self.now,
        });
        self.change_volumes(VolumeChange::AcknowledgeLosses(volume()));
        self.change_volumes(VolumeChange::KeepCurrentCopy(volume()));
        let failover = Job {
            kind: JobKind::Failover {
                from: running.host.clone(),
            },
            host: host.clone(),
            is_automatic: true,
            has_format_13: true,
            ..running
        };
        self.change_volumes(VolumeChange::StartJob(Box::new(failover.clone())));
        let (listings, warnings) = (Vec::new(), Vec::new());
        self.change_volumes(VolumeChange::EndJob(
            failover.id,
            Outcome::Succeeded { listings, warnings },
        ));
        assert_eq!(self.state.volumes[&volume()].protection.losses.len(), 1);
        self.start_job(JobKind::Drill, &host);
        let copy = HostCopy {
            name: "newer".to_owned(),
            generation: 9,
            cluster: Some(cluster()),
            is_current: true,
            version: 1,
        };
        self.change_volumes(VolumeChange::CheckCopies(host, vec![copy]));
    }

    fn register_peer(&mut self, number: u8) -> ContainerInstanceId {
        let id = self.register_instance();
        let host = &self.state.container_instances[&id];
        let mut instance = InstanceRegistration {
            id: id.clone(),
            cluster: cluster(),
            host_name: format!("peer-{number}"),
            address: host.address.clone(),
            agent_version: "1".to_owned(),
            registered: host.registered.clone(),
            attributes: host.attributes.clone(),
            network_namespace: String::new(),
        };
        instance.attributes.insert(
            roadstead_core::state::volume::CAPABILITY.to_owned(),
            "peer".to_owned(),
        );
        self.must(&Command::RegisterContainerInstance {
            instance,
            at: self.now,
        });
        id
    }

    fn start_replica(&mut self, host: &ContainerInstanceId) {
        let (mut definition, at) = (setup::definition("pg", 5432), self.now);
        definition.volumes.push(Volume {
            name: "pg".to_owned(),
            source: VolumeSource::Docker(DockerVolume {
                shared: Some(true),
                labels: [("roadstead.per-replica".to_owned(), "true".to_owned())].into(),
                ..DockerVolume::default()
            }),
        });
        self.must(&Command::RegisterTaskDefinition { definition, at });
        let tasks = vec![NewTask {
            id: TaskId::new("pg-0"),
            cluster: cluster(),
            task_definition: revision("pg", 1),
            container_instance: host.clone(),
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings: TaskSettings {
                replica: Some(0),
                ..TaskSettings::default()
            },
        }];
        self.must(&Command::StartTasks { tasks, at });
    }

    fn change_volumes(&mut self, change: VolumeChange) {
        self.must(&change.at(self.now));
    }

    fn start_job(&mut self, kind: JobKind, host: &ContainerInstanceId) -> Job {
        self.next_id += 1;
        let number = u64::from(self.state.storage.bucket.is_some());
        let job = Job {
            skips_host_check: false,
            has_format_13: false,
            id: u64::MAX - self.next_id,
            kind,
            host: host.clone(),
            parts: vec![Part {
                volume: volume(),
                files: self.state.files_of(&volume()),
                repository: Some(RepositoryId {
                    volume: volume(),
                    number,
                }),
                snapshot: Some(SNAPSHOT.to_owned()),
            }],
            is_automatic: false,
            is_forced: false,
            phase: Phase::Copying,
            started_at: self.now,
            warnings: Vec::new(),
        };
        self.change_volumes(VolumeChange::StartJob(Box::new(job.clone())));
        job
    }

    fn complete_job(&mut self, kind: JobKind, host: &ContainerInstanceId) {
        let job = self.start_job(kind, host);
        if job.stops_tasks() {
            for phase in [Phase::Ready, Phase::Stopping, Phase::Finishing] {
                self.change_volumes(VolumeChange::AdvanceJob(job.id, phase));
            }
        }
        let snapshots = [SNAPSHOT, "dead"].map(|id| Snapshot {
            id: id.to_owned(),
            taken_at: self.now,
            pause_ms: Some(20),
            ..Snapshot::default()
        });
        let outcome = Outcome::Succeeded {
            listings: vec![Listing {
                snapshots: snapshots.into(),
                created: Some(SNAPSHOT.to_owned()),
            }],
            warnings: vec!["a warning".to_owned()],
        };
        self.change_volumes(VolumeChange::EndJob(job.id, outcome));
    }
}
