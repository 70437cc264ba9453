//! Matches paths against a `.dockerignore` file.

use std::str::Chars;

#[derive(Debug)]
pub(super) struct Ignore(Vec<Pattern>);

#[derive(Debug)]
struct Pattern {
    is_exception: bool,
    /// It ends with `**`, because a pattern for a directory covers its content.
    segments: Vec<Glob<Vec<Glob<Class>>>>,
}

/// `Any` is `**` among the segments of a path, and `*` among the characters of a name.
#[derive(Debug)]
enum Glob<T> {
    Any,
    One(T),
}

/// The characters that can be at one position.
#[derive(Debug)]
struct Class {
    is_negated: bool,
    ranges: Vec<(char, char)>,
}

impl Ignore {
    pub(super) fn parse(text: &str) -> Self {
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        Self(lines.filter_map(parse_pattern).collect())
    }

    /// The last matching pattern decides.
    pub(super) fn excludes(&self, path: &[String]) -> bool {
        let mut patterns = self.0.iter().rev();
        patterns
            .find(|pattern| glob(&pattern.segments, path, |own, name| name_matches(own, name)))
            .is_some_and(|pattern| !pattern.is_exception)
    }

    /// Returns whether an exception can match something in this directory.
    pub(super) fn may_include_below(&self, directory: &[String]) -> bool {
        let mut exceptions = self.0.iter().filter(|pattern| pattern.is_exception);
        exceptions.any(|pattern| {
            let fixed = pattern.segments.iter().map_while(|segment| match segment {
                Glob::Any => None,
                Glob::One(own) => Some(own),
            });
            fixed
                .zip(directory)
                .all(|(own, name)| name_matches(own, name))
        })
    }
}

fn parse_pattern(line: &str) -> Option<Pattern> {
    let line = line.trim();
    let exception = line.strip_prefix('!');
    let names = exception.unwrap_or(line).trim().split('/');
    let mut segments = Vec::new();
    for name in names.filter(|name| !matches!(*name, "" | ".")) {
        if name.starts_with("**") {
            segments.push(Glob::Any);
        }
        if name != "**" {
            segments.push(Glob::One(parse_name(name)));
        }
    }
    if segments.is_empty() {
        return None;
    }
    segments.push(Glob::Any);
    Some(Pattern {
        is_exception: exception.is_some(),
        segments,
    })
}

fn parse_name(name: &str) -> Vec<Glob<Class>> {
    let literal = |character: char| Class {
        is_negated: false,
        ranges: vec![(character, character)],
    };
    let (mut characters, mut parts) = (name.chars(), Vec::new());
    while let Some(character) = characters.next() {
        parts.push(match character {
            '*' => Glob::Any,
            '?' => Glob::One(Class {
                is_negated: true,
                ranges: Vec::new(),
            }),
            '[' => Glob::One(parse_class(&mut characters)),
            '\\' => Glob::One(literal(characters.next().unwrap_or(character))),
            _ => Glob::One(literal(character)),
        });
    }
    parts
}

/// Reads up to the closing bracket.
fn parse_class(characters: &mut Chars<'_>) -> Class {
    let all = Vec::from_iter(characters.take_while(|character| *character != ']'));
    let is_negated = all.first() == Some(&'^');
    let (mut rest, mut ranges) = (&all[usize::from(is_negated)..], Vec::new());
    while let [first, tail @ ..] = rest {
        let (last, tail) = match tail {
            ['-', last, tail @ ..] => (last, tail),
            _ => (first, tail),
        };
        ranges.push((*first, *last));
        rest = tail;
    }
    Class { is_negated, ranges }
}

fn name_matches(pattern: &[Glob<Class>], name: &str) -> bool {
    glob(
        pattern,
        &Vec::from_iter(name.chars()),
        |class, character| {
            let mut ranges = class.ranges.iter();
            ranges.any(|(first, last)| (*first..=*last).contains(character)) != class.is_negated
        },
    )
}

/// Backtracks only to the last `Any`, so the time is at most quadratic.
fn glob<P, T>(pattern: &[Glob<P>], items: &[T], matches: impl Fn(&P, &T) -> bool) -> bool {
    let (mut position, mut index) = (0_usize, 0_usize);
    let mut retry: Option<(usize, usize)> = None;
    while index < items.len() {
        match (pattern.get(position), retry) {
            (Some(Glob::Any), _) => {
                retry = Some((position, index));
                position += 1;
            }
            (Some(Glob::One(own)), _) if matches(own, &items[index]) => {
                (position, index) = (position + 1, index + 1);
            }
            (_, Some((any, start))) => {
                retry = Some((any, start + 1));
                (position, index) = (any + 1, start + 1);
            }
            (_, None) => return false,
        }
    }
    pattern[position..]
        .iter()
        .all(|part| matches!(part, Glob::Any))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_they_do_in_docker() {
        for (patterns, path, is_excluded) in [
            ("data", "data/a/b", true),
            ("data", "src/data", false),
            ("./data/\r\n", "data", true),
            ("# data", "data", false),
            ("**/node_modules", "node_modules/a", true),
            ("**/node_modules", "a/b/node_modules/c", true),
            ("*.log", "a.b.log", true),
            ("*.log", "a/b.log", false),
            ("**.log", "a/b.log", true),
            ("*.py[c-e]", "a.pyd", true),
            ("*.py[^c]", "a.pyc", false),
            ("te?p", "temp", true),
            ("*\n!src", "src/main.rs", false),
            ("*\n!src\nsrc/big", "src/big", true),
        ] {
            let names = Vec::from_iter(path.split('/').map(str::to_owned));
            assert_eq!(
                Ignore::parse(patterns).excludes(&names),
                is_excluded,
                "{patterns:?} and {path}"
            );
        }
    }
}
