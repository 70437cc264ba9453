//! Rewrites YAML that Compose or CloudFormation accepts and YAML 1.2 forbids. Line numbers do not change.
//!
//! Compose ignores indentation inside brackets and quotes. It also accepts a comment without a space before it, `\'` in
//! double quotes, and a bare `-` in brackets.

/// Bounds the growth of the text.
const MAX_PADDING: usize = 64;

pub(super) fn repair(text: &str) -> String {
    let mut scanner = Scanner {
        rest: text,
        output: String::with_capacity(text.len()),
        parent_column: 0,
    };
    while !scanner.rest.is_empty() {
        scanner.line();
    }
    scanner.output
}

struct Scanner<'a> {
    rest: &'a str,
    output: String,
    /// The column of the latest key or list dash.
    parent_column: usize,
}

impl Scanner<'_> {
    fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn copy(&mut self) {
        if let Some(next) = self.peek() {
            self.output.push(next);
            self.rest = &self.rest[next.len_utf8()..];
        }
    }

    fn copy_until(&mut self, stops: &str) {
        while self.peek().is_some_and(|next| !stops.contains(next)) {
            self.copy();
        }
    }

    fn copy_line(&mut self) {
        self.copy_until("\n");
        self.copy();
    }

    /// Copies a character inside brackets or quotes, and indents the line after a line break.
    fn copy_indented(&mut self) {
        let is_break = self.peek() == Some('\n');
        self.copy();
        if is_break {
            self.rest = self.rest.trim_start_matches([' ', '\t']);
            let padding = (self.parent_column + 2).min(MAX_PADDING);
            self.output.extend(std::iter::repeat_n(' ', padding));
        }
    }

    fn at_indicator(&self, indicator: char) -> bool {
        let after = self.rest.strip_prefix(indicator);
        after.is_some_and(|after| after.chars().next().is_none_or(char::is_whitespace))
    }

    fn at_comment(&self) -> bool {
        self.peek() == Some('#') && self.output.ends_with([' ', '\t'])
    }

    fn comment(&mut self) {
        if self.output.ends_with(|last: char| !last.is_whitespace()) {
            self.output.push(' ');
        }
        self.copy_until("\n");
    }

    /// Copies a line outside brackets, with the continuation lines of its value.
    fn line(&mut self) {
        let start = self.rest.len();
        let mut node_column = None;
        while let Some(next) = self.peek().filter(|next| *next != '\n') {
            let column = start - self.rest.len();
            match next {
                ' ' | '\t' | '\r' => self.copy(),
                '#' => self.comment(),
                '-' if column == 0 && self.rest.starts_with("---") => self.copy_until(" \n"),
                '-' | '?' | ':' if self.at_indicator(next) => {
                    self.parent_column = node_column.take().unwrap_or(column);
                    self.copy();
                }
                _ => {
                    node_column = node_column.or(Some(column));
                    match next {
                        '&' | '!' | '*' => self.copy_until(" \t\n"),
                        '"' | '\'' => self.quoted(next),
                        '[' | '{' => self.brackets(),
                        _ => {
                            self.plain("\n");
                            if !self.at_indicator(':') {
                                self.continuation_lines();
                                return;
                            }
                        }
                    }
                }
            }
        }
        self.copy();
    }

    fn plain(&mut self, stops: &str) {
        self.copy();
        while self.peek().is_some_and(|next| !stops.contains(next))
            && !self.at_indicator(':')
            && !self.at_comment()
        {
            self.copy_indented();
        }
    }

    /// Copies the rest of a plain or block scalar, in which brackets and quotes have no meaning.
    fn continuation_lines(&mut self) {
        self.copy_line();
        while !self.rest.is_empty() {
            let content = self.rest.trim_start_matches(' ');
            let indent = self.rest.len() - content.len();
            if indent <= self.parent_column && !content.starts_with(['\r', '\n']) {
                break;
            }
            self.copy_line();
        }
    }

    fn quoted(&mut self, quote: char) {
        self.copy();
        while let Some(next) = self.peek().filter(|next| *next != quote) {
            if quote == '"' && self.rest.starts_with("\\'") {
                self.rest = &self.rest[1..];
            } else if quote == '"' && next == '\\' {
                self.copy();
            }
            self.copy_indented();
        }
        self.copy();
    }

    fn brackets(&mut self) {
        self.copy();
        let mut depth = 1_usize;
        while depth > 0
            && let Some(next) = self.peek()
        {
            match next {
                '[' | '{' => {
                    depth += 1;
                    self.copy();
                }
                ']' | '}' => {
                    depth -= 1;
                    self.copy();
                }
                '"' | '\'' => self.quoted(next),
                '#' => self.comment(),
                '&' | '!' => self.copy_until(" \t\n,]}"),
                '-' if self.rest[1..].starts_with([',', ']', '}']) => {
                    self.output.push_str("'-'");
                    self.rest = &self.rest[1..];
                }
                ' ' | '\t' | '\r' | '\n' | ',' | ':' => self.copy_indented(),
                _ => self.plain(",[]{}"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::yaml::{compose, parse};

    #[test]
    fn relaxed_yaml_has_the_value_of_its_strict_form() {
        let script = "script: |\n  [ it's\n      \"a\"#b\n";
        for (relaxed, strict) in [
            ("[\n  \"a\", # it's\nb\n]", "[a, b]"),
            ("{a: b,\n\tc: d}", "{a: b, c: d}"),
            ("\"a\nb\\'\"#c", "a b'"),
            ("[a, -, -]", "[a, '-', '-']"),
        ] {
            let file = |value: &str| format!("{script}web:\n  test: {value}\n");
            assert_eq!(
                compose::parse(&file(relaxed)).unwrap(),
                [parse(&file(strict)).unwrap()]
            );
        }
    }
}
