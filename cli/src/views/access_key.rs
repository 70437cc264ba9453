//! Text output for access keys.

use roadstead_base::output::grid::{Columns, fields, text};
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
    Columns::new(keys)
        .column("ACCESS KEY", |key| text(key.access_key_id.as_ref()))
        .column("USER", |key| text(key.user_name.as_ref()))
        .column("CREATED", |key| text(key.create_date.as_ref()))
        .render()
}
