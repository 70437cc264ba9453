//! Verifies and describes a backup, which needs the code that restores it.

pub use roadstead_server::backup::{Contents, NamedImage, inspect, named_images, verify};

use roadstead_base::backup_file::with_gaps;
use roadstead_base::output::grid::{fields, joined, size, time};

/// Summarizes a backup's contents.
pub fn contents(contents: &Contents) -> String {
    let missing = match contents.missing_blobs {
        0 => String::new(),
        missing => format!(
            "; {missing} are not included, so after the loss of the registry, push their images again"
        ),
    };
    let summary = fields([
        ("Made", time(Some(contents.created_at))),
        ("Control plane", contents.control_plane_id.clone()),
        ("Clusters", contents.clusters.to_string()),
        ("Services", contents.services.to_string()),
        ("Tasks", contents.tasks.len().to_string()),
        ("Secrets", contents.secrets.to_string()),
        (
            "Server settings",
            if contents.has_settings {
                "included"
            } else {
                "none"
            }
            .to_owned(),
        ),
        ("Logs", size(contents.log_bytes)),
        ("Images", contents.images.len().to_string()),
        ("Blobs of images", format!("{}{missing}", contents.blobs)),
        (
            "Volumes",
            joined(&Vec::from_iter(contents.volumes.iter().cloned())),
        ),
    ]);
    with_gaps(summary, Some(&contents.not_covered))
}
