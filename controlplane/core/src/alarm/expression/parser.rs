//! Reads metric math. Arrays exist only here: an operation on an array becomes an operation on each element.

use std::cell::Cell;
use std::collections::BTreeMap;

use super::{Expression, Function, Operator};
use crate::alarm::Metric;

/// Including those of the expressions that it names. It bounds the reads.
const MAX_TERMS: usize = 200;
/// It also ends a cycle of names.
const MAX_DEPTH: usize = 52;

/// Each with its precedence.
const OPERATORS: [(&str, Operator, u8); 15] = [
    ("OR", Operator::Or, 1),
    ("||", Operator::Or, 1),
    ("AND", Operator::And, 2),
    ("&&", Operator::And, 2),
    ("==", Operator::Equal, 3),
    ("!=", Operator::NotEqual, 3),
    ("<=", Operator::AtMost, 3),
    (">=", Operator::AtLeast, 3),
    ("<", Operator::Less, 3),
    (">", Operator::Greater, 3),
    ("+", Operator::Add, 4),
    ("-", Operator::Subtract, 4),
    ("*", Operator::Multiply, PRODUCT),
    ("/", Operator::Divide, PRODUCT),
    ("^", Operator::Power, 6),
];
const PRODUCT: u8 = 5;

enum Operand {
    One(Expression),
    Array(Vec<Expression>),
}

impl Operand {
    fn one(self) -> Result<Expression, String> {
        match self {
            Self::One(expression) => Ok(expression),
            Self::Array(_) => {
                Err("an array must be reduced to one series with SUM, AVG, MIN or MAX".to_owned())
            }
        }
    }
}

type Parsed = Result<Operand, String>;

#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
    metrics: &'a BTreeMap<&'a str, Metric>,
    expressions: &'a BTreeMap<&'a str, &'a str>,
    terms: &'a Cell<usize>,
    depth: usize,
}

impl Expression {
    /// Reads a text that can name metrics and other expressions by their IDs.
    ///
    /// # Errors
    /// Names the part that is not valid or not supported.
    pub fn parse(
        text: &str,
        metrics: &BTreeMap<&str, Metric>,
        expressions: &BTreeMap<&str, &str>,
    ) -> Result<Self, String> {
        Parser {
            rest: text,
            metrics,
            expressions,
            terms: &Cell::new(0),
            depth: 0,
        }
        .whole()?
        .one()
    }

    fn size(&self) -> usize {
        match self {
            Self::Metric(_) | Self::Number(_) => 1,
            Self::Binary(_, sides) => sides.iter().map(Self::size).sum(),
            Self::Call(_, arguments) => arguments.iter().map(Self::size).sum(),
        }
    }
}

impl Parser<'_> {
    fn whole(mut self) -> Parsed {
        let operand = self.above(0)?;
        if self.rest.is_empty() {
            Ok(operand)
        } else {
            Err(self.unexpected())
        }
    }

    /// Reads the operators with a higher precedence.
    fn above(&mut self, precedence: u8) -> Parsed {
        self.depth += 1;
        self.count(1)?;
        let mut left = self.term()?;
        self.rest = self.rest.trim_start();
        while let Some((_, operator, own)) = OPERATORS
            .into_iter()
            .find(|(sign, _, own)| *own > precedence && self.eat(sign))
        {
            let right = self.above(own)?;
            left = self.binary(operator, left, right)?;
        }
        self.depth -= 1;
        Ok(left)
    }

    fn binary(&self, operator: Operator, left: Operand, right: Operand) -> Parsed {
        let join = |left, right| Expression::Binary(operator, [left, right].into());
        match (left, right) {
            (Operand::One(left), right) => self.map(right, |right| join(left.clone(), right)),
            (left, right) => right
                .one()
                .and_then(|right| self.map(left, |left| join(left, right.clone()))),
        }
    }

    fn map(&self, operand: Operand, change: impl Fn(Expression) -> Expression) -> Parsed {
        let counted = |element: Expression| {
            let (before, changed) = (element.size(), change(element));
            self.count(changed.size() - before).map(|()| changed)
        };
        match operand {
            Operand::One(expression) => Ok(Operand::One(change(expression))),
            Operand::Array(elements) => elements
                .into_iter()
                .map(counted)
                .collect::<Result<_, _>>()
                .map(Operand::Array),
        }
    }

    fn term(&mut self) -> Parsed {
        if self.eat("-") {
            let operand = self.above(PRODUCT)?;
            return self.binary(
                Operator::Subtract,
                Operand::One(Expression::Number(0.0)),
                operand,
            );
        }
        if self.eat("(") {
            let inner = self.above(0)?;
            return self.require(")").map(|()| inner);
        }
        if self.eat("[") {
            let mut elements = Vec::new();
            while elements.is_empty() || self.eat(",") {
                match self.above(0)? {
                    Operand::One(element) => elements.push(element),
                    Operand::Array(more) => elements.extend(more),
                }
            }
            return self.require("]").map(|()| Operand::Array(elements));
        }
        let start = *self;
        let (word, rest) = self.rest.split_at(
            self.rest
                .find(|next: char| !next.is_ascii_alphanumeric() && !"_.".contains(next))
                .unwrap_or(self.rest.len()),
        );
        self.rest = rest;
        if self.eat("(") {
            let result = self.call(word)?;
            return self.require(")").map(|()| result);
        }
        match (
            self.metrics.get(word),
            self.expressions.get(word),
            word.parse(),
        ) {
            (Some(metric), ..) => Ok(Operand::One(Expression::Metric(metric.clone()))),
            (_, Some(text), _) => Parser {
                rest: text,
                ..*self
            }
            .whole(),
            (.., Ok(number)) if f64::is_finite(number) => {
                Ok(Operand::One(Expression::Number(number)))
            }
            _ => Err(start.unexpected()),
        }
    }

    fn call(&mut self, name: &str) -> Parsed {
        if name == "METRICS" {
            let (part, rest) = self.rest.split_at(self.rest.find(')').unwrap_or(0));
            self.rest = rest;
            let matching = Vec::from_iter(
                self.metrics
                    .iter()
                    .filter(|(id, _)| id.contains(part.trim().trim_matches(['"', '\''])))
                    .map(|(_, metric)| Expression::Metric(metric.clone())),
            );
            self.count(matching.len())?;
            return if matching.is_empty() {
                Err(format!("METRICS({part:.40}) matches no metric"))
            } else {
                Ok(Operand::Array(matching))
            };
        }
        let (mut function, arity) = Function::named(name)
            .ok_or_else(|| format!("the function {name:.40} is not supported"))?;
        let (first, mut others, mut count) = (self.above(0)?, Vec::new(), 1);
        while self.eat(",") {
            count += 1;
            let fillers = [
                ("REPEAT", Function::FillRepeat),
                ("LINEAR", Function::FillLinear),
            ];
            match fillers
                .into_iter()
                .find(|(keyword, _)| function == Function::Fill && self.eat(keyword))
            {
                Some((_, filler)) => function = filler,
                None => others.push(self.above(0)?.one()?),
            }
        }
        match (function, first) {
            _ if !arity.contains(&count) => {
                Err(format!("the function {name} cannot have {count} arguments"))
            }
            (Function::OverTime(summary), Operand::Array(elements)) => Ok(Operand::One(
                Expression::Call(Function::Across(summary), elements),
            )),
            (function, first) => self.map(first, |first| {
                Expression::Call(function, [vec![first], others.clone()].concat())
            }),
        }
    }

    fn count(&self, terms: usize) -> Result<(), String> {
        self.terms.set(self.terms.get() + terms);
        if self.terms.get() > MAX_TERMS || self.depth > MAX_DEPTH {
            return Err(format!(
                "an expression can have {MAX_TERMS} terms in {MAX_DEPTH} levels, and must not name itself"
            ));
        }
        Ok(())
    }

    fn eat(&mut self, sign: &str) -> bool {
        self.rest = self.rest.trim_start();
        self.rest
            .strip_prefix(sign)
            .map(|rest| self.rest = rest)
            .is_some()
    }

    fn require(&mut self, sign: &str) -> Result<(), String> {
        if self.eat(sign) {
            Ok(())
        } else {
            Err(self.unexpected())
        }
    }

    fn unexpected(&self) -> String {
        match self.rest {
            "" => "the expression ends too early".to_owned(),
            rest if rest.starts_with("SELECT") => {
                "Metrics Insights queries (SELECT) are not supported".to_owned()
            }
            rest => format!("the expression has an unknown ID or a syntax error at '{rest:.40}'"),
        }
    }
}
