//! `ctl restore --volumes`

use std::collections::BTreeSet;

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;

use super::spool::Spool;
use super::{Restore, selection};
use crate::command::data::volume;

pub(super) async fn run(connection: &Connection, args: &Restore) -> Result<(), Error> {
    let mut available = BTreeSet::new();
    let spool = Spool::extract(&args.open()?, |entry| {
        let Some(volume) = entry.strip_prefix("volumes/") else {
            return false;
        };
        available.insert(volume.to_owned());
        args.only.is_empty() || args.only.iter().any(|name| name == volume)
    })?;
    let targets = selection::volumes(&available, &args.only, args.new_name.as_deref())?;
    eprintln!(
        "The files in these volumes will be replaced with those in the backup (use --only to select volumes):"
    );
    for target in &targets {
        eprintln!("  {}/{}", target.cluster, target.name);
    }
    confirm::ask("Replace", args.yes)?;
    for target in targets {
        let connection = connection.to_cluster(Some(target.cluster));
        let source = Box::new(spool.open(&format!("volumes/{}", target.source))?);
        Box::pin(volume::restore::send(
            &connection,
            target.name,
            args.instance.clone(),
            source,
            "the backup".to_owned(),
        ))
        .await?;
    }
    Ok(())
}
