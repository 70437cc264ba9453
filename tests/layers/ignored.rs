//! Checks the `#[ignore]` attributes, from which `tests/tools/tests-of.sh` selects the tests of each make target.

use std::fs;
use std::path::Path;

const FOLDERS: [&str; 6] = ["agent", "cli", "controlplane", "lb", "proto", "tests"];
/// Tests in these folders need root, unless they are in an inline `mod tests`.
const PRIVILEGED: [&str; 3] = ["agent/tests/containerd", "tests/e2e", "tests/installation"];
const REGULAR: &str = "`make test`\"]";
/// The tests of these targets are selected by name.
const SELECTED: [&str; 2] = ["`make test-extended`\"]", "`make test-long`\"]"];

struct Test {
    name: String,
    /// The line of its `#[ignore]` attribute.
    ignore: Option<String>,
    needs_root: bool,
}

fn parse(path: &Path, source: &str) -> Vec<Test> {
    let is_privileged = PRIVILEGED.iter().any(|folder| path.starts_with(folder));
    let (mut tests, mut is_test, mut ignore) = (Vec::new(), false, None);
    for line in source.lines() {
        let code = line.trim_start().trim_start_matches("async ");
        if code == "#[test]" || code.starts_with("#[tokio::test") {
            is_test = true;
        } else if code.starts_with("#[ignore") {
            ignore = Some(code.to_owned());
        } else if is_test && let Some(rest) = code.strip_prefix("fn ") {
            is_test = false;
            tests.push(Test {
                name: rest.chars().take_while(|next| *next != '(').collect(),
                ignore: ignore.take(),
                needs_root: is_privileged && !line.starts_with(' '),
            });
        }
    }
    tests
}

/// `path` is relative to the workspace.
fn collect(path: &Path, tests: &mut Vec<Test>) {
    let absolute = crate::workspace().join(path);
    if absolute.is_dir() {
        for entry in fs::read_dir(absolute).expect("the folder is readable") {
            let name = entry.expect("the folder is readable").file_name();
            collect(&path.join(name), tests);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let source = fs::read_to_string(absolute).expect("the file is readable");
        tests.extend(parse(path, &source));
    }
}

fn violations(tests: &[Test]) -> Vec<String> {
    let is_unique = |name: &str| tests.iter().filter(|test| test.name == name).count() == 1;
    let is_selected = |line: &str| SELECTED.iter().any(|ending| line.ends_with(ending));
    let mut found = Vec::new();
    for test in tests {
        let advice = match &test.ignore {
            None if test.needs_root => "add #[ignore = \"needs root: `make test-extended`\"]",
            Some(line) if !line.ends_with(REGULAR) && !is_selected(line) => {
                "end the reason with `make test`, `make test-extended` or `make test-long`"
            }
            Some(line) if is_selected(line) && !is_unique(&test.name) => {
                "rename it, because its target's tests are selected by name"
            }
            _ => continue,
        };
        found.push(format!("{}: {advice}", test.name));
    }
    found
}

#[test]
fn privileged_tests_are_ignored_and_every_reason_names_a_target() {
    let mut tests = Vec::new();
    for folder in FOLDERS {
        collect(Path::new(folder), &mut tests);
    }
    assert!(tests.iter().any(|test| test.needs_root));

    let found = violations(&tests);
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn planted_mistakes_in_ignore_attributes_are_found() {
    for source in [
        "#[tokio::test]\nasync fn a() {}",
        "#[test]\n#[ignore = \"slow\"]\nfn a() {}",
        "#[test]\n#[ignore = \"`make test-long`\"]\nfn a() {}\n    #[test]\n    fn a() {}",
    ] {
        let tests = parse(Path::new("tests/e2e/a.rs"), source);
        assert_eq!(violations(&tests).len(), 1, "{source}");
    }
}
