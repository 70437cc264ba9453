//! Takes, lists, restores and deletes the snapshots of a volume.

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::Columns;
use roadstead_client::proto::console::{
    StartVolumeJobRequest, VolumeDescription, VolumeSnapshotRequest, volumes_rpc,
};

use super::{Name, job};
use crate::views::volume as output;

pub(super) async fn describe(
    connection: &Connection,
    volume: &Name,
) -> Result<VolumeDescription, Error> {
    connection
        .call(volumes_rpc::DescribeVolume, &volume.request(connection))
        .await
}

pub(super) async fn take(connection: &Connection, volume: &Name) -> Result<(), Error> {
    let job = job::run(
        connection,
        &job::request(connection, &volume.name, "snapshot"),
    )
    .await?;
    if !job
        .snapshots
        .iter()
        .any(|snapshot| snapshot.volume() == volume.name)
    {
        return Err(Error::InvalidInput(format!(
            "volume {} has no files yet, because no container has mounted it",
            volume.name
        )));
    }
    job::warn(&job);
    connection.show(&job, |job| output::snapshots(&job.snapshots))
}

pub(super) async fn list(connection: &Connection, volume: &Name) -> Result<(), Error> {
    let description = describe(connection, volume).await?;
    connection.show(&description, |description| {
        output::snapshots(&description.snapshots)
    })?;
    super::warn(connection, &volume.name, description.protection.as_ref());
    Ok(())
}

pub(super) async fn restore(
    connection: &Connection,
    mut request: StartVolumeJobRequest,
    yes: bool,
) -> Result<(), Error> {
    let in_place = request.new_name.is_none();
    eprintln!(
        "{}",
        output::plan(&job::plan(connection, &mut request).await?)
    );
    confirm::ask("Replace the volume's files", yes || !in_place)?;
    let job = job::run(connection, &request).await?;
    let note = if in_place {
        "; the replaced files are kept, see `ctl volume copies`"
    } else {
        ""
    };
    connection.show(&job, |job| {
        format!(
            "restored volume {} from snapshot {:.8}{note}",
            job.volumes.concat(),
            request.snapshot()
        )
    })
}

pub(super) async fn delete(
    connection: &Connection,
    volume: String,
    snapshot: String,
) -> Result<(), Error> {
    let request = VolumeSnapshotRequest {
        cluster: connection.cluster.clone(),
        name: Some(volume),
        snapshot: Some(snapshot),
    };
    let deleted = connection
        .call(volumes_rpc::DeleteVolumeSnapshot, &request)
        .await?;
    connection.show(&deleted, |deleted| {
        format!(
            "deleted snapshot {:.8} of volume {}",
            deleted.id(),
            deleted.volume()
        )
    })
}

pub(super) async fn repositories(connection: &Connection, volume: &Name) -> Result<(), Error> {
    let response = connection
        .call(
            volumes_rpc::GetSnapshotRepositories,
            &volume.request(connection),
        )
        .await?;
    connection.show(&response, |response| {
        Columns::new(&response.repositories)
            .column("LOCATION", |repository| repository.location().to_owned())
            .column("REPOSITORY", |repository| repository.path().to_owned())
            .column("PASSWORD", |repository| repository.password().to_owned())
            .render()
    })
}
