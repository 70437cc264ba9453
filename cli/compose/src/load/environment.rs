//! Parses env files: `.env`, `--env-file`, `env_file` and `label_file`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use roadstead_base::error::Error;
use roadstead_base::input::{self, Problem};
use roadstead_project::variables::template::{INHERITED, escape};

use super::state::State;
use super::variables::{interpolate, lookup};
use super::{Variables, invalid};

pub(super) const DEFAULT_NAME: &str = ".env";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Dotenv,
    /// No quotes, escapes or interpolation, as in `docker run --env-file`.
    Raw,
}

#[derive(Debug, Clone)]
pub(super) struct EnvFile {
    name: String,
    entries: Entries,
    /// In bytes.
    size: usize,
    /// Of the lines that have no entry.
    problems: Vec<Problem>,
    /// The line of each entry, unless the entries were stored.
    lines: Vec<usize>,
}

/// The names and the templates of an env file, in their order.
pub(super) type Entries = Vec<(String, String)>;

/// Finds the files that services name in `env_file`.
#[derive(Debug, Default)]
pub(super) struct ServiceEnvFiles {
    pub(super) folder: PathBuf,
    /// The file that an environment has in place of `.env`.
    pub(super) replacement: Option<String>,
    /// The first `NAME.SUFFIX` that exists takes the place of any other file.
    pub(super) suffixes: Vec<String>,
    /// By path in the folder: the files of the last release.
    pub(super) stored: BTreeMap<String, Entries>,
    /// Whether the cluster has variables that can take the place of `.env`.
    pub(super) has_stored_variables: bool,
}

impl ServiceEnvFiles {
    /// Returns a file's path, relative if it is in the folder, and the file or its stored copy.
    pub(super) fn find(
        &self,
        path: &Path,
        format: Format,
    ) -> Result<(String, Option<EnvFile>), Error> {
        let key = |path: &Path| {
            let relative = path.strip_prefix(&self.folder).unwrap_or(path);
            relative.to_string_lossy().into_owned()
        };
        let suffixes = self.suffixes.iter().filter(|_| key(path) != DEFAULT_NAME);
        let own = suffixes
            .map(|suffix| path.with_added_extension(suffix))
            .find(|own| own.is_file() || self.stored.contains_key(&key(own)));
        let path = own.as_deref().unwrap_or(path);
        let key = key(path);
        let is_default = key == DEFAULT_NAME;
        let replacement = self.replacement.as_ref().filter(|_| is_default);
        let path = replacement.map_or_else(|| path.to_owned(), |name| self.folder.join(name));
        if !matches!(path.try_exists(), Ok(false)) {
            return Ok((key, Some(EnvFile::read(&path, format)?)));
        }

        let may_be_empty = replacement.is_some() || is_default && self.has_stored_variables;
        let entries = self.stored.get(&key).cloned();
        let file = entries
            .or(may_be_empty.then(Vec::new))
            .map(|entries| EnvFile::stored(&path, entries));
        Ok((key, file))
    }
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
pub(super) fn default_files(folder: &Path, name: &str) -> Result<Vec<EnvFile>, Error> {
    let path = folder.join(name);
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

        let mut file = Self {
            size: text.len(),
            ..Self::stored(path, Vec::new())
        };
        let (mut parser, mut line) = (
            Parser {
                rest: &text,
                format,
            },
            1,
        );
        while !parser.rest.is_empty() {
            let start = parser.rest;
            match parser.statement() {
                Ok(None) => {}
                Ok(Some(entry)) => {
                    file.entries.push(entry);
                    file.lines.push(line);
                }
                Err(message) => file
                    .problems
                    .push(Problem::new(format!("line {line}"), message)),
            }
            line += start[..start.len() - parser.rest.len()]
                .matches('\n')
                .count();
        }
        Ok(file)
    }

    pub(super) fn stored(path: &Path, entries: Entries) -> Self {
        Self {
            name: path.to_string_lossy().into_owned(),
            entries,
            size: 0,
            problems: Vec::new(),
            lines: Vec::new(),
        }
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(&self.name)
    }

    pub(super) fn entries(&self) -> &Entries {
        &self.entries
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
        let mut problems = self.problems.clone();
        if let Err(message) = state.charge(self.size) {
            problems.push(Problem::new("", message));
        }

        for (index, (name, template)) in self.entries.iter().enumerate() {
            if state.is_exhausted() {
                break;
            }
            let visible = [scopes, &[&*output]].concat();
            let value = if template == INHERITED {
                let value = lookup(&visible, name).cloned();
                state
                    .charge(value.as_ref().map_or(0, String::len))
                    .map(|()| value)
            } else {
                interpolate(template, &visible, state).map(Some)
            };

            match value {
                Ok(value) => output.extend(value.map(|value| (name.clone(), value))),
                Err(message) => {
                    let place = self
                        .lines
                        .get(index)
                        .map_or_else(|| name.clone(), |line| format!("line {line}"));
                    problems.push(Problem::new(place, message));
                }
            }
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

    /// Consumes one assignment, comment or empty line, even if it is invalid. Returns a name and its template.
    fn statement(&mut self) -> Result<Option<(String, String)>, String> {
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
            return Ok(Some((name.to_owned(), INHERITED.to_owned())));
        };
        self.rest = rest;
        let template = if is_raw {
            escape(self.line())
        } else {
            self.template()?
        };
        // A single dollar sign is text.
        let template = if template == INHERITED {
            escape(&template)
        } else {
            template
        };
        Ok(Some((name.to_owned(), template)))
    }

    fn template(&mut self) -> Result<String, String> {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
        if self.rest.starts_with('\'') {
            return Ok(escape(&self.quoted('\'')?.replace("\\'", "'")));
        }
        if self.rest.starts_with('"') {
            return Ok(unescape(self.quoted('"')?));
        }
        let line = self.line();
        let value = line.split_once(" #").map_or(line, |(value, _)| value);
        Ok(value.trim_end().to_owned())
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
