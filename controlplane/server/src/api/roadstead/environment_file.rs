//! Operations on environment files.

use roadstead_core::state::environment_file::object;
use roadstead_core::{Command, Rejection, Timestamp};
use roadstead_proto::console::{
    DeleteEnvironmentFileRequest, DeleteEnvironmentFileResponse, EnvironmentFile,
    ListEnvironmentFilesRequest, ListEnvironmentFilesResponse, PutEnvironmentFileRequest,
    PutEnvironmentFileResponse,
};

use crate::api::aws::secretsmanager::secret::check_value;
use crate::api::{Api, operations};
use crate::convert::seconds;
use crate::error::ApiError;
use crate::{clock, sealing};

operations! {
    [grpc(console::environment_files_rpc)] {
        PutEnvironmentFile: put, write(Global(Operator));
        ListEnvironmentFiles: list, read(Global(Viewer));
        DeleteEnvironmentFile: delete, write(Global(Operator));
    }
}

async fn put(
    api: &Api,
    request: PutEnvironmentFileRequest,
) -> Result<PutEnvironmentFileResponse, ApiError> {
    let object = named(request.arn.as_deref())?;
    let content = request.content.unwrap_or_default();
    check_value(content.as_bytes())?;
    let sealed_as = sealing::environment_file(&object);
    let at = clock::now();
    let command = Command::PutEnvironmentFile {
        object: object.clone(),
        content: api
            .services
            .sealing
            .seal(&sealed_as, content.as_bytes())
            .await?,
        at,
    };
    api.write(command).await?;
    Ok(PutEnvironmentFileResponse {
        environment_file: Some(file(&object, at)),
    })
}

async fn list(
    api: &Api,
    _request: ListEnvironmentFilesRequest,
) -> Result<ListEnvironmentFilesResponse, ApiError> {
    let state = api.read().await?;
    let files = state.environment_files.iter();
    let files = files.map(|(object, stored)| file(object, stored.changed_at));
    Ok(ListEnvironmentFilesResponse {
        environment_files: files.collect(),
    })
}

async fn delete(
    api: &Api,
    request: DeleteEnvironmentFileRequest,
) -> Result<DeleteEnvironmentFileResponse, ApiError> {
    let object = named(request.arn.as_deref())?;
    api.write(Command::DeleteEnvironmentFile { object }).await?;
    Ok(DeleteEnvironmentFileResponse {})
}

fn file(object: &str, changed_at: Timestamp) -> EnvironmentFile {
    EnvironmentFile {
        arn: Some(format!("arn:aws:s3:::{object}")),
        last_changed_date: Some(seconds(changed_at)),
    }
}

fn named(arn: Option<&str>) -> Result<String, Rejection> {
    let arn = arn.unwrap_or_default();
    let found = object(arn).map(str::to_owned);
    found.ok_or_else(|| {
        Rejection::invalid(format!(
            "arn must be like arn:aws:s3:::BUCKET/FILE.env, not '{arn}'."
        ))
    })
}
