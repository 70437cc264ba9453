//! CloudWatch's filter patterns: terms and regular expressions, `{ JSON conditions }` and `[space-delimited, columns]`.

mod columns;
mod condition;
pub(crate) mod json;

use self::columns::Columns;
pub(crate) use self::condition::Comparison;
use self::condition::{Condition, Test};
use crate::Matcher;
use crate::scanner::{Parsed, Scanner, invalid};

/// CloudWatch's limit.
const MAX_LENGTH: usize = 1024;

#[derive(Debug, Clone)]
pub struct Pattern {
    pub matcher: Matcher,
    structured: Option<Structured>,
}

#[derive(Debug, Clone)]
pub(crate) enum Structured {
    Json(Condition<json::Path>),
    Columns(Columns),
}

impl Structured {
    pub(crate) fn matches(&self, message: &str) -> bool {
        match self {
            Self::Json(condition) => json::parse(message)
                .is_some_and(|event| condition.holds(&|path, test| path.satisfies(&event, test))),
            Self::Columns(columns) => columns.extract(message).is_some(),
        }
    }
}

impl From<Structured> for Pattern {
    fn from(structured: Structured) -> Self {
        let required = match &structured {
            Structured::Json(condition) => condition.required_text(),
            Structured::Columns(columns) => columns.required_text(),
        };
        Self {
            matcher: Matcher::all([required, Matcher::structured(structured.clone())]),
            structured: Some(structured),
        }
    }
}

impl Pattern {
    /// # Errors
    /// Says where the syntax is wrong.
    pub fn parse(text: &str) -> Parsed<Self> {
        let scanner = &mut Scanner::new(text, MAX_LENGTH)?;
        let (structured, end) = if scanner.eat("{") {
            (
                Structured::Json(Condition::parse(scanner, json::Path::parse)?),
                "}",
            )
        } else if scanner.eat("[") {
            (Structured::Columns(Columns::parse(scanner)?), "]")
        } else {
            return Ok(Self {
                matcher: terms(scanner)?,
                structured: None,
            });
        };
        scanner.require(end)?;
        match scanner.peek() {
            None => Ok(structured.into()),
            Some(_) => scanner.expected("the end of the pattern"),
        }
    }

    /// Reads one condition on a JSON field, such as `level=error` or `http.status>=500`. The value needs no quotes.
    ///
    /// # Errors
    /// Says where the syntax is wrong.
    pub fn field(text: &str) -> Parsed<Self> {
        let selector = format!("$.{}", text.trim_start_matches("$."));
        let scanner = &mut Scanner::new(&selector, MAX_LENGTH)?;
        let path = json::Path::parse(scanner)?;
        let comparison = Comparison::parse(scanner)?;
        let test = Test::compare(comparison, scanner.rest.trim().trim_matches('"'))?;
        Ok(Structured::Json(Condition::Test(path, test)).into())
    }

    /// Returns whether [`Self::value`] understands a selector: `$.field` for JSON, or `$name` for a column.
    #[must_use]
    pub fn has_selector(&self, selector: &str) -> bool {
        match &self.structured {
            Some(Structured::Json(_)) => json::Path::from_selector(selector).is_some(),
            Some(Structured::Columns(columns)) => selector
                .strip_prefix('$')
                .is_some_and(|name| columns.has(name)),
            None => false,
        }
    }

    #[must_use]
    pub fn value(&self, message: &str, selector: &str) -> Option<String> {
        match self.structured.as_ref()? {
            Structured::Json(_) => {
                json::Path::from_selector(selector)?.first(&json::parse(message)?)
            }
            Structured::Columns(_) => self
                .columns(message)
                .into_iter()
                .find(|(name, _)| name == selector)
                .map(|(_, value)| value),
        }
    }

    /// Returns the selectors and values of the named columns.
    #[must_use]
    pub fn columns(&self, message: &str) -> Vec<(String, String)> {
        let Some(Structured::Columns(columns)) = &self.structured else {
            return Vec::new();
        };
        let values = columns
            .extract(message)
            .into_iter()
            .flatten()
            .filter(|(name, _)| !name.is_empty());
        values
            .map(|(name, value)| (format!("${name}"), value.to_owned()))
            .collect()
    }
}

fn terms(scanner: &mut Scanner<'_>) -> Parsed<Matcher> {
    // CloudWatch's documented way to match every event.
    if scanner.rest.trim() == "\" \"" {
        return Ok(Matcher::default());
    }
    let (mut required, mut alternatives) = (Vec::new(), Vec::new());
    while scanner.peek().is_some() {
        if scanner.eat("?") {
            alternatives.push(term(scanner)?);
        } else if scanner.eat("-") {
            required.push(term(scanner)?.negated());
        } else {
            required.push(term(scanner)?);
        }
    }
    match (required.is_empty(), alternatives.is_empty()) {
        (_, true) => Ok(Matcher::all(required)),
        (true, false) => Ok(Matcher::any(alternatives)),
        // CloudWatch would silently ignore the alternatives.
        (false, false) => invalid(
            "terms with ? cannot be combined with other terms. Write the alternatives as %one|other%",
        ),
    }
}

fn term(scanner: &mut Scanner<'_>) -> Parsed<Matcher> {
    if let Some(phrase) = scanner.delimited("\"")? {
        if scanner.rest.starts_with(':') {
            return invalid(format!(
                "to match a JSON field, write {{ $.{phrase:.40} = VALUE }}"
            ));
        }
        return Ok(Matcher::text(&phrase));
    }
    if let Some(expression) = scanner.delimited("%")? {
        return Matcher::regex(&expression);
    }
    match scanner.take_while(|character| !character.is_whitespace()) {
        "" => scanner.expected("a term"),
        word if word.starts_with(['{', '[', '-', '?'])
            || word.contains(['"', '*', '|'])
            || word == "&&" =>
        {
            invalid(format!(
                "{word} is not a plain term. To search for this text, put it in double quotes"
            ))
        }
        word => Ok(Matcher::text(word)),
    }
}

#[cfg(test)]
mod tests;
