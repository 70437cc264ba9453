//! Corrupt input may produce any result, but must not panic or hang.

use proptest::{collection::vec, prelude::*, sample::Index};

use super::{
    rpm::{BERKELEY, DATABASES, LOG, SQLITE},
    *,
};
use crate::{release::Format, version};

const CASES: u32 = 400;

fn survives<T>(whole: &[u8], read: impl Fn(&[u8]) -> T) {
    let byte = prop_oneof![any::<u8>(), 0..16u8, Just(255)];
    let changes = vec(
        (any::<Index>(), proptest::option::of(0..40usize), byte),
        1..12,
    );
    let cut = proptest::option::weighted(0.1, any::<Index>());
    let result = runner(CASES).run(&(changes, cut), |(changes, cut)| {
        let mut bytes = whole.to_vec();
        for (place, in_header, byte) in changes {
            // Sizes and pointers are at the start of a page.
            let place = place.index(whole.len());
            let place = in_header.map_or(place, |offset| place / 4096 * 4096 + offset);
            bytes[place % whole.len()] = byte;
        }
        bytes.truncate(cut.map_or(whole.len(), |cut| cut.index(whole.len())));
        read(&bytes);
        Ok(())
    });
    result.unwrap();
}

#[test]
fn damaged_layers_do_not_panic() {
    let plain = layer(&[
        DEBIAN,
        STATUS,
        ("lib -> usr/lib", b""),
        ("a", include_bytes!("../lib.rs")),
    ]);
    for whole in [gzip(&plain), zstd(&plain), plain] {
        survives(&whole, |bytes| scan(&[bytes.to_vec()]));
    }
}

#[test]
#[ignore = "needs rpm: `make test-extended`"]
fn damaged_databases_do_not_panic() {
    survives(STATUS.1, |bytes| {
        scan(&[layer(&[DEBIAN, (STATUS.0, bytes)])])
    });
    survives(&DATABASES.sqlite, |bytes| {
        scan(&[layer(&[ROCKY, (SQLITE, bytes)])])
    });
    survives(&DATABASES.berkeley, |bytes| {
        scan(&[layer(&[ROCKY, (BERKELEY, bytes)])])
    });
    survives(&DATABASES.log, |bytes| {
        scan(&[layer(&[ROCKY, (SQLITE, &DATABASES.sqlite), (LOG, bytes)])])
    });
}

#[test]
fn damaged_advisories_and_versions_do_not_panic() {
    survives(
        &import(&[record("A", "Debian:12", "a", "1")])[0].encode(),
        Advisories::decode,
    );
    survives(b"1:2.03a_rc1~f^4-r5", |bytes| {
        let text = String::from_utf8_lossy(bytes);
        for format in [Format::Dpkg, Format::Apk, Format::Rpm] {
            assert!(version::compare(format, &text, &text).is_eq());
        }
    });
}

/// The first byte says whether the rest is a layer, or which package database it is.
#[test]
#[ignore = "needs rpm: `make test-extended`"]
fn fuzz_image_layers() {
    let apk = ("lib/apk/db/installed", &b"P:a\nV:1.0-r1\no:b\n\n"[..]);
    let links = [("lib -> usr/lib", &b""[..]), ("etc/.wh.a => b", b"")];
    let seeds = [
        [&[0][..], &layer(&[DEBIAN, STATUS, links[0], links[1]])].concat(),
        [
            &[0][..],
            &layer(&[("etc/os-release", b"ID=alpine\nVERSION_ID=3.20.1\n"), apk]),
        ]
        .concat(),
        [&[1][..], &DATABASES.sqlite].concat(),
        [&[2][..], &DATABASES.berkeley].concat(),
        [&[3][..], &DATABASES.log].concat(),
    ];
    roadstead_fuzz::run(&seeds, |input| {
        let layer = match input {
            [0, archive @ ..] => roadstead_fuzz::with_tar_checksums(archive),
            [1, database @ ..] => layer(&[ROCKY, (SQLITE, database)]),
            [2, database @ ..] => layer(&[ROCKY, (BERKELEY, database)]),
            [3, log @ ..] => layer(&[ROCKY, (SQLITE, &DATABASES.sqlite), (LOG, log)]),
            _ => return,
        };
        drop(scan(&[layer.clone(), layer]));
    });
}
