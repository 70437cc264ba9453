//! `ctl environment-file`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::{
    DeleteEnvironmentFileRequest, PutEnvironmentFileRequest, environment_files_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Upload or replace an environment file.
    ///
    /// Only containers that start afterwards get the new variables.
    #[command(
        after_help = "Examples:\n  ctl environment-file set arn:aws:s3:::config/prod.env prod.env"
    )]
    Set {
        /// Name of the file in task definitions.
        ///
        /// Use `arn:aws:s3:::BUCKET/FILE.env` or `s3://BUCKET/FILE.env`.
        #[arg(value_name = "ARN")]
        arn: String,
        /// Local file of VARIABLE=VALUE lines, or `-` for standard input.
        #[arg(value_name = "FILE")]
        file: String,
    },
    /// List environment files.
    List,
    /// Delete an environment file.
    Delete {
        /// ARN or s3:// URL of the environment file.
        #[arg(value_name = "ARN")]
        arn: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set { arn, file } => {
            let request = PutEnvironmentFileRequest {
                arn: Some(arn_of(&arn)),
                content: Some(input::read_text(&file)?),
            };
            let response = connection
                .call(environment_files_rpc::PutEnvironmentFile, &request)
                .await?;
            connection.show(&response, |response| {
                let file = response.environment_file.as_ref();
                let arn = file.and_then(|file| file.arn.clone());
                format!("saved environment file {}", arn.unwrap_or_default())
            })
        }
        Command::List => {
            let response = connection
                .get(environment_files_rpc::ListEnvironmentFiles)
                .await?;
            connection.show(&response, |response| {
                views::secret::environment_files(&response.environment_files)
            })
        }
        Command::Delete { arn } => {
            let request = DeleteEnvironmentFileRequest {
                arn: Some(arn_of(&arn)),
            };
            let response = connection
                .call(environment_files_rpc::DeleteEnvironmentFile, &request)
                .await?;
            connection.show(&response, |_| format!("environment file {arn} is deleted"))
        }
    }
}

/// Converts an `s3://` URL to the ARN that task definitions use.
fn arn_of(text: &str) -> String {
    match text.strip_prefix("s3://") {
        Some(object) => format!("arn:aws:s3:::{object}"),
        None => text.to_owned(),
    }
}
