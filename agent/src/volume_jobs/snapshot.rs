//! Takes snapshots of a job's volumes, all within one pause of their tasks.

use std::io;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant, UNIX_EPOCH};

use roadstead_client::faults;
use roadstead_client::proto::agent::{DesiredTask, VolumeJobPart, VolumeJobSpec};
use roadstead_snapshots::{Capture, Origin, Repository};
use tracing::warn;

use super::job::Job;
use super::{Host, hooks, repository};
use crate::task::TaskId;

/// How many earlier packs each snapshot verifies.
const SCRUBBED_PACKS: usize = 8;

pub(super) fn run(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    job.host.claim(job.id)?;
    job.step("verifying earlier snapshots");
    let repositories = (0..spec.parts.len())
        .map(|index| open_and_scrub(job, spec, index))
        .collect::<io::Result<Vec<_>>>()?;
    let mut captures = Vec::new();
    for (index, (part, repository)) in spec.parts.iter().zip(&repositories).enumerate() {
        captures.push(
            job.directory(part)?
                .map(|directory| {
                    Capture::new(&directory, &job.scratch(index), repository, &job.progress)
                })
                .transpose()?,
        );
    }
    let mut active = Vec::from_iter(captures.iter_mut().flatten());
    job.step("storing files");
    active
        .iter_mut()
        .try_for_each(|capture| capture.store_quiet_files())?;
    prepare(job, spec, &mut active)?;
    let frozen =
        run_before_hooks(job, spec, &mut active).and_then(|()| freeze(job, spec, &mut active));
    // This runs after a failure too, because it may release a lock.
    let (host, scratch) = (Arc::clone(&job.host), job.host.scratch(job.id));
    let after = job
        .host
        .block_on(async move { hooks::after(&host, &scratch).await });
    let taken_at_ms = frozen?;
    after?;

    job.step("storing the files that are in use");
    for ((part, repository), capture) in spec.parts.iter().zip(&repositories).zip(captures) {
        let created = capture
            .map(|capture| {
                capture.finish(Origin {
                    taken_at_ms,
                    host: &job.host.name,
                    volume: &part.name,
                    is_manual: spec.is_manual,
                })
            })
            .transpose()?;
        faults::crash_point("snapshot-stored");
        repository::report(job, &repository.checked_snapshots()?, created);
    }
    Ok(())
}

fn open_and_scrub(job: &Arc<Job>, spec: &VolumeJobSpec, index: usize) -> io::Result<Repository> {
    let (backend, access) = repository::backend(job, spec, index)?;
    let repository = Repository::create(backend, &access.password)?;
    let mut damaged = repository.scrub(SCRUBBED_PACKS, &job.progress)?;
    if damaged > 0 || access.needs_scrub {
        damaged += repository.scrub(usize::MAX, &job.progress)?;
    }
    if damaged > 0 {
        let warning = format!(
            "Damaged or missing files in the repository of volume {}: {damaged}. The data that the volume still has was stored again. Check the disk that holds the snapshots.",
            spec.parts[index].name
        );
        warn!("{warning}");
        job.update(|report| report.warnings.push(warning));
    }
    Ok(repository)
}

/// Fails without a pause if the pause would be too long.
fn prepare(job: &Job, spec: &VolumeJobSpec, captures: &mut [&mut Capture<'_>]) -> io::Result<()> {
    job.step("preparing the files that are in use");
    let estimate: Duration = captures
        .iter_mut()
        .map(|capture| capture.prepare_pause())
        .sum::<io::Result<_>>()?;
    // The passes compete with the tasks for the disk and the CPU. The one in the pause does not.
    if estimate / 3 > Duration::from_millis(spec.max_pause_ms) {
        return Err(pause_too_long(spec, captures));
    }
    Ok(())
}

/// Returns the time of the snapshot.
fn freeze(job: &Job, spec: &VolumeJobSpec, captures: &mut [&mut Capture<'_>]) -> io::Result<i64> {
    job.step("pausing the tasks");
    let (tasks, limit, started) = (
        writers(&job.host, &spec.parts)?,
        Duration::from_millis(spec.max_pause_ms),
        Instant::now(),
    );
    let pause = job.host.containerd.freezer.pause(&tasks, limit)?;
    faults::crash_point("snapshot-tasks-paused");
    let taken_at = faults::system_time()
        .duration_since(UNIX_EPOCH)
        .map_err(io::Error::other)?;
    let (sender, receiver) = mpsc::channel();
    // The work has its own thread, so that the tasks resume on time even if the disk hangs.
    let (result, paused_for) = std::thread::scope(|scope| {
        scope.spawn(|| sender.send(captures.iter_mut().try_for_each(|capture| capture.freeze())));
        let result = receiver.recv_timeout(if tasks.is_empty() {
            Duration::MAX
        } else {
            limit.saturating_sub(started.elapsed())
        });
        drop(pause);
        (
            result.inspect_err(|_| job.progress.cancel()),
            started.elapsed(),
        )
    });
    result.map_err(|_| pause_too_long(spec, captures))??;
    if writers(&job.host, &spec.parts)?
        .iter()
        .any(|task| !tasks.contains(task))
    {
        return Err(io::Error::other(
            "a task started with the volume during the pause",
        ));
    }
    if !tasks.is_empty() {
        job.update(|report| {
            report.pause_ms = paused_for.as_millis().try_into().unwrap_or(u64::MAX);
        });
    }
    taken_at.as_millis().try_into().map_err(io::Error::other)
}

fn pause_too_long(spec: &VolumeJobSpec, captures: &[&mut Capture<'_>]) -> io::Error {
    let alternative = if captures.iter().all(|capture| capture.uses_reflinks()) {
        ""
    } else {
        ", or put the agent's data directory on XFS"
    };
    io::Error::other(format!(
        "the tasks would be paused for more than {} s; raise the limit with `ctl volume configure --snapshot-max-pause`{alternative}",
        spec.max_pause_ms / 1000
    ))
}

pub(super) fn tasks_with(host: &Host, parts: &[VolumeJobPart]) -> Vec<(TaskId, DesiredTask)> {
    let desired = host.tasks.borrow().clone().unwrap_or_default();
    let tasks = desired.iter().filter(|task| {
        parts
            .iter()
            .any(|part| task.volume_generations.get(&part.name) == Some(&part.generation))
    });
    tasks
        .filter_map(|task| Some((TaskId::parse(&task.task_id)?, task.clone())))
        .collect()
}

/// Returns the indexes of a task's containers that can write to a volume.
pub(super) fn writing_containers<'a>(
    task: &'a DesiredTask,
    part: &'a VolumeJobPart,
) -> impl Iterator<Item = usize> {
    let is_part = |name: &str| {
        name == part.name
            || task.volumes.iter().any(|volume| {
                volume.name() == name
                    && volume
                        .efs_volume_configuration
                        .iter()
                        .any(|efs| efs.file_system_id() == part.name)
            })
    };
    (0..task.containers.len()).filter(move |index| {
        task.containers[*index]
            .mount_points
            .iter()
            .any(|point| !point.read_only() && is_part(point.source_volume()))
    })
}

pub(super) fn writers(host: &Host, parts: &[VolumeJobPart]) -> io::Result<Vec<TaskId>> {
    let mut writers = Vec::new();
    for (id, task) in tasks_with(host, parts).into_iter().filter(|(_, task)| {
        parts
            .iter()
            .any(|part| writing_containers(task, part).next().is_some())
    }) {
        if host.containerd.freezer.has_group(&id) {
            writers.push(id);
        } else if task.known_status == "RUNNING" && task.desired_status == "RUNNING" {
            return Err(io::Error::other(format!(
                "cannot pause task {id}, because it has no freezer cgroup"
            )));
        }
    }
    Ok(writers)
}

fn run_before_hooks(
    job: &Job,
    spec: &VolumeJobSpec,
    captures: &mut [&mut Capture<'_>],
) -> io::Result<()> {
    if spec
        .parts
        .iter()
        .all(|part| part.before.is_empty() && part.after.is_empty())
    {
        return Ok(());
    }
    job.step("running the snapshot-before command");
    hooks::remember(&job.host.scratch(job.id), &spec.parts)?;
    let (host, parts, cancelled) = (
        Arc::clone(&job.host),
        spec.parts.clone(),
        job.cancelled.clone(),
    );
    job.host
        .block_on(async move { hooks::before(&host, &parts, &cancelled).await })?;
    prepare(job, spec, captures)
}
