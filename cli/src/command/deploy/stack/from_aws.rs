//! Reads the values for a stack's bindings from the same stack in AWS. Every call here only reads.

use std::collections::BTreeSet;

use anyhow::{Context as _, anyhow};
use roadstead_aws::{Client as Aws, api};
use roadstead_client::proto::console::StackBinding;
use roadstead_stack::limits::MAX_NESTING;
use roadstead_stack::mixed::Inventory;
use roadstead_stack::template::Template;
use roadstead_stack::types::NESTED_STACK;
use serde_json::{Value, json};

use super::{Bind, binding};
use crate::command::deploy::import;

/// The region for which IAM's requests are signed.
const IAM_REGION: &str = "us-east-1";

type Attributes = Vec<(&'static str, String)>;

pub(super) async fn read(flags: &Bind) -> anyhow::Result<Vec<StackBinding>> {
    let aws = import::source(
        flags.profile.as_deref(),
        flags.source_endpoint.as_deref(),
        None,
    )?;
    let (outermost, nested) = match flags.stack.split_once('/') {
        Some((outermost, nested)) => (outermost, format!("{nested}/")),
        None => (flags.stack.as_str(), String::new()),
    };
    let source = flags.source_stack.as_deref().unwrap_or(outermost);

    // Each stack has its path below the outermost one, such as `Child/`.
    let mut pending = vec![(String::new(), source.to_owned())];
    let mut bindings = Vec::new();
    while let Some((path, name)) = pending.pop() {
        if path.matches('/').count() > MAX_NESTING {
            return Err(anyhow!(
                "the stack {source} has more than {MAX_NESTING} levels of nested stacks"
            ));
        }
        let stack = read_stack(&aws, &name).await?;

        if let Some(relative) = path.strip_prefix(&nested) {
            bindings.extend(stack.bindings.into_iter().map(|binding| StackBinding {
                name: Some(format!("{relative}{}", binding.name())),
                ..binding
            }));
        }
        let children = stack
            .children
            .into_iter()
            .map(|(logical_id, id)| (format!("{path}{logical_id}/"), id));
        pending.extend(
            children.filter(|(path, _)| path.starts_with(&nested) || nested.starts_with(path)),
        );
    }

    if bindings.is_empty() {
        return Err(anyhow!(
            "the stack {} has no resource in AWS that needs a binding",
            flags.stack
        ));
    }
    Ok(bindings)
}

struct SourceStack {
    bindings: Vec<StackBinding>,
    /// The logical ID and the stack ID of each nested stack.
    children: Vec<(String, String)>,
}

async fn read_stack(aws: &Aws, name: &str) -> anyhow::Result<SourceStack> {
    let request = json!({"StackName": name});

    let stacks = aws
        .call(api::CLOUDFORMATION, "DescribeStacks", &request)
        .await
        .with_context(|| format!("cannot read the stack {name} in AWS"))?;
    let stack_id = text(&stacks["stacks"][0]["stackId"]);
    let template = aws
        .call(api::CLOUDFORMATION, "GetTemplate", &request)
        .await?;
    let template = Template::parse(&text(&template["templateBody"]))?;
    let resources = aws
        .list(
            api::CLOUDFORMATION,
            "ListStackResources",
            request,
            "stackResourceSummaries",
        )
        .await?;

    let find = |name: &str| {
        resources
            .iter()
            .find(|resource| resource["logicalResourceId"] == name)
    };
    let mut bindings = Vec::new();
    for name in Inventory::new(&template, &|name| find(name).is_some())
        .to_bind(&BTreeSet::new())
        .into_keys()
    {
        let resource = find(&name).expect("the inventory has only the resources that exist");
        let type_name = text(&resource["resourceType"]);
        let id = text(&resource["physicalResourceId"]);

        let attributes = match derive(&type_name, &id, &stack_id) {
            Some(attributes) => attributes,
            None => look_up(aws, &type_name, &id)
                .await
                .with_context(|| format!("cannot read the attributes of {name}"))?,
        };
        let attributes = attributes
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name.to_owned(), value));
        bindings.push(binding(name, Some(id), attributes.collect()));
    }

    let children = resources
        .iter()
        .filter(|resource| resource["resourceType"] == NESTED_STACK)
        .map(|resource| {
            (
                text(&resource["logicalResourceId"]),
                text(&resource["physicalResourceId"]),
            )
        });
    Ok(SourceStack {
        bindings,
        children: children.collect(),
    })
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Returns the attributes that follow from a resource's ID.
fn derive(type_name: &str, id: &str, stack_id: &str) -> Option<Attributes> {
    let [_, partition, _, region, account, ..] = Vec::from_iter(stack_id.split(':'))[..] else {
        return None;
    };
    let arn = |service: &str, resource: &str| {
        (
            "Arn",
            format!("arn:{partition}:{service}:{region}:{account}:{resource}"),
        )
    };

    Some(match type_name {
        "AWS::SQS::Queue" => {
            let name = id.rsplit('/').next()?;
            vec![
                arn("sqs", name),
                ("QueueName", name.to_owned()),
                ("QueueUrl", id.to_owned()),
            ]
        }
        "AWS::S3::Bucket" => vec![
            ("Arn", format!("arn:{partition}:s3:::{id}")),
            ("DomainName", format!("{id}.s3.amazonaws.com")),
            (
                "RegionalDomainName",
                format!("{id}.s3.{region}.amazonaws.com"),
            ),
        ],
        "AWS::DynamoDB::Table" | "AWS::DynamoDB::GlobalTable" => {
            vec![arn("dynamodb", &format!("table/{id}"))]
        }
        "AWS::Lambda::Function" => vec![arn("lambda", &format!("function:{id}"))],
        "AWS::SecretsManager::Secret" => vec![("Id", id.to_owned())],
        _ => return None,
    })
}

async fn look_up(aws: &Aws, type_name: &str, id: &str) -> anyhow::Result<Attributes> {
    // RDS names the items of a list after their type.
    let only_item = |list: &Value| {
        list.as_object()
            .and_then(|list| list.values().next())
            .cloned()
            .unwrap_or_default()
    };
    let first = |response: &Value, start: &str| {
        let mut fields = response.as_object().into_iter().flatten();
        fields
            .find(|(name, _)| name.eq_ignore_ascii_case(start))
            .map(|(_, list)| only_item(list))
            .unwrap_or_default()
    };

    Ok(match type_name {
        "AWS::IAM::Role" => {
            let response = aws
                .in_region(IAM_REGION)
                .call(api::IAM, "GetRole", &json!({"RoleName": id}))
                .await?;
            vec![("Arn", text(&response["role"]["arn"]))]
        }
        "AWS::RDS::DBInstance" => {
            let response = aws
                .call(
                    api::RDS,
                    "DescribeDBInstances",
                    &json!({"DBInstanceIdentifier": id}),
                )
                .await?;
            let database = first(&response, "DBInstances");
            vec![
                ("Endpoint.Address", text(&database["endpoint"]["address"])),
                ("Endpoint.Port", text(&database["endpoint"]["port"])),
                (
                    "MasterUserSecret.SecretArn",
                    text(&database["masterUserSecret"]["secretArn"]),
                ),
            ]
        }
        "AWS::RDS::DBCluster" => {
            let response = aws
                .call(
                    api::RDS,
                    "DescribeDBClusters",
                    &json!({"DBClusterIdentifier": id}),
                )
                .await?;
            let database = first(&response, "DBClusters");
            vec![
                ("Endpoint.Address", text(&database["endpoint"])),
                ("Endpoint.Port", text(&database["port"])),
                ("ReadEndpoint.Address", text(&database["readerEndpoint"])),
                (
                    "MasterUserSecret.SecretArn",
                    text(&database["masterUserSecret"]["secretArn"]),
                ),
            ]
        }
        _ => Vec::new(),
    })
}
