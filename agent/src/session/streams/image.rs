//! Reports an image's digest and the volumes that it declares, so that `ctl up` can deploy a moved tag and keep the volumes.

use std::time::Duration;

use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{End, Opened, TagStatus};
use roadstead_client::with_causes;
use tokio::time::timeout;

use crate::runtime::containerd::Containerd;
use crate::runtime::stream::{Outgoing, failed};

const TIMEOUT: Duration = Duration::from_secs(10);
/// A host without a route to its registries must not delay every release for long.
const TAG_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_VOLUMES: usize = 100;

pub(super) async fn inspect(runtime: &Containerd, image: &str, client: Outgoing) -> End {
    let paths = match timeout(TIMEOUT, Box::pin(runtime.image_volumes(image))).await {
        Ok(Ok(paths)) if paths.len() <= MAX_VOLUMES => paths,
        Ok(Ok(_)) => return failed(format!("it has more than {MAX_VOLUMES} volumes")),
        Ok(Err(error)) => return failed(with_causes(&*error)),
        Err(_) => return failed(format!("its registry did not respond within {TIMEOUT:?}")),
    };
    let unknown = |error| TagStatus {
        error,
        ..TagStatus::default()
    };
    let mut tag = None;
    if !image.contains('@') {
        tag = Some(
            match timeout(TAG_TIMEOUT, Box::pin(runtime.resolve_tag(image))).await {
                Ok(status) => status.unwrap_or_else(|error| unknown(with_causes(&*error))),
                Err(_) => unknown(format!(
                    "its registry did not respond within {TAG_TIMEOUT:?}"
                )),
            },
        );
    }

    // A client that has disconnected needs no response.
    let _ = client
        .send(Message::Opened(Opened {
            directory: false,
            tag,
        }))
        .await;
    for path in paths {
        let _ = client.send(Message::Data(path.into())).await;
    }
    End::default()
}
