//! Dispatches the calls of a page: the console's own views, and everything else to the table of operations.

use std::time::Duration;

use futures_util::future::BoxFuture;
use roadstead_proto::console::{ListActionsRequest, ListActionsResponse};
use roadstead_proto::ecs::ListServiceDeploymentsRequest;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::tab_call::{ConsoleCall, Outcome, find, parse, to_json};
use super::{logs, overview, shell, views};
use crate::api::roadstead::console_session;
use crate::blocking::blocking;
use crate::convert::name;
use crate::error::ApiError;

/// The action log is written a moment after the state changes.
const BETWEEN_ACTIONS: Duration = Duration::from_millis(400);

/// Handles a call. Only streaming calls can be cancelled, so that no write stops halfway.
pub(super) async fn carry_out(
    call: &ConsoleCall,
    operation: &str,
    inputs: &mut mpsc::Receiver<String>,
    cancelled: &CancellationToken,
) -> Outcome {
    let live: BoxFuture<'_, Outcome> = match operation {
        "WatchOverview" => Box::pin(overview::watch(call)),
        "WatchService" => Box::pin(views::service(call)),
        "WatchDeployments" => Box::pin(views::deployments(call)),
        "WatchTask" => Box::pin(views::task(call)),
        "WatchInstance" => Box::pin(views::instance(call)),
        "WatchActions" => Box::pin(watch_actions(call)),
        "FollowLogs" => Box::pin(logs::follow(call)),
        "SearchLogs" => Box::pin(logs::search(call)),
        "OpenShell" => Box::pin(shell::open(call, inputs)),
        _ => return Box::pin(answer_once(call, operation)).await,
    };
    cancelled.run_until_cancelled(live).await.unwrap_or(Ok(()))
}

async fn answer_once(call: &ConsoleCall, operation: &str) -> Outcome {
    let (tab, api) = (&call.tab, call.api());
    match operation {
        "CheckPermission" => {
            let Intended { action, input } = call.read()?;
            let allowed = tab.check(find(&action)?, parse(&input)?);
            call.answer(allowed.err().map(ApiError::into_message)).await
        }
        "ListDeployments" => {
            let request: ListServiceDeploymentsRequest = call.read()?;
            let (state, cluster) = (api.newest(), name::cluster(request.cluster.as_deref()));
            tab.require("ecs:DescribeClusters", &json!({"clusters": [cluster]}))?;
            let deployments = blocking(move || views::deployments_in(&state, &cluster)).await;
            call.answer(deployments).await
        }
        "LogOut" => console_session::end(&tab.session, api).await,
        name => {
            let response = tab.call(find(name)?, parse(&call.input)?).await?;
            call.answer_json(&response).await;
            Ok(())
        }
    }
}

/// A call that a button would make.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Intended {
    action: String,
    input: String,
}

async fn watch_actions(call: &ConsoleCall) -> Outcome {
    let mut request: ListActionsRequest = call.read()?;
    let mut states = call.api().node.watch();
    loop {
        let response = call
            .tab
            .call(find("ListActions")?, parse(&to_json(&request))?)
            .await?;
        let listed: ListActionsResponse =
            serde_json::from_str(&response).expect("the handler returns this type");
        let has_news = request.after.is_none() || !listed.actions.is_empty();
        request.after = listed.position;
        // More may be waiting behind a full page.
        if has_news {
            call.answer(listed).await?;
        } else if states.changed().await.is_err() {
            return Ok(());
        }
        sleep(BETWEEN_ACTIONS).await;
    }
}
