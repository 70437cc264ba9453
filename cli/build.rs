//! Passes the current commit to `ctl --version`.

use std::path::Path;
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    // An exported source tree may lie inside another repository, whose commit would be wrong.
    if !Path::new("../.git").exists() {
        println!("cargo:rustc-env=ROADSTEAD_COMMIT=unknown commit");
        return;
    }
    // HEAD changes with a checkout, and its reflog with every commit.
    for file in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", file]);
        if let Some(path) = path.filter(|path| Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
    let commit = git(&["rev-parse", "--short=7", "HEAD"]);
    let commit = commit.as_deref().unwrap_or("unknown commit");
    println!("cargo:rustc-env=ROADSTEAD_COMMIT={commit}");
}
