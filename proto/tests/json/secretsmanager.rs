//! Secrets Manager and Systems Manager Parameter Store.

use roadstead_proto::{secretsmanager, ssm};
use serde_json::json;

use crate::is_written_as;

#[test]
fn stages_are_lists_by_version_and_arns_have_capitals() {
    let stages = secretsmanager::VersionStages {
        stages: vec!["AWSCURRENT".into()],
    };
    let description = secretsmanager::DescribeSecretResponse {
        arn: Some("arn".into()),
        version_ids_to_stages: [("v1".to_owned(), stages)].into(),
        ..secretsmanager::DescribeSecretResponse::default()
    };
    is_written_as(
        &description,
        &json!({"ARN": "arn", "VersionIdsToStages": {"v1": ["AWSCURRENT"]}}),
    );
}

#[test]
fn a_value_is_not_shown() {
    let secret = secretsmanager::PutSecretValueRequest {
        secret_id: Some("db".into()),
        secret_string: Some("hunter2".into()),
        ..secretsmanager::PutSecretValueRequest::default()
    };
    let answer = ssm::GetParameterResponse {
        parameter: Some(ssm::Parameter {
            name: Some("url".into()),
            value: Some("hunter2".into()),
            ..ssm::Parameter::default()
        }),
    };
    let shown = format!("{secret:?} {answer:?}");
    assert!(
        shown.contains("PutSecretValueRequest { secret_id: Some(\"db\")"),
        "{shown}"
    );
    assert!(
        shown.contains("url") && !shown.contains("hunter2"),
        "{shown}"
    );
}
