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

use super::monitor::elsewhere;
use super::tab_call::{ConsoleCall, Outcome, find, parse, to_json};
use super::{logs, overview, shell, views};
use crate::api::roadstead::console_session;
use crate::convert::name;
use crate::error::ApiError;

/// The action log is written a moment after the state changes.
const BETWEEN_ACTIONS: Duration = Duration::from_millis(400);

/// Handles a call. Only streaming calls can be cancelled, so that no write stops halfway.
pub(super) async fn carry_out(
    asked: &ConsoleCall,
    operation: &str,
    inputs: &mut mpsc::Receiver<String>,
    cancelled: &CancellationToken,
) -> Outcome {
    let live: BoxFuture<'_, Outcome> = match operation {
        "WatchOverview" => Box::pin(overview::watch(asked)),
        "WatchService" => Box::pin(views::service(asked)),
        "WatchDeployments" => Box::pin(views::deployments(asked)),
        "WatchTask" => Box::pin(views::task(asked)),
        "WatchInstance" => Box::pin(views::instance(asked)),
        "WatchActions" => Box::pin(watch_actions(asked)),
        "FollowLogs" => Box::pin(logs::follow(asked)),
        "SearchLogs" => Box::pin(logs::search(asked)),
        "OpenShell" => Box::pin(shell::open(asked, inputs)),
        _ => return Box::pin(answer_once(asked, operation)).await,
    };
    cancelled.run_until_cancelled(live).await.unwrap_or(Ok(()))
}

async fn answer_once(asked: &ConsoleCall, operation: &str) -> Outcome {
    let (tab, api) = (&asked.tab, asked.api());
    match operation {
        "CheckPermission" => {
            let Intended { action, input } = asked.read()?;
            let allowed = tab.check(find(&action)?, parse(&input)?);
            asked
                .answer(allowed.err().map(ApiError::into_message))
                .await
        }
        "ListDeployments" => {
            let request: ListServiceDeploymentsRequest = asked.read()?;
            let (state, cluster) = (api.newest(), name::cluster(request.cluster.as_deref()));
            tab.require("ecs:DescribeClusters", &json!({"clusters": [cluster]}))?;
            let deployments = elsewhere(move || views::deployments_in(&state, &cluster)).await;
            asked.answer(deployments).await
        }
        "LogOut" => console_session::end(&tab.session, api).await,
        name => {
            let response = tab.call(find(name)?, parse(&asked.input)?).await?;
            asked.answer_json(&response).await;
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

async fn watch_actions(asked: &ConsoleCall) -> Outcome {
    let mut request: ListActionsRequest = asked.read()?;
    let mut states = asked.api().node.watch();
    loop {
        let response = asked
            .tab
            .call(find("ListActions")?, parse(&to_json(&request))?)
            .await?;
        let listed: ListActionsResponse =
            serde_json::from_str(&response).expect("the handler returns this type");
        let has_news = request.after.is_none() || !listed.actions.is_empty();
        request.after = listed.position;
        // More may be waiting behind a full page.
        if has_news {
            asked.answer(listed).await?;
        } else if states.changed().await.is_err() {
            return Ok(());
        }
        sleep(BETWEEN_ACTIONS).await;
    }
}
