//! Lists the files in `web/` for `include_bytes!`, so that adding a page needs no Rust changes.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=web");
    let web = env::current_dir()?.join("web");
    let mut files = Vec::new();
    list(&web, &mut files)?;
    files.sort();
    let mut table = String::new();
    for file in files {
        table += &format!(
            "({:?}, include_bytes!({file:?})),",
            file.strip_prefix(&web)?
        );
    }
    let output = Path::new(&env::var("OUT_DIR")?).join("files.rs");
    Ok(fs::write(output, format!("&[{table}]"))?)
}

fn list(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            list(&path, files)?;
        } else {
            files.push(path);
        }
    }
    Ok(())
}
