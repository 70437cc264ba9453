//! `ctl registry import-advisories`. OSV files are gigabytes in size, so the client parses them and uploads only the
//! data that scans need.

use std::path::PathBuf;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{PutAdvisoriesRequest, image_registry_rpc};
use roadstead_client::with_causes;
use roadstead_scan::Import;

use crate::views;

/// The number of records between progress messages.
const RECORDS_PER_PROGRESS_LINE: usize = 10_000;

pub(super) async fn import(files: &[PathBuf], connection: &Connection) -> Result<(), Error> {
    let mut import = Import::default();
    let mut progress = |records: usize| {
        if records > 0 && records.is_multiple_of(RECORDS_PER_PROGRESS_LINE) {
            eprintln!("read {records} records");
        }
    };
    for file in files {
        import
            .read(file, &mut progress)
            .map_err(|error| Error::InvalidInput(with_causes(&error)))?;
    }
    let mut imported = Vec::new();
    for advisories in import.finish() {
        let request = PutAdvisoriesRequest {
            advisories: Some(advisories.encode()),
        };
        imported.push(
            connection
                .call(image_registry_rpc::PutAdvisories, &request)
                .await?,
        );
    }
    if imported.is_empty() {
        return Err(Error::InvalidInput("the files contain no OSV record for a supported distribution, such as Debian, Ubuntu or Alpine".to_owned()));
    }
    connection.show(&imported, |sets| views::registry::advisories(sets))
}
