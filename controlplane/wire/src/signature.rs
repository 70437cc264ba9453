//! AWS Signature Version 4, in headers or in the query string.
//!
//! See "Signature Version 4 signing process" in the AWS General Reference.

mod sign;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use http::request::Parts;
use ring::{digest, hmac};

use crate::encoding::{decoded, encoded};
pub use sign::{Credentials, sign};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const UNSIGNED_BODIES: [&str; 2] = ["UNSIGNED-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"];
/// Maximum clock skew between client and server.
const WINDOW: Duration = Duration::from_secs(5 * 60);
/// Maximum lifetime of a presigned URL.
const MAX_PRESIGNED_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// An error parsing a request's signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SignatureError {
    /// The request is unsigned.
    Missing,
    /// The named component is missing or malformed.
    Incomplete(&'static str),
}

/// A parsed but unverified signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signature {
    pub access_key: String,
    pub session_token: Option<String>,
    pub region: String,
    /// The service name in the credential scope, such as `ecs` or `elasticloadbalancing`.
    pub service: String,
    /// `20260102T030405Z`
    time: String,
    /// In a query string only.
    expires: Option<Duration>,
    signature: String,
    canonical_request: String,
}

/// The raw signature components from the headers or query string.
struct RawSignature {
    credential: String,
    signed_headers: String,
    signature: String,
    time: String,
    session_token: Option<String>,
    expires: Option<Duration>,
}

impl Signature {
    /// Reads the signature of a request.
    ///
    /// # Errors
    /// Fails when there is none, or a part of it is missing.
    pub fn read(request: &Parts, body: &[u8]) -> Result<Self, SignatureError> {
        let query = request.uri.query().unwrap_or_default();
        let written = if parameter(query, "X-Amz-Algorithm").is_some() {
            in_query(query)?
        } else {
            in_headers(request)?
        };
        let mut scope = written.credential.rsplitn(5, '/');
        let (Some("aws4_request"), Some(service), Some(region), Some(day), Some(access_key)) = (
            scope.next(),
            scope.next(),
            scope.next(),
            scope.next(),
            scope.next(),
        ) else {
            return Err(SignatureError::Incomplete("Credential"));
        };
        if !written.time.starts_with(day) || day.len() != 8 {
            return Err(SignatureError::Incomplete("the date of Credential"));
        }
        let canonical_request = canonical_request(request, service, &written.signed_headers, body)?;
        Ok(Self {
            access_key: access_key.to_owned(),
            region: region.to_owned(),
            service: service.to_owned(),
            session_token: written.session_token,
            time: written.time,
            expires: written.expires,
            signature: written.signature,
            canonical_request,
        })
    }

    /// Verifies the request's signature against `secret`.
    #[must_use]
    pub fn matches(&self, secret: &str) -> bool {
        let (key, to_sign) = self.signing(secret);
        let given = hex::decode(&self.signature).ok();
        // Compares in constant time.
        given.is_some_and(|given| hmac::verify(&key, to_sign.as_bytes(), &given).is_ok())
    }

    /// Returns the derived signing key and the string to sign.
    fn signing(&self, secret: &str) -> (hmac::Key, String) {
        let day = &self.time[..8];
        let (region, service) = (&self.region, &self.service);
        let hash = digest::digest(&digest::SHA256, self.canonical_request.as_bytes());
        let to_sign = format!(
            "{ALGORITHM}\n{}\n{day}/{region}/{service}/aws4_request\n{}",
            self.time,
            hex::encode(hash.as_ref())
        );
        let mut key = hmac::Key::new(hmac::HMAC_SHA256, format!("AWS4{secret}").as_bytes());
        for part in [day, region, service, "aws4_request"] {
            let next = hmac::sign(&key, part.as_bytes());
            key = hmac::Key::new(hmac::HMAC_SHA256, next.as_ref());
        }
        (key, to_sign)
    }

    /// Returns an error message if the signature is not valid at `now`.
    #[must_use]
    pub fn out_of_time(&self, now: SystemTime) -> Option<String> {
        let Some(signed) = seconds(&self.time) else {
            return Some(format!("{} is not a valid time.", self.time));
        };
        let signed = UNIX_EPOCH + Duration::from_secs(signed);
        let until = signed + self.expires.unwrap_or(WINDOW);
        if now > until {
            return Some(format!(
                "Signature expired: {} is too long ago; the server time is {}.",
                self.time,
                httpdate::fmt_http_date(now)
            ));
        }
        (signed > now + WINDOW).then(|| {
            format!(
                "Signature not yet current: {} is in the future; the server time is {}.",
                self.time,
                httpdate::fmt_http_date(now)
            )
        })
    }
}

fn in_headers(request: &Parts) -> Result<RawSignature, SignatureError> {
    let header = |name: &str| {
        let value = request.headers.get(name)?;
        value.to_str().ok().map(str::to_owned)
    };
    let authorization = header("authorization").ok_or(SignatureError::Missing)?;
    let parts = authorization
        .strip_prefix(ALGORITHM)
        .ok_or(SignatureError::Missing)?;
    let part = |name: &'static str| {
        let mut parts = parts.split(',').map(str::trim);
        let found = parts.find_map(|part| part.strip_prefix(name)?.strip_prefix('='));
        found
            .map(str::to_owned)
            .ok_or(SignatureError::Incomplete(name))
    };
    Ok(RawSignature {
        credential: part("Credential")?,
        signed_headers: part("SignedHeaders")?,
        signature: part("Signature")?,
        time: header("x-amz-date").ok_or(SignatureError::Incomplete("X-Amz-Date"))?,
        session_token: header("x-amz-security-token"),
        expires: None,
    })
}

fn in_query(query: &str) -> Result<RawSignature, SignatureError> {
    let part = |name: &'static str| {
        let value = parameter(query, name).and_then(|value| decoded(value, false));
        value.ok_or(SignatureError::Incomplete(name))
    };
    let expires = part("X-Amz-Expires")?.parse().map(Duration::from_secs);
    let expires = expires
        .ok()
        .filter(|expires| *expires <= MAX_PRESIGNED_LIFETIME);
    Ok(RawSignature {
        credential: part("X-Amz-Credential")?,
        signed_headers: part("X-Amz-SignedHeaders")?,
        signature: part("X-Amz-Signature")?,
        time: part("X-Amz-Date")?,
        session_token: part("X-Amz-Security-Token").ok(),
        expires: Some(expires.ok_or(SignatureError::Incomplete("X-Amz-Expires"))?),
    })
}

fn canonical_request(
    request: &Parts,
    service: &str,
    signed_headers: &str,
    body: &[u8],
) -> Result<String, SignatureError> {
    let names: Vec<&str> = signed_headers.split(';').collect();
    // Reject duplicates, which could expand a small request into a huge canonical one.
    if !names.is_sorted_by(|name, next| name < next) {
        return Err(SignatureError::Incomplete("the order of SignedHeaders"));
    }
    // This header selects the operation, so it must be signed.
    let target = "x-amz-target";
    if request.headers.contains_key(target) && !names.contains(&target) {
        return Err(SignatureError::Incomplete("x-amz-target in SignedHeaders"));
    }
    let mut headers = String::new();
    for name in &names {
        let values = request.headers.get_all(*name).iter();
        let values: Option<Vec<String>> = values
            .map(|value| Some(folded(value.to_str().ok()?)))
            .collect();
        let mut values = values.unwrap_or_default();
        if values.is_empty() && *name == "host" {
            // HTTP/2 sends the host in `:authority`.
            values.extend(request.uri.authority().map(ToString::to_string));
        }
        if values.is_empty() {
            return Err(SignatureError::Incomplete("a header of SignedHeaders"));
        }
        headers += &format!("{name}:{}\n", values.join(","));
    }
    if !names.contains(&"host") {
        return Err(SignatureError::Incomplete("host in SignedHeaders"));
    }

    let mut path = canonical_path(request.uri.path());
    let mut hash = hex::encode(digest::digest(&digest::SHA256, body).as_ref());
    // S3's clients sign the path as it is, and may leave the body to TLS.
    if service == "s3" {
        request.uri.path().clone_into(&mut path);
        let declared = request.headers.get("x-amz-content-sha256");
        if let Some(marker) = UNSIGNED_BODIES
            .iter()
            .find(|marker| declared.is_some_and(|value| value == **marker))
        {
            hash = (*marker).to_owned();
        }
    }
    Ok(format!(
        "{}\n{path}\n{}\n{headers}\n{signed_headers}\n{hash}",
        request.method,
        canonical_query(request.uri.query().unwrap_or_default()),
    ))
}

/// Trims whitespace and collapses inner runs to one space.
fn folded(value: &str) -> String {
    value.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Normalizes empty, `.` and `..` segments, and percent-encodes the path a second time.
fn canonical_path(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    let mut canonical: String = parts
        .iter()
        .map(|part| format!("/{}", encoded(part.as_bytes())))
        .collect();
    if canonical.is_empty() || path.ends_with('/') {
        canonical.push('/');
    }
    canonical
}

fn canonical_query(query: &str) -> String {
    let parameters = query.split('&').filter(|parameter| !parameter.is_empty());
    let parameters =
        parameters.map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
    let again = |text: &str| decoded(text, false).map(|text| encoded(text.as_bytes()));
    let mut parameters: Vec<(String, String)> = parameters
        .filter(|(name, _)| *name != "X-Amz-Signature")
        .map(|(name, value)| {
            (
                again(name).unwrap_or_default(),
                again(value).unwrap_or_default(),
            )
        })
        .collect();
    parameters.sort();
    let parameters = parameters
        .iter()
        .map(|(name, value)| format!("{name}={value}"));
    parameters.collect::<Vec<_>>().join("&")
}

fn parameter<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    let mut parameters = query
        .split('&')
        .filter_map(|parameter| parameter.split_once('='));
    parameters.find_map(|(other, value)| (other == name).then_some(value))
}

/// Converts a timestamp such as `20260102T030405Z` to seconds since the epoch.
fn seconds(time: &str) -> Option<u64> {
    let time = jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ", time).ok()?;
    let time = jiff::tz::Offset::UTC.to_timestamp(time).ok()?;
    u64::try_from(time.as_second()).ok()
}

/// Returns the service for which a request is signed.
pub(crate) fn scope(request: &Parts) -> Option<String> {
    let header = request.headers.get(http::header::AUTHORIZATION);
    let text = header?.to_str().ok()?;
    let (before, _) = text.split_once("/aws4_request")?;
    before.rsplit('/').next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";

    fn read(request: Request<&[u8]>) -> Result<Signature, SignatureError> {
        let (parts, body) = request.into_parts();
        Signature::read(&parts, body)
    }

    /// The example of the AWS General Reference.
    fn example(host: &str) -> Request<&'static [u8]> {
        let authorization = "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/iam/aws4_request, \
             SignedHeaders=content-type;host;x-amz-date, \
             Signature=5d672d79c15b13162d9279b0855cfba6789a8edb4c82c400e06b5924a6f2b5d7";
        Request::get("/?Action=ListUsers&Version=2010-05-08")
            .header("host", host)
            .header(
                "content-type",
                "application/x-www-form-urlencoded;  charset=utf-8 ",
            )
            .header("x-amz-date", "20150830T123600Z")
            .header("authorization", authorization)
            .body(&b""[..])
            .unwrap()
    }

    #[test]
    fn the_example_of_the_reference_is_right() {
        let signature = read(example("iam.amazonaws.com")).unwrap();
        assert_eq!(
            (signature.access_key.as_str(), signature.service.as_str()),
            ("AKIDEXAMPLE", "iam")
        );
        assert!(signature.matches(SECRET));
        assert!(!signature.matches("another"));
        assert!(!read(example("another.host")).unwrap().matches(SECRET));
    }

    #[test]
    fn a_signature_holds_for_five_minutes_either_way() {
        let signature = read(example("iam.amazonaws.com")).unwrap();
        let at = |seconds: i64| {
            let now = 1_440_938_160_i64 + seconds;
            signature.out_of_time(UNIX_EPOCH + Duration::from_secs(now.try_into().unwrap()))
        };
        assert_eq!((at(-299), at(0), at(299)), (None, None, None));
        assert!(at(301).unwrap().starts_with("Signature expired"));
        assert!(at(-301).unwrap().starts_with("Signature not yet current"));
    }

    #[test]
    fn a_day_has_its_seconds() {
        assert_eq!(seconds("19700101T000000Z"), Some(0));
        assert_eq!(seconds("20240229T235959Z"), Some(1_709_251_199));
        for unfit in [
            "20240229 235959Z",
            "20241329T235959Z",
            "20240231T235959Z",
            "19691231T235959Z",
            "2024",
            "ä0240229T235959",
        ] {
            assert_eq!(seconds(unfit), None, "{unfit}");
        }
    }

    #[test]
    fn missing_parts_of_a_signature_are_named() {
        let unsigned = Request::get("/").body(&b""[..]).unwrap();
        assert_eq!(read(unsigned), Err(SignatureError::Missing));
        let mut half = example("a");
        let authorization = "AWS4-HMAC-SHA256 Credential=A/20150830/r/iam/aws4_request";
        half.headers_mut()
            .insert("authorization", authorization.parse().unwrap());
        assert_eq!(read(half), Err(SignatureError::Incomplete("SignedHeaders")));
        let signed = |headers: &str| {
            let mut request = example("a");
            let target = "AmazonEC2ContainerServiceV20141113.DeleteCluster";
            request
                .headers_mut()
                .insert("x-amz-target", target.parse().unwrap());
            let authorization = format!(
                "AWS4-HMAC-SHA256 Credential=A/20150830/r/ecs/aws4_request, SignedHeaders={headers}, Signature=00"
            );
            request
                .headers_mut()
                .insert("authorization", authorization.parse().unwrap());
            read(request).err()
        };
        let order = SignatureError::Incomplete("the order of SignedHeaders");
        assert_eq!(signed("host;host"), Some(order));
        let target = SignatureError::Incomplete("x-amz-target in SignedHeaders");
        assert_eq!(signed("host;x-amz-date"), Some(target));
        assert_eq!(signed("host;x-amz-date;x-amz-target"), None);
    }
}
