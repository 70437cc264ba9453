//! Moves volumes to another host. The files here stay until the control plane has switched to the new ones.

use std::io;
use std::sync::Arc;

use roadstead_client::proto::agent::VolumeJobSpec;
use roadstead_snapshots::{Mirror, Source};

use super::job::Job;
use super::peer_client::Peer;

pub(super) fn run(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    job.host.claim(job.id)?;
    let peer = Peer::connect(
        job,
        spec,
        spec.destination
            .as_ref()
            .ok_or_else(|| io::Error::other("the destination has left the cluster"))?,
    )?;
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

    job.stop_tasks()?;
    job.step("sending the last changes");
    for (part, peer, mirror) in copies {
        if let Some(directory) = job.directory(part)? {
            mirror.finish(&Source::open(&directory)?, &peer, &job.progress)?;
            peer.commit()?;
        }
    }
    Ok(())
}
