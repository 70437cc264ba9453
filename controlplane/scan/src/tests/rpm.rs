use std::sync::LazyLock;

use super::*;

pub(super) const SQLITE: &str = "usr/lib/sysimage/rpm/rpmdb.sqlite";
pub(super) const LOG: &str = "usr/lib/sysimage/rpm/rpmdb.sqlite-wal";
pub(super) const BERKELEY: &str = "var/lib/rpm/Packages";

/// Today's rpm reads Berkeley DB but cannot write it, so Perl puts rpm's headers there with the real library.
const MAKE: &str = r#"
rpmbuild --quiet -bb --define "_topdir $PWD" --define "_dbpath $PWD/build" a.spec
rpm --dbpath "$PWD/sqlite" --install --justdb --nodeps RPMS/noarch/*.rpm
rpm --dbpath "$PWD/sqlite" --erase --justdb part7
mkdir berkeley
rpmdb --dbpath "$PWD/sqlite" --exportdb | perl -MDB_File -e '
    $DB_HASH->{bsize} = 8192;
    tie %db, "DB_File", "berkeley/Packages" or die;
    while (read STDIN, $head, 16) {
        ($tags, $size) = unpack "x8NN", $head;
        read STDIN, $rest, 16 * $tags + $size;
        $db{pack "V", ++$count} = substr($head, 8) . $rest;
    }
    $db{pack "V", 0} = pack "V", $count;
    untie %db'
cp sqlite/rpmdb.sqlite logged
python3 -c 'import os, sqlite3
db = sqlite3.connect("logged")
db.executescript("pragma journal_mode=wal; delete from Packages where hnum > 2")
os._exit(0)'
"#;

pub(super) struct Databases {
    pub sqlite: Vec<u8>,
    pub berkeley: Vec<u8>,
    /// Removes all but two packages from `sqlite`.
    pub log: Vec<u8>,
    listed: Vec<String>,
}

pub(super) static DATABASES: LazyLock<Databases> = LazyLock::new(|| {
    let directory = tempfile::tempdir().unwrap();
    let mut spec =
        "Name: a-b\nVersion: 1.2\nRelease: 3.el9\nSummary: a\nLicense: MIT\nBuildArch: noarch\n\
                    ModularityLabel: a:1.2:9:f\n%description\n%files\n"
            .to_owned();
    // Headers of many sizes: within a page, and over several.
    for n in 1..=12 {
        let text = "words\n".repeat(n * n * 15);
        spec += &format!("%package -n part{n}\nSummary: a\nEpoch: {n}\nVersion: 0.{n}\n");
        spec += &format!("%description -n part{n}\n{text}%files -n part{n}\n");
    }
    fs::write(directory.path().join("a.spec"), spec).unwrap();
    shell(&directory, MAKE);
    let list = |name, backend| {
        let rpm = format!(r#"rpm --dbpath "$PWD/{name}" --define '_db_backend {backend}'"#);
        sorted_lines(&shell(
            &directory,
            &(rpm + r" -qa --qf '%{NAME} %{EVR} a-b 1.2-3.el9\n'"),
        ))
    };
    let listed = list("sqlite", "sqlite");
    assert_eq!(listed.len(), 12);
    assert_eq!(listed, list("berkeley", "bdb_ro"));
    let read = |name| fs::read(directory.path().join(name)).unwrap();
    Databases {
        sqlite: read("sqlite/rpmdb.sqlite"),
        berkeley: read("berkeley/Packages"),
        log: read("logged-wal"),
        listed,
    }
});

#[test]
#[ignore = "needs rpm: `make test-extended`"]
fn rpm_agrees_about_its_databases() {
    let Databases {
        sqlite,
        berkeley,
        listed,
        ..
    } = &*DATABASES;
    for (path, content) in [
        (SQLITE, sqlite),
        ("var/lib/rpm/rpmdb.sqlite", sqlite),
        (BERKELEY, berkeley),
    ] {
        let image = [layer(&[ROCKY, (path, content)])];
        assert_eq!(&packages(&image), listed, "{path}");
        let inventory = scan(&image).unwrap().unwrap();
        assert_eq!(inventory.release, "Rocky Linux:9");
        assert_eq!(inventory.packages[0].stream.as_deref(), Some("1.2"));
    }
}

#[test]
#[ignore = "needs rpm: `make test-extended`"]
fn the_write_ahead_log_counts_as_far_as_it_is_committed() {
    let Databases { sqlite, log, .. } = &*DATABASES;
    let count = |log| packages(&[layer(&[ROCKY, (SQLITE, sqlite), (LOG, log)])]).len();
    assert_eq!(count(log), 2);
    assert_eq!(count(&log[..log.len() - 1]), 12);
}
