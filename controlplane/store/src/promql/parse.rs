//! A recursive descent parser for queries. Unsupported syntax is rejected with its position.

use super::function::{AGGREGATIONS, Aggregation, LEVELS, OVER_TIME, Operator, OverTime};
use super::{NAME, QueryError, Selector, invalid};

const MAX_QUERY_LENGTH: usize = 8192;
/// Maximum number of operands and label matchers. This also bounds an expression's depth.
const MAX_PARTS: usize = 100;
const DAY: u64 = 86_400_000;
const UNITS: [(&str, u64); 7] = [
    ("ms", 1),
    ("s", 1000),
    ("m", 60_000),
    ("h", 3_600_000),
    ("d", DAY),
    ("w", 7 * DAY),
    ("y", 365 * DAY),
];

#[derive(Debug)]
pub(super) enum Expression {
    Number(f64),
    Select(Source),
    OverTime(OverTime, Source),
    Aggregate(Aggregation, Grouping, Box<Self>),
    HistogramQuantile(f64, Box<Self>),
    Binary(Box<Self>, Operator, Box<Self>),
}

/// `selector[range] offset duration`, in milliseconds.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) selector: Selector,
    pub(super) range: Option<u64>,
    pub(super) offset: u64,
}

/// `by (labels)` or `without (labels)`.
#[derive(Debug, Default)]
pub(super) struct Grouping {
    pub(super) without: bool,
    pub(super) labels: Vec<String>,
}

pub(super) fn parse(text: &str) -> Result<Expression, QueryError> {
    if text.len() > MAX_QUERY_LENGTH {
        return Err(invalid(format!(
            "a query may have at most {MAX_QUERY_LENGTH} bytes"
        )));
    }
    let mut parser = Parser {
        text,
        rest: text.trim_start(),
        parts: 0,
    };
    let expression = parser.expression(0)?;
    if !parser.rest.is_empty() {
        return Err(parser.expected("the end or one of + - * / % == != > < >= <="));
    }
    Ok(expression)
}

/// Reads a duration such as `1h30m`, in milliseconds.
#[must_use]
pub fn duration(mut text: &str) -> Option<u64> {
    let mut total = 0_u64;
    loop {
        let (digits, rest) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
        let (unit, length) = UNITS.iter().find(|(unit, _)| rest.starts_with(unit))?;
        total = total.checked_add(length.checked_mul(digits.parse().ok()?)?)?;
        text = &rest[unit.len()..];
        if text.is_empty() {
            return Some(total);
        }
    }
}

struct Parser<'a> {
    text: &'a str,
    /// Never begins with a space.
    rest: &'a str,
    parts: usize,
}

impl<'a> Parser<'a> {
    fn expression(&mut self, level: usize) -> Result<Expression, QueryError> {
        let Some(operators) = LEVELS.get(level) else {
            return self.operand();
        };
        let mut left = self.expression(level + 1)?;
        while let Some((_, operator)) = operators.iter().find(|(sign, _)| self.take(sign)) {
            let right = self.expression(level + 1)?;
            left = Expression::Binary(Box::new(left), *operator, Box::new(right));
        }
        Ok(left)
    }

    fn operand(&mut self) -> Result<Expression, QueryError> {
        self.count_part()?;
        if self.rest.starts_with('(') {
            return self.enclosed();
        }
        if self.take("-") {
            let (zero, minus) = (
                Expression::Number(0.0),
                Operator::Arithmetic(|zero, value| zero - value),
            );
            return Ok(Expression::Binary(
                Box::new(zero),
                minus,
                Box::new(self.operand()?),
            ));
        }
        if self
            .rest
            .starts_with(|letter: char| letter.is_ascii_digit() || letter == '.')
        {
            return self.number().map(Expression::Number);
        }
        let name = self.word();
        if let Some((_, aggregation)) = AGGREGATIONS.iter().find(|(known, _)| *known == name) {
            let before = self.grouping()?;
            let inner = Box::new(self.enclosed()?);
            let grouping = if before.is_some() {
                before
            } else {
                self.grouping()?
            };
            return Ok(Expression::Aggregate(
                *aggregation,
                grouping.unwrap_or_default(),
                inner,
            ));
        }
        if self.rest.starts_with('(') {
            return self.call(name);
        }
        self.source(name).map(Expression::Select)
    }

    fn enclosed(&mut self) -> Result<Expression, QueryError> {
        self.expect("(")?;
        let inner = self.expression(0)?;
        self.expect(")")?;
        Ok(inner)
    }

    fn call(&mut self, name: &str) -> Result<Expression, QueryError> {
        if name == "histogram_quantile" {
            self.expect("(")?;
            let share = self.number()?;
            self.expect(",")?;
            let inner = self.expression(0)?;
            self.expect(")")?;
            return Ok(Expression::HistogramQuantile(share, Box::new(inner)));
        }
        let Some((_, function)) = OVER_TIME.iter().find(|(known, _)| *known == name) else {
            let functions = OVER_TIME.map(|(name, _)| name).join(", ");
            let aggregations = AGGREGATIONS.map(|(name, _)| name).join(", ");
            return Err(invalid(format!(
                "{name} is not supported; supported functions are {aggregations}, {functions} and histogram_quantile"
            )));
        };
        match self.enclosed()? {
            Expression::Select(source) if source.range.is_some() => {
                Ok(Expression::OverTime(*function, source))
            }
            _ => Err(invalid(format!(
                "{name} takes a selector with a range, as in {name}(metric[1m])"
            ))),
        }
    }

    fn grouping(&mut self) -> Result<Option<Grouping>, QueryError> {
        let without = self.take("without");
        if !without && !self.take("by") {
            return Ok(None);
        }
        self.expect("(")?;
        let mut labels = Vec::new();
        self.labels(")", |_, label| {
            labels.push(label.to_owned());
            Ok(())
        })?;
        Ok(Some(Grouping { without, labels }))
    }

    fn source(&mut self, name: &str) -> Result<Source, QueryError> {
        let mut selector = Selector::default();
        if !name.is_empty() {
            selector.require(NAME, "=", name.to_owned())?;
        }
        if self.take("{") {
            self.labels("}", |parser, label| {
                parser.count_part()?;
                let operator = ["=~", "!~", "!=", "="]
                    .into_iter()
                    .find(|sign| parser.take(sign));
                let operator = operator.ok_or_else(|| parser.expected("=, !=, =~ or !~"))?;
                selector.require(label, operator, parser.quoted()?)
            })?;
        } else if name.is_empty() {
            return Err(self.expected("a metric, a function or a number"));
        }
        let mut range = None;
        if self.take("[") {
            range = Some(self.duration()?);
            self.expect("]")?;
        }
        let offset = if self.take("offset") {
            self.duration()?
        } else {
            0
        };
        Ok(Source {
            selector,
            range,
            offset,
        })
    }

    /// Reads a list up to its `end`. Each item begins with a label, and `item` reads the rest of it.
    fn labels(
        &mut self,
        end: &str,
        mut item: impl FnMut(&mut Self, &str) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        while !self.take(end) {
            let label = self.word();
            if label.is_empty() {
                return Err(self.expected("a label"));
            }
            item(self, label)?;
            if !self.take(",") {
                return self.expect(end);
            }
        }
        Ok(())
    }

    fn quoted(&mut self) -> Result<String, QueryError> {
        let mut letters = self.rest.chars();
        let quote = letters.next().filter(|quote| "\"'`".contains(*quote));
        let quote = quote.ok_or_else(|| self.expected("a string in quotes"))?;
        let mut text = String::new();
        loop {
            text.push(match letters.next() {
                None => return Err(self.expected("a string with a closing quote")),
                Some(letter) if letter == quote => break,
                Some('\\') if quote != '`' => match letters.next() {
                    Some('n') => '\n',
                    Some('t') => '\t',
                    Some(letter @ ('\\' | '"' | '\'')) => letter,
                    _ => return Err(self.expected("a string whose backslashes are doubled")),
                },
                Some(letter) => letter,
            });
        }
        self.rest = letters.as_str().trim_start();
        Ok(text)
    }

    fn number(&mut self) -> Result<f64, QueryError> {
        let (unfit, mut before) = (self.expected("a number"), ' ');
        let text = self.take_while(|letter| {
            let in_exponent = matches!(std::mem::replace(&mut before, letter), 'e' | 'E');
            letter.is_ascii_alphanumeric()
                || letter == '.'
                || (in_exponent && matches!(letter, '+' | '-'))
        });
        text.parse().map_err(|_| unfit)
    }

    fn duration(&mut self) -> Result<u64, QueryError> {
        let unfit = self.expected("a duration such as 5m");
        duration(self.word())
            .filter(|length| *length > 0)
            .ok_or(unfit)
    }

    fn word(&mut self) -> &'a str {
        self.take_while(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '_' | ':'))
    }

    fn take_while(&mut self, mut fits: impl FnMut(char) -> bool) -> &'a str {
        let (taken, rest) = self.rest.split_at(
            self.rest
                .find(|letter| !fits(letter))
                .unwrap_or(self.rest.len()),
        );
        self.rest = rest.trim_start();
        taken
    }

    fn take(&mut self, sign: &str) -> bool {
        let rest = self.rest.strip_prefix(sign);
        self.rest = rest.map_or(self.rest, str::trim_start);
        rest.is_some()
    }

    fn expect(&mut self, sign: &str) -> Result<(), QueryError> {
        if self.take(sign) {
            Ok(())
        } else {
            Err(self.expected(sign))
        }
    }

    fn count_part(&mut self) -> Result<(), QueryError> {
        self.parts += 1;
        if self.parts > MAX_PARTS {
            return Err(invalid(format!(
                "a query may have at most {MAX_PARTS} operands and conditions"
            )));
        }
        Ok(())
    }

    fn expected(&self, what: &str) -> QueryError {
        let position = self.text[..self.text.len() - self.rest.len()]
            .chars()
            .count()
            + 1;
        invalid(format!(
            "expected {what} at character {position} of the query"
        ))
    }
}
