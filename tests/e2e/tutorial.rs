//! Every command of the tutorial runs, and prints what the page shows.

use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::{Cluster, eventually};

use crate::manual::{Example, examples, matches_expected_line, run};

const TUTORIAL: &str = include_str!("../../docs/getting-started/tutorial.md");
const DEADLINE: Duration = Duration::from_secs(30);

/// Replaces the words that differ in each run with a wildcard: durations, times, addresses and IDs.
fn pattern(line: &str) -> String {
    let words = line.split_whitespace().map(|word| {
        let digits = word.chars().filter(char::is_ascii_digit).count();
        let is_duration = word.trim_end_matches('s').parse::<f64>().is_ok() && word.contains('.');
        match word
            .strip_prefix("http://")
            .and_then(|url| url.split_once(':'))
        {
            Some((_, port)) => format!("http://…:{port}"),
            None if is_duration || digits > 4 => "…".to_owned(),
            None => word.to_owned(),
        }
    });
    Vec::from_iter(words).join(" ")
}

/// The page's lines must appear in order. A real rollout may print more steps.
fn check(example: &Example, printed: &str) -> anyhow::Result<()> {
    let mut lines = printed.lines();
    for shown in example.printed.iter().filter(|line| !line.is_empty()) {
        let found = lines.any(|line| matches_expected_line(&pattern(shown), line));
        ensure!(
            found,
            "`{}` did not print `{shown}`:\n{printed}",
            example.command
        );
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn the_tutorial_runs_as_shown() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let examples = examples(TUTORIAL);
    ensure!(
        examples.len() > 10,
        "only {} examples were found",
        examples.len()
    );
    for example in &examples {
        let fails = example
            .printed
            .iter()
            .any(|line| line.starts_with("error:"));
        let line = format!("{} {} 2>&1", if fails { "!" } else { "" }, example.command);
        let attempt = || {
            let printed = run(&cluster, folder.path(), &line)?;
            println!("$ {}\n{printed}", example.command);
            check(example, &printed)
        };
        if example.command.starts_with("curl ") || example.command.starts_with("ctl logs ") {
            eventually(DEADLINE, &example.command, async || attempt().map(Some)).await?;
        } else {
            attempt()?;
        }
    }
    cluster.finish().await
}
