//! `ctl cp`

mod pack;
mod unpack;

use std::path::{Path, PathBuf};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::stream::purpose::Purpose;
use roadstead_client::proto::stream::{ReadFiles, WriteFiles};

use crate::command::lookup::target;
use crate::stream::{self, Target, archive};
use pack::Source;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Directories are copied recursively. If the destination is an existing directory, the source is
copied into it. Otherwise the destination is the name of the copy. End the source with /. to copy
only a directory's contents. A service name selects its primary or its newest running task.

Examples:
  ctl cp web:/var/log/app.log .
  ctl cp ./site/. web:/usr/share/nginx/html")]
pub(crate) struct Cp {
    /// Source: a local path, TASK:PATH or SERVICE:PATH.
    source: String,
    /// Destination: a local path, TASK:PATH or SERVICE:PATH.
    destination: String,
    /// Container to use, if the task has more than one.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
}

/// Copies files between this host and a container.
///
/// # Errors
/// Fails when something cannot be read or written.
pub(crate) async fn run(connection: &Connection, cp: Cp) -> Result<(), Error> {
    match (remote(&cp.source), remote(&cp.destination)) {
        (Some((name, path)), None) => {
            let target = find(connection, name, cp.container).await?;
            read(connection, &target, path, PathBuf::from(&cp.destination)).await
        }
        (None, Some((name, path))) => {
            let source = Source::find(Path::new(&cp.source))?;
            let target = find(connection, name, cp.container).await?;
            write(connection, &target, source, path).await
        }
        (None, None) => Err(Error::InvalidInput(
            "neither path is in a container: write one of them as TASK:PATH or SERVICE:PATH"
                .to_owned(),
        )),
        (Some(_), Some(_)) => Err(Error::InvalidInput(
            "both paths are in containers: copy to this host first, then to the other container"
                .to_owned(),
        )),
    }
}

async fn find(
    connection: &Connection,
    name: &str,
    container: Option<String>,
) -> Result<Target, Error> {
    let task = target::task(connection, name).await?;
    Ok(Target { task, container })
}

/// Parses `TASK:PATH`. A local path that contains a colon needs a `./` prefix.
fn remote(text: &str) -> Option<(&str, &str)> {
    let (name, path) = match text.starts_with("arn:") {
        true => text.rsplit_once(':')?,
        false => text.split_once(':')?,
    };
    let local = name.is_empty() || name.starts_with(['.', '/']);
    (!local).then_some((name, path))
}

async fn read(
    connection: &Connection,
    target: &Target,
    path: &str,
    destination: PathBuf,
) -> Result<(), Error> {
    let purpose = Purpose::ReadFiles(ReadFiles {
        path: path.to_owned(),
    });
    let stream = stream::open(connection, target, purpose).await?;
    let directory = stream.directory;
    let copy = unpack::copy_path(&destination, path, directory)?;
    let taken = archive::take(stream, move |archive| {
        unpack::run(archive, &copy, directory)
    });
    archive::print_warnings(&taken.await?.lines());
    Ok(())
}

async fn write(
    connection: &Connection,
    target: &Target,
    source: Source,
    path: &str,
) -> Result<(), Error> {
    let purpose = Purpose::WriteFiles(WriteFiles {
        path: path.to_owned(),
        name: source.name.clone(),
        directory: source.directory,
    });
    let stream = stream::open(connection, target, purpose).await?;
    let given = archive::give(stream, move |archive| pack::run(&source, archive));
    archive::print_warnings(&given.await?.lines());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_in_a_container_has_a_name_before_it() {
        assert_eq!(remote("web:/a:b"), Some(("web", "/a:b")));
        let arn = "arn:aws:ecs:r:1:task/default/a1";
        assert_eq!(remote(&format!("{arn}:/tmp")), Some((arn, "/tmp")));
        for local in ["a", "./a:b", "/a:b", ":a", "../web:/x"] {
            assert_eq!(remote(local), None, "{local}");
        }
    }
}
