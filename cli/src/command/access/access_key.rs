//! `ctl access-key`

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_client::proto::iam::{
    AccessKey, AccessKeyMetadata, CreateAccessKeyRequest, CreateAccessKeyResponse,
    DeleteAccessKeyRequest, ListAccessKeysRequest, ListAccessKeysResponse, iam_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create an access key and print its secret.
    ///
    /// The secret is shown only once.
    #[command(after_help = "Examples:\n  ctl access-key create alice")]
    Create {
        /// User to create the key for.
        ///
        /// If an IAM user with this name exists, that user's policies apply. Otherwise the key has full access.
        #[arg(default_value = "operator")]
        user: String,
    },
    /// List access keys.
    List,
    /// Delete an access key.
    ///
    /// Requests signed with the key are rejected immediately.
    Delete {
        /// Access key ID, which starts with AKIA.
        #[arg(value_name = "ACCESS_KEY_ID")]
        id: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create { user } => {
            let response = create(connection, user).await?;
            connection.show(&response, |response| {
                views::access_key::created(&response.access_key.clone().unwrap_or_default())
            })
        }
        Command::List => {
            let all = ListAccessKeysResponse {
                access_key_metadata: all(connection).await?,
                ..ListAccessKeysResponse::default()
            };
            connection.show(&all, |all| {
                views::access_key::keys(&all.access_key_metadata)
            })
        }
        Command::Delete { id } => {
            let request = DeleteAccessKeyRequest {
                user_name: None,
                access_key_id: Some(id.clone()),
            };
            let response = connection.call(iam_rpc::DeleteAccessKey, &request).await?;
            connection.show(&response, |_| format!("access key {id} is deleted"))
        }
    }
}

pub(crate) async fn create(
    connection: &Connection,
    user: String,
) -> Result<CreateAccessKeyResponse, Error> {
    let request = CreateAccessKeyRequest {
        user_name: Some(user),
    };
    connection.call(iam_rpc::CreateAccessKey, &request).await
}

pub(crate) async fn all(connection: &Connection) -> Result<Vec<AccessKeyMetadata>, Error> {
    every_page(async |marker| {
        let request = ListAccessKeysRequest {
            marker,
            ..ListAccessKeysRequest::default()
        };
        let page = connection.call(iam_rpc::ListAccessKeys, &request).await?;
        Ok((page.access_key_metadata, page.marker))
    })
    .await
}

/// Returns the ID and secret of a newly created key.
pub(crate) fn parts(key: AccessKey) -> Option<(String, String)> {
    Some((key.access_key_id?, key.secret_access_key?))
}
