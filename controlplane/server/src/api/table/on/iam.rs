//! The resources of IAM requests.

use roadstead_core::id::RoleName;
use roadstead_core::state::document::compute::InstanceProfile;
use roadstead_core::state::document::{self, user};

use super::Subject;

pub(crate) fn role(subject: &Subject<'_>) -> Vec<String> {
    let state = subject.state;
    subject.each(&["RoleName"], |name| {
        Some(match state.role(&RoleName::new(name)) {
            Ok(role) => state.arns().role(&role.path, &role.name),
            Err(_) => format!("arn:aws:iam::{}:role/{name}", state.identity.account),
        })
    })
}

pub(crate) fn user(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["UserName"], |name| Some(user::arn(subject.state, name)))
}

pub(crate) fn policy(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["PolicyArn"], |_| None)
}

pub(crate) fn provider(subject: &Subject<'_>) -> Vec<String> {
    let account = &subject.state.identity.account;
    let to_arn = |url: &str| {
        let url = url.trim_start_matches("https://").trim_end_matches('/');
        Some(format!("arn:aws:iam::{account}:oidc-provider/{url}"))
    };
    let mut arns = subject.each(&["OpenIDConnectProviderArn"], |arn| {
        to_arn(
            arn.split_once(":oidc-provider/")
                .map_or(arn, |(_, url)| url),
        )
    });
    arns.extend(subject.each(&["Url"], to_arn));
    arns
}

/// For operations that act on the caller when the request names no user.
pub(crate) fn caller(subject: &Subject<'_>) -> Vec<String> {
    vec![subject.caller.arn(subject.state)]
}

pub(crate) fn instance_profile(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["InstanceProfileName"], |name| {
        let stored = document::find::<InstanceProfile>(subject.state, name)
            .ok()
            .flatten();
        let path = stored
            .as_ref()
            .map(|profile| profile.path.as_str())
            .or_else(|| subject.members.text(&["Path"]));
        Some(format!(
            "arn:aws:iam::{}:instance-profile{}{name}",
            subject.state.identity.account,
            path.unwrap_or("/")
        ))
    })
}

/// Returns the permissions boundary that a request sets, or else that of the role or user that it names.
pub(in crate::api::table) fn boundary(subject: &Subject<'_>) -> Option<String> {
    let Subject { state, members, .. } = subject;
    if let Some(requested) = members.text(&["PermissionsBoundary"]) {
        return Some(requested.to_owned());
    }
    match members.text(&["RoleName"]) {
        Some(name) => state
            .role(&RoleName::new(name))
            .ok()?
            .permissions_boundary
            .clone(),
        None => {
            document::find::<user::User>(state, members.text(&["UserName"])?)
                .ok()??
                .permissions_boundary
        }
    }
}
