//! Hands the current test to libFuzzer.

#![expect(unsafe_code, reason = "libFuzzer has a C interface")]

use std::cell::Cell;
use std::ffi::{CString, c_char, c_int};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use std::{env, fs, process, slice, thread};

/// An input that takes this long counts as a bug.
const TIMEOUT: Duration = Duration::from_secs(20);

type Check<'a> = &'a dyn Fn(&[u8]);

thread_local! {
    static CHECK: Cell<Option<Check<'static>>> = const { Cell::new(None) };
}
static INPUTS_CHECKED: AtomicU64 = AtomicU64::new(0);

unsafe extern "C" {
    fn LLVMFuzzerRunDriver(
        count: *mut c_int,
        arguments: *mut *const *const c_char,
        callback: unsafe extern "C" fn(*const u8, usize) -> c_int,
    ) -> c_int;
}

/// A panic cannot unwind out of this function, so it aborts the process, and libFuzzer then saves the input.
unsafe extern "C" fn check_input(data: *const u8, length: usize) -> c_int {
    // SAFETY: libFuzzer passes an allocation of `length` bytes, which outlives this call.
    let input = unsafe { slice::from_raw_parts(data, length) };
    CHECK.get().expect("`run` has set the check")(input);
    INPUTS_CHECKED.fetch_add(1, Relaxed);
    0
}

/// libFuzzer's own timeout works only on the main thread, and tests run on another.
fn abort_when_stuck() {
    loop {
        let before = INPUTS_CHECKED.load(Relaxed);
        thread::sleep(TIMEOUT);
        if INPUTS_CHECKED.load(Relaxed) == before {
            eprintln!("an input has taken more than {TIMEOUT:?}");
            process::abort();
        }
    }
}

/// Fuzzes for `FUZZ_SECONDS`, and ends the process. The corpus and any failing input stay in a directory below `FUZZ_DIRECTORY`.
pub(crate) fn run(seeds: &[&[u8]], check: Check<'_>) -> ! {
    let variable = |name| env::var(name).expect("`make fuzz` sets this variable");
    let test = thread::current();
    let name = test.name().and_then(|path| path.rsplit("::").next());
    let directory = Path::new(&variable("FUZZ_DIRECTORY")).join(name.expect("tests have names"));
    let corpus = directory.join("corpus");
    fs::create_dir_all(&corpus).expect("the directory is writable");
    for (index, seed) in seeds.iter().enumerate() {
        fs::write(corpus.join(format!("seed-{index}")), seed).expect("the directory is writable");
    }

    let arguments = [
        "fuzz".to_owned(),
        format!("-max_total_time={}", variable("FUZZ_SECONDS")),
        format!("-artifact_prefix={}/", directory.display()),
        "-print_final_stats=1".to_owned(),
        "-verbosity=0".to_owned(),
        corpus.display().to_string(),
    ]
    .map(|argument| CString::new(argument).expect("paths contain no NUL"));
    let pointers = arguments.each_ref().map(|argument| argument.as_ptr());
    let mut count = c_int::try_from(pointers.len()).expect("there are few arguments");
    thread::spawn(abort_when_stuck);
    // SAFETY: this function never returns, so `check` and the arguments outlive libFuzzer.
    let status = unsafe {
        CHECK.set(Some(std::mem::transmute::<Check<'_>, Check<'static>>(
            check,
        )));
        LLVMFuzzerRunDriver(&raw mut count, &mut pointers.as_ptr(), check_input)
    };
    process::exit(status)
}
