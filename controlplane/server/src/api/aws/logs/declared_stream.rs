//! Log streams that clients create. A stream stays empty unless a container writes to the same name.

use roadstead_core::Rejection;
use roadstead_core::document::monitoring::LogStream;
use serde::Deserialize;

use super::{Nothing, event};
use crate::api::Api;
use crate::clock;
use crate::error::{Refusal, fault};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct LogStreamRequest {
    log_group_name: Option<String>,
    log_stream_name: String,
}

pub(super) async fn create(api: &Api, request: LogStreamRequest) -> Result<Nothing, Refusal> {
    let name = &request.log_stream_name;
    if !(1..=512).contains(&name.len()) || name.contains([':', '*']) {
        return Err(Rejection::invalid(
            "logStreamName must have 1 to 512 characters, without : or *.",
        )
        .into());
    }
    let group = event::group(&*api.read().await?, request.log_group_name, None)?;
    document::change(
        api,
        &LogStream::key(&group, name),
        |_, stored| match stored {
            Some(_) => Err(fault(
                "ResourceAlreadyExistsException",
                "The specified log stream already exists",
            )),
            None => Ok(Some(LogStream {
                created_at: clock::now(),
            })),
        },
    )
    .await?;
    Ok(Nothing {})
}

pub(super) async fn delete(api: &Api, request: LogStreamRequest) -> Result<Nothing, Refusal> {
    let (state, name) = (api.read().await?, &request.log_stream_name);
    let group = event::group(&state, request.log_group_name, None)?;
    if !event::streams(api, &state, &group, |stream| stream == name)
        .await?
        .is_empty()
    {
        return Err(Rejection::invalid("A container's log stream cannot be deleted by itself. Delete its log group, or set a retention period.").into());
    }
    document::change::<LogStream>(
        api,
        &LogStream::key(&group, name),
        |_, stored| match stored {
            Some(_) => Ok(None),
            None => Err(fault(
                "ResourceNotFoundException",
                "The specified log stream does not exist.",
            )),
        },
    )
    .await?;
    Ok(Nothing {})
}
