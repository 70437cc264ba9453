//! Saves and prints the logs of a failed test.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};

/// Text to print when the test's thread exits.
struct DeferredOutput(String);

impl Drop for DeferredOutput {
    fn drop(&mut self) {
        eprint!("{}", self.0);
    }
}

thread_local! {
    static LAST: RefCell<DeferredOutput> = const { RefCell::new(DeferredOutput(String::new())) };
}

/// Prints a text after the error that the test returns, so that a report which is cut short still has the cause.
pub(super) fn print_last(text: &str) {
    LAST.with_borrow_mut(|last| last.0.push_str(text));
}

/// Creates an empty directory for this test's logs under `target/test-logs`, and prints its path.
pub(super) fn directory() -> Option<PathBuf> {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("test").replace("::", "-");
    let all = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/test-logs");
    let directory = all.join(test);
    // Remove the logs of an earlier failure, if any.
    fs::remove_dir_all(&directory).ok();
    match fs::create_dir_all(&directory) {
        Ok(()) => {
            eprintln!("the whole logs are in {}", directory.display());
            Some(directory)
        }
        Err(error) => {
            eprintln!("cannot keep the logs in {}: {error}", directory.display());
            None
        }
    }
}
