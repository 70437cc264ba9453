//! Streams images from the source's registry to the cluster's registry, which verifies their digests.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_aws::api::ECR;
use roadstead_aws::{Client as Aws, http};
use roadstead_base::connection::Connection;
use roadstead_client::proto::console::{PutRepositoryRequest, image_registry_rpc};
use roadstead_client::registry::{Manifest, RemoteRepository};
use serde_json::{Value as Json, json};

use super::convert::Project;
use super::{Report, created, items, text};
use crate::command::data::registry::oci;

const MAX_INDEX_DEPTH: usize = 3;

/// Without a destination, only reports the images that remain in ECR.
pub(super) async fn import(
    aws: &Aws,
    destination: Option<&Connection>,
    project: &mut Project,
    report: &mut Report,
) {
    let mut users: BTreeMap<String, Vec<&mut String>> = BTreeMap::new();
    for image in project
        .containers()
        .filter_map(|container| container.image.as_mut())
    {
        users.entry(image.clone()).or_default().push(image);
    }
    for (image, fields) in users {
        let resource = format!("image {image}");
        let Some(connection) = destination else {
            if image.contains(".dkr.ecr.") {
                report.note(
                    &resource,
                    "not copied; give the hosts access to ECR, or use --copy-images",
                );
            }
            continue;
        };
        match Box::pin(copy(aws, connection, &image, report)).await {
            Ok(Some(name)) => {
                for field in fields {
                    field.clone_from(&name);
                }
            }
            Ok(None) => report.note(
                &resource,
                "not copied, because it is not in the registry of the source account and region",
            ),
            Err(error) => report.copy_failed(&resource, &error),
        }
    }
}

/// Returns the name of the copy, or `None` for an image in another registry, which must not receive the source's password.
async fn copy(
    aws: &Aws,
    connection: &Connection,
    image: &str,
    report: &mut Report,
) -> Result<Option<String>> {
    let response = aws.call(ECR, "GetAuthorizationToken", &json!({})).await?;
    let authorization = &response["authorizationData"][0];
    let registry = http::parse_endpoint(text(&authorization["proxyEndpoint"]))?;
    let Some(path) = image.strip_prefix(&format!("{}/", registry.authority())) else {
        return Ok(None);
    };
    eprintln!("copying image {image}");
    let (name, reference) = split(path);
    let client = aws
        .settings()
        .http_client(&registry)?
        .read_timeout(http::TIMEOUT)
        .build()?;
    let token = String::from_utf8(STANDARD.decode(text(&authorization["authorizationToken"]))?)?;
    let (user, password) = token
        .split_once(':')
        .context("ECR returned an invalid token")?;
    let origin = registry.origin().ascii_serialization();
    let source = RemoteRepository::with_password(client, &origin, name, user, password);
    let manifest = source.manifest(reference).await?;
    let (address, destination) = Box::pin(create_repository(connection, name)).await?;
    let digest = manifest.digest.clone();
    // Moving a tag could change the image of a running service.
    let has_conflict = destination.has_manifest(reference).await?
        && destination.manifest(reference).await?.content != manifest.content;
    if has_conflict {
        report.note(
            &format!("image {image}"),
            "Roadstead has another image with this tag, so the file uses the digest",
        );
    }
    let reference = if has_conflict {
        digest.as_str()
    } else {
        reference
    };
    Box::pin(transfer(&source, &destination, manifest, reference, 0)).await?;
    let separator = if reference.contains(':') { '@' } else { ':' };
    Ok(Some(format!("{address}/{name}{separator}{reference}")))
}

/// Splits `NAME[:TAG][@DIGEST]` into the name and the most specific reference.
fn split(path: &str) -> (&str, &str) {
    let (tagged, digest) = path.split_once('@').unwrap_or((path, ""));
    let (name, tag) = tagged.split_once(':').unwrap_or((tagged, "latest"));
    (name, if digest.is_empty() { tag } else { digest })
}

/// Returns the registry's address and the repository, which may already exist.
async fn create_repository(
    connection: &Connection,
    name: &str,
) -> Result<(String, RemoteRepository)> {
    let login = oci::login(connection)
        .await
        .map_err(|error| anyhow!("{error}"))?;
    let request = PutRepositoryRequest {
        name: Some(name.to_owned()),
        create: Some(true),
        ..Default::default()
    };
    created(
        connection
            .call(image_registry_rpc::PutRepository, &request)
            .await,
    )?;
    let repository = oci::repository(&login, name)?;
    Ok((login.address().to_owned(), repository))
}

/// Uploads the manifests and blobs that a manifest lists, and then the manifest itself.
async fn transfer(
    source: &RemoteRepository,
    destination: &RemoteRepository,
    manifest: Manifest,
    reference: &str,
    depth: usize,
) -> Result<()> {
    ensure!(
        depth <= MAX_INDEX_DEPTH,
        "the image has more than {MAX_INDEX_DEPTH} levels of indexes"
    );
    let parsed: Json = serde_json::from_slice(&manifest.content)?;
    for descriptor in items(&parsed["manifests"]) {
        let digest = digest(descriptor)?;
        let child = source.manifest(digest).await?;
        Box::pin(transfer(source, destination, child, digest, depth + 1)).await?;
    }
    for descriptor in items(&parsed["layers"]).iter().chain(parsed.get("config")) {
        let digest = digest(descriptor)?;
        if destination.has_blob(digest).await? {
            continue;
        }
        let size = descriptor["size"].as_u64().context("a blob has no size")?;
        eprintln!("  {digest:.19} ({} KiB)", size.div_ceil(1024));
        destination.copy_blob(source, digest, size).await?;
    }
    Ok(destination.put_manifest(reference, manifest).await?)
}

fn digest(descriptor: &Json) -> Result<&str> {
    let is_hex = |digits: &str| digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let digest = text(&descriptor["digest"]);
    ensure!(
        digest.strip_prefix("sha256:").is_some_and(is_hex),
        "the manifest contains an invalid digest"
    );
    Ok(digest)
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn a_digest_overrides_a_tag() {
        assert_eq!(split("shop/web"), ("shop/web", "latest"));
        assert_eq!(split("web:1"), ("web", "1"));
        assert_eq!(split("web:1@sha256:ab"), ("web", "sha256:ab"));
    }
}
