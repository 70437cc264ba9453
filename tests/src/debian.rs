//! Images of real programs, built from Debian packages by the scripts in `tests/images`. A build takes a minute, so
//! images are cached in `target/images`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use sha2::{Digest, Sha256};

/// Returns the archive that the named script builds, for `ctl image import`.
///
/// # Errors
/// Fails if the script fails.
pub fn archive(name: &str) -> anyhow::Result<PathBuf> {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let scripts = tests.join("images");
    // The cache key is a hash of the scripts.
    let mut sum = Sha256::new();
    let script = scripts.join(format!("{name}.sh"));
    // Other images' scripts do not count.
    let mut inputs = files(&scripts)?;
    inputs.retain(|file| file.starts_with(scripts.join(name)));
    inputs.extend([
        script.clone(),
        scripts.join("apt.sh"),
        scripts.join("unpack.sh"),
        scripts.join("save.sh"),
    ]);
    inputs.extend(
        (name == "patroni").then(|| tests.join("../packaging/recipes/postgres/Dockerfile")),
    );
    if name == "nextjs" {
        inputs.extend(files(&tests.join("../docs/examples/nextjs"))?);
    }
    for file in inputs {
        sum.update(fs::read(&file)?);
    }
    let sum = sum.finalize();
    let kept = tests.join("../target/images");
    fs::create_dir_all(&kept)?;
    let archive = kept.join(format!(
        "{name}-{:02x}{:02x}{:02x}{:02x}.tar",
        sum[0], sum[1], sum[2], sum[3]
    ));
    // Tests run in parallel, and two of them may want the same image.
    let lock = fs::File::create(archive.with_extension("lock"))?;
    lock.lock()?;
    if archive.exists() {
        return Ok(archive);
    }
    let made = Command::new(&script).arg(&archive).output();
    let made = made.with_context(|| format!("cannot run {}", script.display()))?;
    let stderr = String::from_utf8_lossy(&made.stderr);
    ensure!(made.status.success(), "{}: {stderr}", script.display());
    Ok(archive)
}

fn files(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path)?);
        } else {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
