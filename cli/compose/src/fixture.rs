//! Converts Compose files in tests, also in those of the client.

#![allow(clippy::unwrap_used, reason = "only tests call this")]

use std::fs;

use roadstead_base::input::Problem;

use crate::convert::{Context, secret_variables};
use crate::load;
use crate::project::Project;

pub const EXAMPLE: &str = include_str!("fixture/compose.yaml");

type Converted = Result<(Project, Vec<Problem>), Vec<Problem>>;

/// Converts a file for remote hosts. Also returns warnings about ignored settings.
pub fn convert(text: &str) -> Converted {
    convert_with(text, |_| {})
}

pub fn convert_with(text: &str, adjust: impl Fn(&mut Context)) -> Converted {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in [
        ("compose.yaml", text),
        ("web.env", "LEVEL=info\nMODE=file\n"),
        (".env", "TAG=2\nPASSWORD=hunter2\n"),
    ] {
        fs::write(folder.path().join(name), content).unwrap();
    }
    let sources = load::find(&load::Options {
        working_dir: folder.path().to_owned(),
        ..Default::default()
    })
    .unwrap()
    .unwrap();
    let mut context = Context {
        prefix: "shop".to_owned(),
        project: "shop".to_owned(),
        folder: sources.folder.clone(),
        host_folder: "/srv/shop".into(),
        builds_images: true,
        ..Context::default()
    };
    adjust(&mut context);
    let document = sources
        .load(&secret_variables::placeholders(&context), &context.boundary)
        .map_err(|error| vec![Problem::new("", error.to_string())])?
        .document;
    let (mut project, notes) = crate::convert::convert(&document, &context)?;
    project.record.project.name = Some(context.prefix);
    Ok((project, notes.left_out))
}

pub fn lines(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(|problem| format!("{problem}\n"))
        .collect()
}

pub fn web(fields: &str) -> String {
    format!("services:\n  web: {{image: web, {fields}}}\n")
}
