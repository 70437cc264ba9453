//! What pages can ask for: the operations of AWS's API, by the same handlers and policies, and the console's own.
//!
//! Each of its own needs the right to the operation of AWS that comes closest; docs/console.md lists them.

use std::time::Duration;

use futures_util::future::BoxFuture;
use roadstead_core::arn;
use roadstead_proto::console::actions_server::Actions as _;
use roadstead_proto::console::{
    ExplainRequest, ListActionsRequest, ListActionsResponse, PauseDeploymentRequest,
};
use roadstead_proto::ecs::{ListServiceDeploymentsRequest, PlanRequest};
use roadstead_wire::Fault;
use roadstead_wire::protocol::Protocol;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tonic::Request;

use super::asked::{Asked, Outcome, call};
use super::monitor::elsewhere;
use super::{logs, overview, shell, views};
use crate::api::status::Refusal;
use crate::api::{self, Actions, ConsoleSession};
use crate::audit;
use crate::aws::dispatch;

/// The action log is written a moment after the state changes.
const BETWEEN_ACTIONS: Duration = Duration::from_millis(400);

/// Answers a call. Only live ones can be cancelled, so that no write stops halfway.
pub(super) async fn carry_out(
    asked: &Asked,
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

async fn answer_once(asked: &Asked, operation: &str) -> Outcome {
    let (tab, api) = (&asked.tab, asked.api());
    match operation {
        "CheckPermission" => {
            let Intended { action, input } = asked.read()?;
            asked
                .answer(
                    tab.check(&call(&action, &input)?)
                        .err()
                        .map(Refusal::into_message),
                )
                .await
        }
        "ListActions" => {
            asked
                .answer(list_actions(asked, asked.read()?).await?)
                .await
        }
        "ListDeployments" => {
            let request: ListServiceDeploymentsRequest = asked.read()?;
            require_cluster(asked, request.cluster(), "")?;
            let (state, cluster) = (
                api.newest(),
                api::convert::name::cluster(request.cluster.as_deref()),
            );
            asked
                .answer(elsewhere(move || views::deployments_in(&state, &cluster)).await)
                .await
        }
        "Explain" => {
            let request: ExplainRequest = asked.read()?;
            require_cluster(asked, request.cluster(), request.name())?;
            asked
                .answer(
                    Actions(api.node.clone())
                        .explain(Request::new(request))
                        .await?
                        .into_inner(),
                )
                .await
        }
        "Plan" => {
            let request: PlanRequest = asked.read()?;
            require_cluster(
                asked,
                request.cluster(),
                request
                    .update
                    .as_ref()
                    .map_or("", |update| update.service()),
            )?;
            asked
                .answer(Box::pin(api::foresee(api, request)).await?)
                .await
        }
        "QueryMetrics" => {
            tab.require("cloudwatch:GetMetricData", &json!({}))?;
            asked
                .answer(api::query_metrics(api, asked.read()?).await?)
                .await
        }
        "PreviewTaskDefinition" => {
            tab.check(&call("ecs:RegisterTaskDefinition", &asked.input)?)?;
            asked
                .answer(api::preview_definition(&api.newest(), asked.read()?)?)
                .await
        }
        "PauseDeployment" => {
            let request: PauseDeploymentRequest = asked.read()?;
            let state = api.read().await?;
            tab.require("ecs:StopServiceDeployment", &json!(request))?;
            let arn = request.service_deployment_arn();
            let entry = api.audit.begin(
                tab.author(),
                Some(tab.from.address),
                "roadstead:PauseDeployment".to_owned(),
                vec![arn.to_owned()],
            );
            let done = async { api.command(api::pause_deployment(&state, arn)?).await }.await;
            let done = done.map_err(Fault::from);
            entry.end(
                done.as_ref()
                    .map_or_else(|fault| fault.code.as_str(), |()| audit::DONE),
            );
            Ok(done?)
        }
        "LogOut" => tab.session.end(api).await,
        action => Box::pin(call_aws(asked, action)).await,
    }
}

/// A call that a button would make.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Intended {
    action: String,
    input: String,
}

async fn call_aws(asked: &Asked, action: &str) -> Outcome {
    let (tab, call) = (&asked.tab, call(action, &asked.input)?);
    let seen = asked.api().read().await?;
    let principal = ConsoleSession::of_token(&seen, &tab.token)?.principal;
    let called = dispatch::permitted(
        asked.api(),
        seen,
        (principal, &tab.author()),
        (tab.from, tab.address.clone()),
        Protocol::Json,
        &call,
    )
    .await;
    dispatch::log(
        &call,
        &tab.author(),
        tab.from.address,
        called.as_ref().err(),
    );
    asked.answer_json(&called?).await;
    Ok(())
}

/// Actions and plans tell of a whole cluster. An ARN names its own.
fn require_cluster(asked: &Asked, cluster: &str, name: &str) -> Outcome {
    let mut clusters = vec![
        api::convert::name::cluster(Some(cluster).filter(|name| !name.is_empty())).to_string(),
    ];
    if let Some([_, cluster, _]) = arn::resource(name).as_deref() {
        clusters.push((*cluster).to_owned());
    }
    asked
        .tab
        .require("ecs:DescribeClusters", &json!({"clusters": clusters}))
}

async fn list_actions(
    asked: &Asked,
    request: ListActionsRequest,
) -> Result<ListActionsResponse, Refusal> {
    require_cluster(asked, request.cluster(), request.name())?;
    Ok(Actions(asked.api().node.clone())
        .list_actions(Request::new(request))
        .await?
        .into_inner())
}

async fn watch_actions(asked: &Asked) -> Outcome {
    let mut request: ListActionsRequest = asked.read()?;
    let mut states = asked.api().node.watch();
    loop {
        let listed = list_actions(asked, request.clone()).await?;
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
