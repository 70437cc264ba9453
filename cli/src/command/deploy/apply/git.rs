//! Asks Git which commit a folder has.

use std::path::Path;
use std::process::{Command, Stdio};

use roadstead_core::state::release::configuration::{Ancestry, Commit};

const MAX_TEXT_CHARACTERS: usize = 200;
/// CI systems check out a commit without its branch.
const BRANCH_VARIABLES: [&str; 3] = ["GITHUB_HEAD_REF", "GITHUB_REF_NAME", "CI_COMMIT_REF_NAME"];

/// Returns `None` outside a checkout, before its first commit, or without Git.
pub(super) fn commit(folder: &Path, deployed: Option<&str>) -> Option<Commit> {
    let git = |arguments: &[&str]| run(folder, arguments);
    let head = git(&[
        "-c",
        "log.showSignature=false",
        "log",
        "-1",
        "--format=%H %ct %s",
    ])?;
    let (id, rest) = head.split_once(' ')?;
    let (time, subject) = rest.split_once(' ').unwrap_or((rest, ""));
    let is_shallow =
        git(&["rev-parse", "--is-shallow-repository"]).is_none_or(|answer| answer != "false");

    let in_ci = || {
        BRANCH_VARIABLES
            .iter()
            .find_map(|name| std::env::var(name).ok().filter(|branch| !branch.is_empty()))
    };
    let remote = git(&["remote"]).and_then(|names| {
        names
            .lines()
            .min_by_key(|name| *name != "origin")
            .map(str::to_owned)
    });
    let url = remote.and_then(|remote| git(&["config", "--get", &format!("remote.{remote}.url")]));
    let root =
        (!is_shallow).then(|| git(&["rev-list", "--first-parent", "--max-parents=0", "HEAD"]));

    // The ID comes from the control plane, and must not become an option.
    let deployed = deployed.filter(|other| other.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let ancestry = deployed.and_then(|other| {
        let is_ancestor =
            |older, newer| git(&["merge-base", "--is-ancestor", older, newer]).is_some();
        git(&["cat-file", "-e", other])?;
        match (is_ancestor(other, id), is_ancestor(id, other)) {
            (true, _) => Some(Ancestry::Descendant),
            (false, true) => Some(Ancestry::Ancestor),
            (false, false) => (!is_shallow).then_some(Ancestry::Diverged),
        }
    });

    Some(Commit {
        id: id.to_owned(),
        subject: shorten(subject),
        time: time.parse().ok()?,
        branch: git(&["symbolic-ref", "--quiet", "--short", "HEAD"])
            .or_else(in_ci)
            .as_deref()
            .map(shorten),
        is_clean: git(&[
            "status",
            "--porcelain",
            "--untracked-files=normal",
            "--",
            ".",
        ])
        .is_some_and(|changes| changes.is_empty()),
        repository: url.as_deref().and_then(repository),
        root: root.flatten(),
        compared_to: deployed.map(str::to_owned).zip(ancestry),
    })
}

pub(super) fn tracks(folder: &Path, file: &Path) -> bool {
    run(
        folder,
        &["ls-files", "--error-unmatch", "--", &file.to_string_lossy()],
    )
    .is_some()
}

fn run(folder: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .args(["--no-optional-locks", "-c", "core.fsmonitor=false"])
        .args(arguments)
        .current_dir(folder)
        .stdin(Stdio::null())
        .output()
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn shorten(text: &str) -> String {
    text.chars()
        .filter(|next| !next.is_control())
        .take(MAX_TEXT_CHARACTERS)
        .collect()
}

/// Gives the SSH and HTTPS addresses of a repository one spelling, without credentials. A local path names no repository.
fn repository(url: &str) -> Option<String> {
    let (scheme, address) = url.split_once("://").unwrap_or(("", url));
    let address = address.rsplit('@').next()?.split(['?', '#']).next()?;
    let (host, path) = address.split_once(if scheme.is_empty() { ':' } else { '/' })?;
    let host = host.rsplit_once(':').map_or(host, |(host, _)| host);

    let path = path.trim_matches('/').trim_end_matches(".git");
    let is_remote = scheme != "file" && !host.is_empty() && !host.contains('/');
    is_remote.then(|| shorten(&format!("{host}/{path}").to_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_has_one_spelling_and_no_credentials() {
        for url in [
            "git@github.com:Acme/shop.git",
            "https://github.com/acme/shop",
            "https://ci:to/ken@x@github.com/acme/shop.git/",
            "ssh://git@github.com:22/acme/shop.git",
            "https://github.com/acme/shop.git?token=secret",
        ] {
            assert_eq!(
                repository(url).as_deref(),
                Some("github.com/acme/shop"),
                "{url}"
            );
        }
        for url in ["/srv/git/shop.git", "file:///srv/git/shop", "../a:b"] {
            assert_eq!(repository(url), None, "{url}");
        }
    }
}
