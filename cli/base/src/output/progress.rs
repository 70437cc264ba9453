//! Terminal progress indicator for long transfers.

use indicatif::{ProgressBar, ProgressStyle};

/// Returns a counter such as `1.50 MiB sent`. It appears only if standard error is a terminal, and is erased on drop.
pub fn byte_counter(verb: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{bytes} {msg}").expect("the template is valid");
    ProgressBar::new_spinner()
        .with_style(style)
        .with_message(verb)
}
