//! Text output for join tokens.

use roadstead_base::output::grid::{Columns, text, time};
use roadstead_client::proto::console::JoinToken;

/// Returns one row for each token.
pub(crate) fn tokens(tokens: &[JoinToken]) -> String {
    Columns::new(tokens)
        .column("TOKEN", |token| text(token.id.as_ref()))
        .column("ROLE", |token| text(token.role.as_ref()))
        .column("EXPIRES", |token| time(token.expires_at))
        .column("CLUSTER", |token| text(token.cluster.as_ref()))
        .render()
}
