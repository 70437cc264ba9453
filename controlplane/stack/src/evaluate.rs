//! Evaluates intrinsic functions and conditions. `Null` is `AWS::NoValue`, which lists and mappings drop.

mod functions;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use crate::definition::{Definition, Place, output_name};
use crate::limits::{MAX_EVALUATION_DEPTH, MAX_EXPANDED_BYTES};
use crate::resource::{Instance, Ownership, Resource, current_instances, load_balancers_of};
use crate::template::Template;
use crate::value::{Invalid, UNKNOWN, fields, has_unknown, invalid, items, text, weight};

const GENERATED_BY_SAM: &str = ". If SAM generates this resource, remove the reference, or deploy the template that \
    `aws cloudformation get-template --template-stage Processed` reads from the stack in AWS";

/// A logical ID, and the attribute if it is not a `Ref`.
pub(crate) type Reference = (String, Option<String>);

#[derive(Debug)]
pub(crate) struct Evaluator<'a> {
    template: &'a Template,
    definition: &'a Definition,
    place: &'a Place,
    /// Without them, every reference to a resource is [`UNKNOWN`].
    resources: Option<&'a BTreeMap<String, Resource>>,
    /// `None` while the condition is being evaluated.
    conditions: BTreeMap<String, Option<bool>>,
    depth: usize,
    expanded: usize,
    pub(crate) references: BTreeSet<Reference>,
    pub(crate) imports: BTreeSet<String>,
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(
        template: &'a Template,
        definition: &'a Definition,
        place: &'a Place,
        resources: Option<&'a BTreeMap<String, Resource>>,
    ) -> Self {
        Self {
            template,
            definition,
            place,
            resources,
            conditions: BTreeMap::new(),
            depth: 0,
            expanded: 0,
            references: BTreeSet::new(),
            imports: BTreeSet::new(),
        }
    }

    pub(crate) fn evaluate(&mut self, value: &Value) -> Result<Value, Invalid> {
        if self.depth >= MAX_EVALUATION_DEPTH {
            return Err(invalid!(
                "values and conditions are nested more than {MAX_EVALUATION_DEPTH} levels deep"
            ));
        }
        self.depth += 1;
        let result = self.evaluate_level(value);
        self.depth -= 1;
        result
    }

    fn evaluate_level(&mut self, value: &Value) -> Result<Value, Invalid> {
        match value {
            Value::Array(items) => {
                let mut evaluated = Vec::new();
                for item in items {
                    evaluated.extend(Some(self.evaluate(item)?).filter(|item| !item.is_null()));
                }
                Ok(evaluated.into())
            }
            Value::Object(object) => {
                if let Some((name, argument)) = function(object)? {
                    let result = self.call(name, argument)?;
                    self.reserve(weight(&result))?;
                    return Ok(result);
                }

                let mut evaluated = Map::new();
                for (name, field) in object {
                    let field = self.evaluate(field)?;
                    if !field.is_null() {
                        evaluated.insert(name.clone(), field);
                    }
                }
                Ok(evaluated.into())
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(value.clone()),
        }
    }

    /// Returns the entries of a section whose condition holds.
    pub(crate) fn enabled(
        &mut self,
        section: &str,
    ) -> Result<Vec<(&'a String, &'a Value)>, Invalid> {
        let (template, mut entries) = (self.template, Vec::new());
        for (name, entry) in template.section(section) {
            let condition = &entry["Condition"];
            if condition.is_null()
                || self
                    .condition(condition)
                    .map_err(|error| error.within(name))?
            {
                entries.push((name, entry));
            }
        }
        Ok(entries)
    }

    /// Checks the assertions of the `Rules` section.
    pub(crate) fn check_rules(&mut self) -> Result<(), Invalid> {
        for (name, rule) in self.template.section("Rules") {
            if !rule["RuleCondition"].is_null() && !self.truth(&rule["RuleCondition"])? {
                continue;
            }
            for assertion in items(&rule["Assertions"]) {
                if !self.truth(&assertion["Assert"])? {
                    let description = text(&assertion["AssertDescription"]).unwrap_or_default();
                    return Err(invalid!(
                        "the rule {name:.100} has failed. {description:.500}"
                    ));
                }
            }
        }
        Ok(())
    }

    fn reserve(&mut self, bytes: usize) -> Result<(), Invalid> {
        self.expanded = self.expanded.saturating_add(bytes);
        if self.expanded > MAX_EXPANDED_BYTES {
            return Err(invalid!(
                "the template's functions expand to more than {} MiB",
                MAX_EXPANDED_BYTES >> 20
            ));
        }
        Ok(())
    }

    fn condition(&mut self, name: &Value) -> Result<bool, Invalid> {
        let name = name
            .as_str()
            .ok_or_else(|| invalid!("the name of a condition must be a string"))?;
        if let Some(known) = self.conditions.get(name) {
            return known.ok_or_else(|| invalid!("the condition {name:.100} depends on itself"));
        }
        let expression = self.template.entry("Conditions", name);
        let expression =
            expression.ok_or_else(|| invalid!("Unresolved condition dependency {name:.100}"))?;

        // A condition must have the same value before and after the resources exist.
        self.conditions.insert(name.to_owned(), None);
        let resources = self.resources.take();
        let truth = self.truth(expression);
        self.resources = resources;

        match &truth {
            Ok(truth) => self.conditions.insert(name.to_owned(), Some(*truth)),
            Err(_) => self.conditions.remove(name),
        };
        truth
    }

    fn truth(&mut self, expression: &Value) -> Result<bool, Invalid> {
        let value = match expression.get("Condition") {
            Some(name) => self.evaluate(&serde_json::json!({"Fn::If": [name, true, false]}))?,
            None => self.evaluate(expression)?,
        };
        match text(&value).as_deref() {
            Some("true") => Ok(true),
            Some("false") => Ok(false),
            Some(UNKNOWN) => Err(invalid!("a condition cannot depend on a resource")),
            _ => Err(invalid!("a condition must be true or false")),
        }
    }

    fn call(&mut self, name: &str, argument: &Value) -> Result<Value, Invalid> {
        match (name, items(argument)) {
            ("Fn::If", [condition, then, otherwise]) => {
                let branch = if self.condition(condition)? {
                    then
                } else {
                    otherwise
                };
                return self.evaluate(branch);
            }
            ("Fn::Not", [operand]) => return Ok((!self.truth(operand)?).into()),
            ("Fn::And" | "Fn::Or", operands) => {
                // Every operand is evaluated, so that an invalid one is always an error.
                let (mut all, mut any) = (true, false);
                for operand in operands {
                    let truth = self.truth(operand)?;
                    (all, any) = (all && truth, any || truth);
                }
                return Ok(Value::Bool(if name == "Fn::And" { all } else { any }));
            }
            ("Fn::Sub", [Value::String(pattern)]) => return self.substitute(pattern, &Value::Null),
            ("Fn::Sub", [Value::String(pattern), Value::Object(variables)]) => {
                let mut evaluated = Map::new();
                for (name, value) in variables {
                    evaluated.insert(name.clone(), self.evaluate(value)?);
                }
                return self.substitute(pattern, &evaluated.into());
            }
            // The other items must keep their positions, and may be invalid.
            ("Fn::Select", [index, Value::Array(options)]) => {
                let index = self.evaluate(index)?;
                if index != UNKNOWN {
                    return self.evaluate(functions::select(&index, options)?);
                }
            }
            _ => {}
        }

        let argument = self.evaluate(argument)?;
        match name {
            _ if !has_unknown(&argument) => self.apply(name, &argument),
            "Fn::ImportValue" | "Fn::GetStackOutput" => Err(invalid!(
                "the arguments of {name} cannot depend on a resource"
            )),
            _ => Ok(UNKNOWN.into()),
        }
    }

    /// Calls a function whose arguments are known.
    fn apply(&mut self, name: &str, argument: &Value) -> Result<Value, Invalid> {
        match (name, items(argument)) {
            ("Ref", [Value::String(name)]) => self.reference(name),
            ("Fn::GetAtt", [Value::String(path)]) if path.contains('.') => self.variable(path),
            ("Fn::GetAtt", [Value::String(resource), Value::String(attribute)]) => {
                self.resource(resource, Some(attribute))
            }
            ("Fn::GetAZs", _) => Ok(self.definition.zones.clone().into()),
            ("Fn::ImportValue", [Value::String(name)]) => {
                self.import(name, &format!("No export named {name:.255} found"))
            }
            ("Fn::GetStackOutput", _) => self.stack_output(argument),
            ("Fn::FindInMap", [map, first, second, options @ ..]) if options.len() <= 1 => {
                let [map, first, second] =
                    [map, first, second].map(|key| text(key).unwrap_or_default());
                let found = self
                    .template
                    .entry("Mappings", &map)
                    .and_then(|map| map.get(&first)?.get(&second));
                let default = options.first().map(|options| &options["DefaultValue"]);
                found.or(default).cloned().ok_or_else(|| {
                    invalid!("Unable to get mapping for {map:.100}::{first:.100}::{second:.100}")
                })
            }
            ("Fn::Join", [separator, Value::Array(parts)]) => {
                // The separator repeats, so the size must be checked before the result is built.
                self.reserve(weight(separator).saturating_mul(parts.len()))?;
                functions::join(separator, parts)
            }
            ("Fn::Split", [_, Value::String(source)]) => {
                self.reserve(source.len())?;
                functions::apply(name, argument)
            }
            _ => functions::apply(name, argument),
        }
    }

    fn substitute(&mut self, pattern: &str, variables: &Value) -> Result<Value, Invalid> {
        let (mut result, mut rest, mut is_known) = (String::new(), pattern, true);
        while let Some((before, after)) = rest.split_once("${") {
            let Some((name, after)) = after.split_once('}') else {
                break;
            };
            result.push_str(before);
            rest = after;
            if let Some(literal) = name.strip_prefix('!') {
                result += &format!("${{{literal}}}");
                continue;
            }

            let value = match variables.get(name.trim()) {
                Some(value) => value.clone(),
                None => self.variable(name.trim())?,
            };
            self.reserve(weight(&value))?;
            is_known &= value != UNKNOWN;
            match text(&value) {
                Some(text) => result.push_str(&text),
                None if value.is_null() => {}
                None => {
                    return Err(invalid!(
                        "the variable {name:.100} of Fn::Sub is not a string"
                    ));
                }
            }
        }

        Ok(if is_known {
            (result + rest).into()
        } else {
            UNKNOWN.into()
        })
    }

    fn variable(&mut self, name: &str) -> Result<Value, Invalid> {
        match name.split_once('.') {
            Some((resource, attribute)) => self.resource(resource, Some(attribute)),
            None => self.reference(name),
        }
    }

    fn reference(&mut self, name: &str) -> Result<Value, Invalid> {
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

    fn stack_output(&mut self, argument: &Value) -> Result<Value, Invalid> {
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
    fn import(&mut self, name: &str, cause: &str) -> Result<Value, Invalid> {
        let value = self.definition.imports.get(name).ok_or_else(|| {
            let stack = &self.place.path;
            invalid!("{cause}. If the value is in AWS, run `ctl stack bind {stack} --export {name:.255}=VALUE`")
        })?;
        self.imports.insert(name.to_owned());
        Ok(value.as_str().into())
    }

    fn resource(&mut self, name: &str, attribute: Option<&str>) -> Result<Value, Invalid> {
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

/// Returns the name and the argument if a mapping is a function call.
fn function(object: &Map<String, Value>) -> Result<Option<(&str, &Value)>, Invalid> {
    let mut calls = object
        .iter()
        .filter(|(name, _)| name.starts_with("Fn::") || (*name == "Ref" && object.len() == 1));
    match calls.next() {
        Some((name, _)) if object.len() > 1 => {
            Err(invalid!("{name:.100} must be the only key of its mapping"))
        }
        call => Ok(call.map(|(name, argument)| (name.as_str(), argument))),
    }
}
