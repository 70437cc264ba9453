//! Moves volumes to another host. The files here stay until the control plane has switched to the new ones.

use std::io;
use std::sync::Arc;

use roadstead_client::faults;
use roadstead_client::proto::agent::VolumeJobSpec;
use roadstead_snapshots::{Mirror, Source};

use super::job::Job;
use super::peer_client::Peer;

pub(super) fn run(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    // A move is a way to free a full disk. Without the marker, the destination rejects a second start.
    if let Err(error) = job.host.claim(job.id)
        && error.kind() != io::ErrorKind::StorageFull
    {
        return Err(error);
    }
    let destination = spec
        .destination
        .as_ref()
        .ok_or_else(|| io::Error::other("the destination has left the cluster"))?;
    let peer = Peer::connect(job, spec, destination)?;
    job.step("pulling images on the new host");
    peer.pull_images()?;

    job.step("copying");
    let mut copies = Vec::from_iter(
        spec.parts
            .iter()
            .enumerate()
            .map(|(index, part)| (part, peer.for_part(index), Mirror::default())),
    );
    // The first of several volumes falls behind while the others are copied.
    for _ in 0..copies.len().min(2) {
        for (part, peer, mirror) in &mut copies {
            if let Some(directory) = job.directory(part)? {
                mirror.catch_up(&mut Source::open(&directory)?, peer, &job.progress)?;
            }
        }
    }

    job.stop_tasks(spec)?;
    faults::crash_point("move-tasks-stopped");
    job.step("sending the last changes");
    for (part, peer, mirror) in copies {
        if let Some(directory) = job.directory(part)? {
            mirror.finish(&Source::open(&directory)?, &peer, &job.progress)?;
            peer.commit()?;
            faults::crash_point("move-committed");
            // A control plane that is restored from an earlier backup looks for the volume here.
            let marked = roadstead_client::durable::replace(
                &job.host.volumes.move_marker(&part.name, part.generation),
                destination.name.as_bytes(),
            );
            if let Err(error) = marked {
                tracing::warn!(volume = part.name, %error, "cannot record where a volume has moved");
            }
        }
    }
    Ok(())
}
