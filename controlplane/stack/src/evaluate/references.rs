//! Reads the values that a template refers to: parameters, resources, and the outputs of other stacks.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Evaluator;
use crate::definition::output_name;
use crate::resource::{Instance, Ownership, Resource, current_instances, load_balancers_of};
use crate::value::{Invalid, UNKNOWN, fields, invalid};

const GENERATED_BY_SAM: &str = ". If SAM generates this resource, remove the reference, or deploy the template that \
    `aws cloudformation get-template --template-stage Processed` reads from the stack in AWS";

impl Evaluator<'_> {
    pub(super) fn variable(&mut self, name: &str) -> Result<Value, Invalid> {
        match name.split_once('.') {
            Some((resource, attribute)) => self.resource(resource, Some(attribute)),
            None => self.reference(name),
        }
    }

    pub(super) fn reference(&mut self, name: &str) -> Result<Value, Invalid> {
        let place = self.place;
        let parameter = self.definition.parameters.get(name);
        Ok(match name {
            "AWS::NoValue" => Value::Null,
            "AWS::AccountId" => place.account.as_str().into(),
            "AWS::Region" => place.region.as_str().into(),
            "AWS::StackName" => place.stack_name.as_str().into(),
            "AWS::StackId" => place.stack_id.as_str().into(),
            "AWS::Partition" => "aws".into(),
            "AWS::URLSuffix" => "amazonaws.com".into(),
            "AWS::NotificationARNs" => Value::Array(Vec::new()),
            _ => match parameter.zip(self.template.entry("Parameters", name)) {
                Some((parameter, declaration)) => parameter.to_value(declaration),
                None => return self.resource(name, None),
            },
        })
    }

    pub(super) fn stack_output(&mut self, argument: &Value) -> Result<Value, Invalid> {
        let has_known_fields = fields(argument).all(|(name, value)| {
            value.is_string()
                && ["StackName", "OutputName", "Region", "RoleArn"].contains(&name.as_str())
        });
        let field = |name: &str| argument[name].as_str();
        let (true, Some(stack), Some(output)) =
            (has_known_fields, field("StackName"), field("OutputName"))
        else {
            return Err(invalid!(
                "Fn::GetStackOutput takes StackName, OutputName, and optionally Region and RoleArn"
            ));
        };

        let place = self.place;
        let region = field("Region").unwrap_or(&place.region);
        let name = output_name(region, stack, output);
        match field("RoleArn") {
            // A stack of the same name here is not the one in the role's account.
            Some(role) => {
                let account = role.split(':').nth(4).unwrap_or(role);
                self.import(
                    &format!("{account}/{name}"),
                    "Fn::GetStackOutput cannot assume a RoleArn",
                )
            }
            None => {
                let cause = format!(
                    "No output {output:.255} of a stack {stack:.128} found in {region:.64}. Deploy that stack first, and allow \
                     cloudformation:DescribeStacks on it"
                );
                self.import(&name, &cause)
            }
        }
    }

    /// `cause` begins the error for a missing value.
    pub(super) fn import(&mut self, name: &str, cause: &str) -> Result<Value, Invalid> {
        let value = self.definition.imports.get(name).ok_or_else(|| {
            let stack = &self.place.path;
            invalid!("{cause}. If the value is in AWS, run `ctl stack bind {stack} --export {name:.255}=VALUE`")
        })?;
        self.imports.insert(name.to_owned());
        Ok(value.as_str().into())
    }

    pub(super) fn resource(
        &mut self,
        name: &str,
        attribute: Option<&str>,
    ) -> Result<Value, Invalid> {
        if self.template.entry("Resources", name).is_none() {
            let mut types = self.template.resource_types();
            let is_sam = types.any(|name| name.starts_with("AWS::Serverless::"));
            let hint = if is_sam { GENERATED_BY_SAM } else { "" };
            return Err(invalid!(
                "Unresolved resource dependencies [{name:.255}]{hint}"
            ));
        }
        let Some(resources) = self.resources else {
            self.references
                .insert((name.to_owned(), attribute.map(str::to_owned)));
            return Ok(UNKNOWN.into());
        };

        let instance = resources
            .get(name)
            .and_then(|resource| resource.current.as_ref());
        let instance = instance.ok_or_else(|| invalid!("the resource {name} does not exist"))?;
        match attribute {
            None => Ok(instance.id.as_str().into()),
            Some("LoadBalancerArns") if instance.ownership == Ownership::Managed => {
                Ok(load_balancers_of(resources, instance))
            }
            Some("Ipv6CidrBlocks")
                if instance.type_name == "AWS::EC2::VPC"
                    && instance.ownership == Ownership::Managed =>
            {
                Ok(ipv6_ranges(resources, instance))
            }
            Some(attribute) => {
                let value = instance.attributes.get(attribute).cloned();
                value.ok_or_else(|| {
                    invalid!("the resource {name} has no attribute {attribute:.100}")
                })
            }
        }
    }
}

/// A VPC gets its IPv6 ranges from other resources, after its own creation.
fn ipv6_ranges(resources: &BTreeMap<String, Resource>, vpc: &Instance) -> Value {
    let blocks = current_instances(resources).filter(|block| {
        block.type_name == "AWS::EC2::VPCCidrBlock" && block.properties["VpcId"] == *vpc.id
    });
    blocks
        .filter_map(|block| block.attributes.get("Ipv6CidrBlock").cloned())
        .collect()
}
