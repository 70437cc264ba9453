//! Stubs for AWS's other credential types, which Terraform lists before it deletes a user. Roadstead users have only
//! access keys and certificates.

use roadstead_core::{Exception, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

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

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct OfUser {
    user_name: Option<String>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

async fn check(api: &Api, request: &OfUser) -> Result<(), ApiError> {
    if let Some(name) = &request.user_name {
        found(&*api.read().await?, name)?;
    }
    Ok(())
}

/// Defines handlers that return an empty list.
macro_rules! nothing {
    ($($handler:ident: $name:ident, $list:literal;)+) => {
        $(
            #[derive(Debug, Serialize)]
            struct $name {
                #[serde(rename = $list)]
                list: [(); 0],
                #[serde(rename = "IsTruncated")]
                is_truncated: bool,
            }

            async fn $handler(api: &Api, request: OfUser) -> Result<$name, ApiError> {
                check(api, &request).await?;
                Ok($name {
                    list: [],
                    is_truncated: false,
                })
            }
        )+
    };
}

nothing! {
    list_devices: ListMFADevicesResponse, "MFADevices";
    list_public_keys: ListSSHPublicKeysResponse, "SSHPublicKeys";
    list_certificates: ListSigningCertificatesResponse, "Certificates";
    list_passwords: ListServiceSpecificCredentialsResponse, "ServiceSpecificCredentials";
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

async fn delete_login_profile(api: &Api, request: OfUser) -> Result<Nothing, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    found(&*api.read().await?, name)?;
    let text = format!("Login Profile for User {name} cannot be found.");
    Err(Rejection::new(Exception::NoSuchEntity, text).into())
}
