//! Fetches credentials from a mock of STS, SSO and the metadata service on a loopback port.

use std::fs;
use std::net::SocketAddr;

use reqsign_core::hash::hex_sha1;
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::Client;

const EXPIRY: &str = "2100-01-01T00:00:00Z";
const ROLE: &str = "role_arn = arn:aws:iam::123456789012:role/deploy";
const ROLE_KEY: &str = "ASIAROLE000000000000";
const SSO: &str = "sso_session = work\nsso_account_id = 123456789012\nsso_role_name = admin\n\
    [sso-session work]\nsso_region = eu-west-1\nsso_start_url = https://work.example/start";

fn respond(request: &str) -> (u16, String) {
    let path = request.split(' ').nth(1).unwrap();
    if path == "/latest/api/token" || path.ends_with("/security-credentials/") {
        (200, "host".to_owned())
    } else if path.ends_with("/security-credentials/host") {
        let keys = json!({"Code": "Success", "AccessKeyId": "instance", "SecretAccessKey": "s", "Token": "t", "Expiration": EXPIRY});
        (200, keys.to_string())
    } else if path.starts_with("/federation/credentials?") && request.contains("sso-token") {
        let keys = json!({"accessKeyId": "sso", "secretAccessKey": "s", "sessionToken": "t", "expiration": 4_102_444_800_000_i64});
        (200, json!({"roleCredentials": keys}).to_string())
    } else if request.contains("Action=AssumeRole") && !request.contains("Credential=stranger/") {
        let keys = format!(
            "<AccessKeyId>{ROLE_KEY}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>{EXPIRY}</Expiration>"
        );
        let result =
            format!("<AssumeRoleResult><Credentials>{keys}</Credentials></AssumeRoleResult>");
        (
            200,
            format!("<AssumeRoleResponse>{result}</AssumeRoleResponse>"),
        )
    } else {
        let error =
            "<Code>SignatureDoesNotMatch</Code><Message>Check your key.\ntoken:hunter2</Message>";
        (
            403,
            format!("<ErrorResponse><Error>{error}</Error></ErrorResponse>"),
        )
    }
}

async fn serve() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut stream = BufReader::new(stream);
            let mut request = String::new();
            while stream.read_line(&mut request).await.unwrap() > 2 {}
            let length = request
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            stream.read_exact(&mut body).await.unwrap();

            let (status, body) = respond(&format!("{request}{}", String::from_utf8_lossy(&body)));
            let response = format!(
                "HTTP/1.1 {status} Status\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    address
}

/// Saves the default profile as Windows would. Every endpoint is the mock, and so is the metadata service, to which no failure may
/// fall back.
async fn setup(profile: &str) -> (TempDir, Settings) {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir_all(home.path().join(".aws/sso/cache")).unwrap();
    let config = format!("\u{feff}[default]\nregion = eu-west-1\n{profile}\n");
    fs::write(
        home.path().join(".aws/config"),
        config.replace('\n', "\r\n"),
    )
    .unwrap();

    let address = serve().await;
    let url = format!("http://{address}");
    let mut settings = Settings::default()
        .with("HOME", home.path().to_str().unwrap())
        .with_endpoint(&url)
        .with("AWS_ENDPOINT_URL_SSO", &url)
        .with("AWS_ENDPOINT_URL_SSO_OIDC", &url);
    settings.metadata = Some(Metadata(address));
    (home, settings)
}

fn log_in(home: &TempDir, settings: &Settings) {
    let name = hex_sha1(settings.context().crypto_provider().unwrap(), b"work").unwrap();
    let token = json!({"accessToken": "sso-token", "expiresAt": EXPIRY});
    let path = home.path().join(format!(".aws/sso/cache/{name}.json"));
    fs::write(path, token.to_string()).unwrap();
}

/// Returns the access key, or the error.
async fn outcome(settings: &Settings) -> String {
    match Client::new(settings.clone()).credentials().await {
        Ok(credentials) => credentials.access_key,
        Err(error) => error.to_string(),
    }
}

#[tokio::test]
async fn the_instance_role_comes_last() {
    let (_home, settings) = setup("").await;
    assert_eq!(outcome(&settings).await, "instance");
}

#[tokio::test]
async fn an_sso_profile_needs_a_login() {
    let (home, settings) = setup(SSO).await;
    let error = outcome(&settings).await;
    assert!(error.contains("aws sso login"), "{error}");

    log_in(&home, &settings);
    assert_eq!(outcome(&settings).await, "sso");
}

#[tokio::test]
async fn a_role_is_assumed_with_each_kind_of_source() {
    for source in [
        "source_profile = base\n[profile base]\naws_access_key_id = base\naws_secret_access_key = s",
        &format!("source_profile = base\n[profile base]\n{SSO}"),
        "credential_source = Ec2InstanceMetadata",
    ] {
        let (home, settings) = setup(&format!("{ROLE}\n{source}")).await;
        log_in(&home, &settings);
        assert_eq!(outcome(&settings).await, ROLE_KEY, "{source}");
    }
}

#[tokio::test]
async fn a_credential_process_runs_once_until_its_keys_expire() {
    let output = tempfile::NamedTempFile::new().unwrap();
    let keys = json!({"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"});
    fs::write(output.path(), keys.to_string()).unwrap();
    let profile = format!("credential_process = cat \"{}\"", output.path().display());
    let (_home, settings) = setup(&profile).await;

    let client = Client::new(settings);
    assert_eq!(client.credentials().await.unwrap().access_key, "process");
    drop(output);
    assert_eq!(client.credentials().await.unwrap().access_key, "process");
}

#[tokio::test]
async fn a_failed_credential_process_shows_only_its_standard_error() {
    let script = tempfile::NamedTempFile::new().unwrap();
    let text = "echo hunter2\necho 'error:' >&2\necho 'vault is locked' >&2\nexit 3\n";
    fs::write(script.path(), text).unwrap();
    let profile = format!("credential_process = sh \"{}\"", script.path().display());
    let (_home, settings) = setup(&profile).await;

    let error = outcome(&settings).await;
    assert!(
        error.contains("status 3: error: vault is locked"),
        "{error}"
    );
    assert!(!error.contains("hunter2"), "{error}");
}

#[tokio::test]
async fn an_unusable_source_is_an_error_without_secrets() {
    let stranger = format!(
        "{ROLE}\nsource_profile = base\n[profile base]\naws_access_key_id = stranger\naws_secret_access_key = hunter2"
    );
    for (profile, cause) in [
        ("credential_process = false hunter2", "failed with status 1"),
        ("credential_process = echo hunter2", "failed to parse"),
        ("credential_process = /no/such/file", "No such file"),
        ("aws_secret_access_key hunter2", "on line 3"),
        ("sso_session = typo", "session not found"),
        (stranger.as_str(), "SignatureDoesNotMatch"),
        (format!("{ROLE}\nsource_profile = typo").as_str(), "'typo'"),
        (format!("{ROLE}\nmfa_serial = phone").as_str(), "mfa_serial"),
    ] {
        let (_home, settings) = setup(profile).await;
        let error = outcome(&settings).await;
        assert!(
            error.contains(cause) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_failed_request_names_its_cause() {
    let (home, settings) = setup(SSO).await;
    log_in(&home, &settings);
    let endpoint = settings.variable("AWS_ENDPOINT_URL_SSO").unwrap() + "/path";
    let error = outcome(&settings.with("AWS_ENDPOINT_URL_SSO", &endpoint)).await;
    assert!(error.contains("an AWS endpoint must be"), "{error}");
}

/// The context has no HTTP client, so even a failure of this test sends no request.
#[tokio::test]
async fn a_role_has_no_default_metadata_service() {
    for source in ["Ec2InstanceMetadata", "EcsContainer"] {
        let (_home, settings) = setup(&format!("{ROLE}\ncredential_source = {source}")).await;
        let sso = SSOCredentialProvider::new();
        let result = Provider::Role
            .provide(&settings.context(), None, &sso)
            .await;
        let error = result.unwrap_err().to_string();
        assert!(error.contains("provider is disabled"), "{error}");
    }
}
