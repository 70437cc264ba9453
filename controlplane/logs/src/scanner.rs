//! Reads the tokens of filter patterns and queries.

const MAX_DEPTH: usize = 20;

/// A syntax error in a pattern or query. The message has no trailing full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SyntaxError(pub(crate) String);

pub(crate) type Parsed<T> = Result<T, SyntaxError>;

pub(crate) fn invalid<T>(reason: impl Into<String>) -> Parsed<T> {
    Err(SyntaxError(reason.into()))
}

#[derive(Debug)]
pub(crate) struct Scanner<'a> {
    pub(crate) rest: &'a str,
    /// Whether `#` starts a comment.
    pub(crate) has_comments: bool,
    depth: usize,
}

impl<'a> Scanner<'a> {
    pub(crate) fn new(text: &'a str, max_length: usize) -> Parsed<Self> {
        if text.chars().count() > max_length {
            return invalid(format!("it has more than {max_length} characters"));
        }
        Ok(Self {
            // Clients pass on the mark of a file, and stored metric filters have it. As a term, it would match nothing.
            rest: text.trim_start_matches('\u{feff}'),
            has_comments: false,
            depth: 0,
        })
    }

    /// Skips white space and comments, and returns the next character.
    pub(crate) fn peek(&mut self) -> Option<char> {
        self.rest = self.rest.trim_start();
        while self.has_comments && self.rest.starts_with('#') {
            self.rest = self
                .rest
                .split_once('\n')
                .map_or("", |(_, rest)| rest.trim_start());
        }
        self.rest.chars().next()
    }

    /// Consumes a symbol, or a whole keyword in any letter case.
    pub(crate) fn eat(&mut self, token: &str) -> bool {
        self.peek();
        let is_word = |character: char| character.is_alphanumeric() || character == '_';
        match self.rest.split_at_checked(token.len()) {
            Some((head, rest))
                if head.eq_ignore_ascii_case(token)
                    && !(token.ends_with(is_word) && rest.starts_with(is_word)) =>
            {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    pub(crate) fn one_of<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices
            .iter()
            .find(|(token, _)| self.eat(token))
            .map(|(_, value)| *value)
    }

    pub(crate) fn require(&mut self, token: &str) -> Parsed<()> {
        if self.eat(token) {
            Ok(())
        } else {
            self.expected(token)
        }
    }

    pub(crate) fn expected<T>(&mut self, what: &str) -> Parsed<T> {
        match self.peek() {
            Some(_) => invalid(format!("expected {what} at '{:.30}'", self.rest)),
            None => invalid(format!("expected {what} at the end")),
        }
    }

    pub(crate) fn take_while(&mut self, is_part: impl Fn(char) -> bool) -> &'a str {
        self.peek();
        let (token, rest) = self.rest.split_at(
            self.rest
                .find(|character| !is_part(character))
                .unwrap_or(self.rest.len()),
        );
        self.rest = rest;
        token
    }

    /// Reads text between two of the same delimiter, if one of `delimiters` is next. A backslash escapes the delimiter.
    pub(crate) fn delimited(&mut self, delimiters: &str) -> Parsed<Option<String>> {
        let Some(delimiter) = self.peek().filter(|next| delimiters.contains(*next)) else {
            return Ok(None);
        };
        let is_regex = "%/".contains(delimiter);
        let (mut text, mut characters) = (String::new(), self.rest[1..].chars());
        while let Some(character) = characters.next() {
            if character == delimiter {
                self.rest = characters.as_str();
                return Ok(Some(text));
            }
            let escapes = character == '\\' && characters.as_str().starts_with([delimiter, '\\']);
            if !escapes || is_regex {
                text.push(character);
            }
            if escapes {
                text.extend(characters.next());
            }
        }
        invalid(format!("a closing {delimiter} is missing"))
    }

    /// Reads a regular expression of a query, if one is next: `/error/` or `/error/i`.
    pub(crate) fn regex(&mut self) -> Parsed<Option<String>> {
        Ok(self.delimited("/")?.map(|expression| {
            let flags = if self.eat("i") { "(?i)" } else { "" };
            format!("{flags}{}", crate::dialect::translate(&expression))
        }))
    }

    pub(crate) fn separated<T>(
        &mut self,
        separator: &str,
        mut item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(separator) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Bounds the recursion of a parser.
    pub(crate) fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.depth == MAX_DEPTH {
            return invalid(format!("it is nested more than {MAX_DEPTH} levels deep"));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }
}

/// Reads a finite number.
pub(crate) fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}
