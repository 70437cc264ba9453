//! Checks the local files of a build before the builder reads them.
//!
//! Builders copy the symbolic links inside a context without following them, so only the paths on their command line need a check.

use std::fs;
use std::path::{Path, PathBuf};

use roadstead_base::input;
use roadstead_compose::load::Boundary;
use roadstead_compose::project::Build;

use super::Builder;
use super::ignore::Ignore;

const LIMIT: Size = Size {
    bytes: 16 << 30,
    files: 1_000_000,
};

#[derive(Debug, Default, Clone, Copy)]
struct Size {
    bytes: u64,
    /// Directories and links count too.
    files: u64,
}

/// Returns the patterns that must replace the context's ignore file, if the context has live files that a preview must not get.
pub(super) fn check(
    build: &Build,
    builder: Builder,
    boundary: &Boundary,
) -> Result<Option<String>, String> {
    let context = Path::new(&build.context);
    let dockerfiles = builder.dockerfiles(build);
    boundary.check(context)?;
    for path in &dockerfiles {
        boundary.check(path)?;
    }
    for flag in &build.flags {
        for path in paths_in(flag)? {
            boundary.check_tree(Path::new(path))?;
        }
    }
    if !context.is_dir() {
        return Ok(None);
    }
    let mut patterns = read_ignore_file(context, &dockerfiles, builder)?;
    let live = boundary.live_below(context);
    for path in &live {
        // `?` matches a character that has a meaning in a pattern.
        let is_plain = |character: char| character.is_alphanumeric() || "/._-".contains(character);
        patterns.push('\n');
        patterns.push_str(
            &path
                .to_string_lossy()
                .replace(|character: char| !is_plain(character), "?"),
        );
    }
    check_size(context, &Ignore::parse(&patterns), LIMIT)?;
    Ok((!live.is_empty()).then_some(patterns))
}

/// Returns the local paths in a flag. It is split as the builder splits it, because a name from the file can contain a separator.
fn paths_in(flag: &str) -> Result<Vec<&str>, String> {
    fn value(pair: &str) -> Option<&str> {
        Some(pair.split_once('=')?.1)
    }
    Ok(match flag.split_once('=') {
        Some(("--build-context", pair)) => {
            Vec::from_iter(value(pair).map(|path| path.trim_start_matches("oci-layout://")))
        }
        Some(("--secret", fields)) if fields.contains('"') => {
            return Err("the name and file of a build secret cannot contain a quote".to_owned());
        }
        Some(("--secret", fields)) => {
            let sources = fields.split(',').filter(|field| !field.starts_with("id="));
            sources.filter_map(value).collect()
        }
        Some(("--ssh", pair)) => {
            value(pair).map_or_else(Vec::new, |paths| paths.split(',').collect())
        }
        _ => Vec::new(),
    })
}

fn read_ignore_file(
    context: &Path,
    dockerfiles: &[PathBuf],
    builder: Builder,
) -> Result<String, String> {
    let names: &[&str] = match builder {
        Builder::Docker => &[".dockerignore"],
        Builder::Podman | Builder::Buildah => &[".containerignore", ".dockerignore"],
    };
    let dockerfile = dockerfiles.iter().find(|path| path.is_file());
    let specific = dockerfile.into_iter().flat_map(|path| {
        names
            .iter()
            .map(move |name| PathBuf::from(format!("{}{name}", path.display())))
    });
    let general = names.iter().map(|name| context.join(name));
    match specific.chain(general).find(|path| path.is_file()) {
        Some(path) => input::read_text(&path.to_string_lossy()).map_err(|error| error.to_string()),
        None => Ok(String::new()),
    }
}

/// Reads only metadata, and stops at the limit. Unreadable files are left for the builder to report.
fn check_size(context: &Path, ignore: &Ignore, limit: Size) -> Result<(), String> {
    let mut size = Size::default();
    let mut pending = vec![(context.to_owned(), Vec::<String>::new())];
    while let Some((directory, mut names)) = pending.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else {
                continue;
            };
            names.push(entry.file_name().to_string_lossy().into_owned());
            let is_included = !ignore.excludes(&names);
            if is_included {
                size.files += 1;
                size.bytes = size.bytes.saturating_add(metadata.len());
            }
            if size.bytes > limit.bytes || size.files > limit.files {
                return Err(format!(
                    "the build context {} has more than {} GiB or {} files (reached at {}); list what the image does not need in .dockerignore",
                    context.display(),
                    limit.bytes >> 30,
                    limit.files,
                    names.join("/")
                ));
            }
            if metadata.is_dir() && (is_included || ignore.may_include_below(&names)) {
                pending.push((entry.path(), names.clone()));
            }
            names.pop();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// Returns a directory with `shop/data/rows` and `private/key`, its canonical path, and a build of `shop`.
    fn checkout() -> (tempfile::TempDir, PathBuf, Build) {
        let directory = tempfile::tempdir().unwrap();
        let top = directory.path().canonicalize().unwrap();
        for file in ["shop/data/rows", "private/key"] {
            fs::create_dir_all(top.join(file).parent().unwrap()).unwrap();
            fs::write(top.join(file), "x").unwrap();
        }
        let build = Build {
            context: format!("{}/shop", top.display()),
            ..Build::default()
        };
        (directory, top, build)
    }

    #[test]
    fn only_a_previews_build_cannot_leave_the_project_through_a_link() {
        let (_directory, top, build) = checkout();
        symlink("../private", top.join("shop/link")).unwrap();
        let link = format!("{}/link", build.context);
        let with_flag = |flag: String| Build {
            flags: vec![flag],
            ..build.clone()
        };
        let project = Boundary::new(&top.join("shop"), false);
        let boundary = Boundary::new(&top.join("shop"), true);
        assert_eq!(check(&build, Builder::Docker, &boundary), Ok(None));
        for build in [
            Build {
                context: link.clone(),
                ..build.clone()
            },
            Build {
                dockerfile: Some("link/key".to_owned()),
                ..build.clone()
            },
            with_flag(format!("--build-context=extra={link}")),
            with_flag(format!("--secret=id=a,src=missing,src={link}/key")),
            with_flag(format!("--ssh=a={link}/key")),
        ] {
            assert_eq!(check(&build, Builder::Docker, &project), Ok(None));
            let error = check(&build, Builder::Docker, &boundary).unwrap_err();
            assert!(
                error.starts_with(&format!("{link} is a symbolic link")),
                "{error}"
            );
        }
    }

    #[test]
    fn a_previews_build_omits_live_files() {
        let (_directory, top, build) = checkout();
        fs::write(top.join("shop/.dockerignore"), "!data").unwrap();
        let mut boundary = Boundary::new(&top.join("shop"), true);
        boundary.add_live(&[top.join("shop/data")]);
        assert_eq!(
            check(&build, Builder::Docker, &boundary),
            Ok(Some("!data\ndata".to_owned()))
        );
        boundary.add_live(&[top.join("shop")]);
        let error = check(&build, Builder::Docker, &boundary).unwrap_err();
        assert!(error.contains("separate checkout"), "{error}");
    }

    #[test]
    fn a_context_is_limited_in_size_and_files() {
        let (_directory, top, build) = checkout();
        let context = top.join("shop");
        let limit = Size { files: 1, ..LIMIT };
        assert!(check_size(&context, &Ignore::parse(""), limit).is_err());

        let sparse = fs::File::create(context.join("data/dump")).unwrap();
        sparse.set_len(LIMIT.bytes + 1).unwrap();
        for (patterns, fits) in [("", false), ("data", true), ("*\n!data/dump", false)] {
            fs::write(context.join(".dockerignore"), patterns).unwrap();
            let error = check(&build, Builder::Docker, &Boundary::default()).err();
            assert_eq!(error.is_none(), fits, "{patterns:?}");
            assert!(error.is_none_or(|error| {
                error.contains("more than 16 GiB or 1000000 files (reached at data/dump)")
            }));
        }
    }
}
