//! Reports the volumes that an image declares, so that `ctl up` can keep them across deployments.

use std::time::Duration;

use roadstead_client::proto::stream::End;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::with_causes;
use tokio::time::timeout;

use crate::runtime::Runtime;
use crate::runtime::stream::{Outgoing, failed};

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_VOLUMES: usize = 100;

pub(super) async fn inspect(runtime: &impl Runtime, image: &str, client: Outgoing) -> End {
    let paths = match timeout(TIMEOUT, Box::pin(runtime.image_volumes(image))).await {
        Ok(Ok(paths)) if paths.len() <= MAX_VOLUMES => paths,
        Ok(Ok(_)) => return failed(format!("it has more than {MAX_VOLUMES} volumes")),
        Ok(Err(error)) => return failed(with_causes(&*error)),
        Err(_) => return failed(format!("its registry did not respond within {TIMEOUT:?}")),
    };
    // A client that has disconnected needs no response.
    let _ = client.opened(false).await;
    for path in paths {
        let _ = client.send(Message::Data(path.into())).await;
    }
    End::default()
}
