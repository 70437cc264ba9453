//! The few calls of S3 with which CDK and the AWS CLI stage a template. Operations are named after their IAM actions.

use http::Method;
use http::request::Parts;
use serde_json::{Value as Json, json};

use crate::encoding::decoded;
use crate::json::Value;
use crate::{Fault, form, text, xml};

pub(crate) const SCOPE: &str = "s3";

/// A request in the path style, `/BUCKET/KEY`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    operation: &'static str,
    pub bucket: String,
    /// Empty for an operation on the bucket.
    pub key: String,
    prefix: Option<Value>,
}

/// Returns `None` for every other call of S3.
#[must_use]
pub fn target(request: &Parts) -> Option<Target> {
    let path = decoded(request.uri.path().strip_prefix('/')?, false)?;
    let (bucket, key) = path.split_once('/').unwrap_or((&path, ""));

    let mut query = form::parse(request.uri.query().unwrap_or_default()).ok()?;
    query.retain(|(name, _)| name != "x-id");
    let has = |wanted: &str| query.iter().any(|(name, _)| name == wanted);
    let is_plain = query.is_empty() && !request.headers.contains_key("x-amz-copy-source");

    let operation = match (&request.method, key.is_empty()) {
        (&Method::PUT, false) if is_plain => "PutObject",
        (&Method::HEAD, false) if is_plain => "GetObject",
        (&Method::GET, true) if has("location") => "GetBucketLocation",
        (&Method::GET, true) if has("encryption") => "GetEncryptionConfiguration",
        (&Method::GET, true) if has("list-type") => "ListBucket",
        _ => return None,
    };
    Some(Target {
        operation,
        bucket: bucket.to_owned(),
        key: key.to_owned(),
        prefix: Value::Members(query).member("prefix").cloned(),
    })
}

/// Returns the bucket and the key in a `TemplateURL`. The URL's host only tells the two styles apart.
#[must_use]
pub fn locate(url: &str) -> Option<(String, String)> {
    let (scheme, rest) = url.split_once("://")?;
    let (host, path) = rest.split('?').next()?.split_once('/')?;
    let path = decoded(path, false)?;

    let in_host = host
        .rsplit_once(".s3.")
        .or_else(|| host.rsplit_once(".s3-"));
    let (bucket, key) = match in_host {
        _ if scheme == "s3" => (host, path.as_str()),
        Some((bucket, _)) => (bucket, path.as_str()),
        None => path.split_once('/')?,
    };
    Some((bucket.to_owned(), key.to_owned()))
}

pub(crate) fn read(request: &Parts, body: &[u8]) -> Result<(&'static str, Value), &'static str> {
    let target = target(request).ok_or("it does not stage a template")?;
    let mut fields = vec![
        ("Bucket", Value::Text(target.bucket)),
        ("Key", Value::Text(target.key)),
    ];
    fields.extend(target.prefix.map(|prefix| ("Prefix", prefix)));

    if target.operation == "PutObject" {
        let content = if request.headers.contains_key("x-amz-decoded-content-length") {
            join_chunks(body).ok_or("its chunks are malformed")?
        } else {
            body.to_vec()
        };
        fields.push(("Size", Value::Number(content.len().to_string())));
        fields.extend(
            text::decode(&content)
                .ok()
                .map(|text| ("Text", Value::Text(text))),
        );
    }

    let fields = fields
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value));
    Ok((target.operation, Value::Members(fields.collect())))
}

/// Undoes the `aws-chunked` encoding.
fn join_chunks(mut body: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::with_capacity(body.len());
    loop {
        let end = body.windows(2).position(|pair| pair == b"\r\n")?;
        let header = std::str::from_utf8(&body[..end]).ok()?;
        let size = usize::from_str_radix(header.split(';').next()?, 16).ok()?;
        if size == 0 {
            return Some(content);
        }

        let (chunk, rest) = body[end + 2..].split_at_checked(size)?;
        content.extend_from_slice(chunk);
        body = rest.strip_prefix(b"\r\n")?;
    }
}

/// A response is an object with the name and the content of the root element, or is empty. A list repeats its element.
pub(crate) fn write(outcome: Result<Json, &Fault>) -> String {
    let response = outcome
        .unwrap_or_else(|fault| json!({"Error": {"Code": fault.code, "Message": fault.message}}));

    let mut text = String::new();
    for (name, content) in response.as_object().into_iter().flatten() {
        xml::element(name, content, xml::Lists::Repeated, &mut text);
    }
    text
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    fn operation(method: &str, uri: &str) -> Option<&'static str> {
        let request = Request::builder().method(method).uri(uri).body(());
        target(&request.unwrap().into_parts().0).map(|target| target.operation)
    }

    #[test]
    fn only_the_calls_that_stage_a_template_are_recognised() {
        assert_eq!(
            operation("PUT", "/b/a.json?x-id=PutObject"),
            Some("PutObject")
        );
        assert_eq!(
            operation("GET", "/b/?list-type=2&prefix=a"),
            Some("ListBucket")
        );
        for (method, uri) in [
            ("GET", "/b/a.json"),
            ("PUT", "/b"),
            ("PUT", "/b/a.json?tagging"),
            ("POST", "/b/a.json?uploads"),
            ("DELETE", "/b/a.json"),
        ] {
            assert_eq!(operation(method, uri), None, "{method} {uri}");
        }
    }

    #[test]
    fn every_style_of_url_names_the_same_file() {
        for url in [
            "https://s3.eu-west-1.amazonaws.com/my.bucket/a/b%20c.json",
            "https://my.bucket.s3.amazonaws.com/a/b%20c.json?versionId=1",
            "https://10.0.0.1:7480/my.bucket/a/b%20c.json",
            "s3://my.bucket/a/b c.json",
        ] {
            let expected = ("my.bucket".to_owned(), "a/b c.json".to_owned());
            assert_eq!(locate(url), Some(expected), "{url}");
        }
    }

    #[test]
    fn uploads_are_decoded() {
        let body = b"2\r\nab\r\n1\r\nc\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n";
        assert_eq!(join_chunks(body).unwrap(), b"abc");
        assert_eq!(join_chunks(b"ffffffffffffffff\r\nab"), None);
    }
}
