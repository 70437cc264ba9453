//! The end-to-end tests in `ec2_hosts` call moto and a metadata service. These need neither.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::*;

const SIGNER: &str = include_str!("tests/signer.crt");
const OTHER: &str = include_str!("tests/other.crt");

/// Signed by `openssl cms -sign -stream -nodetach -nocerts`, which uses indefinite lengths as AWS does.
fn identity() -> SignedIdentity {
    SignedIdentity {
        document: include_str!("tests/document.json").to_owned(),
        signature: include_str!("tests/signature.txt").to_owned(),
    }
}

#[test]
fn only_the_signed_document_is_accepted() {
    let both =
        IdentityCertificates::parse(&format!("\u{feff}{OTHER}{SIGNER}").replace('\n', "\r\n"))
            .unwrap();
    assert_eq!(
        both.verify(&identity()).unwrap().instance_id,
        "i-0123456789abcdef0"
    );
    assert!(
        IdentityCertificates::parse(OTHER)
            .unwrap()
            .verify(&identity())
            .is_err()
    );
    let document = identity().document.replace("i-01", "i-02");
    assert!(
        both.verify(&SignedIdentity {
            document,
            ..identity()
        })
        .is_err()
    );
    for invalid in [include_str!("tests/weak.crt"), "", "text"] {
        assert!(IdentityCertificates::parse(invalid).is_err());
    }
}

#[test]
fn truncated_and_deeply_nested_signatures_are_errors() {
    let certificates = IdentityCertificates::parse(SIGNER).unwrap();
    let whole = STANDARD
        .decode(identity().signature.replace('\n', ""))
        .unwrap();
    let nested = [0x30, 0x80].repeat(3000);
    for message in (0..whole.len())
        .map(|length| &whole[..length])
        .chain([nested.as_slice()])
    {
        assert!(
            certificates
                .verify(&SignedIdentity {
                    signature: STANDARD.encode(message),
                    ..identity()
                })
                .is_err()
        );
    }
}

#[test]
fn the_environment_comes_before_the_profile() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let content = "\u{feff}[profile old]\r\nRegion = eu-west-1\r\ns3 =\r\n  region = other\r\naws_access_key_id=file\r\n\
        aws_secret_access_key=s\r\n[profile login]\r\nlogin_session = work\r\n";
    fs::write(file.path(), content).unwrap();
    let files = Settings::default().with("AWS_CONFIG_FILE", file.path().to_str().unwrap());
    let key = |settings: &Settings| match chain::select(settings) {
        Ok(Some(chain::Source::Keys(credentials))) => format!("Some({credentials:?})"),
        Ok(Some(chain::Source::Provider(_))) => "provider".to_owned(),
        Ok(None) => "None".to_owned(),
        Err(error) => error.to_string(),
    };
    assert_eq!(key(&files), "None");
    let mistyped = Settings::default().with("AWS_SHARED_CREDENTIALS_FILE", "/no/such/file");
    assert!(key(&mistyped).contains("cannot read /no/such/file"));
    let incomplete = files
        .with("AWS_PROFILE", "old")
        .with("AWS_ACCESS_KEY_ID", "env");
    assert!(key(&incomplete).contains("no secret access key"));
    let both = incomplete
        .with("AWS_SECRET_ACCESS_KEY", "s")
        .with("AWS_REGION", "us-east-2");
    assert_eq!(key(&both), "Some(env)");
    assert!(key(&both.clone().with_profile("login")).contains("export-credentials"));
    assert!(key(&both.clone().with_profile("typo")).contains("profile typo does not exist"));

    let old = both.with_profile("old");
    assert_eq!(old.region().unwrap().unwrap(), "eu-west-1");
    assert_eq!(key(&old), "Some(file)");
    fs::write(file.path(), content.replace("=file", "=rotated")).unwrap();
    assert_eq!(key(&old), "Some(rotated)");
}

#[test]
fn credentials_are_sent_only_to_aws_or_a_secure_endpoint() {
    let url = |settings: Settings, region| settings.url(api::ECR, region).map(String::from).ok();
    assert_eq!(
        url(Settings::default(), "eu-west-1").unwrap(),
        "https://api.ecr.eu-west-1.amazonaws.com/"
    );
    for region in ["", "s3", "s3-eu-west-1", "example.com/-1"] {
        assert_eq!(url(Settings::default(), region), None);
    }
    for (endpoint, is_valid) in [
        ("https://old.example:7480", true),
        ("http://127.0.0.1:5000/", true),
        ("http://[::1]", true),
        ("http://old.example", false),
        ("old.example:7480", false),
        ("https://old.example/path", false),
    ] {
        let settings = Settings::default().with("AWS_ENDPOINT_URL_ECR", endpoint);
        assert_eq!(url(settings, "eu-west-1").is_some(), is_valid, "{endpoint}");
    }
}

#[test]
fn only_ecr_gets_an_ecr_password() {
    for (domain, region) in [
        ("dkr.ecr.eu-west-1.amazonaws.com", Some("eu-west-1")),
        (
            "dkr.ecr-fips.us-gov-west-1.amazonaws.com",
            Some("us-gov-west-1"),
        ),
        ("dkr.ecr.cn-north-1.amazonaws.com.cn", Some("cn-north-1")),
        ("dkr-ecr.eu-west-1.on.aws", Some("eu-west-1")),
        ("dkr.ecr.eu-west-1.amazonaws.com.example", None),
        ("dkr.ecr.s3-eu-west-1.amazonaws.com", None),
    ] {
        assert_eq!(
            ecr::region(&format!("123456789012.{domain}")),
            region,
            "{domain}"
        );
    }
}

#[tokio::test]
async fn a_token_is_refreshed_halfway_and_outlasts_an_outage() {
    let (cache, minute) = (Cache::default(), |minutes| {
        UNIX_EPOCH + Duration::from_mins(minutes)
    });
    // Each case: the current time, AWS's response at that time, and the expected result.
    for (now, fetched, expected) in [
        (0, Some("a"), Some("a")),
        (29, Some("b"), Some("a")),
        (30, Some("b"), Some("b")),
        (89, None, Some("b")),
        (90, None, None),
        (90, Some("c"), None),
        (91, Some("c"), Some("c")),
    ] {
        let fetched = fetched.map(|value| Expiring {
            value,
            expires_at: minute(now + 60),
        });
        let result = cache
            .get(minute(now), async {
                fetched.ok_or(Error::invalid("outage"))
            })
            .await;
        assert_eq!(
            result.ok().map(|token| token.value),
            expected,
            "minute {now}"
        );
    }
}
