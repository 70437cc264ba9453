//! Interpolates `$NAME` and `${NAME}`, with the operators `:-`, `-`, `:?`, `?`, `:+` and `+`.

use super::Variables;
use super::state::State;

const MAX_DEPTH: usize = 32;
const HINT: &str = "write $$ for a literal dollar sign";

/// Earlier scopes override later ones.
pub(super) fn lookup<'a>(scopes: &[&'a Variables], name: &str) -> Option<&'a String> {
    scopes.iter().copied().find_map(|scope| scope.get(name))
}

pub(super) fn interpolate(
    text: &str,
    scopes: &[&Variables],
    state: &mut State,
) -> Result<String, String> {
    let mut expansion = Expansion {
        scopes,
        state,
        output: String::new(),
    };
    expansion.expand(text, 0)?;
    Ok(expansion.output)
}

struct Expansion<'a> {
    scopes: &'a [&'a Variables],
    state: &'a mut State,
    output: String,
}

impl Expansion<'_> {
    fn push(&mut self, text: &str) -> Result<(), String> {
        self.state.charge(text.len())?;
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
        let value = lookup(self.scopes, name);
        if rest.is_empty() {
            if value.is_none() {
                self.state.unset_variables.insert(name.to_owned());
            }
            return self.push(value.map_or("", String::as_str));
        }
        let (rest, value) = match rest.strip_prefix(':') {
            Some(rest) => (rest, value.filter(|value| !value.is_empty())),
            None => (rest, value),
        };
        match (rest.split_at_checked(1), value) {
            (Some(("-" | "?", _)), Some(value)) => self.push(value),
            (Some(("-", word)), None) | (Some(("+", word)), Some(_)) => {
                self.expand(word, depth + 1)
            }
            (Some(("+", _)), None) => Ok(()),
            (Some(("?", _)), None) if self.state.allow_missing => Ok(()),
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
