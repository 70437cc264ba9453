use super::*;

const LIBA: &str = "liba 1-1+b1 a 1-1";

#[test]
#[ignore = "needs dpkg: `make test`"]
fn dpkg_query_agrees_about_this_host() {
    let status = fs::read("/var/lib/dpkg/status").unwrap();
    let listed = shell(
        "/",
        r"dpkg-query -Wf '${db:Status-Status} ${Package} ${Version} ${source:Package} ${source:Version}\n' |
        grep -Ev '^(config-files|not-installed)' | cut -d' ' -f2-",
    );
    assert_eq!(
        packages(&[layer(&[DEBIAN, (STATUS.0, &status)])]),
        sorted_lines(&listed)
    );
}

#[test]
fn a_layer_may_be_compressed_in_several_frames() {
    let plain = layer(&[DEBIAN, STATUS]);
    let (first, second) = plain.split_at(700);
    let skippable = vec![0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7];
    assert_eq!(packages(&[[gzip(first), gzip(second)].concat()]), [LIBA]);
    assert_eq!(
        packages(&[[zstd(first), skippable, zstd(second)].concat()]),
        [LIBA]
    );
}

#[test]
fn a_whiteout_hides_only_lower_layers() {
    for path in [
        "var/lib/dpkg/.wh.status",
        ".wh.var",
        "var/lib/.wh..wh..opq",
        ".wh..wh..opq",
    ] {
        let base = layer(&[DEBIAN, STATUS]);
        assert_eq!(scan(&[base.clone(), layer(&[(path, b"")])]).unwrap(), None);
        assert_eq!(
            packages(&[base, layer(&[DEBIAN, STATUS, (path, b"")])]),
            [LIBA]
        );
    }
}

#[test]
fn distroless_files_count_and_removed_packages_do_not() {
    let image = layer(&[
        DEBIAN,
        (
            STATUS.0,
            b"Package: b\nStatus: deinstall ok config-files\nVersion: 1\n",
        ),
        ("var/lib/dpkg/status.d/liba", STATUS.1),
        ("var/lib/dpkg/status.d/liba.md5sums", b"00 usr/lib/a\n"),
    ]);
    assert_eq!(packages(&[image]), [LIBA]);
}

#[test]
fn links_are_followed() {
    let image = [
        layer(&[
            DEBIAN,
            ("lib -> usr/lib", b""),
            ("usr/lib/apk/db/installed", b"P:old\nV:1\n"),
        ]),
        layer(&[
            ("etc/os-release -> ../usr/lib/os-release", b""),
            ("usr/lib/os-release", b"ID=alpine\nVERSION_ID=3.19.1\n"),
            (
                "lib/apk/db/installed",
                b"P:liba\nV:1-r0\no:a\np:so:a\n\nP:z\nV:2\n",
            ),
        ]),
    ];
    assert_eq!(packages(&image), ["liba 1-r0 a 1-r0", "z 2 z 2"]);
    assert_eq!(scan(&image).unwrap().unwrap().release, "Alpine:v3.19");
}

#[test]
fn an_image_that_cannot_be_judged_is_an_error() {
    let versions = |count| -> String {
        (0..count)
            .map(|n| format!("Package: a\nVersion: {n}\n\n"))
            .collect()
    };
    for (files, reason) in [
        ([DEBIAN, (STATUS.0, versions(65).as_bytes())], "64 versions"),
        (
            [DEBIAN, (STATUS.0, versions(20_001).as_bytes())],
            "20,000 packages",
        ),
        ([STATUS, ("a", b"")], "os-release"),
        (
            [STATUS, (DEBIAN.0, b"ID=kali\nVERSION_ID=2024")],
            "kali 2024",
        ),
        (
            [STATUS, (DEBIAN.0, b"ID=debian")],
            "without a release number",
        ),
        ([DEBIAN, (STATUS.0, b"")], "no installed package"),
        ([DEBIAN, (STATUS.0, b"nonsense")], "no valid name"),
        ([DEBIAN, ("var/lib/dpkg -> /data", b"")], "link"),
        ([DEBIAN, ("var/lib/dpkg/status -> status", b"")], "link"),
        ([DEBIAN, ("var/lib/dpkg/status => data", b"")], "link"),
        ([ROCKY, ("var/lib/rpm/Packages.db", b"")], "not supported"),
        ([ROCKY, ("var/lib/rpm/rpmdb.sqlite", b"x")], "damaged"),
    ] {
        let error = scan(&[layer(&files)]).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_zstd_frame_may_use_a_window_of_at_most_128_mib() {
    let with_window = |log| {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.window_log(log).unwrap();
        encoder.write_all(&layer(&[DEBIAN, STATUS])).unwrap();
        encoder.finish().unwrap()
    };
    assert_eq!(packages(&[with_window(27)]), [LIBA]);
    assert!(scan(&[with_window(28)]).is_err());
}

#[test]
fn a_layer_that_ends_early_is_an_error() {
    let plain = layer(&[("a", &[7; 9000]), DEBIAN, STATUS]);
    for whole in [gzip(&plain), zstd(&plain), plain] {
        let mut layers = Layers::default();
        assert!(layers.apply(&whole[..whole.len() / 2]).is_err());
        assert!(layers.inventory().is_err());
    }
}

#[test]
fn huge_entries_are_refused_before_they_are_read() {
    for (kind, path, size, reason) in [
        (EntryType::Regular, STATUS.0, 1 << 30, "256 MiB"),
        (EntryType::Regular, "a", 1 << 40, "unpacked image"),
        (EntryType::GNULongName, "a", 1 << 30, "tar header"),
    ] {
        let mut header = Header::new_gnu();
        header.set_path(path).unwrap();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        let endless = std::io::Read::chain(&header.as_bytes()[..], std::io::repeat(1));
        let error = format!("{:?}", Layers::default().apply(endless));
        assert!(error.contains(reason), "{error}");
    }
}
