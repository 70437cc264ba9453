//! Parses env files: `.env`, `--env-file`, `env_file` and `label_file`.

use std::path::Path;

use roadstead_base::error::Error;
use roadstead_base::input::{self, Problem};

use super::state::State;
use super::variables::{interpolate, lookup};
use super::{Variables, invalid};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Dotenv,
    /// No quotes, escapes or interpolation, as in `docker run --env-file`.
    Raw,
}

#[derive(Debug, Clone)]
pub(super) struct EnvFile {
    name: String,
    text: String,
    format: Format,
}

/// Adds the variables of `files` that are not yet set. Later files override earlier ones.
pub(super) fn add_defaults(
    variables: &mut Variables,
    files: &[EnvFile],
    state: &mut State,
) -> Result<(), Error> {
    let mut defaults = Variables::new();
    for file in files {
        file.parse(&[&*variables], &mut defaults, state)?;
    }
    for (name, value) in defaults {
        variables.entry(name).or_insert(value);
    }
    Ok(())
}

/// Reads the `.env` of a folder, if it has one. A folder of that name is usually a Python environment.
pub(super) fn default_files(folder: &Path) -> Result<Vec<EnvFile>, Error> {
    let path = folder.join(".env");
    if !path.exists() || path.is_dir() {
        return Ok(Vec::new());
    }
    Ok(vec![EnvFile::read(&path, Format::Dotenv)?])
}

impl EnvFile {
    pub(super) fn read(path: &Path, format: Format) -> Result<Self, Error> {
        let name = path.to_string_lossy().into_owned();
        let mut text = input::read_text(&name)?;
        // Lines that end in a carriage return alone would be read as one value.
        if !text.trim_end().contains('\n') {
            text = text.replace('\r', "\n");
        }
        Ok(Self { name, text, format })
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(&self.name)
    }

    /// Adds the file's variables to `output`. References are looked up in `scopes`, then in `output`.
    pub(super) fn parse(
        &self,
        scopes: &[&Variables],
        output: &mut Variables,
        state: &mut State,
    ) -> Result<(), Error> {
        state
            .boundary
            .check(self.path())
            .map_err(Error::InvalidInput)?;
        let mut problems = Vec::new();
        if let Err(message) = state.charge(self.text.len()) {
            problems.push(Problem::new("", message));
        }
        let mut parser = Parser {
            rest: &self.text,
            format: self.format,
        };
        let mut line = 1;
        while !parser.rest.is_empty() && !state.is_exhausted() {
            let start = parser.rest;
            let mut visible = scopes.to_vec();
            visible.push(&*output);
            match parser.statement(&visible, state) {
                Ok(variable) => output.extend(variable),
                Err(message) => problems.push(Problem::new(format!("line {line}"), message)),
            }
            line += start[..start.len() - parser.rest.len()]
                .matches('\n')
                .count();
        }
        if problems.is_empty() {
            Ok(())
        } else {
            Err(invalid(&self.name, problems))
        }
    }
}

struct Parser<'a> {
    rest: &'a str,
    format: Format,
}

impl<'a> Parser<'a> {
    fn line(&mut self) -> &'a str {
        let (line, rest) = self.rest.split_once('\n').unwrap_or((self.rest, ""));
        self.rest = rest;
        line.strip_suffix('\r').unwrap_or(line)
    }

    /// Consumes one assignment, comment or empty line, even if it is invalid.
    fn statement(
        &mut self,
        scopes: &[&Variables],
        state: &mut State,
    ) -> Result<Option<(String, String)>, String> {
        let is_raw = self.format == Format::Raw;
        let end = self
            .rest
            .find(|next: char| next == '=' || next == '\n' || (next == ':' && !is_raw));
        let (name, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        let name = match name.trim().split_once([' ', '\t']) {
            Some(("export", name)) if !is_raw => name.trim_start(),
            _ => name.trim(),
        };
        let assignment = rest.strip_prefix(['=', ':']);
        if name.starts_with('#') || (name.is_empty() && assignment.is_none()) {
            self.line();
            return Ok(None);
        }
        let is_allowed = |next: char| {
            next.is_alphanumeric() || "_.-[]".contains(next) || (is_raw && !next.is_whitespace())
        };
        if name.is_empty() || !name.chars().all(is_allowed) {
            self.line();
            return Err("expected NAME=value".to_owned());
        }
        let Some(rest) = assignment else {
            self.line();
            let value = lookup(scopes, name);
            state.charge(value.map_or(0, String::len))?;
            return Ok(value.map(|value| (name.to_owned(), value.clone())));
        };
        self.rest = rest;
        let value = if is_raw {
            self.line().to_owned()
        } else {
            self.value(scopes, state)?
        };
        Ok(Some((name.to_owned(), value)))
    }

    fn value(&mut self, scopes: &[&Variables], state: &mut State) -> Result<String, String> {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
        if self.rest.starts_with('\'') {
            return Ok(self.quoted('\'')?.replace("\\'", "'"));
        }
        if self.rest.starts_with('"') {
            return interpolate(&unescape(self.quoted('"')?), scopes, state);
        }
        let line = self.line();
        let value = line.split_once(" #").map_or(line, |(value, _)| value);
        interpolate(value.trim_end(), scopes, state)
    }

    fn quoted(&mut self, quote: char) -> Result<&'a str, String> {
        let text: &'a str = &self.rest[1..];
        let mut is_escaped = false;
        for (index, next) in text.char_indices() {
            if next == quote && !is_escaped {
                self.rest = &text[index + 1..];
                return Ok(&text[..index]);
            }
            is_escaped = next == '\\' && !is_escaped;
        }
        self.rest = "";
        Err("unterminated quote".to_owned())
    }
}

/// Resolves the escapes of a double-quoted value before it is interpolated.
fn unescape(mut text: &str) -> String {
    const ESCAPES: [(char, &str); 10] = [
        ('a', "\x07"),
        ('b', "\x08"),
        ('f', "\x0c"),
        ('n', "\n"),
        ('r', "\r"),
        ('t', "\t"),
        ('v', "\x0b"),
        ('"', "\""),
        ('\\', "\\"),
        ('$', "$$"),
    ];
    let mut output = String::new();
    while let Some((before, after)) = text.split_once('\\') {
        output.push_str(before);
        let octal = after.get(..4).filter(|digits| digits.starts_with('0'));
        if let Some(byte) = octal.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            output.push(char::from(byte));
            text = &after[4..];
        } else if let Some((_, value)) = ESCAPES.iter().find(|(key, _)| after.starts_with(*key)) {
            output.push_str(value);
            text = &after[1..];
        } else {
            output.push('\\');
            text = after;
        }
    }
    output + text
}
