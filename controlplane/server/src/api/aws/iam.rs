//! Maps AWS IAM operations to their handlers.

pub(in crate::api) mod access_key;
mod boundary;
pub(in crate::api) mod identity_provider;
pub(in crate::api) mod instance_profile;
pub(in crate::api) mod managed_policy;
pub(super) mod policy_document;
pub(in crate::api) mod role;
mod tag;
pub(in crate::api) mod user;

use crate::api::operations;

operations! {
    [aws(Iam), grpc(iam::iam_rpc)] {
        CreateAccessKey: access_key::create, write(Global(Admin)).on(&[on::iam::user, on::iam::caller]);
        ListAccessKeys: access_key::list, read(Global(Admin)).on(&[on::iam::user, on::iam::caller]);
        DeleteAccessKey: access_key::delete, write(Global(Admin)).on(&[on::iam::user, on::iam::caller]);
    }
    [aws(Iam)] {
        ListRoleTags: tag::role, read(Global(Admin)).on(&[on::iam::role]);
        ListUserTags: tag::user, read(Global(Admin)).on(&[on::iam::user]);
        ListPolicyTags: tag::policy, read(Global(Admin)).on(&[on::iam::policy]);
        ListOpenIDConnectProviderTags: tag::provider, read(Global(Admin)).on(&[on::iam::provider]);
        ListInstanceProfileTags: tag::instance_profile, read(Global(Admin)).on(&[on::iam::instance_profile]);
    }
}
