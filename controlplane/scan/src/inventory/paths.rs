//! Where images keep their release and their package databases.

use crate::tree::split;

pub(super) const OS_RELEASE: &[&str] = &["etc/os-release", "usr/lib/os-release"];
pub(super) const DPKG: &[&str] = &["var/lib/dpkg/status"];
/// Distroless images have a file for each package here.
pub(super) const DISTROLESS: &str = "var/lib/dpkg/status.d";
pub(super) const APK: &[&str] = &["lib/apk/db/installed", "usr/lib/apk/db/installed"];
/// Newest first: a migration may leave the old database behind.
pub(super) const RPM: &[&str] = &[
    "usr/lib/sysimage/rpm/rpmdb.sqlite",
    "var/lib/rpm/rpmdb.sqlite",
    "usr/share/rpm/rpmdb.sqlite",
    "usr/lib/sysimage/rpm/Packages",
    "var/lib/rpm/Packages",
];
/// Detected only so that these images are not mistaken for images without packages.
pub(super) const UNSUPPORTED: &[&str] = &[
    "usr/lib/sysimage/rpm/Packages.db",
    "var/lib/rpm/Packages.db",
    "var/lib/rpmmanifest/container-manifest-2",
    "var/lib/chisel/manifest.wall",
    "var/lib/pacman/local/ALPM_DB_VERSION",
    "var/lib/portage/world",
    "usr/lib/opkg/status",
];
const MAX_NAME_BYTES: usize = 255;

fn files() -> impl Iterator<Item = &'static str> {
    [OS_RELEASE, DPKG, APK, RPM, UNSUPPORTED]
        .into_iter()
        .flatten()
        .copied()
}

pub(crate) fn is_needed(path: &str) -> bool {
    match split(path) {
        (DISTROLESS, name) => name.len() <= MAX_NAME_BYTES && !name.ends_with(".md5sums"),
        _ => files().any(|file| matches!(path.strip_prefix(file), Some("" | "-wal"))),
    }
}

pub(crate) fn leads_to_needed(path: &str) -> bool {
    path == DISTROLESS
        || files().any(|file| {
            file.strip_prefix(path)
                .is_some_and(|rest| rest.starts_with('/'))
        })
}
