//! Text output for join tokens.

use roadstead_base::output::grid::{grid, text, time};
use roadstead_client::proto::console::JoinToken;

/// Returns one row for each token.
pub(crate) fn tokens(tokens: &[JoinToken]) -> String {
    let rows = tokens.iter().map(|token| {
        [
            text(token.id.as_ref()),
            text(token.role.as_ref()),
            time(token.expires_at),
            text(token.cluster.as_ref()),
        ]
    });
    grid(["TOKEN", "ROLE", "EXPIRES", "CLUSTER"], rows)
}
