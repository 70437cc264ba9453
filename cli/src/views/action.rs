//! Text output for the action log. Messages contain text from users and containers, so control characters are escaped.

use roadstead_base::output::grid::time;
use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{ExplainResponse, LoggedAction};
use roadstead_core::wording;

pub(crate) fn line(action: &LoggedAction) -> String {
    let given = action
        .by
        .as_ref()
        .map(|by| format!(" [{} by {}]", action.command(), wording::caller(by)));
    plain(&format!(
        "{}  {}{}",
        time(action.created_at),
        action.message(),
        given.unwrap_or_default()
    ))
}

pub(crate) fn explanation(response: &ExplainResponse) -> String {
    let mut lines = vec![plain(response.summary()), String::new()];
    lines.extend(response.actions.iter().map(line));
    if response.actions.is_empty() {
        lines.push("The action log does not reach back to its last change.".to_owned());
    }
    lines.join("\n")
}
