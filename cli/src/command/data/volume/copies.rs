//! `ctl volume copies`, `ctl volume use` and `ctl volume delete --copy`

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ListVolumeCopiesRequest, VolumeCopyRequest, console_rpc};

use crate::views;

pub(super) async fn list(connection: &Connection) -> Result<(), Error> {
    let request = ListVolumeCopiesRequest {
        cluster: connection.cluster.clone(),
    };
    let response = connection
        .call(console_rpc::ListVolumeCopies, &request)
        .await?;
    for host in &response.unreachable_hosts {
        eprintln!("warning: cannot list the copies on host {host}");
    }
    connection.show(&response, |response| {
        views::volume::copies(&response.copies)
    })
}

pub(super) async fn use_copy(
    connection: &Connection,
    name: String,
    copy: String,
) -> Result<(), Error> {
    let request = request(connection, name, copy);
    let copy = connection
        .call(console_rpc::UseVolumeCopy, &request)
        .await?;
    for note in &copy.notes {
        eprintln!("note: {}", roadstead_base::output::terminal::line(note));
    }
    connection.show(&copy, |copy| {
        format!(
            "volume {} uses copy {} on host {}",
            copy.name(),
            copy.copy(),
            copy.host_name()
        )
    })
}

pub(super) async fn delete(
    connection: &Connection,
    name: String,
    copy: String,
) -> Result<(), Error> {
    let request = request(connection, name, copy);
    let copy = connection
        .call(console_rpc::DeleteVolumeCopy, &request)
        .await?;
    connection.show(&copy, |copy| {
        format!(
            "host {} will delete copy {} of volume {}",
            copy.host_name(),
            copy.copy(),
            copy.name()
        )
    })
}

fn request(connection: &Connection, name: String, copy: String) -> VolumeCopyRequest {
    VolumeCopyRequest {
        cluster: connection.cluster.clone(),
        name: Some(name),
        copy: Some(copy),
    }
}
