//! A few files and symbolic links in memory. Paths have no leading slash, and directories are implied.

use std::collections::BTreeMap;
use std::sync::Arc;

const MAX_LINKS: usize = 8;

#[derive(Debug, Clone)]
pub(crate) enum Node {
    File(Arc<Vec<u8>>),
    Link(String),
    /// A file whose content was not kept, such as a hard link to a file elsewhere.
    Unknown,
}

impl Node {
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::File(content) => content.len() as u64,
            Self::Link(_) | Self::Unknown => 0,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Tree {
    nodes: BTreeMap<String, Node>,
    /// Invariant: the sum of the sizes of all nodes.
    bytes: u64,
}

impl Tree {
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn get(&self, path: &str) -> Option<&Node> {
        self.nodes.get(path)
    }

    /// Returns a file's content, following links.
    pub(crate) fn read(&self, path: &str) -> Option<&[u8]> {
        match self.get(&self.resolve(path)?)? {
            Node::File(content) => Some(content),
            Node::Link(_) | Node::Unknown => None,
        }
    }

    pub(crate) fn below(&self, directory: &str) -> Vec<String> {
        let prefix = join(directory, "");
        let paths = self.nodes.range(prefix.clone()..).map(|(path, _)| path);
        paths
            .take_while(|path| path.starts_with(&prefix))
            .cloned()
            .collect()
    }

    /// Resolves the links in a path. Returns `None` if they form a loop.
    pub(crate) fn resolve(&self, path: &str) -> Option<String> {
        let mut path = path.to_owned();
        for _ in 0..=MAX_LINKS {
            let mut ends = path
                .match_indices('/')
                .map(|(end, _)| end)
                .chain([path.len()]);
            let followed = ends.find_map(|end| {
                let (link, rest) = path.split_at(end);
                let Node::Link(target) = self.get(link)? else {
                    return None;
                };
                let base = if target.starts_with('/') {
                    ""
                } else {
                    split(link).0
                };
                Some(normalize(&format!("{base}/{target}{rest}")))
            });
            match followed {
                Some(next) => path = next,
                None => return Some(path),
            }
        }
        None
    }

    pub(crate) fn insert(&mut self, path: String, node: Node) {
        self.remove(&path);
        self.bytes += node.bytes();
        self.nodes.insert(path, node);
    }

    pub(crate) fn remove(&mut self, path: &str) {
        self.bytes -= self.nodes.remove(path).map_or(0, |node| node.bytes());
    }

    pub(crate) fn remove_below(&mut self, directory: &str) {
        for path in self.below(directory) {
            self.remove(&path);
        }
    }

    pub(crate) fn remove_all(&mut self, path: &str) {
        self.remove(path);
        self.remove_below(path);
    }

    /// Adds the nodes of a higher layer, which may write through links to directories.
    pub(crate) fn overlay(&mut self, upper: Self) {
        for (path, node) in upper.nodes {
            let (directory, name) = split(&path);
            let resolved = self
                .resolve(directory)
                .map(|directory| join(&directory, name));
            self.insert(resolved.unwrap_or(path), node);
        }
    }
}

pub(crate) fn normalize(path: &str) -> String {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => {
                names.pop();
            }
            _ => names.push(name),
        }
    }
    names.join("/")
}

pub(crate) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

pub(crate) fn join(directory: &str, name: &str) -> String {
    match directory {
        "" => name.to_owned(),
        _ => format!("{directory}/{name}"),
    }
}
