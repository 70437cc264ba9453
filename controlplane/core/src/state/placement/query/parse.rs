//! Query parser. See "Create expressions to define container instances for Amazon ECS tasks".
//!
//! ```text
//! any  = all { ("or" | "||") all }
//! all  = one { ("and" | "&&") one }
//! one  = ("not" | "!") one | "(" any ")" | subject operator [value | list]
//! ```

use std::cmp::Ordering;
use std::time::UNIX_EPOCH;

use regex_lite::{Regex, RegexBuilder};

use super::{Expression, Subject, Test, version};

/// Maximum query length in characters, as in ECS.
const MAX_QUERY_LENGTH: usize = 2000;
const MAX_QUERY_DEPTH: usize = 32;
/// Maximum size of a compiled regex in bytes. The leader runs it against every instance.
const MAX_PATTERN_SIZE: usize = 32 * 1024;

const SUBJECTS: &str = "attribute:NAME, agentConnected, agentVersion, ec2InstanceId, registeredAt, runningTasksCount or task:group";

#[derive(Debug, Clone, Copy)]
enum Operator {
    Equals,
    Compares(fn(Ordering) -> bool),
    Exists,
    In,
    Matches,
}

/// Each operator's spellings, and whether they negate it. A symbol must precede its prefixes, such as `>=` before `>`.
const OPERATORS: [(&[&str], Operator, bool); 12] = [
    (&["==", "equals"], Operator::Equals, false),
    (&["!=", "not_equals"], Operator::Equals, true),
    (
        &[">=", "greater_than_equal"],
        Operator::Compares(Ordering::is_ge),
        false,
    ),
    (
        &[">", "greater_than"],
        Operator::Compares(Ordering::is_gt),
        false,
    ),
    (
        &["<=", "less_than_equal"],
        Operator::Compares(Ordering::is_le),
        false,
    ),
    (
        &["<", "less_than"],
        Operator::Compares(Ordering::is_lt),
        false,
    ),
    (&["exists"], Operator::Exists, false),
    (&["!exists", "not_exists"], Operator::Exists, true),
    (&["in"], Operator::In, false),
    (&["!in", "not_in"], Operator::In, true),
    (&["=~", "matches"], Operator::Matches, false),
    (&["!~", "not_matches"], Operator::Matches, true),
];

/// An error parsing a query.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    #[error("an expression may have at most {MAX_QUERY_LENGTH} characters")]
    TooLong,
    #[error("an expression may be nested at most {MAX_QUERY_DEPTH} levels deep")]
    TooDeep,
    #[error("expected {expected}, found {found}")]
    Unexpected {
        expected: &'static str,
        found: String,
    },
    #[error("'{pattern}' is not a valid regular expression: {why}")]
    Pattern { pattern: String, why: String },
}

pub(super) fn parse(text: &str) -> Result<Expression, QueryError> {
    if text.chars().count() > MAX_QUERY_LENGTH {
        return Err(QueryError::TooLong);
    }
    let mut parser = Parser { rest: text.trim() };
    let expression = parser.any(0)?;
    if !parser.rest.is_empty() {
        return Err(unexpected("'and', 'or' or the end", parser.rest));
    }
    Ok(expression)
}

struct Parser<'a> {
    /// Invariant: does not begin with white space.
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn any(&mut self, depth: usize) -> Result<Expression, QueryError> {
        let mut parts = vec![self.all(depth)?];
        while self.skip(&["||", "or"]) {
            parts.push(self.all(depth)?);
        }
        Ok(Expression::Any(parts))
    }

    fn all(&mut self, depth: usize) -> Result<Expression, QueryError> {
        let mut parts = vec![self.one(depth)?];
        while self.skip(&["&&", "and"]) {
            parts.push(self.one(depth)?);
        }
        Ok(Expression::All(parts))
    }

    fn one(&mut self, depth: usize) -> Result<Expression, QueryError> {
        if depth > MAX_QUERY_DEPTH {
            return Err(QueryError::TooDeep);
        }
        if self.skip(&["!", "not"]) {
            return Ok(Expression::Not(Box::new(self.one(depth + 1)?)));
        }
        if !self.skip(&["("]) {
            return self.comparison();
        }
        let inner = self.any(depth + 1)?;
        self.require(&[")"], "')'")?;
        Ok(inner)
    }

    fn comparison(&mut self) -> Result<Expression, QueryError> {
        let subject = self.subject()?;
        let found = OPERATORS.into_iter().find(|(names, ..)| self.skip(names));
        let Some((_, operator, negated)) = found else {
            return Err(unexpected(
                "an operator such as ==, !=, >, exists, in or =~",
                self.rest,
            ));
        };
        let test = match operator {
            Operator::Exists => Test::Exists,
            Operator::Equals => Test::In(vec![self.value(&subject)?]),
            Operator::Compares(holds) => Test::Compares(holds, self.value(&subject)?),
            Operator::In => Test::In(self.list(&subject)?),
            Operator::Matches => Test::Matches(pattern(self.word()?)?),
        };
        let needs_attribute =
            matches!(subject, Subject::Attribute(_)) && !matches!(test, Test::Exists);
        let passes = Expression::Passes(subject.clone(), test);
        if !negated {
            return Ok(passes);
        }
        // ECS's guide reads `attribute:stack != prod` as "has a stack, and it is not prod".
        let mut parts = vec![Expression::Not(Box::new(passes))];
        parts.extend(needs_attribute.then_some(Expression::Passes(subject, Test::Exists)));
        Ok(Expression::All(parts))
    }

    fn subject(&mut self) -> Result<Subject, QueryError> {
        let before = self.rest;
        let end = before.find(|character| !is_name_char(character));
        Ok(match self.take(end.unwrap_or(before.len())) {
            "agentConnected" => Subject::AgentConnected,
            "agentVersion" => Subject::AgentVersion,
            "ec2InstanceId" => Subject::Ec2InstanceId,
            "registeredAt" => Subject::RegisteredAt,
            "runningTasksCount" => Subject::RunningTasksCount,
            "task:group" => Subject::TaskGroup,
            other => match other.strip_prefix("attribute:") {
                Some("") | None => return Err(unexpected(SUBJECTS, before)),
                Some(name) => Subject::Attribute(name.to_owned()),
            },
        })
    }

    fn list(&mut self, subject: &Subject) -> Result<Vec<String>, QueryError> {
        let closing = if self.rest.starts_with('(') { ")" } else { "]" };
        self.require(&["[", "("], "a list such as [a, b]")?;
        let mut values = vec![self.value(subject)?];
        while self.skip(&[","]) {
            values.push(self.value(subject)?);
        }
        self.require(&[closing], "',' or the end of the list")?;
        Ok(values)
    }

    /// Parses a value and normalizes it to the subject's format.
    fn value(&mut self, subject: &Subject) -> Result<String, QueryError> {
        let word = self.word()?;
        let (value, expected) = match subject {
            Subject::Attribute(_) | Subject::Ec2InstanceId | Subject::TaskGroup => {
                return Ok(word.to_owned());
            }
            Subject::AgentConnected => (
                word.parse().ok().map(|value: bool| value.to_string()),
                "true or false",
            ),
            Subject::RunningTasksCount => (
                word.parse().ok().map(|count: u32| count.to_string()),
                "a whole number",
            ),
            Subject::AgentVersion => (
                version(word).map(|_| word.to_owned()),
                "a version such as 1.2.3",
            ),
            Subject::RegisteredAt => (
                seconds(word).map(|timestamp| timestamp.to_string()),
                "a date such as 2026-06-18 or 2026-06-18T22:28:28Z",
            ),
        };
        value.ok_or_else(|| unexpected(expected, word))
    }

    /// Parses a quoted string, or an unquoted word up to the next delimiter. Allows balanced brackets, which patterns
    /// may contain.
    fn word(&mut self) -> Result<&'a str, QueryError> {
        let rest = self.rest;
        if let Some(inner) = rest.strip_prefix(['\'', '"']) {
            let end = inner
                .find(&rest[..1])
                .ok_or_else(|| unexpected("a closing quote", ""))?;
            self.take(end + 2);
            return Ok(&inner[..end]);
        }
        let mut open = 0_usize;
        let end = rest.char_indices().find(|&(at, letter)| {
            match letter {
                '(' | '[' | '{' => open += 1,
                ')' | ']' | '}' if open > 0 => open -= 1,
                ')' | ']' | ',' if open == 0 => return true,
                _ => {}
            }
            letter.is_whitespace() || rest[at..].starts_with("&&") || rest[at..].starts_with("||")
        });
        match end.map_or(rest.len(), |(at, _)| at) {
            0 => Err(unexpected("a value", rest)),
            end => Ok(self.take(end)),
        }
    }

    /// Consumes the first matching spelling. Keywords match case-insensitively, and only as whole words.
    fn skip(&mut self, spellings: &[&str]) -> bool {
        let found = spellings.iter().find(|spelling| {
            self.rest
                .split_at_checked(spelling.len())
                .is_some_and(|(head, tail)| {
                    let goes_on =
                        spelling.ends_with(is_name_char) && tail.starts_with(is_name_char);
                    head.eq_ignore_ascii_case(spelling) && !goes_on
                })
        });
        self.take(found.map_or(0, |spelling| spelling.len()));
        found.is_some()
    }

    fn require(&mut self, spellings: &[&str], expected: &'static str) -> Result<(), QueryError> {
        if self.skip(spellings) {
            return Ok(());
        }
        Err(unexpected(expected, self.rest))
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest.trim_start();
        taken
    }
}

fn is_name_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_./\\:".contains(letter)
}

fn unexpected(expected: &'static str, found: &str) -> QueryError {
    let word = found.split_whitespace().next();
    let found = word.map_or_else(|| "the end".to_owned(), |word| format!("'{word}'"));
    QueryError::Unexpected { expected, found }
}

/// Compiles a pattern that must match the whole value, like Java's `matches`.
fn pattern(text: &str) -> Result<Regex, QueryError> {
    let build = |text: &str| RegexBuilder::new(text).size_limit(MAX_PATTERN_SIZE).build();
    // Compile it unanchored first, to reject patterns such as `a)|(b` that would escape the anchors.
    let whole = build(text).and_then(|_| build(&format!("^(?:{text})$")));
    whole.map_err(|error| QueryError::Pattern {
        pattern: text.to_owned(),
        why: error.to_string(),
    })
}

/// Parses a date, with an optional time and UTC offset, into seconds since the epoch.
fn seconds(text: &str) -> Option<i64> {
    let (date, time) = text.split_once('T').unwrap_or((text, "00:00:00"));
    let (local, offset) = time.split_once(['+', '-']).unwrap_or((time, "00:00"));
    let read = |text: String| {
        let since = humantime::parse_rfc3339_weak(&text)
            .ok()?
            .duration_since(UNIX_EPOCH);
        i64::try_from(since.ok()?.as_secs()).ok()
    };
    let offset = read(format!("1970-01-01T{offset}:00"))?;
    let ahead = if time.contains('-') { -offset } else { offset };
    Some(read(format!("{date}T{local}"))? - ahead)
}
