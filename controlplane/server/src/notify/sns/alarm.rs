//! Publishes an alarm's change of state, in CloudWatch's message format.

use roadstead_core::state::alarm::AlarmCall;
use roadstead_core::state::document::alarm::{self, Alarm, PutMetricAlarmRequest};
use roadstead_core::state::document::sns::Topic;
use roadstead_core::{ClusterState, Command};
use serde_json::{Value, json};

use crate::convert::date;
use crate::error::ApiError;
use crate::notify::Notifier;
use crate::store::document;
use crate::{clock, id};

impl Notifier {
    /// Returns false if the call has to be tried again.
    pub(in crate::notify) async fn publish_alarm(&self, name: String, call: AlarmCall) -> bool {
        let state = self.store.newest();
        let Ok(Some(Alarm { definition, .. })) = document::find(&state, &name) else {
            return false;
        };
        let (arn, region) = (alarm::arn(&state, &name), &state.identity.region);
        let subject = format!("{}: \"{name:.60}\" in {region}", call.transition.to.name());
        let content =
            json!({"Subject": subject, "Message": message(&state, &definition, &call).to_string()});
        let mut failure = None;
        let outcome = match self
            .publish_from(
                &arn,
                &call.url,
                &id::derived(&format!("{arn} {}", call.id)),
                &content,
            )
            .await
        {
            Ok(0) => format!(
                "Executed action {}, but no subscription receives the message",
                call.url
            ),
            Ok(_) => format!("Successfully executed action {}", call.url),
            Err(ApiError::Raft(_)) => return false,
            Err(ApiError::Sealing(error)) if !error.is_final() => return false,
            Err(refusal) => format!(
                "Failed to execute action {}: {}",
                call.url,
                failure.insert(refusal.into_message())
            ),
        };
        let failure =
            failure.map(|reason| format!("Alarm {name} could not publish: {reason:.300}"));
        if let Ok(topic) = super::find(&state, &call.url)
            && topic.failure != failure
        {
            // The alarm's history has the failure too.
            drop(
                document::update(&self.store, &topic.name, |stored: &mut Topic| {
                    stored.failure.clone_from(&failure);
                })
                .await,
            );
        }
        self.store
            .command(Command::FinishAlarmCall {
                name,
                call: call.id,
                outcome,
                at: clock::now(),
            })
            .await
            .is_ok()
    }
}

fn message(
    state: &ClusterState,
    alarm: &PutMetricAlarmRequest,
    AlarmCall { transition, .. }: &AlarmCall,
) -> Value {
    let dimensions = alarm
        .dimensions
        .iter()
        .map(|dimension| json!({"name": dimension.name, "value": dimension.value}));
    let mut trigger = json!({
        "MetricName": alarm.metric_name,
        "Namespace": alarm.namespace,
        "StatisticType": if alarm.extended_statistic.is_some() { "ExtendedStatistic" } else { "Statistic" },
        "Statistic": alarm.statistic.as_deref().map(str::to_uppercase),
        "ExtendedStatistic": alarm.extended_statistic,
        "Unit": alarm.unit,
        "Dimensions": Vec::from_iter(dimensions),
        "Period": alarm.period,
        "EvaluationPeriods": alarm.evaluation_periods,
        "ComparisonOperator": alarm.comparison_operator,
        "Threshold": alarm.threshold,
        "TreatMissingData": alarm.treat_missing_data.as_deref().unwrap_or("missing"),
    });
    if !alarm.metrics.is_empty() {
        trigger["Metrics"] = json!(alarm.metrics);
    }
    json!({
        "AlarmName": alarm.alarm_name,
        "AlarmDescription": alarm.alarm_description,
        "AlarmArn": alarm::arn(state, &alarm.alarm_name),
        "AWSAccountId": state.identity.account,
        "Region": state.identity.region,
        "OldStateValue": transition.from.name(),
        "NewStateValue": transition.to.name(),
        "NewStateReason": transition.reason,
        "StateChangeTime": format!("{:.19}.{:03}+0000", date(transition.at), transition.at.0 % 1000),
        "Trigger": trigger,
    })
}
