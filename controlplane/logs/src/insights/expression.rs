//! The expressions of a query: their grammar and their values.

use std::sync::Arc;

use super::function::{self, Function};
use super::row::{MESSAGE, Row, TIMESTAMP, Value};
use super::stats::Aggregate;
use crate::Matcher;
use crate::matcher::pattern::Comparison;
use crate::scanner::{Parsed, Scanner, invalid, number};

type Operator = fn(f64, f64) -> f64;

/// From the lowest precedence to the highest.
const ARITHMETIC: [&[(&str, Operator)]; 3] = [
    &[("+", std::ops::Add::add), ("-", std::ops::Sub::sub)],
    &[
        ("*", std::ops::Mul::mul),
        ("/", std::ops::Div::div),
        ("%", std::ops::Rem::rem),
    ],
    &[("^", f64::powf)],
];

#[derive(Debug, Clone)]
pub(super) enum Expression {
    Constant(Value),
    Field(Arc<str>),
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
    Compare(Comparison, Box<[Self; 2]>),
    Like(Box<Self>, Matcher),
    In(Box<Self>, Vec<Self>),
    Arithmetic(Box<Self>, Vec<(Operator, Self)>),
    /// With its text, which names its value after `stats`, as in `sort bin(5m)`.
    Call(Arc<str>, &'static Function, Vec<Self>),
}

impl Expression {
    pub(super) fn evaluate(&self, row: &Row<'_>) -> Value {
        match self {
            Self::Constant(value) => value.clone(),
            Self::Field(name) => row.get(name),
            Self::Not(inner) => (!inner.evaluate(row).is_true()).into(),
            Self::All(parts) => parts.iter().all(|part| part.evaluate(row).is_true()).into(),
            Self::Any(parts) => parts.iter().any(|part| part.evaluate(row).is_true()).into(),
            Self::Compare(comparison, sides) => {
                let ordering = sides[0].evaluate(row).compare(&sides[1].evaluate(row));
                ordering
                    .map_or(*comparison == Comparison::NotEqual, |ordering| {
                        comparison.holds(ordering)
                    })
                    .into()
            }
            Self::Like(value, matcher) => value
                .evaluate(row)
                .into_text()
                .is_some_and(|text| matcher.matches(text.as_bytes()))
                .into(),
            Self::In(value, choices) => {
                let value = value.evaluate(row);
                choices
                    .iter()
                    .any(|choice| {
                        value.compare(&choice.evaluate(row)) == Some(std::cmp::Ordering::Equal)
                    })
                    .into()
            }
            Self::Arithmetic(first, rest) => {
                let apply = |left, (operator, right): &(Operator, Self)| {
                    Some(operator(left, right.evaluate(row).number()?))
                };
                first
                    .evaluate(row)
                    .number()
                    .and_then(|first| rest.iter().try_fold(first, apply))
                    .into()
            }
            Self::Call(text, function, arguments) => row.computed(text).unwrap_or_else(|| {
                function.call(&Vec::from_iter(
                    arguments.iter().map(|argument| argument.evaluate(row)),
                ))
            }),
        }
    }

    /// Returns a test of the raw message that passes whenever this condition is true.
    pub(super) fn required_text(&self, computed: &[&str]) -> Matcher {
        match self {
            Self::All(parts) => Matcher::all(parts.iter().map(|part| part.required_text(computed))),
            Self::Any(parts) => Matcher::any(parts.iter().map(|part| part.required_text(computed))),
            Self::Like(value, matcher)
                if matches!(&**value, Self::Field(name) if &**name == MESSAGE)
                    && !computed.contains(&MESSAGE) =>
            {
                matcher.clone()
            }
            Self::Compare(Comparison::Equal, sides) => match &**sides {
                [Self::Field(name), Self::Constant(Value::Text(text))]
                    if !name.starts_with('@') && !computed.contains(&&**name) =>
                {
                    Matcher::words_of(text)
                }
                _ => Matcher::default(),
            },
            _ => Matcher::default(),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct ExpressionParser {
    /// The aggregates that were read. Each stands in its expression as a field.
    pub(super) aggregates: Vec<Aggregate>,
    regexes: usize,
}

impl ExpressionParser {
    pub(super) fn parse(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Expression> {
        let join = |parts: Vec<Expression>, several: fn(_) -> _| {
            <[_; 1]>::try_from(parts).map_or_else(several, |[only]| only)
        };
        scanner.nested(|scanner| {
            let all = |scanner: &mut Scanner<'_>| {
                Ok(join(
                    scanner.separated("and", |scanner| self.condition(scanner))?,
                    Expression::All,
                ))
            };
            Ok(join(scanner.separated("or", all)?, Expression::Any))
        })
    }

    /// Bounds the memory of the compiled expressions.
    pub(super) fn count_regex(&mut self) -> Parsed<()> {
        const MAX_REGEXES: usize = 30;
        self.regexes += 1;
        if self.regexes > MAX_REGEXES {
            invalid(format!(
                "a query can have {MAX_REGEXES} regular expressions"
            ))
        } else {
            Ok(())
        }
    }

    fn condition(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Expression> {
        if scanner.eat("not") || scanner.eat("!") {
            return Ok(Expression::Not(
                scanner.nested(|scanner| self.condition(scanner))?.into(),
            ));
        }
        let left = self.arithmetic(scanner, 0)?;
        let is_negated = scanner.eat("not");
        let condition = if scanner.eat("like") || scanner.eat("=~") {
            let matcher = if let Some(text) = scanner.delimited("\"'")? {
                Matcher::text(&text)
            } else if let Some(expression) = scanner.regex()? {
                self.count_regex()?;
                Matcher::regex(&expression)?
            } else {
                return scanner.expected("\"text\" or /a regular expression/");
            };
            Expression::Like(left.into(), matcher)
        } else if scanner.eat("in") {
            scanner.require("[")?;
            Expression::In(left.into(), self.list(scanner, "]")?)
        } else if is_negated {
            return scanner.expected("like or in");
        } else if let Some(comparison) = scanner.one_of(&Comparison::SYMBOLS) {
            Expression::Compare(comparison, [left, self.arithmetic(scanner, 0)?].into())
        } else {
            left
        };
        Ok(if is_negated {
            Expression::Not(condition.into())
        } else {
            condition
        })
    }

    fn arithmetic(&mut self, scanner: &mut Scanner<'_>, level: usize) -> Parsed<Expression> {
        let Some(operators) = ARITHMETIC.get(level) else {
            return self.operand(scanner);
        };
        let (first, mut rest) = (self.arithmetic(scanner, level + 1)?, Vec::new());
        while let Some(operator) = scanner.one_of(operators) {
            rest.push((operator, self.arithmetic(scanner, level + 1)?));
        }
        Ok(if rest.is_empty() {
            first
        } else {
            Expression::Arithmetic(first.into(), rest)
        })
    }

    fn operand(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Expression> {
        if let Some(text) = scanner.delimited("\"'")? {
            return Ok(Expression::Constant(text.into()));
        }
        if let Some(value) = scanner.one_of(&[("true", true), ("false", false)]) {
            return Ok(Expression::Constant(value.into()));
        }
        if scanner.eat("(") {
            let inner = self.parse(scanner)?;
            return scanner.require(")").map(|()| inner);
        }
        if scanner.eat("-") {
            let operand = scanner.nested(|scanner| self.operand(scanner))?;
            return Ok(Expression::Arithmetic(
                Expression::Constant(0.0.into()).into(),
                vec![(std::ops::Sub::sub, operand)],
            ));
        }
        let is_number = scanner.peek().is_some_and(|next| next.is_ascii_digit());
        let start = scanner.rest;
        let name = field_name(scanner)?;
        if is_number {
            let value = number(&name).or_else(|| function::milliseconds(&name));
            return value.map_or_else(
                || {
                    invalid(format!(
                        "{name} is neither a number nor a period such as 5m"
                    ))
                },
                |value| Ok(Expression::Constant(value.into())),
            );
        }
        if !scanner.eat("(") {
            return Ok(Expression::Field(name));
        }
        let (name, outer) = (name.to_lowercase(), self.aggregates.len());
        if name == "count" {
            scanner.eat("*");
        }
        let mut arguments = self.list(scanner, ")")?;
        let text: Arc<str> = start[..start.len() - scanner.rest.len()].into();
        if let Some(aggregate) = Aggregate::new(&text, &name, &arguments)? {
            if self.aggregates.len() > outer {
                return invalid(format!("{text} contains another aggregate"));
            }
            self.aggregates.push(aggregate);
            return Ok(Expression::Field(text));
        }
        if name == "bin" && arguments.len() == 1 {
            arguments.insert(0, Expression::Field(TIMESTAMP.into()));
        }
        Ok(Expression::Call(
            text,
            function::find(&name, arguments.len())?,
            arguments,
        ))
    }

    fn list(&mut self, scanner: &mut Scanner<'_>, end: &str) -> Parsed<Vec<Expression>> {
        if scanner.eat(end) {
            return Ok(Vec::new());
        }
        let items = scanner.separated(",", |scanner| self.parse(scanner))?;
        scanner.require(end).map(|()| items)
    }
}

pub(super) fn field_name(scanner: &mut Scanner<'_>) -> Parsed<Arc<str>> {
    if let Some(name) = scanner.delimited("`")? {
        return Ok(name.into());
    }
    match scanner.take_while(|character| character.is_alphanumeric() || "_@.".contains(character)) {
        "" => scanner.expected("a field"),
        name => Ok(name.into()),
    }
}
