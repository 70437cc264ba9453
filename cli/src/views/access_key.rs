//! Text output for access keys.

use roadstead_base::output::grid::{fields, grid, text};
use roadstead_client::proto::iam::{AccessKey, AccessKeyMetadata};

/// Renders a new key with its secret, which is shown only once.
pub(crate) fn created(key: &AccessKey) -> String {
    fields([
        ("User", text(key.user_name.as_ref())),
        ("Access key", text(key.access_key_id.as_ref())),
        ("Secret", text(key.secret_access_key.as_ref())),
    ])
}

/// Returns one row for each access key.
pub(crate) fn keys(keys: &[AccessKeyMetadata]) -> String {
    let rows = keys.iter().map(|key| {
        [
            text(key.access_key_id.as_ref()),
            text(key.user_name.as_ref()),
            text(key.create_date.as_ref()),
        ]
    });
    grid(["ACCESS KEY", "USER", "CREATED"], rows)
}
