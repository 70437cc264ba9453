//! Which files and variables an environment gets, and what a release stores of them.

use roadstead_core::state::release::configuration::Configuration;
use serde_json::{Value, json};

use super::{Boundary, Fixture, Variables, find};

const FILE: &str = "
name: shop
x-roadstead: {environments: {staging: {cluster: test}}}
services:
  web: {image: 'web:${TAG:-1}', environment: {URL: 'https://${HOST}/'}}
";

fn record(
    fixture: &Fixture,
    stored: &Configuration,
    values: &[(&str, &str)],
) -> (Value, String, Configuration) {
    let mut sources = find(&fixture.options).unwrap().unwrap();
    let values = values
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    sources
        .add_stored(stored.clone(), values.collect())
        .unwrap();

    let (model, configuration) = sources
        .record(&Variables::new(), &Boundary::default())
        .unwrap();
    (
        model.document["services"]["web"].clone(),
        model.warnings.join("\n"),
        configuration,
    )
}

#[test]
fn each_environment_reads_only_its_own_files() {
    let mut fixture = Fixture::new(&[
        ("compose.yaml", FILE),
        ("compose.override.yaml", "services: {web: {user: laptop}}"),
        ("compose.staging.yaml", "services: {web: {user: tester}}"),
        (".env", "HOST=localhost\nTAG=dev"),
        (".env.staging", "HOST=staging"),
        (".env.production", "HOST=live"),
    ]);
    let (production, ..) = record(&fixture, &Configuration::default(), &[]);
    assert_eq!(production["environment"], json!({"URL": "https://live/"}));
    assert_eq!(
        (&production["image"], &production["user"]),
        (&json!("web:1"), &Value::Null)
    );

    fixture.options.is_preview = true;
    let (preview, ..) = record(&fixture, &Configuration::default(), &[]);
    assert_eq!(preview["environment"], json!({"URL": "https:///"}));

    fixture.options.environment_name = Some("staging".to_owned());
    let (staging, ..) = record(&fixture, &Configuration::default(), &[]);
    assert_eq!(staging["environment"], json!({"URL": "https://staging/"}));
    assert_eq!(staging["user"], "tester");
    assert_eq!(
        find(&fixture.options).unwrap().unwrap().cluster.as_deref(),
        Some("test")
    );

    fixture.options.environment_name = Some("stagin".to_owned());
    assert!(
        fixture
            .load()
            .unwrap_err()
            .to_string()
            .contains("it has staging")
    );
}

#[test]
fn a_checkout_without_its_env_files_gets_the_stored_values() {
    let file = "services: {web: {image: 'web:${TAG}', env_file: web.env, environment: {URL: 'https://${HOST}/'}}}";
    let first = Fixture::new(&[
        ("compose.yaml", file),
        (".env", "TAG=2\nHOST=live\nUNUSED=token"),
        ("web.env", "LEVEL=info"),
    ]);
    let (deployed, _, stored) = record(&first, &Configuration::default(), &[]);
    assert!(!json!(stored).to_string().contains("token"));

    let second = Fixture::new(&[("compose.yaml", file)]);
    let (web, warnings, _) = record(&second, &stored, &[]);
    assert_eq!(
        (&web["image"], &web["environment"], warnings.as_str()),
        (
            &deployed["image"],
            &deployed["environment"],
            "the files use these values from the cluster outside `environment`: TAG=2"
        )
    );

    let (web, warnings, _) = record(&first, &stored, &[("HOST", "stored")]);
    assert_eq!(web["environment"]["URL"], "https://stored/");
    assert!(warnings.contains("override your local ones"), "{warnings}");
}

#[test]
fn production_says_when_it_stops_reading_the_default_env_file() {
    let fixture = Fixture::new(&[
        ("compose.yaml", &FILE.replace("x-roadstead", "x-later")),
        (".env", "HOST=live"),
    ]);
    let (_, _, mut stored) = record(&fixture, &Configuration::default(), &[]);
    stored.source.as_mut().unwrap().env_files = vec![".env".to_owned()];

    fixture.write("compose.yaml", FILE);
    fixture.write(".env", "HOST=localhost");
    let (web, warnings, _) = record(&fixture, &stored, &[]);
    assert_eq!(web["environment"]["URL"], "https://live/");
    assert!(warnings.contains(".env.production"), "{warnings}");
}

#[test]
fn production_keeps_the_usual_files_until_environments_are_declared() {
    let mut fixture = Fixture::new(&[
        ("compose.yaml", "services: {web: {image: 'web:${TAG}'}}"),
        (".env", "TAG=2"),
    ]);
    fixture.options.environment_name = Some("production".to_owned());

    assert_eq!(
        fixture.load().unwrap().document["services"]["web"]["image"],
        "web:2"
    );
}
