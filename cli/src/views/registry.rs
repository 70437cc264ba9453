//! Text output for the registry.

use std::time::Duration;

use roadstead_base::output::grid::{fields, grid, joined, number, short_digest, size, text, time};
use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{
    AdvisorySet, ListImagesResponse, RegistryDescription, RepositoryDescription, ScanImageResponse,
};

/// Formats the settings, followed by tables of any stored blobs, caches and advisories.
pub(crate) fn registry(registry: &RegistryDescription) -> String {
    let duration = |seconds| humantime::format_duration(Duration::from_secs(seconds)).to_string();
    let mut parts = vec![fields([
        (
            "Address",
            registry
                .address
                .clone()
                .unwrap_or_else(|| "the address that each client connects to".to_owned()),
        ),
        ("Known addresses", joined(&registry.addresses)),
        (
            "Storage",
            registry
                .bucket
                .as_ref()
                .map_or("the disks of the servers", |bucket| bucket.url())
                .to_owned(),
        ),
        ("Grace period", duration(registry.grace_period_seconds())),
        ("Repair after", duration(registry.repair_after_seconds())),
        ("Refused findings", text(registry.refused_severity.as_ref())),
    ])];
    let stored = registry.stored.iter().map(|storage| {
        [
            text(storage.location.as_ref()),
            number(storage.count),
            size(storage.bytes()),
        ]
    });
    parts
        .extend((!registry.stored.is_empty()).then(|| grid(["LOCATION", "BLOBS", "SIZE"], stored)));
    let caches = registry.caches.iter().map(|cache| {
        [&cache.prefix, &cache.upstream, &cache.secret].map(|field| text(field.as_ref()))
    });
    parts.extend(
        (!registry.caches.is_empty()).then(|| grid(["CACHE", "UPSTREAM", "SECRET"], caches)),
    );
    parts.extend((!registry.advisories.is_empty()).then(|| advisories(&registry.advisories)));
    parts.join("\n\n") + &problems(&registry.problems)
}

/// Formats the problems as a trailing paragraph. Returns an empty string if there are none.
pub(crate) fn problems(problems: &[String]) -> String {
    let lines: String = problems
        .iter()
        .flat_map(|problem| ["\n  ".to_owned(), plain(problem)])
        .collect();
    if lines.is_empty() {
        lines
    } else {
        format!("\n\nRegistry:{lines}")
    }
}

pub(crate) fn advisories(sets: &[AdvisorySet]) -> String {
    grid(
        ["RELEASE", "ADVISORIES", "IMPORTED"],
        sets.iter().map(|set| {
            [
                set.release().to_owned(),
                number(set.count),
                time(set.imported_at),
            ]
        }),
    )
}

pub(crate) fn repositories(repositories: &[RepositoryDescription]) -> String {
    let yes = |is: bool| if is { "yes" } else { "no" }.to_owned();
    let rows = repositories.iter().map(|repository| {
        let except = if repository.exclusions.is_empty() {
            String::new()
        } else {
            format!(" except {}", joined(&repository.exclusions))
        };
        let tags = repository
            .image_tag_mutability()
            .trim_end_matches("_WITH_EXCLUSION")
            .to_ascii_lowercase()
            + &except;
        [
            text(repository.name.as_ref()),
            number(repository.images),
            size(repository.bytes()),
            tags,
            yes(repository.scan_on_push()),
            yes(repository.lifecycle_policy.is_some()),
            yes(repository.signing_keys.is_some()),
        ]
    });
    grid(
        [
            "REPOSITORY",
            "IMAGES",
            "SIZE",
            "TAGS",
            "SCAN ON PUSH",
            "LIFECYCLE",
            "SIGNED ONLY",
        ],
        rows,
    )
}

pub(crate) fn images(listed: &ListImagesResponse) -> String {
    let rows = listed.images.iter().map(|image| {
        [
            joined(&image.tags),
            short_digest(image.digest()),
            size(image.bytes()),
            time(image.pushed_at),
            text(image.scan.as_ref()),
            text(image.used_by.as_ref()),
        ]
    });
    grid(
        ["TAGS", "DIGEST", "SIZE", "PUSHED", "SCAN", "USED BY"],
        rows,
    )
}

pub(crate) fn scans(response: &ScanImageResponse) -> String {
    let mut parts = Vec::new();
    for scan in &response.scans {
        let rows = scan.findings.iter().map(|finding| {
            [
                &finding.severity,
                &finding.name,
                &finding.package,
                &finding.version,
                &finding.fixed_in,
                &finding.summary,
            ]
            .map(|cell| format!("{:.70}", text(cell.as_ref())))
        });
        parts.extend((!scan.findings.is_empty()).then(|| {
            grid(
                [
                    "SEVERITY", "NAME", "PACKAGE", "VERSION", "FIXED IN", "SUMMARY",
                ],
                rows,
            )
        }));
        parts.push(plain(&format!(
            "{}: {}",
            scan.platform
                .clone()
                .unwrap_or_else(|| short_digest(scan.digest())),
            scan.description()
        )));
    }
    parts.join("\n\n")
}
