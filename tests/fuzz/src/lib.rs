//! Runs unit tests as fuzz targets, so that they can reach a crate's private parsers.
//!
//! A target is a test named `fuzz_*` that calls [`run`]. In `make test` it checks only its seeds. `make fuzz` builds it with coverage
//! instrumentation, and libFuzzer then mutates the seeds.

mod libfuzzer;
pub mod mutation;

use std::ops::Range;

/// Calls `check`, which panics if it finds a bug, with each seed and, in `make fuzz`, with generated inputs.
pub fn run<S: AsRef<[u8]>>(seeds: &[S], check: impl Fn(&[u8])) {
    let seeds = Vec::from_iter(seeds.iter().map(AsRef::as_ref));
    seeds.iter().for_each(|seed| check(seed));
    if cfg!(feature = "libfuzzer") {
        libfuzzer::run(&seeds, &check);
    }
}

/// Like [`run`], for a parser of UTF-8.
pub fn run_text(seeds: &[&str], check: impl Fn(&str)) {
    run(seeds, |bytes| check(&String::from_utf8_lossy(bytes)));
}

/// Corrects the checksum of each header in a tar archive. Otherwise almost every mutation of a header would end at that check.
#[must_use]
pub fn with_tar_checksums(archive: &[u8]) -> Vec<u8> {
    const CHECKSUM: Range<usize> = 148..156;
    let mut archive = archive.to_vec();
    let blocks = archive.as_chunks_mut::<512>().0.iter_mut();
    for header in blocks.filter(|block| block[257..].starts_with(b"ustar")) {
        header[CHECKSUM].fill(b' ');
        let sum: u32 = header.iter().copied().map(u32::from).sum();
        header[CHECKSUM].copy_from_slice(format!("{sum:07o}\0").as_bytes());
    }
    archive
}
