//! `ctl aws`: configures AWS tools to use this control plane.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::context::{self, Environment};
use roadstead_base::error::Error;
use roadstead_client::durable;
use roadstead_client::proto::console::{AwsEndpoint, console_rpc};
use serde::{Deserialize, Serialize};

use super::access_key;

/// Terraform rejects non-AWS region names. Any region reaches the same control plane.
const REGION: &str = "us-east-1";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Print the environment variables that point AWS tools at this control plane.
    ///
    /// Creates an access key on first use, and saves it next to your context file.
    #[command(after_help = "\
Examples:
  eval \"$(ctl aws env)\"
  aws ecs list-clusters")]
    Env,
}

/// The user's access key, as stored on disk.
#[derive(Debug, Serialize, Deserialize)]
struct StoredAccessKey {
    access_key_id: String,
    secret_access_key: String,
}

/// The environment variables that `ctl aws env` prints.
#[derive(Debug, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
struct Variables {
    aws_endpoint_url: String,
    aws_region: String,
    /// Read by the AWS CLI and boto3.
    aws_default_region: String,
    aws_access_key_id: String,
    aws_secret_access_key: String,
    /// The CA bundle for a remote control plane.
    #[serde(skip_serializing_if = "Option::is_none")]
    aws_ca_bundle: Option<String>,
    /// The CA bundle, for the JavaScript SDK.
    #[serde(skip_serializing_if = "Option::is_none")]
    node_extra_ca_certs: Option<String>,
    /// The CA bundle, for AWS's Session Manager plugin.
    #[serde(skip_serializing_if = "Option::is_none")]
    ssl_cert_file: Option<String>,
    /// Otherwise CDK puts the name of its bucket in front of the endpoint's.
    cdk_s3_force_path_style: &'static str,
}

fn unserved(address: &str) -> Error {
    Error::InvalidInput(format!(
        "this server does not accept AWS API or browser requests from here: start it with `--aws-bind {address}:7480`, or set aws_bind \
         in its configuration"
    ))
}

/// Common paths of the system trust store. A custom bundle replaces the store, so ours includes it.
const SYSTEM_AUTHORITIES: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/cert.pem",
];

/// Writes the CA bundle next to the context file and returns its path.
fn write_ca_bundle(control_plane: &str, authority: &str) -> Result<String, Error> {
    let path = path(control_plane)?.with_extension("pem");
    let mut system = SYSTEM_AUTHORITIES.iter();
    let system = system.find_map(|path| fs::read_to_string(path).ok());
    let bundle = format!("{authority}{}", system.unwrap_or_default());
    let written = write(&path, bundle.as_bytes());
    written.map_err(|error| {
        Error::InvalidInput(format!("cannot write {}: {error}", path.display()))
    })?;
    Ok(path.display().to_string())
}

/// Returns the URL at which this host reaches the AWS API and console, and the server's description of that endpoint.
pub(crate) async fn endpoint(connection: &Connection) -> Result<(String, AwsEndpoint), Error> {
    let described = connection.get(console_rpc::DescribeControlPlane).await?;
    let endpoint = described.aws.unwrap_or_default();
    let url = match (connection.host(), endpoint.port) {
        (None, _) => endpoint.url.clone().ok_or_else(|| unserved("127.0.0.1"))?,
        (Some(_), None) => return Err(unserved("0.0.0.0")),
        (Some(host), Some(port)) if host.contains(':') => format!("https://[{host}]:{port}"),
        (Some(host), Some(port)) => format!("https://{host}:{port}"),
    };
    Ok((url, endpoint))
}

pub(crate) async fn run(command: &Command, connection: &Connection) -> Result<(), Error> {
    let Command::Env = command;
    let (url, endpoint) = endpoint(connection).await?;
    let control_plane_id = endpoint.control_plane_id();
    let bundle = connection
        .host()
        .map(|_| write_ca_bundle(control_plane_id, endpoint.authority()))
        .transpose()?;
    let key = key(connection, control_plane_id).await?;
    let region = endpoint
        .region
        .filter(|name| is_aws_region(name))
        .unwrap_or_else(|| REGION.to_owned());
    let variables = Variables {
        aws_endpoint_url: url,
        aws_region: region.clone(),
        aws_default_region: region,
        aws_access_key_id: key.access_key_id,
        aws_secret_access_key: key.secret_access_key,
        aws_ca_bundle: bundle.clone(),
        node_extra_ca_certs: bundle.clone(),
        ssl_cert_file: bundle,
        cdk_s3_force_path_style: "1",
    };
    connection.show_exact(&variables, exports)
}

/// Returns shell commands that export the variables and unset others that could select a different account.
fn exports(variables: &Variables) -> String {
    let Variables {
        aws_endpoint_url: url,
        aws_region: region,
        aws_default_region: _,
        aws_access_key_id: id,
        aws_secret_access_key: secret,
        aws_ca_bundle: bundle,
        node_extra_ca_certs: _,
        ssl_cert_file: _,
        cdk_s3_force_path_style: path_style,
    } = variables;
    let bundle = match bundle {
        Some(path) => ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"]
            .map(|name| format!("export {name}={path}\n"))
            .concat(),
        None => "unset AWS_CA_BUNDLE\n".to_owned(),
    };
    format!(
        "export AWS_ENDPOINT_URL={url}\nexport AWS_REGION={region}\nexport AWS_DEFAULT_REGION={region}\n\
         export AWS_ACCESS_KEY_ID={id}\nexport AWS_SECRET_ACCESS_KEY={secret}\nexport CDK_S3_FORCE_PATH_STYLE={path_style}\n\
         {bundle}unset AWS_SESSION_TOKEN AWS_PROFILE"
    )
}

/// Returns whether `region` looks like an AWS region name, such as `eu-west-1`.
fn is_aws_region(region: &str) -> bool {
    let parts: Vec<&str> = region.split('-').collect();
    let letters =
        |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_lowercase());
    match parts.as_slice() {
        [first, middle @ .., last] => {
            first.len() == 2
                && letters(first)
                && !middle.is_empty()
                && middle.iter().all(letters)
                && last.len() == 1
                && last.bytes().all(|byte| byte.is_ascii_digit())
        }
        _ => false,
    }
}

/// Returns the user's saved access key for a control plane. Creates one if none is saved or it was deleted.
async fn key(connection: &Connection, control_plane: &str) -> Result<StoredAccessKey, Error> {
    let path = path(control_plane)?;
    let kept = fs::read_to_string(&path).ok();
    let kept = kept.and_then(|text| serde_json::from_str::<StoredAccessKey>(&text).ok());
    if let Some(kept) = kept {
        let all = access_key::all(connection).await?;
        let mut ids = all.iter().filter_map(|key| key.access_key_id.as_ref());
        if ids.any(|id| *id == kept.access_key_id) {
            return Ok(kept);
        }
    }
    let user = std::env::var("USER").unwrap_or_default();
    let letter =
        |character: &char| character.is_ascii_alphanumeric() || "_+=,.@-".contains(*character);
    let user: String = user.chars().filter(letter).take(64).collect();
    let user = if user.is_empty() {
        "operator".to_owned()
    } else {
        user
    };
    let created = access_key::create(connection, user).await?;
    let (access_key_id, secret_access_key) = created
        .access_key
        .and_then(access_key::parts)
        .ok_or_else(|| {
            Error::InvalidInput("the server's response contains no access key".to_owned())
        })?;
    let key = StoredAccessKey {
        access_key_id,
        secret_access_key,
    };
    keep(&path, &key).map_err(|error| {
        Error::InvalidInput(format!(
            "cannot save access key {} in {}: {error}",
            key.access_key_id,
            path.display()
        ))
    })?;
    Ok(key)
}

/// Returns the path of a control plane's saved key, next to the context file.
fn path(control_plane: &str) -> Result<PathBuf, Error> {
    let (file, _) = context::file_path(&Environment::read())?;
    let directory = file.parent().unwrap_or(Path::new("."));
    Ok(directory.join(format!("aws-{control_plane}.json")))
}

fn keep(path: &Path, key: &StoredAccessKey) -> std::io::Result<()> {
    let text = serde_json::to_string_pretty(key).map_err(std::io::Error::other)?;
    write(path, text.as_bytes())
}

/// Only the user can read the file.
fn write(path: &Path, content: &[u8]) -> std::io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    durable::replace(path, content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_regions_that_terraform_takes_are_passed_on() {
        for region in ["us-east-1", "ap-southeast-2", "us-gov-west-1"] {
            assert!(is_aws_region(region), "{region}");
        }
        for region in ["local", "", "home-1", "eu-west", "eu--1", "eu-west-1a"] {
            assert!(!is_aws_region(region), "{region}");
        }
    }
}
