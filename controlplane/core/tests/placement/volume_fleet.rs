//! A fleet whose agents run volume jobs.

use std::time::Duration;

use roadstead_core::health::{self, Health};
use roadstead_core::id::{ContainerInstanceId, TaskDefinitionId, VolumeId};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::{InstanceRegistration, InstanceStatus};
use roadstead_core::state::service::ServiceSpec;
use roadstead_core::state::task_definition::{DockerVolume, MountPoint, Volume, VolumeSource};
use roadstead_core::state::volume::{
    CAPABILITY, Cause, Job, JobKind, Listing, Outcome, Phase, Snapshot, VolumeChange,
};
use roadstead_core::volumes::{self, Planner};
use roadstead_core::{Command, Rejection};

use crate::fleet::{Fleet, MEMORY_MIB, cluster};

pub(crate) const MOUNTS: &str = "roadstead.capability.advanced-parameters";

pub(crate) fn volume(name: &str) -> VolumeId {
    VolumeId {
        cluster: cluster(),
        name: name.to_owned(),
    }
}

pub(crate) fn data() -> VolumeId {
    volume("data")
}

#[track_caller]
pub(crate) fn assert_rejected<T: std::fmt::Debug>(result: Result<T, Rejection>, text: &str) {
    let rejection = result.expect_err(text);
    assert!(rejection.message.contains(text), "{rejection}");
}

impl Fleet {
    pub(crate) fn of_peers(hosts: &[&str]) -> Self {
        let mut fleet = Self::new(&[]);
        for host in hosts {
            fleet.join_peer(host);
        }
        fleet
    }

    /// Returns the hosts `a`, `b` and `c`, with the service `db` and its volume `data` on `a`.
    pub(crate) fn with_database(labels: &[(&str, &str)]) -> Self {
        let mut fleet = Self::of_peers(&["a", "b", "c"]);
        fleet.create_writer("db", &["data"], labels, |_| {});
        assert_eq!(fleet.task_hosts("db"), ["a"]);
        fleet
    }

    /// Registers or upgrades a host whose name is one letter.
    pub(crate) fn join_peer(&mut self, name: &str) {
        let instance = InstanceRegistration {
            id: ContainerInstanceId::new(name),
            cluster: cluster(),
            host_name: name.to_owned(),
            address: format!("10.0.0.{}", name.as_bytes()[0] - b'a' + 1),
            agent_version: "1".to_owned(),
            registered: Resources {
                memory_mib: MEMORY_MIB,
                ..Resources::default()
            },
            attributes: [
                (CAPABILITY, "peer"),
                (MOUNTS, ""),
                ("ecs.availability-zone", name),
            ]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
            network_namespace: String::new(),
        };
        self.apply(Command::RegisterContainerInstance {
            instance,
            at: self.now,
        });
    }

    pub(crate) fn register_writer(
        &mut self,
        family: &str,
        volumes: &[&str],
        labels: &[(&str, &str)],
    ) -> TaskDefinitionId {
        let docker = DockerVolume {
            shared: Some(true),
            labels: labels
                .iter()
                .map(|&(name, value)| (format!("roadstead.{name}"), value.to_owned()))
                .collect(),
            ..DockerVolume::default()
        };
        self.register(family, |definition| {
            for &name in volumes {
                definition.volumes.push(Volume {
                    name: name.to_owned(),
                    source: VolumeSource::Docker(docker.clone()),
                });
                definition.containers[0]
                    .advanced
                    .mount_points
                    .push(MountPoint {
                        source_volume: name.to_owned(),
                        container_path: format!("/{name}"),
                        read_only: None,
                    });
            }
        })
    }

    pub(crate) fn create_writer(
        &mut self,
        name: &str,
        volumes: &[&str],
        labels: &[(&str, &str)],
        change: impl FnOnce(&mut ServiceSpec),
    ) {
        let revision = self.register_writer(name, volumes, labels);
        self.create(name, 1, |spec| {
            spec.task_definition = revision;
            spec.deployment_configuration.minimum_healthy_percent = 0;
            spec.deployment_configuration.maximum_percent = 100;
            change(spec);
        });
        self.run_healthy_for(5);
    }

    pub(crate) fn task_hosts(&self, name: &str) -> Vec<String> {
        self.wanted(name)
            .iter()
            .map(|task| task.container_instance.to_string())
            .collect()
    }

    pub(crate) fn set_agent_connected(&mut self, host: &str, connected: bool) {
        let (id, at) = (ContainerInstanceId::new(host), self.now);
        self.apply(Command::SetAgentConnected { id, connected, at });
    }

    pub(crate) fn set_host_status(&mut self, host: &str, status: InstanceStatus) {
        let id = ContainerInstanceId::new(host);
        self.apply(Command::SetContainerInstanceStatus { id, status });
    }

    pub(crate) fn skip_seconds(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
    }

    pub(crate) fn planner(&self) -> Planner<'_> {
        Planner {
            state: &self.state,
            now: self.now,
            id: self.state.version << 16,
            is_automatic: false,
            is_forced: false,
        }
    }

    pub(crate) fn change_volumes(&mut self, change: VolumeChange) -> Result<(), Rejection> {
        self.state.apply(change.at(self.now)).map(drop)
    }

    pub(crate) fn configure_data(
        &mut self,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), Rejection> {
        self.change_volumes(VolumeChange::Configure(
            data(),
            [(name.to_owned(), value.map(str::to_owned))].into(),
        ))
    }

    pub(crate) fn start_job(&mut self, planned: Result<Job, Rejection>) -> Job {
        let job = planned.expect("the job can be planned");
        self.apply(VolumeChange::StartJob(Box::new(job.clone())).at(self.now));
        job
    }

    /// Fails the job of the volume `data`.
    pub(crate) fn fail_job(&mut self, cause: Cause) {
        let id = self.state.job_of(&data()).expect("a job is running").id;
        let message = "no space left".to_owned();
        self.apply(VolumeChange::EndJob(id, Outcome::Failed { message, cause }).at(self.now));
    }

    /// Runs the leader's volume loops once, and returns the kinds of the running jobs.
    pub(crate) fn schedule_jobs(&mut self) -> Vec<&'static str> {
        self.schedule_jobs_after_step(Duration::ZERO)
    }

    /// Like [`Self::schedule_jobs`], but this much of each host's outage was only a step of the clock.
    pub(crate) fn schedule_jobs_after_step(&mut self, step: Duration) -> Vec<&'static str> {
        let now = self.now;
        let conditions = volumes::Conditions {
            now,
            outage: &|host| {
                now.distance(host.connection_changed_at)
                    .saturating_sub(step)
            },
        };
        let mut id = self.planner().id;
        let mut commands = volumes::advance_jobs(&self.state, self.now);
        commands.extend(volumes::start_due_jobs(
            &self.state,
            &conditions,
            &mut || {
                id += 16;
                id
            },
        ));
        for command in commands {
            self.apply(command);
        }
        self.state
            .volume_jobs()
            .map(|job| job.kind.name())
            .collect()
    }

    /// Returns the report of an agent that has finished a job.
    pub(crate) fn job_success(&self, job: &Job) -> VolumeChange {
        let listings = job.repositories().map(|id| {
            let mut snapshots = self.state.storage.repositories[id].snapshots.clone();
            let created =
                matches!(job.kind, JobKind::Snapshot(_)).then(|| format!("{:016x}", job.id));
            snapshots.extend(created.clone().map(|id| Snapshot {
                id,
                taken_at: self.now,
                ..Snapshot::default()
            }));
            Listing { snapshots, created }
        });
        VolumeChange::EndJob(
            job.id,
            Outcome::Succeeded {
                listings: listings.collect(),
                warnings: Vec::new(),
            },
        )
    }

    /// Runs like [`Fleet::run_healthy_for`], while every volume job succeeds.
    pub(crate) fn run_jobs_for(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.run_healthy_for(1);
            self.schedule_jobs();
            for job in Vec::from_iter(self.state.volume_jobs().cloned()) {
                let change = match job.phase {
                    Phase::Copying if job.stops_tasks() => {
                        VolumeChange::AdvanceJob(job.id, Phase::Ready)
                    }
                    Phase::Copying | Phase::Finishing => self.job_success(&job),
                    _ => continue,
                };
                self.apply(change.at(self.now));
            }
        }
    }

    /// Checks the health of the volume `data`, and its reason or risk.
    #[track_caller]
    pub(crate) fn assert_data_health(&self, expected: Health, text: &str) {
        let row = health::volume(&self.state, &data(), &self.state.volumes[&data()], self.now);
        let message = row.reason.or(row.risk).unwrap_or(row.detail);
        assert_eq!(row.health, expected, "{message}");
        assert!(message.contains(text), "{message}");
    }
}
