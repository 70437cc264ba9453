use super::*;
use crate::Package;

/// Each package is "name version source source-version", and perhaps a stream.
fn findings(records: &[Value], installed: &[&str]) -> Vec<String> {
    let advisories = import(records).remove(0);
    let package = |line: &&str| {
        let mut words = line.split(' ').map(str::to_owned);
        let [name, version, source, source_version] =
            std::array::from_fn(|_| words.next().unwrap());
        Package {
            name,
            version,
            source,
            source_version,
            stream: words.next(),
        }
    };
    let inventory = Inventory {
        release: advisories.release().to_owned(),
        packages: installed.iter().map(package).collect(),
    };
    let line = |f: crate::Finding| {
        format!(
            "{} {} {} {}",
            f.severity.name(),
            f.name,
            f.package,
            f.fixed_in.as_deref().unwrap_or("-")
        )
    };
    advisories
        .findings(&inventory)
        .into_iter()
        .map(line)
        .collect()
}

#[test]
fn a_cve_is_reported_once_for_a_source_package() {
    let mut records = ["DSA-1", "DEBIAN-CVE-1", "DEBIAN-CVE-2", "DSA-2"]
        .map(|id| record(id, "Debian:12", "a", "2"));
    records[0]["upstream"] = json!(["CVE-1", "CVE-2", "DEBIAN-CVE-1"]);
    records[2]["affected"][0]["ecosystem_specific"] = json!({"urgency": "high"});
    records[3]["related"] = json!(["CVE-1", "CVE-3"]);
    assert_eq!(
        findings(&records, &["liba 1:9 a 1", "a-bin 1 a 1"]),
        [
            "HIGH CVE-2 a 2",
            "UNDEFINED CVE-1 a 2",
            "UNDEFINED DSA-2 a 2"
        ]
    );
    assert!(findings(&records, &["liba 1 a 2", "a 1 other 1"]).is_empty());
}

#[test]
fn events_in_any_order_and_listed_versions_decide() {
    let mut records = [
        record("A", "Debian:12", "a", ""),
        record("NEVER", "Debian:12", "a", "0"),
    ];
    records[0]["affected"][0]["versions"] = json!(["1", "7"]);
    records[0]["affected"][0]["ranges"][0]["events"] = json!([
        {"introduced": "4"}, {"last_affected": "5"}, {"introduced": "9"}, {"fixed": "2"}, {"introduced": "0"},
    ]);
    for (versions, count) in [("0~1 1 2~1 4 5 7 9 10", 1), ("2 3 5.1 8", 0)] {
        for version in versions.split(' ') {
            assert_eq!(
                findings(&records, &[&format!("a 1 a {version}")]).len(),
                count,
                "{version}"
            );
        }
    }
}

#[test]
fn the_rating_of_the_distribution_comes_before_cvss() {
    let cvss = json!({"type": "CVSS_V3", "score": "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"});
    let low = json!([cvss, {"type": "Ubuntu", "score": "low"}]);
    let link = "https://access.redhat.com/security/updates/classification/#moderate";
    let (item, specific) = ("/affected/0", "ecosystem_specific");
    for (place, member, value, severity) in [
        (
            item,
            specific,
            json!({"urgency": "not yet assigned"}),
            "CRITICAL",
        ),
        (
            item,
            specific,
            json!({"urgency": "unimportant"}),
            "INFORMATIONAL",
        ),
        (
            item,
            specific,
            json!({"ubuntu_priority": "medium"}),
            "MEDIUM",
        ),
        (
            item,
            "database_specific",
            json!({"cves_map": {"cves": [{"severity": low}]}}),
            "LOW",
        ),
        ("", "severity", low, "LOW"),
        ("", "summary", json!("Important: a security update"), "HIGH"),
        ("", "references", json!([{"url": link}]), "MEDIUM"),
    ] {
        let mut record = record("A", "Debian:12", "a", "2");
        record["severity"] = json!([cvss]);
        record.pointer_mut(place).unwrap()[member] = value;
        assert_eq!(
            findings(&[record], &["a 1 a 1"]),
            [format!("{severity} A a 2")]
        );
    }
}

#[test]
fn the_epoch_of_a_binary_rpm_is_not_that_of_its_source() {
    let records = [record("A", "Rocky Linux:9", "perl", "4:5.32-2")];
    assert_eq!(
        findings(&records, &["perl-IO 7:1.4-1 perl 5.32-1"]),
        ["UNDEFINED A perl 4:5.32-2"]
    );
    assert_eq!(findings(&records, &["perl 3:6-1 perl 6-1"]).len(), 1);
    assert!(
        findings(
            &records,
            &["perl-IO 1.4-2 perl 5.32-2", "perl 5:1-1 perl 1-1"]
        )
        .is_empty()
    );
}

#[test]
fn a_fix_in_another_module_stream_does_not_count() {
    let records = [record("A", "AlmaLinux:9", "nodejs", "20.5-1.module_el9")];
    assert_eq!(
        findings(&records, &["nodejs 20.1-1.module_el9 a 1 20"]).len(),
        1
    );
    assert!(
        findings(
            &records,
            &["nodejs 18.1-1.module_el9 a 1 18", "nodejs 16.1-1.el9 a 1"]
        )
        .is_empty()
    );
}
