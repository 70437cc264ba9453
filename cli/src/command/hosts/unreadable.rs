//! `ctl doctor --delete-unreadable`

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{DeleteUnreadableRecordRequest, console_rpc};

pub(crate) async fn delete(connection: &Connection, name: String, yes: bool) -> Result<(), Error> {
    let question = format!("Permanently delete {name}, with any restrictions that it contains");
    confirm::ask(&question, yes)?;
    let request = DeleteUnreadableRecordRequest {
        name: Some(name.clone()),
    };
    let response = connection
        .call(console_rpc::DeleteUnreadableRecord, &request)
        .await?;
    connection.show(&response, |_| format!("deleted {name}"))
}
