//! A template with everything that its evaluation needs from outside. A rollback therefore sees the values of the earlier deployment.

use std::collections::BTreeMap;

use roadstead_core::state::document::stack::Binding;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::limits::MAX_PARAMETER_BYTES;
use crate::secrets::MASK;
use crate::template::Template;
use crate::value::{Invalid, invalid, is_true, items, text};

/// Begins the name of an export's binding.
pub const EXPORT_PREFIX: &str = "export:";
const FROM_SSM: &str = "AWS::SSM::Parameter::Value<";

/// This type is a disk format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Definition {
    pub template: String,
    pub description: Option<String>,
    pub parameters: BTreeMap<String, Parameter>,
    pub tags: BTreeMap<String, String>,
    pub capabilities: Vec<String>,
    /// Exports by their names, and the outputs of other stacks by their [`output_name`].
    pub imports: BTreeMap<String, String>,
    /// Includes those of nested stacks, as `CHILD/NAME`.
    pub bindings: BTreeMap<String, Binding>,
    /// The result of `Fn::GetAZs`. It never changes, because a change would replace subnets.
    pub zones: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Parameter {
    pub value: String,
    /// The value of the SSM parameter that `value` names.
    pub resolved: Option<String>,
    pub is_hidden: bool,
}

/// The values of the pseudo parameters.
#[derive(Debug, Clone, Default)]
pub struct Place {
    pub stack_name: String,
    pub stack_id: String,
    /// The stack's name in `ctl stack bind`.
    pub path: String,
    pub region: String,
    pub account: String,
}

impl Parameter {
    /// Returns one of the parameter's values as users may see it.
    #[must_use]
    pub fn show<'a>(&self, value: &'a str) -> &'a str {
        if self.is_hidden { MASK } else { value }
    }

    fn effective(&self) -> &String {
        self.resolved.as_ref().unwrap_or(&self.value)
    }

    /// Returns the result of `Ref`.
    pub(crate) fn to_value(&self, declaration: &Value) -> Value {
        let value = self.effective();
        if is_list(declaration) {
            value.split(',').map(str::trim).collect()
        } else {
            value.as_str().into()
        }
    }
}

impl Definition {
    /// Returns the values of the `NoEcho` parameters.
    pub(crate) fn secrets(&self) -> Vec<String> {
        let parameters = self.parameters.values();
        let hidden = parameters.filter(|parameter| parameter.is_hidden);
        hidden.map(Parameter::effective).cloned().collect()
    }

    /// Masks the values of the `NoEcho` parameters.
    #[must_use]
    pub fn mask(&self, message: &str) -> String {
        crate::secrets::mask(message, &self.secrets())
    }
}

/// Returns the name under which a stack imports another stack's output, and under which users bind it. AWS allows no slash in the name
/// of an export.
#[must_use]
pub fn output_name(region: &str, stack: &str, output: &str) -> String {
    format!("{region}/{stack}/{output}")
}

/// Returns whether a parameter's value is the name of an SSM parameter.
#[must_use]
pub fn is_from_ssm(declaration: &Value) -> bool {
    declaration["Type"]
        .as_str()
        .is_some_and(|name| name.starts_with(FROM_SSM))
}

#[must_use]
pub fn is_hidden(declaration: &Value) -> bool {
    is_true(&declaration["NoEcho"])
}

#[must_use]
pub fn default_value(declaration: &Value) -> Option<String> {
    let default = declaration.get("Default")?;
    Some(Vec::from_iter(items(default).iter().filter_map(text)).join(","))
}

fn is_list(declaration: &Value) -> bool {
    declaration["Type"]
        .as_str()
        .is_some_and(|name| name.contains("List"))
}

/// Combines the given values with the defaults. `None` keeps the previous value.
///
/// # Errors
/// Fails for an unknown or missing parameter, and for a value that breaks a constraint.
pub fn parameters(
    template: &Template,
    given: &BTreeMap<String, Option<String>>,
    previous: &BTreeMap<String, Parameter>,
) -> Result<BTreeMap<String, Parameter>, Invalid> {
    let unknown = given
        .keys()
        .filter(|name| template.entry("Parameters", name).is_none());
    let unknown = Vec::from_iter(unknown.map(String::as_str)).join(", ");
    if !unknown.is_empty() {
        return Err(invalid!(
            "Parameters: [{unknown:.500}] do not exist in the template"
        ));
    }

    let (mut parameters, mut missing) = (BTreeMap::new(), Vec::new());
    for (name, declaration) in template.section("Parameters") {
        let inherited = previous
            .get(name)
            .filter(|_| given.get(name) == Some(&None));
        let value = match given.get(name) {
            Some(Some(value)) => Some(value.clone()),
            Some(None) => inherited.map(|parameter| parameter.value.clone()),
            None => default_value(declaration),
        };
        let Some(value) = value else {
            missing.push(name.as_str());
            continue;
        };

        check(declaration, &value).map_err(|error| {
            let rule = text(&declaration["ConstraintDescription"]).unwrap_or(error.0);
            invalid!("Parameter '{name}' is invalid: {rule:.500}")
        })?;

        // Otherwise a new template could reveal a value that its author has never seen.
        let was_hidden = inherited.is_some_and(|parameter| parameter.is_hidden);
        let parameter = Parameter {
            value,
            resolved: None,
            is_hidden: is_hidden(declaration) || was_hidden,
        };
        parameters.insert(name.clone(), parameter);
    }

    if missing.is_empty() {
        Ok(parameters)
    } else {
        Err(invalid!(
            "Parameters: [{}] must have values",
            missing.join(", ")
        ))
    }
}

/// The error does not quote the value, which may be secret.
fn check(declaration: &Value, value: &str) -> Result<(), Invalid> {
    if value.len() > MAX_PARAMETER_BYTES || value.contains('\0') {
        return Err(invalid!(
            "it must be text of at most {MAX_PARAMETER_BYTES} bytes"
        ));
    }

    let allowed = Vec::from_iter(items(&declaration["AllowedValues"]).iter().filter_map(text));
    // A pattern with look-around or back references cannot be checked.
    let pattern = text(&declaration["AllowedPattern"]);
    let regex = pattern
        .as_ref()
        .and_then(|pattern| regex_lite::Regex::new(&format!("^(?:{pattern})$")).ok());
    let is_number = matches!(
        declaration["Type"].as_str(),
        Some("Number" | "List<Number>")
    );

    let parts = if is_list(declaration) && !is_from_ssm(declaration) {
        Vec::from_iter(value.split(',').map(str::trim))
    } else {
        vec![value]
    };
    for part in parts {
        if !allowed.is_empty() && !allowed.iter().any(|allowed| allowed == part) {
            return Err(invalid!("it must be one of {}", allowed.join(", ")));
        }
        if let Some((pattern, regex)) = pattern.as_ref().zip(regex.as_ref())
            && !regex.is_match(part)
        {
            return Err(invalid!("it must match {pattern}"));
        }

        let (measure, bounds) = if is_number {
            (
                part.parse().map_err(|_| invalid!("it must be a number"))?,
                ["MinValue", "MaxValue"],
            )
        } else {
            (part.chars().count() as f64, ["MinLength", "MaxLength"])
        };
        let [min, max] = bounds
            .map(|bound| text(&declaration[bound]).and_then(|bound| bound.parse::<f64>().ok()));
        if let Some(min) = min.filter(|min| measure < *min) {
            return Err(invalid!("its {} is {min}", bounds[0]));
        }
        if let Some(max) = max.filter(|max| measure > *max) {
            return Err(invalid!("its {} is {max}", bounds[1]));
        }
    }
    Ok(())
}
