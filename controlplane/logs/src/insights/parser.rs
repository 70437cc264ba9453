//! Reads the commands of a query.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::expression::{Expression, ExpressionParser, field_name};
use super::row::{MESSAGE, TIMESTAMP};
use super::stats::Stats;
use super::{MAX_ROWS, Query, Step};
use crate::expression;
use crate::scanner::{Parsed, Scanner, invalid};

/// CloudWatch's limit.
const MAX_LENGTH: usize = 10_000;
const MAX_FIELDS: usize = 100;

type Named = (Arc<str>, Expression);

struct Parser {
    query: Query,
    expressions: ExpressionParser,
    displayed: Option<Vec<Arc<str>>>,
    fields: usize,
}

impl Query {
    /// # Errors
    /// Says where the syntax is wrong, or names the command or function that is not supported.
    pub fn parse(text: &str) -> Parsed<Self> {
        let scanner = &mut Scanner::new(text, MAX_LENGTH)?;
        scanner.has_comments = true;
        let query = Self {
            steps: Vec::new(),
            stats: None,
            sort: Vec::new(),
            columns: Vec::new(),
            limit: MAX_ROWS,
        };
        let mut parser = Parser {
            query,
            expressions: ExpressionParser::default(),
            displayed: None,
            fields: 0,
        };
        scanner.separated("|", |scanner| parser.command(scanner))?;
        if scanner.peek().is_some() {
            return scanner.expected("| before the next command");
        }
        let mut columns = parser.displayed.unwrap_or(parser.query.columns);
        let mut seen = BTreeSet::new();
        columns.retain(|name| seen.insert(Arc::clone(name)));
        if columns.is_empty() {
            columns = vec![TIMESTAMP.into(), MESSAGE.into()];
        }
        Ok(Self {
            columns,
            ..parser.query
        })
    }
}

impl Parser {
    fn command(&mut self, scanner: &mut Scanner<'_>) -> Parsed<()> {
        let command = scanner.take_while(char::is_alphabetic);
        match command.to_lowercase().as_str() {
            "fields" => {
                let fields = self.named(scanner)?;
                let names = self.define(fields);
                self.query.columns.extend(names);
            }
            "display" => {
                let fields = self.named(scanner)?;
                self.displayed = Some(self.define(fields));
            }
            "filter" => {
                let condition = self.expressions.parse(scanner)?;
                self.push(Step::Filter(condition));
            }
            "parse" => self.parse(scanner)?,
            "stats" if self.query.limit < MAX_ROWS => {
                return invalid("limit must come after stats, which covers all matching events");
            }
            "stats" => self.stats(scanner)?,
            "sort" => {
                scanner.eat("by");
                self.query.sort = scanner.separated(",", |scanner| {
                    Ok((
                        self.sort_key(scanner)?,
                        !scanner.eat("asc") && scanner.eat("desc"),
                    ))
                })?;
            }
            "limit" => match scanner.take_while(|digit| digit.is_ascii_digit()).parse() {
                Ok(limit @ 1..=MAX_ROWS) => self.query.limit = self.query.limit.min(limit),
                _ => return invalid(format!("limit must be 1 to {MAX_ROWS}")),
            },
            "" => return scanner.expected("a command"),
            _ => {
                return invalid(format!(
                    "the command {command:.30} is not supported. Use fields, display, filter, parse, stats, sort or limit"
                ));
            }
        }
        // Later commands can use aggregates too, as in `sort count(*)`.
        match (&mut self.query.stats, self.expressions.aggregates.first()) {
            (Some((stats, _)), _) => stats.aggregates.append(&mut self.expressions.aggregates),
            (None, Some(aggregate)) => {
                return invalid(format!("{} can only be used in stats", aggregate.name));
            }
            (None, None) => {}
        }
        Ok(())
    }

    fn push(&mut self, step: Step) {
        self.query
            .stats
            .as_mut()
            .map_or(&mut self.query.steps, |(_, steps)| steps)
            .push(step);
    }

    fn field(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Expression> {
        self.fields += 1;
        if self.fields > MAX_FIELDS {
            return invalid(format!("a query can have {MAX_FIELDS} fields"));
        }
        self.expressions.parse(scanner)
    }

    /// After `stats`, the fields of events are gone. People still write `count` for `count(*)`, and `@timestamp` for `bin(5m)`.
    fn sort_key(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Expression> {
        let key = self.field(scanner)?;
        let (Some((stats, _)), Expression::Field(name) | Expression::Call(name, ..)) =
            (&self.query.stats, &key)
        else {
            return Ok(key);
        };
        let mut aggregates = stats
            .aggregates
            .iter()
            .chain(&self.expressions.aggregates)
            .map(|aggregate| &aggregate.name);
        let exact = self
            .query
            .columns
            .iter()
            .chain(self.displayed.iter().flatten())
            .chain(aggregates.clone())
            .find(|column| *column == name);
        let group = stats
            .keys
            .iter()
            .find_map(|(alias, expression)| match expression {
                Expression::Field(text) | Expression::Call(text, ..)
                    if text == name || &**name == TIMESTAMP && text.starts_with("bin(") =>
                {
                    Some(alias)
                }
                _ => None,
            });
        match exact
            .or(group)
            .or_else(|| aggregates.find(|text| text.split('(').next() == Some(name)))
        {
            Some(column) => Ok(Expression::Field(Arc::clone(column))),
            None if matches!(key, Expression::Call(..)) => Ok(key),
            None => invalid(format!(
                "cannot sort by {name}, because stats returns only {}",
                self.query.columns.join(", ")
            )),
        }
    }

    /// Reads a list of `EXPRESSION [as NAME]`.
    fn named(&mut self, scanner: &mut Scanner<'_>) -> Parsed<Vec<Named>> {
        scanner.separated(",", |scanner| {
            scanner.peek();
            let (start, expression) = (scanner.rest, self.field(scanner)?);
            let name = match &expression {
                _ if scanner.eat("as") => field_name(scanner)?,
                Expression::Field(name) | Expression::Call(name, ..) => Arc::clone(name),
                _ => start[..start.len() - scanner.rest.len()].trim().into(),
            };
            Ok((name, expression))
        })
    }

    /// Adds the steps that compute fields, and returns the names of the fields.
    fn define(&mut self, fields: Vec<Named>) -> Vec<Arc<str>> {
        let define = |(name, expression): Named| {
            if !matches!(&expression, Expression::Field(field) if *field == name) {
                self.push(Step::Set(Arc::clone(&name), expression));
            }
            name
        };
        fields.into_iter().map(define).collect()
    }

    fn stats(&mut self, scanner: &mut Scanner<'_>) -> Parsed<()> {
        if self.query.stats.is_some() {
            return invalid("a second stats command is not supported");
        }
        let results = self.named(scanner)?;
        let aggregates = std::mem::take(&mut self.expressions.aggregates);
        let keys = if scanner.eat("by") {
            self.named(scanner)?
        } else {
            Vec::new()
        };
        if aggregates.is_empty() || !self.expressions.aggregates.is_empty() {
            return invalid(
                "stats needs an aggregate such as count(*) before `by`, and none after it",
            );
        }
        let key_names = Vec::from_iter(keys.iter().map(|(name, _)| Arc::clone(name)));
        self.query.stats = Some((Stats { aggregates, keys }, Vec::new()));
        self.query.columns = [key_names, self.define(results)].concat();
        self.displayed = None;
        Ok(())
    }

    fn parse(&mut self, scanner: &mut Scanner<'_>) -> Parsed<()> {
        self.expressions.count_regex()?;
        let source = if matches!(scanner.peek(), Some('"' | '\'' | '/')) {
            MESSAGE.into()
        } else {
            field_name(scanner)?
        };
        let (regex, fields): (_, Vec<(usize, Arc<str>)>) =
            if let Some(glob) = scanner.delimited("\"'")? {
                scanner.require("as")?;
                let names = scanner.separated(",", field_name)?;
                if names.len() != glob.matches('*').count() {
                    return invalid("parse needs one name for each *");
                }
                let parts = Vec::from_iter(glob.split('*').map(regex::escape));
                let end = if glob.ends_with('*') { r"\z" } else { "" };
                (
                    expression::compile(&format!("(?s){}{end}", parts.join("(.*?)")))?,
                    (1..).zip(names).collect(),
                )
            } else if let Some(expression) = scanner.regex()? {
                // Names such as @user are common in queries, but the regex crate does not allow them.
                const AT: &str = "__at_";
                let regex = expression::compile(&expression.replace("(?<@", &format!("(?<{AT}")))?;
                let fields = regex
                    .capture_names()
                    .enumerate()
                    .filter_map(|(group, name)| Some((group, name?.replace(AT, "@").into())))
                    .collect();
                (regex, fields)
            } else {
                return scanner.expected("\"text with *\" or /a regular expression/");
            };
        if fields.is_empty() {
            return invalid("parse needs a named group, such as (?<user>\\w+)");
        }
        self.query
            .columns
            .extend(fields.iter().map(|(_, name)| Arc::clone(name)));
        self.push(Step::Parse(Expression::Field(source), regex, fields));
        Ok(())
    }
}
