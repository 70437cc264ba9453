//! Checks that modules import only from the rows below their own in the map of `lib.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Returns the first segment of each path that starts with `crate::`, or with enough `super::` to leave its top-level module.
fn imports(code: &str, depth: usize) -> BTreeSet<&str> {
    let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap();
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
    let ends_name = |character: char| !character.is_alphanumeric() && character != '_';
    starts
        .into_iter()
        .filter_map(|start| start.split(ends_name).next())
        .filter(|name| !name.is_empty())
        .collect()
}

/// Adds the imports of every file in `folder`, by top-level module. Tests may import anything.
fn read(
    folder: &Path,
    module: Option<&str>,
    depth: usize,
    modules: &mut BTreeMap<String, BTreeSet<String>>,
) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let module = module.unwrap_or(name);
        if ["lib", "layers", "tests"].contains(&name) {
            continue;
        }
        if path.is_dir() {
            read(&path, Some(module), depth + 1, modules);
        } else {
            let code = fs::read_to_string(&path).unwrap();
            let imports = imports(&code, depth).into_iter().map(str::to_owned);
            modules
                .entry(module.to_owned())
                .or_default()
                .extend(imports);
        }
    }
}

/// Returns the row of each module, counted from the top.
fn rows(lib: &str) -> BTreeMap<&str, usize> {
    let map = lib.split("//! ```").nth(1).unwrap();
    let rows = map.lines().skip(1).enumerate().flat_map(|(row, line)| {
        let names = line.trim_start_matches("//! ").split("   ").next().unwrap();
        names.split_whitespace().map(move |name| (name, row))
    });
    rows.collect()
}

#[test]
fn modules_import_only_from_the_rows_below_their_own() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut modules = BTreeMap::new();
    read(&folder, None, 1, &mut modules);
    let lib = fs::read_to_string(folder.join("lib.rs")).unwrap();
    let rows = rows(&lib);
    assert_eq!(
        Vec::from_iter(modules.keys()),
        Vec::from_iter(rows.keys()),
        "the map shows each module"
    );
    let mut upward = Vec::new();
    for (module, imports) in &modules {
        for import in imports {
            // The names that `lib.rs` exports belong to these modules.
            let import = match import.as_str() {
                "AuditDestination" | "Config" | "Remote" => "config",
                "DiskFull" => "disk",
                "RaftError" => "raft",
                "ServerError" | "run" => "serve",
                other => other,
            };
            if import != module
                && rows
                    .get(import)
                    .is_some_and(|row| *row <= rows[module.as_str()])
            {
                upward.push(format!("{module} imports {import}"));
            }
        }
    }
    assert!(upward.is_empty(), "{upward:#?}");
}

#[test]
fn grouped_and_relative_imports_are_found() {
    let code = "use crate::{Config, api::{Api, table}, raft};\nuse super::super::front::aws;\nuse super::own;";
    assert_eq!(
        Vec::from_iter(imports(code, 2)),
        ["Config", "api", "front", "raft"]
    );
}
