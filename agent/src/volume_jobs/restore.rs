//! Restores snapshots as new files on this host: for a restore, a failover or a drill.

use std::io;
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::VolumeJobSpec;
use roadstead_client::proto::agent::volume_job_spec::Kind;
use roadstead_snapshots::{Draft, Repository, restore};

use super::job::Job;
use super::{peer_client, repository};

const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

pub(super) fn run(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    job.host.claim(job.id)?;
    check_lost_host(job, spec)?;
    job.step("restoring");
    for (index, part) in spec
        .parts
        .iter()
        .enumerate()
        .filter(|(_, part)| !part.snapshot.is_empty())
    {
        let (backend, access) = repository::backend(job, spec, index)?;
        let draft = Draft::create(job.scratch(index))?;
        restore(
            &Repository::open(backend, &access.password)?,
            part.snapshot.parse()?,
            &draft,
            &job.progress,
        )?;
        draft.commit(&if spec.kind() == Kind::Drill {
            job.scratch(index).join("restored")
        } else {
            job.host.volumes.shared(&part.name, job.id)
        })?;
    }
    roadstead_client::faults::crash_point("restore-committed");
    check_lost_host(job, spec)?;
    if spec.stops_tasks {
        job.stop_tasks(spec)
    } else {
        Ok(())
    }
}

/// Containers outlive their agent, so a host whose kernel responds may still be serving clients.
fn check_lost_host(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    let Some(host) = &spec.lost_host else {
        return Ok(());
    };
    let has_paused_its_tasks = || {
        // The default spec has no token, which the old host must not get.
        let suspended = peer_client::Peer::connect(job, &VolumeJobSpec::default(), host)
            .and_then(|peer| peer.suspended_tasks());
        !spec.lost_tasks.is_empty()
            && suspended
                .is_ok_and(|suspended| spec.lost_tasks.iter().all(|task| suspended.contains(task)))
    };
    job.step("checking that the old host is down");
    match TcpStream::connect_timeout(&peer_client::socket_address(host)?, PROBE_TIMEOUT) {
        Err(error) if error.kind() != io::ErrorKind::ConnectionRefused => Ok(()),
        Ok(_) if has_paused_its_tasks() => Ok(()),
        Ok(_) | Err(_) => Err(io::Error::other(format!(
            "the old host {} still responds at {}, so its task may be running; restart its agent or power it off, or use --skip-host-check if you know that the task has stopped",
            host.name, host.address
        ))),
    }
}
