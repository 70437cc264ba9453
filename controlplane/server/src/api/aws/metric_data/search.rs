//! Parses CloudWatch's `SEARCH` expressions, which Grafana sends for a dimension with a wildcard or with several values.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::vec::IntoIter;

use crate::metrics::cloudwatch::Metric;

/// CloudWatch's limit.
const MAX_BYTES: usize = 2048;
const MAX_DEPTH: usize = 16;

#[derive(Debug)]
pub(super) struct Search {
    /// The namespace, and the names of all dimensions.
    schema: Option<(String, BTreeSet<String>)>,
    condition: Condition,
    pub(super) statistic: String,
    pub(super) period: Option<i32>,
    /// Whether it is inside `REMOVE_EMPTY`.
    pub(super) skips_empty: bool,
}

#[derive(Debug)]
enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    /// Without a property, any name or value of the metric can match.
    Term {
        property: Option<String>,
        token: Token,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Token {
    /// Matches a whole name or value.
    Quoted(String),
    /// Matches a part, in any letter case.
    Word(String),
    Sign(char),
}

impl Search {
    /// Returns `None` for any other expression.
    pub(super) fn parse(expression: &str) -> Option<Result<Self, String>> {
        let inner = arguments(expression, "REMOVE_EMPTY");
        let arguments = arguments(inner.unwrap_or(expression), "SEARCH")?;
        Some(Self::from_arguments(arguments, inner.is_some()))
    }

    fn from_arguments(arguments: &str, skips_empty: bool) -> Result<Self, String> {
        if arguments.len() > MAX_BYTES {
            return Err(format!("SEARCH can have at most {MAX_BYTES} characters"));
        }
        let usage = || "SEARCH takes a term in single quotes, a statistic and a period".to_owned();

        let mut rest = arguments
            .trim()
            .strip_prefix('\'')
            .ok_or_else(usage)?
            .chars();
        let mut parser = Parser(tokens(&mut rest)?.into_iter().peekable());
        let (schema, condition) = (parser.schema()?, parser.any(None, 0)?);
        if parser.0.next().is_some() {
            return Err("SEARCH has an unmatched parenthesis".to_owned());
        }

        let others = Vec::from_iter(rest.as_str().split(',').map(str::trim));
        let (statistic, period) = match others[..] {
            ["", statistic] => (statistic, None),
            ["", statistic, period] => (statistic, Some(period.parse().map_err(|_| usage())?)),
            _ => return Err(usage()),
        };
        Ok(Self {
            schema,
            condition,
            statistic: statistic.trim_matches(['\'', '"']).to_owned(),
            period,
            skips_empty,
        })
    }

    pub(super) fn searches(&self, namespace: &str) -> bool {
        self.schema.as_ref().is_none_or(|(own, _)| own == namespace)
    }

    pub(super) fn matches(&self, metric: &Metric) -> bool {
        let has_schema = self
            .schema
            .as_ref()
            .is_none_or(|(_, names)| names.iter().eq(metric.dimensions.keys()));
        self.searches(&metric.namespace) && has_schema && self.condition.holds(metric)
    }
}

impl Condition {
    fn holds(&self, metric: &Metric) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.holds(metric)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(metric)),
            Self::Not(part) => !part.holds(metric),
            Self::Term { property, token } => match property.as_deref() {
                Some("Namespace") => token.matches(&metric.namespace),
                Some("MetricName") => token.matches(&metric.name),
                // A control plane has one account.
                Some(":aws.AccountId") => true,
                Some(name) => metric
                    .dimensions
                    .get(name)
                    .is_some_and(|value| token.matches(value)),
                None => {
                    let dimensions = metric.dimensions.iter().flat_map(<[&String; 2]>::from);
                    let mut texts = dimensions.chain([&metric.namespace, &metric.name]);
                    texts.any(|text| token.matches(text))
                }
            },
        }
    }
}

impl Token {
    fn matches(&self, text: &str) -> bool {
        match self {
            Self::Quoted(whole) => whole == text,
            Self::Word(part) => text.to_lowercase().contains(&part.to_lowercase()),
            Self::Sign(_) => false,
        }
    }

    fn is_keyword(&self, keyword: &str) -> bool {
        matches!(self, Self::Word(word) if word == keyword)
    }
}

/// Returns the text between the parentheses, if the whole expression is a call of this function.
fn arguments<'a>(expression: &'a str, function: &str) -> Option<&'a str> {
    let call = expression.trim().strip_prefix(function)?;
    call.trim_start().strip_prefix('(')?.strip_suffix(')')
}

/// Reads up to the single quote that ends the term.
fn tokens(text: &mut std::str::Chars<'_>) -> Result<Vec<Token>, String> {
    let unclosed = || "SEARCH has an unclosed quote".to_owned();
    let (mut tokens, mut is_in_word) = (Vec::new(), false);
    loop {
        let letter = text.next().ok_or_else(unclosed)?;
        let continues_word = std::mem::take(&mut is_in_word);
        match (letter, tokens.last_mut()) {
            ('\'', _) => return Ok(tokens),
            ('{' | '}' | '(' | ')' | ',' | '=', _) => tokens.push(Token::Sign(letter)),
            ('"', _) => {
                let mut quoted = String::new();
                loop {
                    match text.next().ok_or_else(unclosed)? {
                        '"' => break,
                        '\\' => quoted.extend(text.next()),
                        other => quoted.push(other),
                    }
                }
                tokens.push(Token::Quoted(quoted));
            }
            _ if letter.is_whitespace() => {}
            (_, Some(Token::Word(word))) if continues_word => {
                word.push(letter);
                is_in_word = true;
            }
            _ => {
                tokens.push(Token::Word(letter.into()));
                is_in_word = true;
            }
        }
    }
}

struct Parser(Peekable<IntoIter<Token>>);

impl Parser {
    fn eat(&mut self, sign: char) -> bool {
        self.0.next_if_eq(&Token::Sign(sign)).is_some()
    }

    fn name(&mut self) -> Result<String, String> {
        match self.0.next() {
            Some(Token::Quoted(name) | Token::Word(name)) => Ok(name),
            Some(Token::Sign(_)) | None => {
                Err("the schema of SEARCH must be {NAMESPACE,DIMENSION,...}".to_owned())
            }
        }
    }

    fn schema(&mut self) -> Result<Option<(String, BTreeSet<String>)>, String> {
        if !self.eat('{') {
            return Ok(None);
        }
        let (namespace, mut dimensions) = (self.name()?, BTreeSet::new());
        while !self.eat('}') {
            self.eat(',');
            dimensions.insert(self.name()?);
        }
        Ok(Some((namespace, dimensions)))
    }

    /// Reads alternatives up to a closing parenthesis. `AND` binds more tightly than `OR`, and may be left out.
    fn any(&mut self, property: Option<&str>, depth: usize) -> Result<Condition, String> {
        let (mut alternatives, mut parts) = (Vec::new(), Vec::new());
        while self
            .0
            .peek()
            .is_some_and(|token| *token != Token::Sign(')'))
        {
            if self.0.next_if(|token| token.is_keyword("OR")).is_some() {
                alternatives.push(Condition::All(std::mem::take(&mut parts)));
            } else if self.0.next_if(|token| token.is_keyword("AND")).is_none() {
                parts.push(self.term(property, depth)?);
            }
        }
        alternatives.push(Condition::All(parts));
        Ok(Condition::Any(alternatives))
    }

    fn term(&mut self, property: Option<&str>, depth: usize) -> Result<Condition, String> {
        if depth > MAX_DEPTH {
            return Err(format!("SEARCH can have at most {MAX_DEPTH} levels"));
        }
        match self.0.next() {
            Some(Token::Sign('(')) => {
                let inner = self.any(property, depth + 1)?;
                self.eat(')')
                    .then_some(inner)
                    .ok_or_else(|| "SEARCH has an unmatched parenthesis".to_owned())
            }
            Some(Token::Sign(sign)) => Err(format!("SEARCH has an unexpected '{sign}'")),
            None => Err("SEARCH ends too early".to_owned()),
            Some(token) if token.is_keyword("NOT") => {
                Ok(Condition::Not(Box::new(self.term(property, depth + 1)?)))
            }
            Some(Token::Quoted(name) | Token::Word(name))
                if self.0.peek() == Some(&Token::Sign('=')) =>
            {
                self.0.next();
                self.term(Some(&name), depth + 1)
            }
            Some(token) => Ok(Condition::Term {
                property: property.map(str::to_owned),
                token,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the services that a term finds, or `cluster` for the cluster's own metric.
    fn found(term: &str) -> Result<String, String> {
        let search = Search::parse(&format!("SEARCH('{term}', 'Average', 60)")).unwrap()?;
        let names = ["cluster", "web", "web-api", "it's"]
            .into_iter()
            .filter(|name| {
                let service = (*name != "cluster").then_some(("ServiceName", *name));
                let dimensions = [("ClusterName", "shop")].into_iter().chain(service);
                search.matches(&Metric {
                    namespace: "AWS/ECS".to_owned(),
                    name: "CPUUtilization".to_owned(),
                    dimensions: dimensions
                        .map(|(name, value)| (name.to_owned(), value.to_owned()))
                        .collect(),
                })
            });
        Ok(Vec::from_iter(names).join(" "))
    }

    #[test]
    fn a_term_selects_by_schema_property_and_word() {
        for (term, expected) in [
            (
                r#"{"AWS/ECS","ServiceName","ClusterName"} MetricName="CPUUtilization""#,
                "web web-api it's",
            ),
            ("{AWS/ECS, ClusterName}", "cluster"),
            ("{AWS/EC2,ClusterName}", ""),
            (
                r#"Namespace="AWS/ECS" "ClusterName"="shop" "ServiceName""#,
                "web web-api it's",
            ),
            (r#""ServiceName"=("web" OR "it\'s")"#, "web it's"),
            ("ServiceName=WEB NOT api", "web"),
            (r#"api OR cpu AND "web""#, "web web-api"),
            (r#"MetricName="CPU""#, ""),
        ] {
            assert_eq!(found(term).unwrap(), expected, "{term}");
        }
    }

    #[test]
    fn an_invalid_term_is_an_error() {
        let (deep, long) = ("(".repeat(100), "a ".repeat(2000));
        for term in ["(a", "a)", "{a,", "a=", "\"a", "NOT", "=", &deep, &long] {
            found(term).unwrap_err();
        }
    }
}
