//! Evaluates intrinsic functions and conditions. `Null` is `AWS::NoValue`, which lists and mappings drop.

mod functions;
mod references;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use crate::definition::{Definition, Place};
use crate::limits::{MAX_EVALUATION_DEPTH, MAX_EXPANDED_BYTES};
use crate::resource::Resource;
use crate::template::Template;
use crate::value::{Invalid, UNKNOWN, has_unknown, invalid, items, text, weight};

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
