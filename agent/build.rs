//! Compiles the logger into an executable of its own, which `src/logs/logger.rs` embeds. Stable Cargo cannot depend on a binary.

use std::env::var;
use std::error::Error;
use std::process::Command;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=logger/src");
    let mut rustc = Command::new(var("RUSTC")?);
    rustc
        .args([
            "logger/src/lib.rs",
            "--crate-name=logger",
            "--edition=2024",
            "--cap-lints=allow",
        ])
        .args(["-Copt-level=3", "-Cpanic=abort", "-Cstrip=symbols"])
        .args(["--target", &var("TARGET")?, "--out-dir", &var("OUT_DIR")?])
        .args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .args(var("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'));
    if !rustc.status()?.success() {
        return Err("cannot compile the logger".into());
    }
    Ok(())
}
