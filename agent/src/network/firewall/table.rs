//! An in-memory model of an nftables table, and scripts that apply the difference between two versions.
//!
//! A transaction is atomic for rules, but not for a packet in flight: the old rules can look it up in a map that has
//! just been deleted, and then reset its connection. A set or map that is still needed is therefore never deleted.

use std::collections::BTreeMap;

/// A table in the `ip` family. A set or chain with a given name must always have the same declaration.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::network) struct Table {
    sets: BTreeMap<String, Set>,
    chains: BTreeMap<String, Chain>,
}

/// A set, or a map.
#[derive(Debug, PartialEq, Eq)]
struct Set {
    kind: &'static str,
    declaration: &'static str,
    /// Each element in nft syntax, by key.
    elements: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq, Eq)]
struct Chain {
    /// Empty unless it is a base chain.
    declaration: &'static str,
    rules: Vec<String>,
}

impl Table {
    pub(in crate::network) fn set(
        &mut self,
        name: &str,
        declaration: &'static str,
        keys: impl Iterator<Item = impl ToString>,
    ) {
        let elements = keys.map(|key| (key.to_string(), key.to_string())).collect();
        self.sets.insert(
            name.to_owned(),
            Set {
                kind: "set",
                declaration,
                elements,
            },
        );
    }

    pub(in crate::network) fn map(
        &mut self,
        name: &str,
        declaration: &'static str,
        pairs: impl Iterator<Item = (String, String)>,
    ) {
        let elements = pairs
            .map(|(key, value)| (key.clone(), format!("{key} : {value}")))
            .collect();
        self.sets.insert(
            name.to_owned(),
            Set {
                kind: "map",
                declaration,
                elements,
            },
        );
    }

    /// Adds a chain with one rule per non-comment line.
    pub(in crate::network) fn chain(&mut self, name: &str, declaration: &'static str, rules: &str) {
        let lines = rules.lines().map(str::trim);
        let rules = lines
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .map(str::to_owned)
            .collect();
        self.chains
            .insert(name.to_owned(), Chain { declaration, rules });
    }

    /// Returns the script that creates this table, replacing any table with the same name.
    pub(in crate::network) fn whole(&self, table: &str) -> String {
        format!(
            "{}add table ip {table}\n{}",
            removal(table),
            self.changes(table, &Self::default())
        )
    }

    /// Returns the script that refills an existing table in place. `listing` is the output of `nft list table`.
    pub(in crate::network) fn refill(&self, table: &str, listing: &str) -> String {
        let (mut flushes, mut old_sets, mut old_chains) = (Vec::new(), Vec::new(), Vec::new());
        for line in listing.lines() {
            match Vec::from_iter(line.split_whitespace())[..] {
                [kind @ ("set" | "map"), name, "{"] => {
                    flushes.push(format!("flush {kind} ip {table} {name}\n"));
                    if !self.sets.contains_key(name) {
                        old_sets.push(format!("delete {kind} ip {table} {name}\n"));
                    }
                }
                ["chain", name, "{"] if !self.chains.contains_key(name) => {
                    old_chains.push(format!("delete chain ip {table} {name}\n"));
                }
                _ => {}
            }
        }
        format!(
            "flush table ip {table}\n{}{}{}{}",
            flushes.concat(),
            self.changes(table, &Self::default()),
            old_sets.concat(),
            old_chains.concat()
        )
    }

    /// Returns the script that turns `before` into this table. Objects are created before they are referenced, and
    /// deleted only once unreferenced.
    pub(in crate::network) fn changes(&self, table: &str, before: &Self) -> String {
        let mut lines = Vec::new();
        for (name, Chain { declaration, .. }) in only_in(&self.chains, &before.chains) {
            lines.push(format!("add chain ip {table} {name} {{ {declaration} }}"));
        }
        for (
            name,
            Set {
                kind, declaration, ..
            },
        ) in only_in(&self.sets, &before.sets)
        {
            lines.push(format!("add {kind} ip {table} {name} {{ {declaration} }}"));
        }
        let none = BTreeMap::new();
        for (name, set) in &self.sets {
            let old = before.sets.get(name).map_or(&none, |set| &set.elements);
            let deleted: Vec<&str> = differing(old, &set.elements)
                .map(|(key, _)| key.as_str())
                .collect();
            let added = differing(&set.elements, old)
                .map(|(_, element)| element.as_str())
                .collect();
            for (verb, elements) in [("delete", deleted), ("add", added)] {
                if !elements.is_empty() {
                    lines.push(format!(
                        "{verb} element ip {table} {name} {{ {} }}",
                        elements.join(", ")
                    ));
                }
            }
        }
        for (name, _) in differing(&before.chains, &self.chains) {
            lines.push(format!("flush chain ip {table} {name}"));
        }
        for (name, chain) in differing(&self.chains, &before.chains) {
            lines.extend(
                chain
                    .rules
                    .iter()
                    .map(|rule| format!("add rule ip {table} {name} {rule}")),
            );
        }
        for (name, set) in only_in(&before.sets, &self.sets) {
            lines.push(format!("delete {} ip {table} {name}", set.kind));
        }
        for (name, _) in only_in(&before.chains, &self.chains) {
            lines.push(format!("delete chain ip {table} {name}"));
        }
        lines.join("\n") + "\n"
    }
}

/// Returns the script that removes a table. It is added first, so that deleting it cannot fail.
pub(super) fn removal(table: &str) -> String {
    format!("add table ip {table}\ndelete table ip {table}\n")
}

fn only_in<'a, T>(
    one: &'a BTreeMap<String, T>,
    other: &BTreeMap<String, T>,
) -> impl Iterator<Item = (&'a String, &'a T)> {
    one.iter().filter(|(key, _)| !other.contains_key(*key))
}

/// Returns the entries of `one` that are missing or different in `other`.
fn differing<'a, T: PartialEq>(
    one: &'a BTreeMap<String, T>,
    other: &BTreeMap<String, T>,
) -> impl Iterator<Item = (&'a String, &'a T)> {
    one.iter()
        .filter(|(key, value)| other.get(*key) != Some(*value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refill_deletes_only_the_sets_and_chains_that_are_no_longer_needed() {
        let mut table = Table::default();
        table.chain("same", "", "accept");
        table.set("members", "type mark;", [1].iter());
        let listing = "table ip t {\n\tset members {\n\t\ttype mark\n\t}\n\tmap old {\n\t}\n\tchain same {\n\t}\n\tchain old {\n\t}\n}";
        let expected = "\
flush table ip t
flush set ip t members
flush map ip t old
add chain ip t same {  }
add set ip t members { type mark; }
add element ip t members { 1 }
add rule ip t same accept
delete map ip t old
delete chain ip t old
";
        assert_eq!(table.refill("t", listing), expected);
    }

    #[test]
    fn a_change_updates_only_differences_and_deletes_a_chain_after_its_last_use() {
        let table = |chain: &str, members: [u8; 2]| {
            let mut table = Table::default();
            table.chain("same", "", "accept");
            table.chain(chain, "", "# Why.\n drop");
            table.set("members", "type mark;", members.iter());
            table.map(
                "tasks",
                "type mark : verdict;",
                [("7".to_owned(), format!("goto {chain}"))].into_iter(),
            );
            table
        };
        let expected = "\
add chain ip t new {  }
delete element ip t members { 1 }
add element ip t members { 3 }
delete element ip t tasks { 7 }
add element ip t tasks { 7 : goto new }
flush chain ip t old
add rule ip t new drop
delete chain ip t old
";
        assert_eq!(
            table("new", [2, 3]).changes("t", &table("old", [1, 2])),
            expected
        );
    }
}
