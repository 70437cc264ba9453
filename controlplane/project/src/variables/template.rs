//! Interpolates `$NAME` and `${NAME}`, with the operators `:-`, `-`, `:?`, `?`, `:+` and `+`.

use std::borrow::Cow;

const MAX_DEPTH: usize = 32;
const HINT: &str = "write $$ for a literal dollar sign";

/// The template of a variable that has no value in the file. It gets the value of its own name, or else is left out.
pub const INHERITED: &str = "$";

/// Supplies the values of variables, and limits the work.
pub trait Scope<'a> {
    fn value(&mut self, name: &str) -> Result<Option<Cow<'a, str>>, String>;

    /// Counts bytes of output.
    fn charge(&mut self, bytes: usize) -> Result<(), String>;

    /// Learns of a variable that has neither a value nor a default.
    fn report_unset(&mut self, _name: &str) {}

    /// Whether `${NAME:?}` counts as `${NAME}`.
    fn allows_missing(&self) -> bool {
        false
    }
}

pub fn interpolate(text: &str, scope: &mut dyn Scope<'_>) -> Result<String, String> {
    let mut expansion = Expansion {
        scope,
        output: String::new(),
    };
    expansion.expand(text, 0)?;
    Ok(expansion.output)
}

/// Returns the template of a constant.
#[must_use]
pub fn escape(text: &str) -> String {
    text.replace('$', "$$")
}

/// Returns the variables that a template refers to, including those in its defaults.
pub fn references(template: &str) -> impl Iterator<Item = &str> {
    let expressions = template
        .split("$$")
        .flat_map(|part| part.split('$').skip(1));
    expressions
        .map(|text| split_name(text.strip_prefix('{').unwrap_or(text)).0)
        .filter(|name| !name.is_empty())
}

/// Replaces each run of literal text between the references. `replace` gets the run's value, and `None` keeps the run.
pub(super) fn replace_literals(
    mut template: &str,
    replace: &mut dyn FnMut(&str) -> Option<String>,
) -> String {
    let mut output = String::new();
    while !template.is_empty() {
        let (start, end) = first_reference(template).unwrap_or((template.len(), template.len()));
        let run = &template[..start];
        output += replace(&run.replace("$$", "$")).as_deref().unwrap_or(run);
        output += &template[start..end];
        template = &template[end..];
    }
    output
}

/// Returns where the first reference starts and ends.
fn first_reference(template: &str) -> Option<(usize, usize)> {
    let mut from = 0;
    loop {
        let start = from + template[from..].find('$')?;
        let after = &template[start + 1..];
        let length = match after.strip_prefix('{') {
            Some(inner) => closing_brace(inner)? + 2,
            None => split_name(after).0.len(),
        };
        if length > 0 {
            return Some((start, start + 1 + length));
        }
        from = start + 1 + usize::from(after.starts_with('$'));
    }
}

struct Expansion<'s, 'a> {
    scope: &'s mut dyn Scope<'a>,
    output: String,
}

impl Expansion<'_, '_> {
    fn push(&mut self, text: &str) -> Result<(), String> {
        self.scope.charge(text.len())?;
        self.output.push_str(text);
        Ok(())
    }

    fn expand(&mut self, mut text: &str, depth: usize) -> Result<(), String> {
        if depth > MAX_DEPTH {
            return Err(format!(
                "variables are nested more than {MAX_DEPTH} levels deep"
            ));
        }
        while let Some((before, after)) = text.split_once('$') {
            self.push(before)?;
            let (name, rest) = split_name(after);
            if let Some(inner) = after.strip_prefix('{') {
                let end =
                    closing_brace(inner).ok_or_else(|| format!("${{ has no closing }}; {HINT}"))?;
                self.expression(&inner[..end], depth)?;
                text = &inner[end + 1..];
            } else if name.is_empty() {
                self.push("$")?;
                text = after.strip_prefix('$').unwrap_or(after);
            } else {
                self.expression(name, depth)?;
                text = rest;
            }
        }
        self.push(text)
    }

    fn expression(&mut self, text: &str, depth: usize) -> Result<(), String> {
        let (name, rest) = split_name(text);
        if name.is_empty() {
            return Err(format!("${{{text}}} has no variable name; {HINT}"));
        }
        let value = self.scope.value(name)?;
        if rest.is_empty() {
            if value.is_none() {
                self.scope.report_unset(name);
            }
            return self.push(&value.unwrap_or_default());
        }
        let (rest, value) = match rest.strip_prefix(':') {
            Some(rest) => (rest, value.filter(|value| !value.is_empty())),
            None => (rest, value),
        };
        match (rest.split_at_checked(1), value) {
            (Some(("-" | "?", _)), Some(value)) => self.push(&value),
            (Some(("-", word)), None) | (Some(("+", word)), Some(_)) => {
                self.expand(word, depth + 1)
            }
            (Some(("+", _)), None) => Ok(()),
            (Some(("?", _)), None) if self.scope.allows_missing() => {
                self.scope.report_unset(name);
                Ok(())
            }
            (Some(("?", "")), None) => Err(format!("{name} must be set")),
            (Some(("?", reason)), None) => Err(format!("{name} must be set: {reason}")),
            _ => Err(format!(
                "${{{text}}} is not a supported substitution; {HINT}"
            )),
        }
    }
}

fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|first: char| first.is_ascii_digit()) {
        return ("", text);
    }
    let end = text.find(|next: char| !next.is_ascii_alphanumeric() && next != '_');
    text.split_at(end.unwrap_or(text.len()))
}

/// Finds the end of an expression. If its braces are unbalanced, the last one ends it.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b'{' => depth += 1,
            b'}' if depth == 0 => return Some(index),
            b'}' => depth -= 1,
            _ => {}
        }
    }
    text.rfind('}')
}
