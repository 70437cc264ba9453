//! `ctl volume delete` for a whole volume.

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::time;
use roadstead_client::proto::console::{
    DeletedVolume, RemoveVolumeRequest, RemoveVolumeResponse, console_rpc,
};

pub(super) fn describe(deleted: &DeletedVolume) -> String {
    let (name, copy) = (deleted.name(), deleted.copy());
    format!(
        "volume {name} is deleted; until {}, `ctl volume use {name} {copy}` recovers it",
        time(deleted.expires_at)
    )
}

pub(super) async fn run(connection: &Connection, name: &str) -> Result<(), Error> {
    let response = remove(connection, name, None).await?;
    connection.show(&response, |response| {
        response
            .deleted_volume
            .as_ref()
            .map_or_else(|| destroyed(name), describe)
    })
}

pub(super) async fn purge(connection: &Connection, name: &str, yes: bool) -> Result<(), Error> {
    let mut deleted = super::list(connection).await?.deleted_volumes;
    deleted.retain(|deleted| deleted.name() == name);
    if deleted.is_empty() {
        return Err(Error::InvalidInput(format!(
            "there is no deleted volume {name}, and --purge never destroys a current one; see `ctl volume list`"
        )));
    }

    let times = Vec::from_iter(deleted.iter().map(|deleted| time(deleted.deleted_at))).join(", ");
    confirm::ask(
        &format!("Destroy the files and snapshots of volume {name} as it was deleted at {times}"),
        yes,
    )?;
    for deleted in deleted {
        remove(connection, name, deleted.copy).await?;
    }
    connection.show(&RemoveVolumeResponse::default(), |_| destroyed(name))
}

fn destroyed(name: &str) -> String {
    format!("volume {name} is deleted; the cluster's hosts will delete its files and snapshots")
}

async fn remove(
    connection: &Connection,
    name: &str,
    purge_copy: Option<String>,
) -> Result<RemoveVolumeResponse, Error> {
    let request = RemoveVolumeRequest {
        cluster: connection.cluster.clone(),
        name: Some(name.to_owned()),
        purge_copy,
    };
    connection.call(console_rpc::RemoveVolume, &request).await
}
