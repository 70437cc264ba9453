//! `ctl repository`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::{
    DeleteImageRequest, DeleteRepositoryRequest, ListImagesRequest, ListImagesResponse,
    PutRepositoryRequest, image_registry_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a repository.
    #[command(after_help = "\
Examples:
  ctl repository create shop/web
  ctl repository create shop/web --immutable --scan-on-push")]
    Create(Settings),
    /// Change a repository's settings.
    ///
    /// Settings that you omit keep their current values.
    #[command(after_help = "\
Examples:
  ctl repository update shop/web --immutable --except latest
  ctl repository update shop/web --lifecycle-policy policy.json")]
    Update(Settings),
    /// List repositories.
    List,
    /// List a repository's images, newest first.
    ///
    /// Also shows the tasks, services and task definitions that use each image.
    #[command(after_help = "Examples:\n  ctl repository images shop/web")]
    Images {
        /// Name of the repository.
        repository: String,
    },
    /// Delete an image or one of its tags.
    ///
    /// If you name one of an image's several tags, only that tag is deleted. You cannot delete an image that is in use.
    #[command(after_help = "Examples:\n  ctl repository delete-image shop/web:1")]
    DeleteImage {
        /// Image, as REPOSITORY:TAG or REPOSITORY@DIGEST.
        image: String,
    },
    /// Delete a repository.
    Delete {
        /// Name of the repository.
        name: String,
        /// Also delete the repository's images; fails if any image is in use.
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Settings {
    /// Name of the repository, such as shop/web.
    name: String,
    /// Reject pushes that would move an existing tag.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    immutable: Option<bool>,
    /// Exempt matching tags, such as latest or dev-*, from --immutable (repeatable).
    ///
    /// With --immutable=false, the matching tags are the only immutable ones. You can give up to 5 patterns.
    #[arg(long, value_name = "PATTERN", requires = "immutable")]
    except: Vec<String>,
    /// Scan each pushed image for vulnerabilities.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    scan_on_push: Option<bool>,
    /// Expire images according to this lifecycle policy, in ECR's JSON format.
    #[arg(long, value_name = "FILE")]
    lifecycle_policy: Option<String>,
    /// Remove the lifecycle policy.
    #[arg(long, conflicts_with = "lifecycle_policy")]
    no_lifecycle_policy: bool,
    /// Start only images signed with this public key, such as cosign.pub.
    ///
    /// Repeat the flag to accept a signature from any of several keys. The keys replace the repository's current keys.
    #[arg(long, value_name = "FILE")]
    signing_key: Vec<String>,
    /// Stop requiring signatures.
    #[arg(long, conflicts_with = "signing_key")]
    no_signing_key: bool,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create(settings) => put(settings, true, connection).await,
        Command::Update(settings) => put(settings, false, connection).await,
        Command::List => connection.show(
            &connection.get(image_registry_rpc::ListRepositories).await?,
            |listed| views::registry::repositories(&listed.repositories),
        ),
        Command::Images { repository } => {
            let listed = images(connection, &repository).await?;
            connection.show(&listed, views::registry::images)
        }
        Command::DeleteImage { image } => {
            let request = DeleteImageRequest { image: Some(image) };
            let response = connection
                .call(image_registry_rpc::DeleteImage, &request)
                .await?;
            connection.show(&response, |_| format!("{} is deleted", request.image()))
        }
        Command::Delete { name, force } => {
            let request = DeleteRepositoryRequest {
                name: Some(name),
                force: Some(force),
            };
            connection.show(
                &connection
                    .call(image_registry_rpc::DeleteRepository, &request)
                    .await?,
                |_| format!("repository {} is deleted", request.name()),
            )
        }
    }
}

pub(crate) async fn images(
    connection: &Connection,
    repository: &str,
) -> Result<ListImagesResponse, Error> {
    let request = ListImagesRequest {
        repository: Some(repository.to_owned()),
    };
    connection
        .call(image_registry_rpc::ListImages, &request)
        .await
}

async fn put(settings: Settings, create: bool, connection: &Connection) -> Result<(), Error> {
    let request = PutRepositoryRequest {
        cluster: None,
        name: Some(settings.name),
        create: Some(create),
        immutable: settings.immutable,
        exclusions: settings.except,
        scan_on_push: settings.scan_on_push,
        lifecycle_policy: text(
            settings.lifecycle_policy.as_slice(),
            settings.no_lifecycle_policy,
        )?,
        signing_keys: text(&settings.signing_key, settings.no_signing_key)?,
    };
    connection.show(
        &connection
            .call(image_registry_rpc::PutRepository, &request)
            .await?,
        |repository| views::registry::repositories(std::slice::from_ref(repository)),
    )
}

/// Concatenates files. An empty string clears a setting, so an empty file must not produce one.
fn text(files: &[String], clear: bool) -> Result<Option<String>, Error> {
    let text: Result<String, _> = files
        .iter()
        .map(|file| input::read_text(file).map(|text| text + "\n"))
        .collect();
    Ok(Some(text?).filter(|text| clear || !text.is_empty()))
}
