//! Compares the loader with `docker compose config` on generated projects.

use std::process::Command;

use serde_json::{Value, json};

use super::Fixture;

const REFERENCE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/tools/docker-compose.sh"
);
const PROJECTS: u64 = 30;
/// Each line has a key of a service, then its possible values.
const FRAGMENTS: &str = include_str!("fragments.txt");
const APP_ENV: &str = r#"# A comment
export A=plain $TAG # comment
G="two
lines\t\"\$TAG\" \\ \q ${A}"
H='$TAG \n it\'s'
I: 5$ a#b
SHELL_ONLY
"#;
const HEADER: &str = r"name: shop
include: [part/compose.yaml]
volumes: {data: , old: {external: {name: legacy}}}
networks: {back: {internal: true}}
secrets: {key: {file: ./key}}
configs: {site: {content: tag $TAG}}
services:
  db: {image: db}
  debug: {image: debug, profiles: [debug]}
";

struct Generator(u64);

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % limit
    }

    fn service(&mut self, name: &str, first_field: &str) -> String {
        let mut text = format!("  {name}:\n    {first_field}\n");
        for line in FRAGMENTS.lines() {
            let parts: Vec<&str> = line.split(" ¦ ").collect();
            let value = parts[1 + self.below(parts.len() - 1)];
            let tag = match self.below(16) {
                0 => "!reset ",
                1 if value.starts_with(['[', '{']) => "!override ",
                1..=6 => "",
                _ => continue,
            };
            text.push_str(&format!("    {}: {tag}{value}\n", parts[0]));
        }
        text
    }

    fn project(&mut self) -> Vec<(&'static str, String)> {
        let template = self.service("template", "image: template");
        let part = self.service("part", "image: part");
        let web = self.service("web", "extends: {file: lib/base.yaml, service: template}");
        // No chain of three: Compose then ignores a label that restores the value of the first service.
        let plain = self.service("plain", "image: plain");
        let worker = self.service("worker", "extends: plain");
        let first = self.service("web", "image: web:$TAG");
        let second = self.service("part", "image: other");
        vec![
            ("lib/base.yaml", format!("services:\n{template}")),
            ("part/compose.yaml", format!("services:\n{part}")),
            ("compose.yaml", format!("{HEADER}{web}{plain}{worker}")),
            (
                "compose.override.yaml",
                format!("services:\n{first}---\nservices:\n{second}"),
            ),
        ]
    }
}

/// Removes the deliberate differences, and the defaults that only one side prints.
fn comparable(value: &mut Value, key: &str) {
    match value {
        Value::Object(fields) => fields.retain(|name, value| {
            comparable(value, name);
            if key == "networks" && value.is_null() {
                *value = json!({});
            }
            match value {
                Value::Null => false,
                Value::Bool(flag) => *flag != (name == "create_host_path"),
                Value::String(text) => name != "name" || !text.starts_with("shop"),
                Value::Object(fields) => key == "networks" || !fields.is_empty(),
                _ => name != "label_file",
            }
        }),
        Value::Array(items) => {
            for item in items.iter_mut() {
                comparable(item, "");
            }
            if matches!(key, "ports" | "extra_hosts") {
                items.sort_by_key(Value::to_string);
            }
        }
        _ => {}
    }
}

fn reference(fixture: &Fixture) -> Value {
    let output = Command::new(REFERENCE)
        .args(["--all-resources", "config", "--format", "json"])
        .current_dir(&fixture.options.working_dir)
        .env_clear()
        .envs(&fixture.options.environment)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_str(&String::from_utf8_lossy(&output.stdout).replace("$$", "$")).unwrap()
}

#[test]
#[ignore = "needs Docker Compose: `make test-extended`"]
fn generated_projects_load_as_in_docker_compose() {
    let mut fixture = Fixture::new(&[
        (
            ".env",
            "TAG=1\r\nEMPTY=\nYES=true\nDERIVED=${TAG}-$SHELL_ONLY\n",
        ),
        ("part/.env", "TAG=2\nLOCAL=part\n"),
    ]);
    for folder in [".", "lib", "part"] {
        fixture.write(&format!("{folder}/app.env"), APP_ENV);
        fixture.write(&format!("{folder}/raw.env"), "G=\"$TAG\" # raw\n");
        fixture.write(&format!("{folder}/app.labels"), &format!("a={folder}\n"));
    }
    let environment = &mut fixture.options.environment;
    environment.insert("SHELL_ONLY".to_owned(), "shell".to_owned());
    for name in ["PATH", "HOME"] {
        environment.insert(name.to_owned(), std::env::var(name).unwrap());
    }
    for seed in 0..PROJECTS {
        let mut listing = format!("seed {seed}\n");
        for (name, text) in Generator(seed).project() {
            fixture.write(name, &text);
            listing.push_str(&format!("# {name}\n{text}"));
        }
        let mut expected = reference(&fixture);
        let mut actual = fixture.load().expect(&listing).document;
        comparable(&mut expected, "");
        comparable(&mut actual, "");
        for (name, service) in expected["services"].as_object().unwrap() {
            for (key, value) in service.as_object().unwrap() {
                assert_eq!(
                    &actual["services"][name][key], value,
                    "{name}.{key}, {listing}"
                );
            }
        }
        assert_eq!(actual, expected, "{listing}");
    }
}
