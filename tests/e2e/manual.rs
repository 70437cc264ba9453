//! Reads and runs the examples on a page of the manual.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use roadstead_tests::{Cluster, binaries};

/// Delimits a code block.
const FENCE: &str = "```";
/// The wildcard in expected output.
const ANYTHING: char = '…';

/// A command and its expected output.
pub(crate) struct Example {
    pub(crate) command: String,
    pub(crate) printed: Vec<String>,
}

/// Returns the examples: indented lines that start with `$`, each with the output lines below it.
pub(crate) fn examples(guide: &str) -> Vec<Example> {
    let mut examples: Vec<Example> = Vec::new();
    let outside = guide.split(FENCE).step_by(2).flat_map(str::lines);
    for line in outside.filter_map(|line| line.strip_prefix("    ")) {
        match (line.strip_prefix("$ "), examples.last_mut()) {
            (Some(command), _) => examples.push(Example {
                command: command.to_owned(),
                printed: Vec::new(),
            }),
            (None, Some(example)) => example.printed.push(line.to_owned()),
            (None, None) => {}
        }
    }
    examples
}

/// Returns the files: code blocks that have a file name after the language.
pub(crate) fn files(guide: &str) -> impl Iterator<Item = (&str, &str)> {
    let fenced = guide.split(FENCE).skip(1).step_by(2);
    fenced.filter_map(|block| {
        let (first, text) = block.split_once('\n')?;
        let (_language, name) = first.split_once(' ')?;
        Some((name, text))
    })
}

/// Returns whether a line matches the expected one. Column widths are ignored.
pub(crate) fn matches_expected_line(pattern: &str, line: &str) -> bool {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (pattern, mut rest) = (words(pattern), words(line));
    let mut parts = pattern.split(ANYTHING);
    let first = parts.next().unwrap_or_default().trim_end().to_owned();
    if !rest.starts_with(&first) {
        return false;
    }
    rest.drain(..first.len());
    let mut open_end = false;
    for part in parts {
        let part = part.trim();
        open_end = part.is_empty();
        let Some(at) = rest.find(part) else {
            return false;
        };
        rest.drain(..at + part.len());
    }
    open_end || rest.is_empty()
}

/// Runs a command as a reader would; returns its standard output.
pub(crate) fn run(cluster: &Cluster, folder: &Path, command: &str) -> anyhow::Result<String> {
    let ctl = binaries::ctl();
    let path = ctl.parent().context("ctl is in a folder")?.display();
    let path = format!("{path}:{}", std::env::var("PATH")?);
    // Debian's own Python has the library for WebSockets.
    let command = command.replacen("python3 ", "/usr/bin/python3 ", 1);
    let output = Command::new("bash")
        .args(["-c", &command])
        .current_dir(folder)
        .env("PATH", path)
        .env("HOME", folder)
        .env(
            "ROADSTEAD_ENDPOINT",
            format!("unix:{}", cluster.socket().display()),
        )
        .output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "`{command}` ended with {}: {stderr}",
        output.status
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::matches_expected_line;

    #[test]
    fn anything_stands_for_anything_and_the_rest_for_itself() {
        for (pattern, line, same) in [
            ("v1 …", "v1 a1b2", true),
            ("v1 …", "v2 a1b2", false),
            ("a=…; Path=/", "a=1; Max-Age=2; Path=/", true),
            ("a=…; Path=/", "a=1; Path=/x", false),
            ("web   /health  …  x", "web  /health  30s  x", true),
            ("open", "opened", false),
        ] {
            assert_eq!(
                matches_expected_line(pattern, line),
                same,
                "{pattern} on {line}"
            );
        }
    }
}
