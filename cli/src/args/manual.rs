//! Checks the manual's links, and the `ctl` commands in the manual, the help and the product's messages.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::mistake::find_flag;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SOURCES: [&str; 9] = [
    "cli",
    "agent/src",
    "lb/src",
    "controlplane/core/src",
    "controlplane/project/src",
    "controlplane/server/src",
    "controlplane/stack/src",
    "controlplane/wire/src",
    "controlplane/console/src",
];

fn files(path: &Path, extension: &str) -> Vec<PathBuf> {
    if path.is_file() {
        return Vec::from_iter(
            path.extension()
                .filter(|own| *own == extension)
                .map(|_| path.to_owned()),
        );
    }
    let entries = fs::read_dir(path).unwrap();
    entries
        .flat_map(|entry| files(&entry.unwrap().path(), extension))
        .collect()
}

fn pages() -> Vec<PathBuf> {
    let names = [
        "README.md",
        "CONTRIBUTING.md",
        "ARCHITECTURE.md",
        "CHANGELOG.md",
        "SECURITY.md",
        "docs",
    ];
    names
        .iter()
        .flat_map(|name| files(&Path::new(ROOT).join(name), "md"))
        .collect()
}

/// Returns the lines of the product's source that are neither comments nor tests.
fn source_lines() -> Vec<(PathBuf, String)> {
    let mut lines = Vec::new();
    for path in SOURCES
        .iter()
        .flat_map(|folder| files(&Path::new(ROOT).join(folder), "rs"))
    {
        let text = fs::read_to_string(&path).unwrap();
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let code = product
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        lines.extend(code.map(|line| (path.clone(), line.to_owned())));
    }
    lines.retain(|(path, _)| {
        !path.ends_with("args/manual.rs") && !path.ends_with("args/reference.rs")
    });
    lines
}

#[derive(Default)]
struct Page {
    links: Vec<String>,
    anchors: BTreeSet<String>,
    /// Code spans, and the lines of code blocks.
    code: Vec<String>,
}

fn read(path: &Path) -> Page {
    let text = fs::read_to_string(path).unwrap();
    let (mut page, mut heading, mut block) = (Page::default(), None::<String>, None::<String>);
    for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                page.links.push(dest_url.into_string());
            }
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::End(TagEnd::Heading(_)) => page
                .anchors
                .extend(heading.take().map(|text| anchor(&text))),
            Event::Start(Tag::CodeBlock(_)) => block = Some(String::new()),
            Event::End(TagEnd::CodeBlock) => {
                let code = block.take().unwrap().replace("\\\n", " ");
                page.code.extend(code.lines().map(str::to_owned));
            }
            Event::Code(code) => {
                heading
                    .iter_mut()
                    .for_each(|heading| heading.push_str(&code));
                page.code.push(code.into_string());
            }
            Event::Text(text) => heading
                .iter_mut()
                .chain(&mut block)
                .for_each(|open| open.push_str(&text)),
            _ => {}
        }
    }
    page
}

/// Returns the anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let kept = heading
        .chars()
        .filter(|letter| letter.is_alphanumeric() || " -_".contains(*letter));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

fn check_link(page: &Path, link: &str) -> Result<(), String> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() {
        page.to_owned()
    } else {
        page.with_file_name(file)
    };
    if link.contains("://")
        || (target.exists() && (anchor.is_empty() || read(&target).anchors.contains(anchor)))
    {
        return Ok(());
    }
    Err(format!("{}: broken link {link}", page.display()))
}

/// Returns the arguments of each `ctl` command in a line of shell. Quoted text is one empty argument.
fn invocations(line: &str) -> Vec<Vec<String>> {
    let mut unquoted = String::new();
    let mut quote = None;
    for (at, letter) in line.char_indices() {
        match (quote, letter) {
            (None, '"') if line[at..].starts_with("\"$(") => {}
            (None, '\'' | '"') => quote = Some(letter),
            (None, _) => unquoted.push(letter),
            (Some(open), _) if open == letter => {
                quote = None;
                unquoted.push_str("''");
            }
            (Some(_), _) => {}
        }
    }
    let code = unquoted.split(" #").next().unwrap();
    let commands = code
        .split(['|', ';', '&', '(', ')', '`'])
        .filter_map(|command| {
            let is_prefix =
                |word: &&str| ["$", "sudo", "setsid"].contains(word) || word.contains('=');
            let mut words = command.split_whitespace().skip_while(is_prefix);
            (words.next()? == "ctl").then(|| words.map(str::to_owned).collect())
        });
    commands.collect()
}

/// Checks that each subcommand and flag exists, and that no flag is hidden. Values may be missing, as in prose.
fn check_command(root: &Command, words: &[String]) -> Result<(), String> {
    let mut command = root;
    let mut words = words.iter().map(|word| word.trim_matches(['[', ']']));
    while let Some(word) = words.next() {
        let is_name =
            word.starts_with(|letter: char| letter.is_ascii_lowercase()) && !word.contains('{');
        let is_flag =
            word.starts_with('-') && word.contains(|letter: char| letter.is_ascii_alphabetic());
        if word == "--" || word == "help" {
            break;
        } else if is_flag {
            let names = match word.strip_prefix("--") {
                Some(_) => vec![word.to_owned()],
                None => word
                    .chars()
                    .skip(1)
                    .map(|short| format!("-{short}"))
                    .collect(),
            };
            for name in names {
                let flag = find_flag(command, &name).filter(|flag| !flag.is_hide_set());
                let flag = flag.ok_or(format!("`{command}` has no flag {name}"))?;
                if flag.get_action().takes_values() && !word.contains('=') {
                    words.next();
                }
            }
        } else if let Some(below) = command.find_subcommand(word) {
            command = below;
        } else if command.has_subcommands() && command.get_positionals().next().is_none() {
            return if is_name {
                Err(format!("`{command}` has no subcommand {word}"))
            } else {
                Ok(())
            };
        }
    }
    Ok(())
}

fn tree() -> Command {
    let mut root = super::tree();
    root.build();
    root
}

fn problems(root: &Command, path: &Path, line: &str) -> Vec<String> {
    let commands = invocations(line);
    let errors = commands
        .iter()
        .filter_map(|words| check_command(root, words).err());
    errors
        .map(|why| format!("{}: {why}: {line}", path.display()))
        .collect()
}

#[test]
fn every_link_leads_somewhere() {
    let (mut broken, mut count) = (Vec::new(), 0);
    for page in pages() {
        let links = read(&page).links;
        count += links.len();
        broken.extend(
            links
                .iter()
                .filter_map(|link| check_link(&page, link).err()),
        );
    }
    let readme = Path::new(ROOT).join("README.md");
    for (_, line) in source_lines() {
        let links = line
            .split([' ', '"'])
            .filter(|word| word.starts_with("docs/") && word.contains(".md"));
        broken.extend(links.filter_map(|link| {
            check_link(&readme, link.trim_end_matches(['.', ',', ';', ')', ':'])).err()
        }));
    }
    assert!(
        count > 100 && broken.is_empty(),
        "{count} links:\n{}",
        broken.join("\n")
    );
}

#[test]
fn every_command_in_the_manual_and_in_messages_exists() {
    let (root, mut wrong, mut count) = (tree(), Vec::new(), 0);
    // The changelog also names commands as they were in earlier releases.
    for page in pages()
        .iter()
        .filter(|page| !page.ends_with("CHANGELOG.md"))
        .filter(|page| !page.parent().unwrap().ends_with("docs/changelog"))
    {
        for line in read(page).code {
            count += invocations(&line).len();
            wrong.extend(problems(&root, page, &line));
        }
    }
    for (path, line) in source_lines() {
        for quoted in line.split('`').skip(1).step_by(2) {
            wrong.extend(problems(&root, &path, quoted));
        }
    }
    assert!(
        count > 100 && wrong.is_empty(),
        "{count} commands:\n{}",
        wrong.join("\n")
    );
}

#[test]
fn wrong_commands_and_links_are_found() {
    let root = tree();
    let is_wrong = |line| !problems(&root, Path::new("page"), line).is_empty();
    assert!(!is_wrong(
        "$ ctl -o json service update web --image 'a --b' | grep -q x"
    ));
    assert!(is_wrong("ctl service udpate web"));
    assert!(is_wrong("x=$(ctl service update web --replicas 2)"));
    assert!(is_wrong("sudo ctl listener modify shop:80"));
    let readme = Path::new(ROOT).join("README.md");
    assert!(check_link(&readme, "docs/README.md#reference").is_ok());
    assert!(check_link(&readme, "docs/README.md#nothing").is_err());
    assert!(check_link(&readme, "nothing.md").is_err());
}

#[test]
fn the_readme_quotes_the_benchmarks() {
    let [readme, benchmarks] = ["README.md", "docs/benchmarks.md"]
        .map(|name| fs::read_to_string(Path::new(ROOT).join(name)).unwrap());
    for (row, sentence) in [
        (
            "One changed line, until `ctl up`",
            "`ctl up` returns | {} |",
        ),
        (
            "A changed dependency",
            "dependency, until all hosts answer with it | {} |",
        ),
        ("`make demo`, CPU time", "the demo needs {} of CPU time"),
        (
            "`make test` after the demo",
            "and take about {} on two cores",
        ),
    ] {
        let (_, cells) = benchmarks.split_once(&format!("\n| {row}")).expect(row);
        let cell = cells.split('|').nth(1).unwrap();
        let expected = sentence.replace("{}", cell.split('(').next().unwrap().trim());
        assert!(
            readme.replace('\n', " ").contains(&expected),
            "README.md lacks: {expected}"
        );
    }
}
