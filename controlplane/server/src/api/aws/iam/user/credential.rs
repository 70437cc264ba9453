//! Stubs for AWS's other credential types, which Terraform lists before it deletes a user. Roadstead users have only
//! access keys and certificates.

use roadstead_core::{Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::policy::UserListRequest;
use super::{Nothing, found};
use crate::api::aws::iam::access_key;
use crate::api::{Api, operations};
use crate::convert::given;
use crate::error::ApiError;

operations! {
    [aws(Iam)] {
        ListMFADevices: list_devices, read(Global(Admin)).on(&[on::iam::user]);
        ListVirtualMFADevices: list_virtual_devices, read(Global(Admin));
        ListSSHPublicKeys: list_public_keys, read(Global(Admin)).on(&[on::iam::user]);
        ListSigningCertificates: list_certificates, read(Global(Admin)).on(&[on::iam::user]);
        ListServiceSpecificCredentials: list_passwords, read(Global(Admin)).on(&[on::iam::user]);
        DeleteLoginProfile: delete_login_profile, write(Global(Admin)).on(&[on::iam::user]);
        UpdateAccessKey: access_key::update, write(Global(Admin)).on(&[on::iam::user, on::iam::caller]);
    }
}

/// Returns an empty `list`, if the named user exists.
async fn empty_list(api: &Api, request: UserListRequest, list: &str) -> Result<Value, ApiError> {
    if let Some(name) = &request.user_name {
        found(&*api.read().await?, name)?;
    }
    Ok(json!({list: [], "IsTruncated": false}))
}

async fn list_devices(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    empty_list(api, request, "MFADevices").await
}

async fn list_public_keys(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    empty_list(api, request, "SSHPublicKeys").await
}

async fn list_certificates(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    empty_list(api, request, "Certificates").await
}

async fn list_passwords(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    empty_list(api, request, "ServiceSpecificCredentials").await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListVirtualMFADevicesRequest {
    _assignment_status: Option<String>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

async fn list_virtual_devices(
    _api: &Api,
    _request: ListVirtualMFADevicesRequest,
) -> Result<Value, ApiError> {
    Ok(json!({"VirtualMFADevices": [], "IsTruncated": false}))
}

async fn delete_login_profile(api: &Api, request: UserListRequest) -> Result<Nothing, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    found(&*api.read().await?, name)?;
    let text = format!("Login Profile for User {name} cannot be found.");
    Err(Rejection::new(Exception::NoSuchEntity, text).into())
}
