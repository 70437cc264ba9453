//! Checks the structure of every crate in the workspace.

mod ignored;
mod imports;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use imports::Graph;

/// Introduces the module map in the comment of a crate's root.
const MAP: &str = "imports only from the rows below its own";
const MAX_MODULES_WITHOUT_MAP: usize = 12;

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the modules that are in a cycle or import one.
fn cyclic(mut graph: Graph) -> Graph {
    while let Some((leaf, _)) = graph.iter().find(|(_, imports)| imports.is_empty()) {
        let leaf = leaf.clone();
        graph.remove(&leaf);
        for imports in graph.values_mut() {
            imports.remove(&leaf);
        }
    }
    graph
}

/// Returns the row of each module in the map, counted from the top. Three spaces end the names in a row.
fn rows(root: &str) -> Option<BTreeMap<&str, usize>> {
    let map = root.split_once(MAP)?.1.split("//! ```").nth(1)?;
    let mut rows = BTreeMap::new();
    for (row, line) in map.lines().skip(1).enumerate() {
        let names = line.trim_start_matches("//! ").split("   ").next()?;
        rows.extend(names.split_whitespace().map(|name| (name, row)));
    }
    Some(rows)
}

fn violations(folder: &Path) -> Vec<String> {
    let root = fs::read_to_string(folder.join("lib.rs"))
        .or_else(|_| fs::read_to_string(folder.join("main.rs")))
        .expect("a crate has a root");
    let graph = imports::graph(folder, &root);
    let Some(rows) = rows(&root) else {
        if graph.len() > MAX_MODULES_WITHOUT_MAP {
            return vec!["the crate needs a module map".to_owned()];
        }
        return cyclic(graph)
            .iter()
            .map(|(module, imports)| format!("cycle: {module} imports {imports:?}"))
            .collect();
    };
    if !graph.keys().eq(rows.keys()) {
        return vec![format!("the map must list exactly {:?}", graph.keys())];
    }
    let mut found = Vec::new();
    for (module, imports) in &graph {
        let upward = imports
            .iter()
            .filter(|import| rows[import.as_str()] <= rows[module.as_str()]);
        found.extend(upward.map(|import| format!("{module} imports {import}")));
    }
    found
}

#[test]
fn no_crate_has_a_cycle_or_contradicts_its_map() {
    let manifest = fs::read_to_string(workspace().join("Cargo.toml")).unwrap();
    let (_, rest) = manifest.split_once("members = [").unwrap();
    let (members, _) = rest.split_once(']').unwrap();
    let mut found: BTreeMap<_, _> = members
        .split('"')
        .skip(1)
        .step_by(2)
        .map(|member| (member, violations(&workspace().join(member).join("src"))))
        .collect();
    assert!(found.contains_key("lb"), "{found:?}");
    found.retain(|_, violations| !violations.is_empty());
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_planted_cycle_through_a_reexport_is_found() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let root = "mod high;\nmod low;\npub use high::Top;";
    write("lib.rs", root);
    write("high.rs", "use crate::low;");
    write("low.rs", "use crate::Top;");
    assert_eq!(violations(folder.path()).len(), 2);
    write(
        "lib.rs",
        &format!("{MAP}\n//! ```text\n//! high\n//! low\n//! ```\n{root}"),
    );
    assert_eq!(violations(folder.path()), ["low imports high"]);
}

#[test]
fn the_state_takes_ctl_commands_from_the_advice_module() {
    let core = workspace().join("controlplane/core/src");
    for module in ["state", "apply"] {
        for (path, code) in imports::sources(&core.join(module)) {
            assert!(!code.contains("`ctl "), "{}", path.display());
        }
    }
}
