use std::collections::BTreeMap;
use std::process::Command;

use clap::ValueEnum as _;
use roadstead_client::proto::ecs::RegisterTaskDefinitionRequest;
use tempfile::TempDir;

use super::*;
use crate::convert::{self, Context};
use crate::project::{Project, SecretValue};
use crate::{fixture, load, variables};

struct Loaded {
    project: Project,
    secrets: BTreeMap<String, SecretValue>,
    warnings: Vec<String>,
}

impl Loaded {
    fn definition(&self, name: &str) -> &RegisterTaskDefinitionRequest {
        let mut definitions = self.project.task_definitions.iter();
        definitions
            .find(|definition| definition.family() == format!("shop-{name}"))
            .unwrap()
    }

    fn secrets_of(&self, name: &str) -> Vec<&str> {
        let secrets = self.definition(name).container_definitions[0]
            .secrets
            .iter();
        let mut names = Vec::from_iter(
            secrets.map(|secret| secret.value_from().trim_start_matches("shop/env/")),
        );
        names.sort_unstable();
        names.dedup();
        names
    }
}

fn folder(recipes: &[Recipe], compose: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    add(folder.path(), recipes, None).unwrap();
    folder
}

fn load(folder: &TempDir, stored: &[&str], requested: &[String]) -> Result<Loaded, String> {
    let options = load::Options {
        working_dir: folder.path().to_owned(),
        ..Default::default()
    };
    let sources = load::find(&options)
        .map_err(|error| error.to_string())?
        .unwrap();
    let mut context = Context {
        prefix: "shop".to_owned(),
        project: "shop".to_owned(),
        folder: sources.folder.clone(),
        builds_images: true,
        secrets: stored
            .iter()
            .map(|name| format!("shop/env/{name}"))
            .collect(),
        ..Context::default()
    };
    let variables::Loaded { model, secrets, .. } =
        variables::load(&sources, &mut context, requested, &[])
            .map_err(|error| error.to_string())?;
    let (project, notes) = convert::convert(&model.document, &context)
        .map_err(|problems| fixture::lines(&problems))?;
    assert_eq!(
        fixture::lines(&notes.left_out) + &fixture::lines(&notes.remarks),
        ""
    );
    Ok(Loaded {
        project,
        secrets,
        warnings: model.warnings,
    })
}

#[test]
fn every_file_is_embedded() {
    let folder = folder(Recipe::value_variants(), "");
    let originals = concat!(env!("CARGO_MANIFEST_DIR"), "/../../packaging/recipes");
    let mut diff = Command::new("diff");
    diff.args(["-r", "--exclude=.*", "--exclude=__pycache__", originals]);
    assert!(
        diff.arg(folder.path().join(FOLDER))
            .status()
            .unwrap()
            .success()
    );
}

#[test]
fn only_the_application_gets_connection_settings() {
    let compose = "services:
        web: {build: ., image: app}
        worker: {image: app}
        proxy: {image: nginx}
        static: {build: ., x-roadstead: {uses: []}}
        admin: {image: adminer, x-roadstead: {uses: [postgres]}}";
    let loaded = load(&folder(Recipe::value_variants(), compose), &[], &[]).unwrap();
    assert_eq!(loaded.warnings, [""; 0]);
    for name in ["web", "worker"] {
        assert_eq!(
            loaded.secrets_of(name),
            [
                "BUCKET_APP_KEY",
                "POSTGRES_APP_PASSWORD",
                "VALKEY_APP_PASSWORD"
            ]
        );
    }
    assert_eq!(loaded.secrets_of("admin"), ["POSTGRES_APP_PASSWORD"]);
    assert!(loaded.secrets_of("proxy").is_empty() && loaded.secrets_of("static").is_empty());
    assert!(
        loaded.project.waits_for["shop-admin"]
            .iter()
            .eq(["shop-postgres"])
    );
    let networks = &loaded
        .definition("admin")
        .roadstead
        .as_ref()
        .unwrap()
        .networks;
    let networks = Vec::from_iter(
        networks
            .iter()
            .map(|network| (network.name(), network.access())),
    );
    assert_eq!(
        networks,
        [("shop_default", "isolated"), ("shop_postgres", "internal")]
    );
}

#[test]
fn own_settings_are_not_mixed_with_provided_ones() {
    let compose = "services: {web: {build: ., environment: {AWS_ACCESS_KEY_ID: real}}}";
    let loaded = load(&folder(&[Recipe::Bucket], compose), &[], &[]).unwrap();
    assert_eq!(
        loaded.warnings,
        ["web sets AWS_ACCESS_KEY_ID itself, so it gets no variables from bucket"]
    );
    assert_eq!(
        loaded.definition("web").container_definitions[0]
            .environment
            .len(),
        1
    );
}

#[test]
fn a_secret_is_generated_once_and_a_local_value_needs_the_flag() {
    const NAME: &str = "VALKEY_APP_PASSWORD";
    let folder = folder(&[Recipe::Valkey], "services: {web: {build: .}}");
    fs::write(folder.path().join(".env"), format!("{NAME}=weak")).unwrap();
    let value = |loaded: &Loaded| loaded.secrets[&format!("shop/env/{NAME}")].0.clone();
    let [first, second] = [(); 2].map(|()| load(&folder, &[], &[]).unwrap());
    assert_eq!(value(&first).len(), 48);
    assert_ne!(value(&first), value(&second));
    let later = load(&folder, &[NAME], &[]).unwrap();
    assert!(later.secrets.is_empty());
    assert_eq!(later.project, first.project);
    assert_eq!(
        value(&load(&folder, &[], &[NAME.to_owned()]).unwrap()),
        b"weak"
    );
}

#[test]
fn mistakes_name_their_cause() {
    for (recipe, compose, expected) in [
        (
            Recipe::Valkey,
            "services: {valkey: {image: a}}",
            "services.valkey: another file",
        ),
        (
            Recipe::Valkey,
            "{services: {}, volumes: {valkey-data: }}",
            "volumes.valkey-data: another file",
        ),
        (
            Recipe::Valkey,
            "services: {a: {image: a, x-roadstead: {uses: valky}}}",
            "did you mean valkey?",
        ),
        (
            Recipe::Valkey,
            "services: {a: {image: a, network_mode: host, x-roadstead: {uses: valkey}}}",
            "network_mode",
        ),
        (
            Recipe::Valkey,
            "{services: {}, x-roadstead: {generate: [a/b]}}",
            "variable names",
        ),
        (Recipe::Postgres, "services: {}", "ctl compose add bucket"),
    ] {
        let error = load(&folder(&[recipe], compose), &[], &[]).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_existing_recipe_is_kept_and_nothing_is_added() {
    let folder = folder(&[Recipe::Valkey], "");
    let error = add(folder.path(), &[Recipe::Bucket, Recipe::Valkey], None).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("roadstead.d/valkey already exists")
    );
    assert_eq!(fs::read_dir(folder.path().join(FOLDER)).unwrap().count(), 1);
}

#[test]
fn a_preview_does_not_get_the_local_key_of_the_backups() {
    let folder = folder(&[Recipe::Postgres], "services: {}");
    fs::write(folder.path().join(".env"), "BACKUP_SECRET_KEY=hunter2").unwrap();
    let options = load::Options {
        working_dir: folder.path().to_owned(),
        ..Default::default()
    };
    let sources = load::find(&options).unwrap().unwrap();
    let mut context = Context {
        is_preview: true,
        ..Context::default()
    };
    let variables::Loaded { model, secrets, .. } =
        variables::load(&sources, &mut context, &[], &["BACKUP_SECRET_KEY"]).unwrap();
    assert!(secrets.values().all(|secret| secret.0 != b"hunter2"));
    assert!(!model.document.to_string().contains("hunter2"));
}

#[test]
fn the_tag_of_a_recipe_s_image_changes_only_with_its_files() {
    let tags = |folder: &TempDir| {
        let builds = load(folder, &[], &[]).unwrap().project.builds;
        Vec::from_iter(
            builds
                .iter()
                .filter_map(|build| image_tag(build, "linux/amd64").unwrap()),
        )
    };
    let [first, second] =
        [(); 2].map(|()| folder(Recipe::value_variants(), "services: {web: {build: .}}"));
    assert_eq!(tags(&first).len(), 1);
    assert_eq!(tags(&first), tags(&second));
    fs::write(second.path().join("roadstead.d/postgres/db/server.py"), "").unwrap();
    assert_ne!(tags(&first), tags(&second));
}

#[test]
fn an_earlier_copy_of_the_bucket_has_only_its_s3_port_open() {
    let folder = folder(Recipe::value_variants(), "services: {}");
    let path = folder.path().join(FOLDER).join("bucket/compose.yaml");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(
        &path,
        text.replace("labels: {roadstead", "# labels: {roadstead"),
    )
    .unwrap();

    let loaded = load(&folder, &[], &[]).unwrap();
    let labels = &loaded.definition("bucket").container_definitions[0].docker_labels;
    assert_eq!(labels["roadstead.network-ports"], "8333");
}

#[test]
fn a_copy_with_a_known_fault_gets_a_warning() {
    let folder = folder(Recipe::value_variants(), "services: {}");
    let faults = || {
        let warnings = load(&folder, &[], &[]).unwrap().warnings.into_iter();
        String::from_iter(warnings.filter(|warning| warning.contains("known fault")))
    };
    assert_eq!(faults(), "");

    for (recipe, current, released) in [
        ("bucket", "seaweedfs:", "seaweedfs:4.18 #"),
        ("valkey", "chmod 644", "test -f"),
        ("postgres", "MAX_WAL_PERCENT", "OTHER"),
    ] {
        let name = format!("{FOLDER}/{recipe}/compose.yaml");
        let text = fs::read_to_string(folder.path().join(&name)).unwrap();
        fs::write(folder.path().join(&name), text.replace(current, released)).unwrap();
        assert!(faults().contains(&name), "{recipe}");
    }
}
