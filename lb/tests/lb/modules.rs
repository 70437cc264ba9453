//! Checks that each module depends only on the modules below it in the map in `lib.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Returns a file's `crate::` imports, excluding those in its tests.
fn imports(text: &str) -> impl Iterator<Item = &str> {
    let code = text.split("#[cfg(test)]\nmod tests").next();
    let paths = code.unwrap_or_default().split("crate::").skip(1);
    paths.filter_map(|path| {
        path.split(|end: char| !end.is_alphanumeric() && end != '_')
            .next()
    })
}

/// Collects each module's imports, including those of its submodules.
fn read(folder: &Path, module: Option<&str>, modules: &mut BTreeMap<String, BTreeSet<String>>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let module = module.unwrap_or(name);
        if path.is_dir() {
            read(&path, Some(module), modules);
        } else if !["lib", "tests", "fuzz"].contains(&name) {
            let text = fs::read_to_string(&path).unwrap();
            let imports = imports(&text).filter(|import| *import != module);
            let known = modules.entry(module.to_owned()).or_default();
            known.extend(imports.map(str::to_owned));
        }
    }
}

/// Returns the row of each module in the map of `lib.rs`, counted from the top.
fn map(text: &str) -> BTreeMap<&str, usize> {
    let map = text.split("//! ```").nth(3).unwrap();
    let rows = map.lines().skip(1).enumerate().flat_map(|(row, line)| {
        let names = line.trim_start_matches("//! ").split("   ").next();
        let names = names.unwrap_or_default().split_whitespace();
        names.map(move |name| (name, row))
    });
    rows.collect()
}

#[test]
fn modules_import_only_from_the_rows_below_their_own() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut modules = BTreeMap::new();
    read(&folder, None, &mut modules);
    assert!(modules["proxy"].contains("routing"), "{modules:?}");
    let text = fs::read_to_string(folder.join("lib.rs")).unwrap();
    let rows = map(&text);
    let (known, shown): (Vec<_>, Vec<_>) = (modules.keys().collect(), rows.keys().collect());
    assert_eq!(known, shown, "the map shows each module");
    for (module, imports) in &modules {
        let below = |import: &&String| rows.get(import.as_str()) > Some(&rows[module.as_str()]);
        // Imports that are not modules are re-exports from `lib.rs`.
        let wrong = imports
            .iter()
            .filter(|import| modules.contains_key(*import) && !below(import));
        assert_eq!(wrong.collect::<Vec<_>>(), Vec::<&String>::new(), "{module}");
    }
}
