mod environments;
mod reference;

use std::fs;

use serde_json::json;

use super::{Boundary, Error, Model, Options, Variables, find, is_compose};

struct Fixture {
    folder: tempfile::TempDir,
    options: Options,
}

impl Fixture {
    fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let options = Options {
            working_dir: folder.path().to_owned(),
            ..Options::default()
        };
        let fixture = Self { folder, options };
        for (name, text) in files {
            fixture.write(name, text);
        }
        fixture
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn load(&self) -> Result<Model, Error> {
        find(&self.options)?
            .unwrap()
            .load(&Variables::new(), &Boundary::default())
    }
}

#[track_caller]
fn assert_rejected(text: &str, message: &str) {
    let error = Fixture::new(&[("compose.yaml", text)]).load().unwrap_err();
    assert!(error.to_string().contains(message), "{error}");
}

#[test]
fn compose_files_are_recognized() {
    assert!(is_compose("services: {web: {ports: !reset []}}"));
    assert!(is_compose("include: [other.yaml]"));
    assert!(!is_compose("services: [{name: web}]"));
    assert!(find(&Fixture::new(&[]).options).unwrap().is_none());
}

#[test]
fn all_problems_of_a_file_are_reported_together() {
    assert_rejected(
        "services: {web: {imaeg: a, ports: 80, init: maybe}}",
        "compose.yaml is not valid:\n  \
         services.web.imaeg: unknown key; did you mean image?\n  \
         services.web.ports: expected a list, found a number\n  \
         services.web.init: expected true or false, found \"maybe\"",
    );
}

#[test]
fn invalid_services_are_rejected() {
    for (field, message) in [
        ("image: b", "duplicate key"),
        ("depends_on: [db]", "service db is not defined"),
        ("extends: web", "forms a cycle"),
        ("extends: wbe", "did you mean web?"),
        ("env_file: app.env", "app.env does not exist"),
        ("ports: ['1-2:1-3']", "differ in length"),
        ("ports: [65536]", "up to 65535"),
        ("volumes: [{target: /a}]", "type is required"),
        ("user: '${A'", "has no closing }"),
        ("user: '${A:?see README}'", "A must be set: see README"),
    ] {
        assert_rejected(
            &format!("services: {{web: {{image: a, {field}}}}}"),
            message,
        );
    }
}

#[test]
fn cyclic_and_remote_includes_are_rejected() {
    assert_rejected("include: [./compose.yaml]", "forms a cycle");
    assert_rejected("include: ['oci://example.com/a']", "remote Compose files");
}

#[test]
fn expansion_is_limited() {
    let nested = format!("version: {}{}", "${A:-".repeat(40), "}".repeat(40));
    assert_rejected(&nested, "more than 32 levels");
    let doubling = format!("A=x\n{}", "A=$A$A\n".repeat(40));
    let error = Fixture::new(&[(".env", doubling.as_str())])
        .load()
        .unwrap_err();
    assert!(error.to_string().contains("more than 32 MiB"), "{error}");
    let includes = format!("include: [{}]", "a.yaml, ".repeat(1001));
    let error = Fixture::new(&[("compose.yaml", includes.as_str()), ("a.yaml", "{}")])
        .load()
        .unwrap_err();
    assert!(
        error.to_string().contains("more than 1000 files"),
        "{error}"
    );
}

#[test]
fn unset_variables_and_inactive_services_are_summarized() {
    let text = "services: {a: {image: a$X$Y$X}, b: {image: b, profiles: [debug]}}";
    let mut fixture = Fixture::new(&[("compose.yaml", text)]);
    assert_eq!(
        fixture.load().unwrap().warnings,
        [
            "using an empty string for variables that are not set: X, Y",
            "skipping services whose profiles are not active: b"
        ]
    );
    fixture.options.profiles.push("debug".to_owned());
    assert!(fixture.load().unwrap().document["services"]["b"].is_object());
}

#[test]
fn overrides_reach_derived_variables_and_included_files() {
    let fixture = Fixture::new(&[
        (".env", "COMPOSE_FILE=a.yaml:b.yaml\nURL=db/${KEY:?}\n"),
        ("a.yaml", "include: [c.yaml]\nx-roadstead: {a: 1}\nx-a: 1"),
        ("b.yaml", "name: Shop\nx-roadstead: {b: $URL}"),
        ("c.yaml", "services: {web: {image: '${KEY:?}'}}"),
    ]);
    let sources = find(&fixture.options).unwrap().unwrap();
    assert_eq!(sources.name.as_deref(), Some("Shop"));
    let overrides = Variables::from([("KEY".to_owned(), "stored".to_owned())]);
    let expected = json!({
        "services": {"web": {"image": "stored", "networks": {"default": {}}}},
        "networks": {"default": {}},
        "x-roadstead": {"a": 1, "b": "db/stored"},
    });
    assert_eq!(
        sources
            .load(&overrides, &Boundary::default())
            .unwrap()
            .document,
        expected
    );
}
