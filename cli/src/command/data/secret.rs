//! `ctl secret`

mod mistakes;
mod redeploy;

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::{input, output};
use roadstead_client::proto::ecs::{Service, UpdateServiceRequest};
use roadstead_client::proto::secretsmanager::{
    CreateSecretRequest, DeleteSecretRequest, DescribeSecretRequest, DescribeSecretResponse,
    GetSecretValueRequest, ListSecretsRequest, ListSecretsResponse, PutSecretValueRequest,
    PutSecretValueResponse, RestoreSecretRequest, RestoreSecretResponse,
    UpdateSecretVersionStageRequest, secrets_manager_rpc,
};
use roadstead_compose::secret::{create_request, text_or_binary};

use crate::command::deploy::apply::variables;
use crate::views;

const CURRENT: &str = "AWSCURRENT";
const PREVIOUS: &str = "AWSPREVIOUS";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a secret or store a new version of it.
    ///
    /// Running containers keep the old value. Containers that start afterwards get the new one.
    ///
    /// Without --file, the value is read from standard input, and text loses one trailing newline. In a terminal, `ctl`
    /// prompts for the value without echoing it.
    #[command(after_help = "\
Examples:
  ctl secret set prod/db
  head -c 24 /dev/urandom | base64 | ctl secret set prod/db
  ctl secret set prod/tls-key --file key.pem")]
    Set {
        /// Name of the secret, such as prod/db.
        #[arg(value_name = "SECRET")]
        name: String,
        /// Read the value from a file, including any trailing newline.
        #[arg(long, value_name = "FILE")]
        file: Option<String>,
        /// Description of the secret; ignored if the secret already exists.
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
        /// Redeploy the cluster's services that use the secret, and wait for them. For a project's variable, this is a release.
        #[arg(long)]
        redeploy: bool,
    },
    /// Print a secret's value.
    ///
    /// For a binary secret, use `--output json`, which prints the value in base64.
    #[command(after_help = "\
Examples:
  ctl secret get prod/db
  ctl secret get prod/db --stage AWSPREVIOUS")]
    Get {
        /// Name or ARN of the secret.
        secret: String,
        /// Staging label of the version to print.
        #[arg(long, default_value = CURRENT)]
        stage: String,
    },
    /// List secrets, without their values.
    List,
    /// Show a secret's versions and their staging labels.
    Describe {
        /// Name or ARN of the secret.
        secret: String,
    },
    /// Make a secret's previous version current again.
    #[command(after_help = "Examples:\n  ctl secret rollback prod/db --redeploy")]
    Rollback {
        /// Name or ARN of the secret.
        secret: String,
        /// Redeploy the cluster's services that use the secret, and wait for them.
        #[arg(long)]
        redeploy: bool,
    },
    /// Delete a secret. It can be restored for 7 days.
    ///
    /// A secret that a service uses is not deleted.
    Delete {
        /// Name or ARN of the secret.
        secret: String,
    },
    /// Restore a deleted secret with all its versions.
    Restore {
        /// Name or ARN of the secret.
        secret: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set {
            name,
            file,
            description,
            redeploy,
        } => {
            Box::pin(mistakes::check_name(connection, &name)).await?;
            let value = input::read_value(&name, file.as_deref())?;
            restore_if_deleted(connection, &name).await?;
            let updates = if redeploy {
                Box::pin(redeploy::updates(connection, &name)).await?
            } else {
                Vec::new()
            };
            let is_release = description.is_none()
                && Box::pin(variables::release_secret(
                    connection, &name, &value, &updates,
                ))
                .await?;
            let (response, services) = match is_release {
                true => (current_version(connection, name).await?, Vec::new()),
                false => set(connection, name, value, description, &updates).await?,
            };
            connection.show(&response, |response| {
                let name = response.name.as_deref().unwrap_or_default();
                let version = response.version_id.as_deref().unwrap_or_default();
                format!("secret {name} has a new value, version {version}")
            })?;
            if redeploy && !is_release {
                Box::pin(redeploy::follow(connection, response.name(), &services)).await?;
            }
            Ok(())
        }
        Command::Get { secret, stage } => {
            let request = GetSecretValueRequest {
                secret_id: Some(secret.clone()),
                version_id: None,
                version_stage: Some(stage),
            };
            let response = connection
                .call(secrets_manager_rpc::GetSecretValue, &request)
                .await?;
            if response.secret_binary.is_some() && connection.format == output::Format::Table {
                return Err(Error::InvalidInput(format!(
                    "secret {secret} is binary; use `--output json` to print it in base64"
                )));
            }
            connection.show_exact(&response, |response| {
                response.secret_string.clone().unwrap_or_default()
            })
        }
        Command::List => {
            let secret_list = every_page(async |next_token| {
                let request = ListSecretsRequest {
                    next_token,
                    ..ListSecretsRequest::default()
                };
                let page = connection
                    .call(secrets_manager_rpc::ListSecrets, &request)
                    .await?;
                Ok((page.secret_list, page.next_token))
            })
            .await?;
            let all = ListSecretsResponse {
                secret_list,
                next_token: None,
            };
            connection.show(&all, |all| views::secret::secrets(&all.secret_list))
        }
        Command::Describe { secret } => {
            connection.show(&describe(connection, &secret).await?, views::secret::secret)
        }
        Command::Rollback { secret, redeploy } => {
            Box::pin(rollback(connection, secret, redeploy)).await
        }
        Command::Delete { secret } => {
            let request = DeleteSecretRequest {
                secret_id: Some(secret),
                force_delete_without_recovery: None,
                recovery_window_in_days: Some(7),
            };
            let response = connection
                .call(secrets_manager_rpc::DeleteSecret, &request)
                .await?;
            connection.show(&response, |response| {
                let name = response.name.as_deref().unwrap_or_default();
                let until = output::grid::time(response.deletion_date);
                format!("secret {name} is deleted; until {until}, `ctl secret restore {name}` recovers it")
            })
        }
        Command::Restore { secret } => {
            let response = restore(connection, secret).await?;
            connection.show(&response, |response| {
                format!("restored secret {}", response.name())
            })
        }
    }
}

/// Returns whether there is a secret of that name.
pub(crate) async fn exists(connection: &Connection, name: &str) -> Result<bool, Error> {
    match describe(connection, name).await {
        Ok(_) => Ok(true),
        Err(Error::Rejected { exception, .. }) if exception == "ResourceNotFoundException" => {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// A deleted secret still holds its name, and a new value must not destroy the earlier ones.
async fn restore_if_deleted(connection: &Connection, name: &str) -> Result<(), Error> {
    // A user may be allowed to write a secret, but not to describe it.
    let described = describe(connection, name).await;
    if described.is_ok_and(|secret| secret.deleted_date.is_some()) {
        restore(connection, name.to_owned()).await?;
        eprintln!("restored the deleted secret {name}");
    }
    Ok(())
}

async fn set(
    connection: &Connection,
    name: String,
    value: Vec<u8>,
    description: Option<String>,
    updates: &[UpdateServiceRequest],
) -> Result<(PutSecretValueResponse, Vec<Service>), Error> {
    let (text, binary) = text_or_binary(value.clone());
    let put = PutSecretValueRequest {
        secret_id: Some(name.clone()),
        secret_string: text,
        secret_binary: binary,
        ..PutSecretValueRequest::default()
    };
    match redeploy::write(
        connection,
        secrets_manager_rpc::PutSecretValue,
        &put,
        updates,
    )
    .await
    {
        Err(Error::Rejected { exception, .. }) if exception == "ResourceNotFoundException" => {}
        known => return known,
    }

    let create = CreateSecretRequest {
        description,
        ..create_request(name, value)
    };
    let (created, services) = redeploy::write(
        connection,
        secrets_manager_rpc::CreateSecret,
        &create,
        updates,
    )
    .await?;
    let response = PutSecretValueResponse {
        arn: created.arn,
        name: created.name,
        version_id: created.version_id,
        version_stages: vec![CURRENT.to_owned()],
    };
    Ok((response, services))
}

async fn restore(connection: &Connection, secret: String) -> Result<RestoreSecretResponse, Error> {
    let request = RestoreSecretRequest {
        secret_id: Some(secret),
    };
    connection
        .call(secrets_manager_rpc::RestoreSecret, &request)
        .await
}

async fn describe(connection: &Connection, secret: &str) -> Result<DescribeSecretResponse, Error> {
    let request = DescribeSecretRequest {
        secret_id: Some(secret.to_owned()),
    };
    connection
        .call(secrets_manager_rpc::DescribeSecret, &request)
        .await
}

fn version_at(secret: &DescribeSecretResponse, stage: &str) -> Option<String> {
    let mut versions = secret.version_ids_to_stages.iter();
    let found = versions.find(|(_, own)| own.stages.iter().any(|label| label == stage));
    found.map(|(id, _)| id.clone())
}

async fn current_version(
    connection: &Connection,
    name: String,
) -> Result<PutSecretValueResponse, Error> {
    let secret = describe(connection, &name).await?;
    Ok(PutSecretValueResponse {
        version_id: version_at(&secret, CURRENT),
        version_stages: vec![CURRENT.to_owned()],
        arn: secret.arn,
        name: secret.name,
    })
}

async fn rollback(connection: &Connection, secret: String, redeploys: bool) -> Result<(), Error> {
    let described = describe(connection, &secret).await?;
    let at = |stage| version_at(&described, stage);
    let Some(previous) = at(PREVIOUS) else {
        return Err(Error::InvalidInput(format!(
            "secret {secret} has no previous version"
        )));
    };

    let updates = match Box::pin(redeploy::updates(connection, &secret)).await {
        updates if redeploys => updates?,
        updates => mistakes::offer_redeployment(updates.unwrap_or_default())?,
    };
    let request = UpdateSecretVersionStageRequest {
        secret_id: Some(secret),
        version_stage: Some(CURRENT.to_owned()),
        remove_from_version_id: at(CURRENT),
        move_to_version_id: Some(previous.clone()),
    };
    let (response, services) = redeploy::write(
        connection,
        secrets_manager_rpc::UpdateSecretVersionStage,
        &request,
        &updates,
    )
    .await?;
    connection.show(&response, |response| {
        let name = response.name.as_deref().unwrap_or_default();
        format!("rolled back secret {name} to version {previous}")
    })?;
    if !redeploys && services.is_empty() {
        return Ok(());
    }
    Box::pin(redeploy::follow(connection, response.name(), &services)).await
}
