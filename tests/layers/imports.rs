//! Finds the imports between the top-level modules of a crate, from its formatted source.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// For each top-level module, the others that it imports.
pub(crate) type Graph = BTreeMap<String, BTreeSet<String>>;

/// Test code may import anything.
const TEST_MODULES: [&str; 5] = ["tests", "fuzz", "fixture", "golden", "fake_server"];

/// Returns the Rust files below a folder, each without its comments and tests.
pub(crate) fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("the folder is readable") {
        let path = entry.expect("the folder is readable").path();
        if TEST_MODULES
            .iter()
            .any(|name| path.with_extension("").ends_with(name))
        {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("the file is readable");
            let lines = text
                .lines()
                .take_while(|line| !line.ends_with("mod tests {"))
                .filter(|line| !line.trim_start().starts_with("//"));
            found.push((path, Vec::from_iter(lines).join("\n")));
        }
    }
    found
}

/// `root` is the text of the crate's `lib.rs` or `main.rs`.
pub(crate) fn graph(folder: &Path, root: &str) -> Graph {
    let exports = exports(root);
    let mut graph = Graph::new();
    for (path, code) in sources(folder) {
        let path = path
            .strip_prefix(folder)
            .expect("it was found there")
            .with_extension("");
        let segments = Vec::from_iter(path.iter().map(|segment| segment.to_string_lossy()));
        if !["lib", "main", "bin"].contains(&&*segments[0]) {
            let modules = imports(&code, segments.len())
                .into_iter()
                .map(|name| exports.get(name).copied().unwrap_or(name).to_owned());
            graph
                .entry(segments[0].to_string())
                .or_default()
                .extend(modules);
        }
    }
    let modules = BTreeSet::from_iter(graph.keys().cloned());
    for (module, imports) in &mut graph {
        imports.retain(|import| import != module && modules.contains(import));
    }
    graph
}

/// Maps each name that the crate's root imports to its module.
fn exports(root: &str) -> BTreeMap<&str, &str> {
    let mut exports = BTreeMap::new();
    for prefix in ["\nuse ", "\npub use ", "\npub(crate) use "] {
        for (tree, _) in root
            .split(prefix)
            .skip(1)
            .filter_map(|rest| rest.split_once(';'))
        {
            let mut names = names(tree).filter(|name| !["", "crate", "self"].contains(name));
            let module = names.next().expect("a path has a segment");
            let names = names.filter(|name| !root.contains(&format!("mod {name};")));
            exports.extend(names.map(|name| (name, module)));
        }
    }
    exports
}

/// Returns the first segment of each path that starts with `crate::`, or with enough `super::` to leave its top-level module.
fn imports(code: &str, depth: usize) -> BTreeSet<&str> {
    let after = |prefix: &str| Vec::from_iter(code.split(prefix).skip(1));
    let paths = [after("crate::"), after(&"super::".repeat(depth))].concat();
    paths.into_iter().flat_map(first_segments).collect()
}

/// Returns `a` for `a::b`, and both `a` and `c` for `{a::b, c}`.
fn first_segments(path: &str) -> Vec<&str> {
    let mut starts = vec![path];
    let mut nesting = 0;
    for (at, character) in path.char_indices() {
        nesting += i32::from(character == '{') - i32::from(character == '}');
        if nesting == 0 {
            break;
        }
        if nesting == 1 && ['{', ','].contains(&character) {
            starts.push(path[at + 1..].trim_start());
        }
    }
    starts
        .into_iter()
        .filter_map(|start| names(start).next())
        .filter(|name| !name.is_empty())
        .collect()
}

fn names(code: &str) -> impl Iterator<Item = &str> {
    code.split(|character: char| !character.is_alphanumeric() && character != '_')
}

#[test]
fn grouped_and_relative_imports_are_found() {
    let code = "use crate::{Config, api::{Api, table}, raft};\nuse super::super::front::aws;\nuse super::own;";
    assert_eq!(
        Vec::from_iter(imports(code, 2)),
        ["Config", "api", "front", "raft"]
    );
}
