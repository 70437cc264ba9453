//! The calls of S3 that stage a template. This is no general S3: nothing can be downloaded, and files expire.
//!
//! A file is accepted in the bucket of `cdk bootstrap`, and in any bucket if it is named as the AWS CLI names its templates. Every
//! other call is rejected, so that an application never mistakes this for its own bucket.

use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::state::document::stack::{StagedFile, StagingBucket};
use roadstead_core::state::document::{DocumentKind, DueTimes};
use roadstead_wire::{Fault, s3};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Nothing;
use super::cloudformation::{open, seal};
use crate::api::{Api, operations};
use crate::clock;
use crate::error::{ApiError, fault, limit_exceeded, not_found};
use crate::jobs::{Job, Step};
use crate::store::document::{self, find, is_stored, removal, replacement};

/// After this, clients do not see a file, and upload it again.
const VISIBLE_FOR: Duration = Duration::from_hours(24);
/// A change set may be executed days after its nested templates were uploaded.
const KEPT_FOR: Duration = Duration::from_hours(7 * 24);
const MAX_TOTAL_BYTES: usize = 128 << 20;
const MAX_LISTED: usize = 1000;

operations! {
    [aws(S3)] {
        CreateBucket: create_bucket, write(Global(Operator)).on(&[on::stack::staged]);
        DeleteBucket: delete_bucket, write(Global(Operator)).on(&[on::stack::staged]);
        GetBucketLocation: locate, read(Global(Viewer)).on(&[on::stack::staged]);
        GetEncryptionConfiguration: describe_encryption, read(Global(Viewer)).on(&[on::stack::staged]);
        ListBucket: list, read(Global(Viewer)).on(&[on::stack::staged]);
        GetObject: head, read(Global(Viewer)).on(&[on::stack::staged]);
        PutObject: put, write(Global(Operator)).on(&[on::stack::staged]);
    }
}

pub(crate) fn accepts(state: &ClusterState, bucket: &str, key: &str) -> bool {
    let is_from_aws_cli = is_named_by_hash(key, ".template");
    let is_name = (3..=63).contains(&bucket.len()) && !bucket.contains(':');
    is_name && key.len() <= 1024 && (is_from_aws_cli || is_stored::<StagingBucket>(state, bucket))
}

fn is_named_by_hash(key: &str, suffix: &str) -> bool {
    let hash = key
        .rsplit('/')
        .next()
        .and_then(|file| file.strip_suffix(suffix));
    hash.is_some_and(|hash| hash.len() >= 32 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Request {
    bucket: String,
    key: String,
    prefix: String,
    size: u32,
    text: Option<String>,
}

impl Request {
    fn name(&self) -> String {
        format!("{}:{}", self.bucket, self.key)
    }
}

/// Only a stack can call it.
async fn create_bucket(api: &Api, request: Request) -> Result<Nothing, ApiError> {
    if api.context.stack.is_none()
        || !(3..=63).contains(&request.bucket.len())
        || request.bucket.contains([':', '/'])
    {
        return Err(fault(
            "InvalidBucketName",
            "Only `cdk bootstrap` creates a bucket, with a name of 3 to 63 characters.",
        ));
    }
    let created = StagingBucket {
        created_at: clock::now(),
    };
    document::change(api, &request.bucket, |_, existing| {
        Ok(existing.or(Some(created.clone())))
    })
    .await?;
    Ok(Nothing {})
}

async fn delete_bucket(api: &Api, request: Request) -> Result<Nothing, ApiError> {
    api.command(removal::<StagingBucket>(
        &*api.read().await?,
        &request.bucket,
    ))
    .await?;
    Ok(Nothing {})
}

async fn locate(api: &Api, _request: Request) -> Result<Value, ApiError> {
    Ok(json!({"LocationConstraint": api.newest().identity.region}))
}

/// Templates are encrypted with the control plane's key.
async fn describe_encryption(_api: &Api, _request: Request) -> Result<Value, ApiError> {
    Ok(
        json!({"ServerSideEncryptionConfiguration": {"Rule": {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}}}),
    )
}

fn visible(state: &ClusterState, name: &str) -> Option<StagedFile> {
    find::<StagedFile>(state, name)
        .ok()?
        .filter(|file| clock::now().since(file.stored_at) < VISIBLE_FOR)
}

async fn list(api: &Api, request: Request) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let names = state.documents_under(
        DocumentKind::StagedFile,
        format!("{}:{}", request.bucket, request.prefix),
    );
    let files = names.filter_map(|(name, _)| {
        Some(json!({"Key": name.split_once(':')?.1, "Size": visible(&state, name)?.size}))
    });

    let mut files = Vec::from_iter(files.take(MAX_LISTED));

    // CDK looks for an archive before it uploads it. Archives are the code of functions, which never run here, and are often above the
    // size limit. A stack that needs one is rejected by name instead, unless the function is bound.
    if files.is_empty() && is_named_by_hash(&request.prefix, ".zip") {
        files.push(json!({"Key": request.prefix}));
    }
    Ok(
        json!({"ListBucketResult": {"Name": request.bucket, "KeyCount": files.len(), "IsTruncated": false, "Contents": files}}),
    )
}

async fn head(api: &Api, request: Request) -> Result<Nothing, ApiError> {
    match visible(&*api.read().await?, &request.name()) {
        Some(_) => Ok(Nothing {}),
        None => Err(Fault::new("NoSuchKey", "The specified key does not exist.")
            .with_kind(roadstead_wire::ErrorKind::NotFound)
            .with_status(http::StatusCode::NOT_FOUND)
            .into()),
    }
}

async fn put(api: &Api, request: Request) -> Result<Nothing, ApiError> {
    let state = api.read().await?;
    if !accepts(&state, &request.bucket, &request.key) {
        return Err(not_found(
            "NoSuchBucket",
            "Only templates can be staged here.",
        ));
    }
    if state
        .documents_of(DocumentKind::StagedFile)
        .map(|(_, text)| text.len())
        .sum::<usize>()
        > MAX_TOTAL_BYTES
    {
        return Err(limit_exceeded(
            "QuotaExceeded",
            "The staged files use more than 128 MiB. Each expires after 7 days.",
        ));
    }

    let text = match &request.text {
        Some(text) => Some(seal(api, text).await?),
        None => None,
    };
    let file = StagedFile {
        stored_at: clock::now(),
        size: request.size as usize,
        text,
    };
    api.command(replacement(&state, &request.name(), &file)?)
        .await?;
    Ok(Nothing {})
}

/// Returns the staged file that a URL names. The URL itself is never fetched.
pub(super) async fn read_template(api: &Api, url: &str) -> Result<String, ApiError> {
    let missing = || {
        let message = format!(
            "TemplateURL {url:.300} is not a template that was staged here in the last 7 days. Upload it with `aws cloudformation package` \
             or `deploy --s3-bucket`, or pass TemplateBody."
        );
        fault("ValidationError", message)
    };
    let (bucket, key) = s3::locate(url).ok_or_else(missing)?;
    api.require("s3:GetObject", &json!({"Bucket": bucket, "Key": key}))?;

    let file = find::<StagedFile>(&*api.read().await?, &format!("{bucket}:{key}"))?;
    open(api, &file.and_then(|file| file.text).ok_or_else(missing)?).await
}

pub(crate) fn expiry(api: &Api) -> Job<'_> {
    let mut files = DueTimes::default();
    Job::new(
        "staged file expiry",
        Duration::from_hours(1),
        move |state| {
            let expired = files.due(state, clock::now(), |file: StagedFile| {
                Some(file.stored_at.after(KEPT_FOR))
            });
            let step = |name: String| {
                let command = removal::<StagedFile>(state, &name);
                Step::new(
                    name,
                    Box::pin(async move { Ok(api.command(command).await?) }),
                )
            };
            expired.into_iter().map(step).collect()
        },
    )
}
