//! Escapes the characters with which text from other users could control a terminal or reorder a line.
//!
//! Tables, [`super::write_line`] and standard error all pass through here, whether or not they go to a terminal. The macros below
//! replace the standard `eprint!` and `eprintln!` in all crates of `ctl`.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, IsTerminal as _, Write as _};

const RESET: &str = "\u{1b}[0m";

#[macro_export]
macro_rules! eprint {
    ($($argument:tt)+) => {
        $crate::output::terminal::write_message(format_args!($($argument)+), "")
    };
}

#[macro_export]
macro_rules! eprintln {
    () => {
        $crate::output::terminal::write_message(format_args!(""), "\n")
    };
    ($($argument:tt)+) => {
        $crate::output::terminal::write_message(format_args!($($argument)+), "\n")
    };
}

/// Writes to standard error, for `eprint!` and `eprintln!`.
#[expect(clippy::print_stderr, reason = "the text is escaped")]
pub fn write_message(message: fmt::Arguments<'_>, end: &str) {
    std::eprint!("{}{end}", paragraphs(&message.to_string()));
}

/// Replaces the current line of standard error, which must be a terminal. An empty text erases the line.
pub fn write_status(text: &str) {
    // A command must not fail because its progress cannot be shown.
    let _ = write!(io::stderr(), "\r{}\u{1b}[K", plain(text));
}

/// Escapes a text that must stay on one line, such as a table cell or an item of a list.
pub fn plain(text: &str) -> String {
    escape(text, &[])
}

/// Escapes a text, but keeps its newlines and tabs.
pub fn paragraphs(text: &str) -> String {
    escape(text, &['\n', '\t'])
}

/// Returns a line of a container's log. It is exact, unless standard output is a terminal.
pub fn line(text: &str) -> Cow<'_, str> {
    if io::stdout().is_terminal() {
        Cow::Owned(with_colours(text))
    } else {
        Cow::Borrowed(text)
    }
}

/// Matches the C0 and C1 controls, Unicode's line and paragraph separators, and its bidirectional controls.
fn is_unsafe(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

fn escape(text: &str, kept: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_unsafe(character) && !kept.contains(&character) {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Escapes everything except colours and tabs.
fn with_colours(text: &str) -> String {
    let (mut shown, mut written) = (String::with_capacity(text.len()), 0);
    for (start, _) in text.match_indices('\u{1b}') {
        if let Some(length) = colour(&text[start..]) {
            shown.push_str(&escape(&text[written..start], &['\t']));
            written = start + length;
            shown.push_str(&text[start..written]);
        }
    }
    shown.push_str(&escape(&text[written..], &['\t']));
    if written > 0 {
        shown.push_str(RESET);
    }
    shown
}

/// Returns the length of the colour (SGR) escape sequence at the start of `text`, if any.
fn colour(text: &str) -> Option<usize> {
    let parameters = text.strip_prefix("\u{1b}[")?;
    let parameter = |character: char| character.is_ascii_digit() || matches!(character, ';' | ':');
    let rest = parameters.trim_start_matches(parameter);
    rest.starts_with('m').then(|| text.len() - rest.len() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_line_keeps_only_its_colours_and_tabs() {
        for (text, shown) in [
            ("a\tb é", "a\tb é"),
            ("\u{1b}[1;31mred", "\u{1b}[1;31mred\u{1b}[0m"),
            ("\u{7}\u{1b}[1ma\r", "\\u{7}\u{1b}[1ma\\r\u{1b}[0m"),
            ("a\u{1b}]0;title\u{7}b", "a\\u{1b}]0;title\\u{7}b"),
            ("1%\r2%\u{1b}[2J", "1%\\r2%\\u{1b}[2J"),
            ("\u{9b}2J", "\\u{9b}2J"),
        ] {
            assert_eq!(with_colours(text), shown);
        }
    }

    #[test]
    fn controls_and_bidirectional_overrides_are_escaped_once() {
        let text = "\u{1b}[31m\u{9b}\u{7f}\u{202e}\u{2066}\u{2028}\ré שלום\t\n";
        let escaped = r"\u{1b}[31m\u{9b}\u{7f}\u{202e}\u{2066}\u{2028}\ré שלום";
        assert_eq!(plain(text), format!(r"{escaped}\t\n"));
        assert_eq!(paragraphs(text), format!("{escaped}\t\n"));
        assert_eq!(paragraphs(&plain(text)), plain(text));
    }
}
