//! The local files and variables that reach the cluster, for a preview and for its project.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::symlink;

use roadstead_compose::project::Project;
use roadstead_compose::{load, variables};
use serde_json::json;

use super::*;
use crate::command::deploy::apply::view;

/// The folder `shop` on a single local host, beside the folder `private`.
struct Machine {
    _directory: tempfile::TempDir,
    top: PathBuf,
    is_preview: bool,
    /// The project's secret variables.
    inherited: Vec<&'static str>,
    /// The paths that the deployed project writes to.
    live: Vec<PathBuf>,
}

impl Machine {
    fn new(is_preview: bool) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let machine = Self {
            top: directory.path().canonicalize().unwrap(),
            _directory: directory,
            is_preview,
            inherited: Vec::new(),
            live: Vec::new(),
        };
        machine.write("shop/conf/app.env", "MODE=public");
        machine.write("shop/data/rows", "LIVE=production-rows");
        machine.write("private/key", "KEY=private-key");
        machine.write("private/base.yaml", "services: {base: {image: a}}");
        machine
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.top.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn link(&self, name: &str, target: &str) {
        symlink(self.top.join(target), self.top.join(name)).unwrap();
    }

    fn convert(&self, file: &str) -> Result<Project, String> {
        self.write("shop/compose.yaml", file);
        let options = load::Options {
            working_dir: self.top.join("shop"),
            ..Default::default()
        };
        let sources = load::find(&options).unwrap().unwrap();
        let mut context = Context {
            prefix: "shop-pr".to_owned(),
            folder: sources.folder.clone(),
            host_folder: sources.folder.clone(),
            is_local: self.is_preview,
            is_preview: self.is_preview,
            boundary: sources.boundary(self.is_preview)?,
            ..Context::default()
        };
        context.boundary.add_live(&self.live);
        let variables::Loaded { model, secrets, .. } =
            variables::load(&sources, &mut context, &[], &self.inherited)
                .map_err(|error| error.to_string())?;
        if self.is_preview {
            protect_data_folders(&model.document, &mut context);
        }
        let (mut project, _) = convert::convert(&model.document, &context)
            .map_err(|problems| String::from_iter(problems.iter().map(ToString::to_string)))?;
        project.new_secrets.extend(secrets);
        project.is_up = true;
        Ok(project)
    }

    /// Returns the definitions, followed by the unpacked uploads.
    fn sent(&self, file: &str) -> String {
        let project = self.convert(file).unwrap();
        let mut bytes = view::definitions(&project).to_string().into_bytes();
        for (name, value) in &project.new_secrets {
            if name.contains("/files/") {
                let mut archive = flate2::read::GzDecoder::new(value.0.as_slice());
                archive.read_to_end(&mut bytes).unwrap();
            }
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

fn web(fields: &str) -> String {
    format!("services: {{web: {{image: a, {fields}}}}}\n")
}

/// Returns a file for each key that reads from `folder`, other than a bind mount.
fn readers(folder: &str) -> [String; 6] {
    [
        web(&format!("env_file: {folder}/key")),
        web(&format!("label_file: {folder}/key")),
        web(&format!(
            "extends: {{file: {folder}/base.yaml, service: base}}"
        )),
        format!("include: [{folder}/base.yaml]"),
        format!(
            "{}secrets: {{a: {{file: {folder}/key}}}}",
            web("secrets: [a]")
        ),
        format!(
            "{}configs: {{a: {{file: {folder}/key}}}}",
            web("configs: [a]")
        ),
    ]
}

#[test]
fn a_secret_variable_of_the_project_is_a_secret_in_its_preview() {
    let mut machine = Machine::new(true);
    machine.inherited = vec!["PASSWORD", "TOKEN"];
    machine.write("shop/.env", "PASSWORD=hunter2\nURL=db://${PASSWORD}@db");
    machine.write("shop/api/.env", "TOKEN=hunter3");
    machine.write(
        "shop/api/compose.yaml",
        "services: {api: {image: a, environment: {AUTH: 'Bearer $TOKEN'}}}",
    );
    let file = format!("{}include: [api/compose.yaml]", web("env_file: .env"));
    let error = machine.convert(&file).unwrap_err();
    assert!(error.contains("no value of its own for TOKEN"), "{error}");

    machine.write(
        "shop/.env",
        "PASSWORD=hunter2\nURL=db://${PASSWORD}@db\nTOKEN=",
    );
    let sent = machine.sent(&file);
    assert!(!sent.contains("hunter"), "{sent}");
    let secrets = machine.convert(&file).unwrap().new_secrets;
    assert_eq!(Vec::from_iter(secrets.keys()), ["shop-pr/env/PASSWORD"]);

    let error = machine
        .convert(&web("environment: {PASSWORD: hunter4}"))
        .unwrap_err();
    assert!(
        error.contains("`ctl secret set shop-pr/env/PASSWORD`") && !error.contains("hunter"),
        "{error}"
    );
}

#[test]
fn a_preview_neither_mounts_nor_receives_live_files() {
    let mut machine = Machine::new(true);
    let assert_isolated = |machine: &Machine, volumes: &str| {
        let sent = machine.sent(&web(&format!("volumes: [{volumes}]")));
        assert!(
            !sent.contains("production-rows") && !sent.contains("sourcePath"),
            "{volumes}: {sent}"
        );
    };
    for volumes in [
        "./data:/data",
        "./data/rows:/rows",
        ".:/app:ro, ./data:/app/data",
        "../private:/private:ro",
    ] {
        assert_isolated(&machine, volumes);
    }

    // The preview's file does not show that the project writes to these files.
    machine.live = vec![machine.top.join("shop/data")];
    machine.link("shop/conf/alias", "shop/data");
    for volumes in ["./data:/data:ro", ".:/app:ro", "./conf:/conf:ro"] {
        assert_isolated(&machine, volumes);
    }
    let sent = machine.sent(&web("volumes: [./conf:/conf:ro]"));
    assert!(sent.contains("MODE=public"), "{sent}");
    for file in [
        web("env_file: data/rows"),
        format!("{}configs: {{a: {{file: data/rows}}}}", web("configs: [a]")),
    ] {
        let error = machine.convert(&file).unwrap_err();
        assert!(error.contains("mounts it for writing"), "{error}");
    }
}

#[test]
fn a_separate_checkout_has_no_live_files() {
    for (response, expected) in [
        (json!({"project": {"hostFolder": "/srv/shop"}}), true),
        (json!({"workloads": [{}]}), true),
        (json!({"project": {"hostFolder": "/srv/other"}}), false),
        (json!({"project": {}, "workloads": [{}]}), false),
        (json!({}), false),
    ] {
        let response: GetProjectResponse = serde_json::from_value(response).unwrap();
        assert_eq!(
            may_have_data_in(&response, Path::new("/srv/shop")),
            expected,
            "{response:?}"
        );
    }
}

#[test]
fn only_writable_data_paths_are_live() {
    let definition = json!({
        "volumes": [
            {"name": "data", "host": {"sourcePath": "/srv/shop/data"}},
            {"name": "conf", "host": {"sourcePath": "/srv/shop/conf"}},
            {"name": "time", "host": {"sourcePath": "/etc/localtime"}},
        ],
        "containerDefinitions": [{"mountPoints": [
            {"sourceVolume": "data"},
            {"sourceVolume": "conf", "readOnly": true},
            {"sourceVolume": "time"},
        ]}],
    });
    let definition: TaskDefinition = serde_json::from_value(definition).unwrap();
    assert_eq!(
        written_host_paths(&[definition], Path::new("/srv/shop")),
        [PathBuf::from("/srv/shop/data")]
    );
}

#[test]
fn only_the_project_itself_can_name_a_link_that_leaves_its_folder() {
    let (project, preview) = (Machine::new(false), Machine::new(true));
    for machine in [&project, &preview] {
        machine.link("shop/conf/link", "private");
        machine.link("private/alias", "private/key");
    }
    let mount = |source: &str| web(&format!("volumes: ['{source}:/a:ro']"));
    let assert_rejected = |machine: &Machine, file: &str, link: &str| {
        let error = machine.convert(file).unwrap_err();
        assert!(
            error.contains(&format!("{link} is a symbolic link that leaves")),
            "{file}: {error}"
        );
    };
    for file in readers("conf/link") {
        project.convert(&file).unwrap();
        assert_rejected(&preview, &file, "shop/conf/link");
    }
    for file in ["./conf/link", "./conf/link/key"].map(mount) {
        assert!(project.sent(&file).contains("private-key"), "{file}");
        assert_rejected(&preview, &file, "shop/conf/link");
    }

    // The file does not name a link that is inside an uploaded directory.
    for machine in [&project, &preview] {
        assert_rejected(machine, &mount("./conf"), "shop/conf/link");
    }
    project.write("other/key", "");
    project.link("private/other", "other");
    assert_rejected(&project, &mount("./conf/link"), "shop/conf/link/other");
}

#[test]
fn only_the_project_itself_can_name_a_file_outside_its_folder() {
    let (project, preview) = (Machine::new(false), Machine::new(true));
    for file in readers("../private") {
        project.convert(&file).unwrap();
        let error = preview.convert(&file).unwrap_err();
        assert!(error.contains("a preview cannot use"), "{file}: {error}");
    }
    preview.write("shop/.env", "COMPOSE_FILE=../private/base.yaml");
    assert!(
        preview
            .convert("")
            .unwrap_err()
            .contains("a preview cannot use")
    );

    fs::remove_file(preview.top.join("shop/.env")).unwrap();
    for machine in [&project, &preview] {
        machine.link("shop/.env", "private/key");
    }
    let file = web("environment: [KEY]");
    assert!(project.sent(&file).contains("private-key"));
    assert!(
        preview
            .convert(&file)
            .unwrap_err()
            .contains("symbolic link")
    );
}

#[test]
fn links_within_the_checkout_are_followed_except_into_git() {
    let machine = Machine::new(true);
    machine.write(".git/config", "TOKEN=token");
    machine.link("shop/conf/link", "private");
    assert!(
        machine
            .sent(&web("volumes: [./conf:/a:ro]"))
            .contains("private-key")
    );
    assert!(
        machine
            .sent(&web("env_file: ../private/key"))
            .contains("private-key")
    );
    let error = machine
        .convert(&web("env_file: ../.git/config"))
        .unwrap_err();
    assert!(error.contains("except those in .git"), "{error}");
}
