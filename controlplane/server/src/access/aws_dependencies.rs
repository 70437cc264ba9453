//! Recognises resources that stay in AWS, and explains how a task gets access to them.

use roadstead_core::ClusterState;
use roadstead_core::state::secret::ValueSourceError;

pub(crate) const GUIDE: &str = "docs/guides/migration.md";

/// Returns the account of an ARN if the resource is in AWS. Only the secrets that AWS manages have `!` in their names.
pub(crate) fn account<'a>(state: &ClusterState, arn: &'a str) -> Option<&'a str> {
    let account = arn.strip_prefix("arn:")?.split(':').nth(3)?;
    let is_id = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    (is_id && (account != state.identity.account || arn.contains('!'))).then_some(account)
}

/// Returns the command that adds an account to `aws-accounts`.
pub(crate) fn allow_account(state: &ClusterState, account: &str) -> String {
    let mut accounts = state.settings.aws.accounts.clone();
    accounts.insert(account.to_owned());
    format!(
        "`ctl setting set aws-accounts {}`",
        Vec::from_iter(accounts).join(",")
    )
}

/// Returns the cause and the next step if a secret or parameter is missing because it is in AWS.
pub(crate) fn missing_secret(state: &ClusterState, value_from: &str) -> Option<(String, String)> {
    let account = account(state, value_from)?;
    let cause = match state.value_source(value_from) {
        Err(ValueSourceError::Secret(name)) if name.contains('!') => {
            format!("AWS manages and rotates secret {name}, so it cannot be copied")
        }
        Err(error @ (ValueSourceError::Secret(_) | ValueSourceError::Parameter(_))) => {
            error.to_string()
        }
        _ => return None,
    };
    let step = format!(
        "To read the task's secrets from AWS, use an execution role in AWS, and run {} and \
         `ctl setting set aws-secrets true`. See {GUIDE}.",
        allow_account(state, account)
    );
    Some((cause, step))
}
