//! Records what a copy did not preserve.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// One way in which a copy differs from its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Warning {
    Changed,
    Socket,
    Device,
    Pipe,
    UnknownType,
    KernelFile,
    HardLink,
    Xattr,
    SpecialMode,
    Holes,
}

impl Warning {
    fn text(self) -> &'static str {
        match self {
            Self::Changed => "files changed while they were read and may be inconsistent",
            Self::Socket => "sockets were skipped",
            Self::Device => "device files were skipped",
            Self::Pipe => "named pipes were skipped",
            Self::UnknownType => "archive entries of an unknown type were skipped",
            Self::KernelFile => "files that the kernel generates were skipped",
            Self::HardLink => "hard links became separate files",
            Self::Xattr => "extended attributes were dropped",
            Self::SpecialMode => "setuid, setgid and sticky bits were dropped",
            Self::Holes => "some holes of sparse files were filled with zeros",
        }
    }
}

/// For each kind of warning, the first affected path and the number of others. The size is bounded.
#[derive(Debug, Default)]
pub struct Warnings {
    kinds: BTreeMap<Warning, (PathBuf, u64)>,
    /// One file can cause the same warning several times in a row.
    last: Option<(Warning, PathBuf)>,
}

impl Warnings {
    pub fn add(&mut self, warning: Warning, path: &Path) {
        let current = Some((warning, path.to_owned()));
        if self.last == current {
            return;
        }
        self.last = current;
        self.kinds
            .entry(warning)
            .and_modify(|(_, others)| *others += 1)
            .or_insert_with(|| (path.to_owned(), 0));
    }

    /// Returns one line for each kind of warning.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let lines = self.kinds.iter().map(|(warning, (first, others))| {
            let text = warning.text();
            match *others {
                0 => format!("{text}: {first:?}"),
                _ => format!("{text}: {first:?} and {others} more"),
            }
        });
        lines.collect()
    }
}
