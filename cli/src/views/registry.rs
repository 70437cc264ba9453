//! Text output for the registry.

use std::time::Duration;

use roadstead_base::output::grid::{
    Columns, fields, grid, joined, number, short_digest, size, text, time, yes_no,
};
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
    Columns::new(sets)
        .column("RELEASE", |set| set.release().to_owned())
        .column("ADVISORIES", |set| number(set.count))
        .column("IMPORTED", |set| time(set.imported_at))
        .render()
}

pub(crate) fn repositories(repositories: &[RepositoryDescription]) -> String {
    Columns::new(repositories)
        .column("REPOSITORY", |repository| text(repository.name.as_ref()))
        .column("IMAGES", |repository| number(repository.images))
        .column("SIZE", |repository| size(repository.bytes()))
        .column("TAGS", |repository| {
            let except = if repository.exclusions.is_empty() {
                String::new()
            } else {
                format!(" except {}", joined(&repository.exclusions))
            };
            repository
                .image_tag_mutability()
                .trim_end_matches("_WITH_EXCLUSION")
                .to_ascii_lowercase()
                + &except
        })
        .column("SCAN ON PUSH", |repository| {
            yes_no(repository.scan_on_push())
        })
        .column("LIFECYCLE", |repository| {
            yes_no(repository.lifecycle_policy.is_some())
        })
        .column("SIGNED ONLY", |repository| {
            yes_no(repository.signing_keys.is_some())
        })
        .render()
}

pub(crate) fn images(listed: &ListImagesResponse) -> String {
    Columns::new(&listed.images)
        .column("TAGS", |image| joined(&image.tags))
        .column("DIGEST", |image| short_digest(image.digest()))
        .column("SIZE", |image| size(image.bytes()))
        .column("PUSHED", |image| time(image.pushed_at))
        .column("SCAN", |image| text(image.scan.as_ref()))
        .column("USED BY", |image| text(image.used_by.as_ref()))
        .render()
}

pub(crate) fn scans(response: &ScanImageResponse) -> String {
    let mut parts = Vec::new();
    for scan in &response.scans {
        let cell = |field: Option<&String>| format!("{:.70}", text(field));
        let findings = Columns::new(&scan.findings)
            .column("SEVERITY", |finding| cell(finding.severity.as_ref()))
            .column("NAME", |finding| cell(finding.name.as_ref()))
            .column("PACKAGE", |finding| cell(finding.package.as_ref()))
            .column("VERSION", |finding| cell(finding.version.as_ref()))
            .column("FIXED IN", |finding| cell(finding.fixed_in.as_ref()))
            .column("SUMMARY", |finding| cell(finding.summary.as_ref()));
        parts.extend((!scan.findings.is_empty()).then(|| findings.render()));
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
