use super::*;

#[test]
fn ecosystems_become_releases() {
    for (ecosystem, release) in [
        ("Debian:12", Some("Debian:12")),
        ("Ubuntu:22.04:LTS", Some("Ubuntu:22.04")),
        ("Ubuntu:25.10", Some("Ubuntu:25.10")),
        ("Ubuntu:Pro:18.04:LTS", Some("Ubuntu:18.04")),
        ("Ubuntu:Pro:FIPS:18.04:LTS", None),
        ("Alpine:v3.19", Some("Alpine:v3.19")),
        ("AlmaLinux:8", Some("AlmaLinux:8")),
        ("Red Hat:enterprise_linux:9::baseos", Some("Red Hat:9")),
        ("Red Hat:enterprise_linux:10.1", Some("Red Hat:10")),
        ("Red Hat:rhel_eus:9.2::baseos", None),
        ("PyPI", None),
    ] {
        let imported = import(&[record("A", ecosystem, "a", "1")]);
        assert_eq!(imported.first().map(Advisories::release), release);
    }
}

#[test]
fn an_archive_a_directory_and_an_array_give_the_same_bytes() {
    let mut records = ["B", "A"].map(|id| record(id, "Debian:12", "a", "1"));
    for member in ["aliases", "withdrawn", "severity", "database_specific"] {
        records[0][member] = Value::Null;
    }
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let mut archive = zip::ZipWriter::new(fs::File::create(path.join("all.zip")).unwrap());
    for (name, record) in ["b.json", "a.json"].into_iter().zip(&records) {
        fs::write(path.join(name), format!("\u{feff}{record}")).unwrap();
        archive
            .start_file(name, zip::write::SimpleFileOptions::default())
            .unwrap();
        write!(archive, "{record}").unwrap();
    }
    archive.finish().unwrap();
    let expected = import(&records)[0].encode();
    assert_eq!(read(path).unwrap()[0].encode(), expected);
    assert_eq!(read(&path.join("all.zip")).unwrap()[0].encode(), expected);

    fs::write(path.join("bad.json"), "{}").unwrap();
    assert!(read(path).unwrap_err().to_string().ends_with("bad.json"));
}

#[test]
fn a_file_in_utf_16_is_read() {
    let records = [record("A", "Debian:12", "a", "1")];
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("osv.json");
    let text = format!("\u{feff}{}\r\n", json!(records));
    let bytes = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    fs::write(&path, bytes).unwrap();
    assert_eq!(
        read(&path).unwrap()[0].encode(),
        import(&records)[0].encode()
    );
}

#[test]
fn a_later_record_withdraws_an_earlier_one() {
    let earlier = record("A", "Debian:12", "a", "1");
    let mut later = earlier.clone();
    later["modified"] = json!("2025-01-01T00:00:00Z");
    later["withdrawn"] = later["modified"].clone();
    assert!(import(&[earlier.clone(), later.clone()]).is_empty());
    assert!(import(&[later, earlier]).is_empty());
}

#[test]
fn format_1_still_loads() {
    let content = gzip(br#"{"release": {"name": "Debian:12", "format": "Dpkg"},
        "advisories": [{"id": "A", "cves": [], "summary": ""}],
        "affected": [[{"package": "a", "severity": "Low", "ranges": [{"introduced": null, "end": {"Fixed": "2"}},
            {"introduced": "3", "end": {"LastAffected": "4"}}, {"introduced": "5", "end": "Open"}]}, [0]]]}"#);
    let decode = |header: &str| Advisories::decode(&[header.as_bytes(), &content].concat());
    let inventory = scan(&[layer(&[DEBIAN, STATUS])]).unwrap().unwrap();
    assert_eq!(
        decode("roadstead advisories 1\n")
            .unwrap()
            .findings(&inventory)
            .len(),
        1
    );
    assert!(decode("roadstead advisories 2\n").is_err());
}
