//! Updates of a CloudFormation stack. Each replaces a VPC and a task definition, and every third one fails and rolls back.
//!
//! A step that ran twice would leave a second VPC, and a lost one would leave two versions.

use std::time::Duration;

use anyhow::ensure;
use rand::RngExt as _;
use serde_json::json;

use super::aws;
use crate::client::{Attempt, Failure, text};
use crate::history::seconds;
use crate::schedule::SERVERS;
use crate::testbed::{Testbed, retry};

const NAME: &str = "faults";
/// On full hosts, the service may find no room.
const CANCEL_AFTER: Duration = seconds(90);

fn template(version: u32) -> String {
    let mut resources = json!({
        "Vpc": {"Type": "AWS::EC2::VPC", "Properties": {"CidrBlock": format!("10.{}.0.0/16", version % 200), "Tags": [{"Key": "stack", "Value": NAME}]}},
        "Definition": {"Type": "AWS::ECS::TaskDefinition", "Properties": {"ContainerDefinitions": [
            {"Name": "app", "Image": "sample:v1", "Memory": 16, "Environment": [{"Name": "VERSION", "Value": {"Ref": "Vpc"}}]},
        ]}},
        "Service": {"Type": "AWS::ECS::Service", "Properties": {"ServiceName": "stacked", "TaskDefinition": {"Ref": "Definition"}}},
        "Marker": {"Type": "AWS::SSM::Parameter", "DependsOn": "Service", "Properties": {"Name": "/stack", "Type": "String", "Value": {"Ref": "Vpc"}}},
    });
    if version % 3 == 2 {
        resources["Broken"] = json!({"Type": "AWS::EC2::VPC", "DependsOn": "Marker", "Properties": {"CidrBlock": "10.0.0.0/8"}});
    }
    json!({"Resources": resources, "Outputs": {"Vpc": {"Value": {"Ref": "Vpc"}}}}).to_string()
}

fn query(testbed: &Testbed, service: &str, fields: &[(&str, &str)]) -> Attempt<String> {
    testbed
        .aws
        .query(rand::rng().random_range(SERVERS), service, fields)
}

fn call(testbed: &Testbed, action: &str, more: &[(&str, &str)]) -> Attempt<String> {
    let fields = [
        ("Version", "2010-05-15"),
        ("Action", action),
        ("StackName", NAME),
    ];
    query(testbed, "cloudformation", &[&fields, more].concat())
}

/// Returns the text of each XML element with this name.
fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    xml.split(&format!("<{name}>"))
        .skip(1)
        .filter_map(|rest| rest.split('<').next())
        .collect()
}

/// Returns the description without its request ID, or `None` if there is no stack.
fn describe(testbed: &Testbed) -> Attempt<Option<String>> {
    match call(testbed, "DescribeStacks", &[]) {
        Err(failure) if failure.message.contains("does not exist") => Ok(None),
        response => Ok(response?
            .split("<ResponseMetadata>")
            .next()
            .map(str::to_owned)),
    }
}

fn status(description: Option<&String>) -> &str {
    description.map_or("", |description| elements(description, "StackStatus")[0])
}

fn vpcs(testbed: &Testbed) -> Attempt<Vec<String>> {
    let fields = [
        ("Version", "2016-11-15"),
        ("Action", "DescribeVpcs"),
        ("Filter.1.Name", "tag:stack"),
        ("Filter.1.Value.1", NAME),
    ];
    Ok(elements(&query(testbed, "ec2", &fields)?, "vpcId")
        .into_iter()
        .map(str::to_owned)
        .collect())
}

/// Returns the VPCs that the stack's output, its parameter, its service and the API name, unless the stack changes meanwhile.
fn versions(testbed: &Testbed, description: &String) -> Attempt<Option<Vec<String>>> {
    let mut versions = vpcs(testbed)?;
    versions.extend(
        elements(description, "OutputValue")
            .into_iter()
            .map(str::to_owned),
    );
    versions.push(
        text(
            &aws(testbed, "ssm", "GetParameter", &json!({"Name": "/stack"}))?["Parameter"]["Value"],
        )
        .to_owned(),
    );

    let services = aws(
        testbed,
        "ecs",
        "DescribeServices",
        &json!({"services": ["stacked"]}),
    )?;
    let definition = aws(
        testbed,
        "ecs",
        "DescribeTaskDefinition",
        &json!({"taskDefinition": services["services"][0]["taskDefinition"]}),
    )?;
    versions.push(
        text(&definition["taskDefinition"]["containerDefinitions"][0]["environment"][0]["value"])
            .to_owned(),
    );

    Ok((describe(testbed)?.as_ref() == Some(description)).then_some(versions))
}

pub(crate) fn change(testbed: &Testbed) -> anyhow::Result<()> {
    let (mut version, mut began) = (0, testbed.now());
    while testbed.time_is_up.pace(seconds(2)) {
        let (Ok(description), described_at) = (describe(testbed), testbed.now()) else {
            continue;
        };

        let action = match (status(description.as_ref()), &description) {
            ("", _) => "CreateStack",
            (
                "CREATE_COMPLETE" | "UPDATE_COMPLETE" | "UPDATE_ROLLBACK_COMPLETE",
                Some(description),
            ) => {
                let found = versions(testbed, description)
                    .ok()
                    .flatten()
                    .filter(|_| !testbed.was_restored(&(described_at..testbed.now())));
                testbed
                    .history()
                    .count("stack: compare the resources", found.is_some());
                if let Some(found) = found {
                    ensure!(
                        found.len() == 4 && found.iter().all(|vpc| *vpc == found[0]),
                        "a stack is at rest with {found:?}: {description}"
                    );
                }
                "UpdateStack"
            }
            ("UPDATE_IN_PROGRESS", _) if testbed.now() > began + CANCEL_AFTER => {
                "CancelUpdateStack"
            }
            ("UPDATE_ROLLBACK_FAILED", _) => "ContinueUpdateRollback",
            ("ROLLBACK_COMPLETE" | "ROLLBACK_FAILED" | "DELETE_FAILED", _) => "DeleteStack",
            _ => continue,
        };

        let body = template(version);
        let fields: &[_] = if matches!(action, "CreateStack" | "UpdateStack") {
            &[("TemplateBody", body.as_str())]
        } else {
            &[]
        };
        testbed
            .attempt("stack: deploy", action, || call(testbed, action, fields))
            .ok();
        (version, began) = (version + 1, testbed.now());
    }
    Ok(())
}

/// Deletes the stack, which must leave nothing.
pub(crate) fn remove(testbed: &Testbed, timeout: Duration) -> Attempt<()> {
    retry(timeout, || match describe(testbed)? {
        Some(description) => call(testbed, "DeleteStack", &[]).and(Err(Failure::unknown(format!(
            "the stack still exists: {description}"
        )))),
        None => Ok(()),
    })?;

    match retry(timeout, || vpcs(testbed))? {
        left if left.is_empty() => Ok(()),
        left => Err(Failure::unknown(format!(
            "a deleted stack has left {left:?}"
        ))),
    }
}
