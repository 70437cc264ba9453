//! Calls the URLs of lifecycle hooks, with the event that ECS gives a Lambda function, until they answer SUCCEEDED or FAILED.
//!
//! A call lives as long as its deployment waits for it. A new leader calls again, with the same `executionId`.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use roadstead_core::id::DeploymentId;
use roadstead_core::state::author::Automation;
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::service::{ALL_TRAFFIC, DeploymentChange, Hook, HookStatus, Service};
use roadstead_core::{ClusterState, Command, weights};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::effects::automation::authorize;
use crate::{clock, sealed_url};

/// The default delay after IN_PROGRESS, as in ECS.
const CALL_BACK_SECONDS: u64 = 30;
/// The hook fails after this many consecutive calls without a usable response.
const MAX_ATTEMPTS: u32 = 3;
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The calls that are under way, by deployment and step.
#[derive(Debug, Default)]
pub(super) struct Calls(BTreeMap<(DeploymentId, usize), Call>);

#[derive(Debug)]
struct Call {
    outcome: Arc<OnceLock<Result<(), String>>>,
    _task: Option<AbortOnDropHandle<()>>,
}

#[derive(Deserialize)]
#[serde(
    tag = "hookStatus",
    rename_all = "SCREAMING_SNAKE_CASE",
    rename_all_fields = "camelCase"
)]
enum HookResponse {
    Succeeded,
    Failed,
    InProgress {
        call_back_delay: Option<u64>,
        hook_details: Option<Value>,
    },
}

impl Calls {
    pub(super) fn decide(
        &mut self,
        state: &ClusterState,
        client: &sealed_url::Client,
    ) -> Vec<Command> {
        let mut before = std::mem::take(&mut self.0);
        let mut commands = Vec::new();
        for service in state.services.find(ServiceKey::Unsettled) {
            let Some(deployment) = service.deployment_in_progress() else {
                continue;
            };
            let Some(hook @ Hook { url: Some(url), .. }) = deployment.progress.awaited_hook()
            else {
                continue;
            };
            let key @ (deployment, step) = (deployment.id, deployment.progress.step);
            let call = before.remove(&key).unwrap_or_else(|| {
                match authorize(state, &Automation::Hooks(service.id.clone())) {
                    Ok(()) => Call::begin(client.clone(), url.clone(), event(state, service, hook)),
                    Err(reason) => Call {
                        outcome: Arc::new(OnceLock::from(Err(reason))),
                        _task: None,
                    },
                }
            });
            if let Some(outcome) = call.outcome.get() {
                let status = if outcome.is_ok() {
                    HookStatus::Succeeded
                } else {
                    HookStatus::Failed
                };
                let change = DeploymentChange::EndHook {
                    step,
                    status,
                    reason: outcome.clone().err(),
                };
                commands.push(Command::ChangeDeployment {
                    service: service.id.clone(),
                    deployment,
                    change,
                    at: clock::now(),
                });
            }
            self.0.insert(key, call);
        }
        commands
    }
}

impl Call {
    fn begin(client: sealed_url::Client, url: String, event: Value) -> Self {
        let outcome = Arc::new(OnceLock::new());
        let shared = Arc::clone(&outcome);
        let task = roadstead_client::spawn(async move {
            let ended = ask(&client, &url, event).await;
            shared.get_or_init(|| ended);
        });
        Self {
            outcome,
            _task: Some(AbortOnDropHandle::new(task)),
        }
    }
}

async fn ask(client: &sealed_url::Client, url: &str, mut event: Value) -> Result<(), String> {
    // Omit the response body: users who can read events may not be allowed to read that URL.
    let unfit = |_| {
        "the answer is not JSON with the hookStatus SUCCEEDED, FAILED or IN_PROGRESS".to_owned()
    };
    let mut attempts = 0;
    loop {
        attempts += 1;
        let answer = client.post(url, &event).await;
        let pause = match answer.and_then(|body| serde_json::from_slice(&body).map_err(unfit)) {
            Ok(HookResponse::Succeeded) => return Ok(()),
            Ok(HookResponse::Failed) => return Err("its URL answered FAILED".to_owned()),
            Ok(HookResponse::InProgress {
                call_back_delay,
                hook_details,
            }) => {
                attempts = 0;
                if let Some(details) = hook_details {
                    event["hookDetails"] = details;
                }
                Duration::from_secs(call_back_delay.unwrap_or(CALL_BACK_SECONDS).max(1))
            }
            Err(error) if attempts == MAX_ATTEMPTS => return Err(error),
            Err(_) => RETRY_AFTER,
        };
        tokio::time::sleep(pause).await;
    }
}

fn event(state: &ClusterState, service: &Service, hook: &Hook) -> Value {
    let (arns, deployment) = (state.arns(), service.primary());
    let revision = |id| arns.service_revision(&service.id, id);
    let weights = |share: u32| -> BTreeMap<String, f64> {
        let source = deployment
            .source
            .filter(|_| deployment.progress.side_by_side);
        let both = source
            .into_iter()
            .flat_map(|source| [(deployment.id, share), (source, ALL_TRAFFIC - share)]);
        both.map(|(id, permille)| (revision(id), f64::from(permille) / 10.0))
            .collect()
    };
    let shares = weights::shares(state, service);
    json!({
        "executionId": format!("{}-{}", deployment.id.0, deployment.progress.step + 1),
        "lifecycleStage": deployment.progress.stage().name(),
        "resourceArn": arns.service_deployment(&service.id, deployment.id),
        "executionDetails": {
            "serviceArn": arns.service(&service.id),
            "targetServiceRevisionArn": revision(deployment.id),
            "testTrafficWeights": weights(shares.test),
            "productionTrafficWeights": weights(shares.production),
        },
        "hookDetails": hook.details.as_deref().and_then(|text| text.parse::<Value>().ok()),
    })
}
