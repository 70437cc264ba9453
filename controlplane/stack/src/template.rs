//! Parses a template in JSON or YAML, and checks its outline.

mod transform;

use roadstead_wire::json::{self, Value as Parsed};
use roadstead_wire::yaml;
use serde_json::{Map, Value};

use crate::limits::{MAX_ENTRIES, MAX_RESOURCES, MAX_TEMPLATE_BYTES};
use crate::value::{Invalid, fields, invalid, text};

const SECTIONS: &str = "AWSTemplateFormatVersion Description Metadata Parameters Rules Mappings Conditions Resources Outputs";
const RESOURCE_FIELDS: &str = "Type Properties DependsOn Condition Metadata DeletionPolicy UpdateReplacePolicy CreationPolicy UpdatePolicy Version";
const PARAMETER_FIELDS: &str = "Type Default Description NoEcho AllowedValues AllowedPattern MinLength MaxLength MinValue MaxValue \
    ConstraintDescription";
const MAX_NAME_LENGTH: usize = 255;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template(Value);

impl Template {
    /// # Errors
    /// Fails for a syntax error, an unknown section or field, an unsupported transform, or a template beyond the limits.
    pub fn parse(source: &str) -> Result<Self, Invalid> {
        Self::read(source).map_err(|error| error.within("Template format error"))
    }

    fn read(source: &str) -> Result<Self, Invalid> {
        if source.len() > MAX_TEMPLATE_BYTES {
            return Err(invalid!(
                "it has {} bytes, and the limit is 1 MiB",
                source.len()
            ));
        }

        // A request names no format. YAML alone would not do, because libyaml rejects the surrogate pairs of JSON.
        let parsed = json::parse(source).or_else(|_| yaml::parse_template(source));
        let mut template = Self(convert(parsed.map_err(Invalid)?)?);
        if let Some(Value::Object(resources)) = template.0.get_mut("Resources") {
            resources.values_mut().for_each(capitalize_properties);
        }
        transform::expand(&mut template.0)?;

        check_fields(&template.0, SECTIONS)?;
        template.check_section("Resources", MAX_RESOURCES, RESOURCE_FIELDS, "Type")?;
        template.check_section("Parameters", MAX_ENTRIES, PARAMETER_FIELDS, "Type")?;
        template.check_section(
            "Outputs",
            MAX_ENTRIES,
            "Value Description Export Condition",
            "Value",
        )?;

        if template.section("Mappings").count() > MAX_ENTRIES {
            return Err(invalid!("Mappings is limited to {MAX_ENTRIES} entries"));
        }
        if template.section("Resources").next().is_none() {
            return Err(invalid!("At least one Resources member must be defined."));
        }
        if let Some((name, _)) = template
            .section("Parameters")
            .find(|(name, _)| template.entry("Resources", name).is_some())
        {
            return Err(invalid!("{name} is both a parameter and a resource"));
        }
        Ok(template)
    }

    fn check_section(
        &self,
        section: &str,
        max: usize,
        known: &str,
        required: &str,
    ) -> Result<(), Invalid> {
        if !(self.0[section].is_object() || self.0[section].is_null()) {
            return Err(invalid!("{section} must be a mapping"));
        }
        if self.section(section).count() > max {
            return Err(invalid!("{section} is limited to {max} entries"));
        }

        for (name, entry) in self.section(section) {
            if name.starts_with("Fn::") {
                return Err(invalid!(
                    "{name:.100} is not supported. {}",
                    transform::DEPLOY_PROCESSED
                ));
            }
            if !is_logical_id(name) {
                return Err(invalid!(
                    "{section}: the name '{name:.100}' must have 1 to {MAX_NAME_LENGTH} letters and digits"
                ));
            }
            check_fields(entry, known).map_err(|error| error.within(name))?;
            if entry[required].is_null() {
                return Err(invalid!("{name} has no {required}"));
            }
        }
        Ok(())
    }

    pub fn section(&self, name: &str) -> impl Iterator<Item = (&String, &Value)> {
        fields(&self.0[name])
    }

    #[must_use]
    pub fn entry(&self, section: &str, name: &str) -> Option<&Value> {
        self.0[section].get(name)
    }

    /// Returns the template after its transforms.
    #[must_use]
    pub fn to_json(&self) -> String {
        self.0.to_string()
    }

    #[must_use]
    pub fn description(&self) -> Option<String> {
        text(&self.0["Description"])
    }

    /// Returns the type of each resource, whatever its condition.
    pub fn resource_types(&self) -> impl Iterator<Item = &str> {
        self.section("Resources")
            .filter_map(|(_, resource)| resource["Type"].as_str())
    }

    /// Returns the capability that a caller must acknowledge.
    #[must_use]
    pub fn capability(&self) -> Option<&'static str> {
        let is_iam = |resource: &&Value| {
            resource["Type"]
                .as_str()
                .is_some_and(|name| name.starts_with("AWS::IAM::"))
        };
        let needed = self
            .section("Resources")
            .map(|(_, resource)| resource)
            .filter(is_iam)
            .map(|resource| {
                let name = match resource["Type"].as_str() {
                    Some("AWS::IAM::Role") => "RoleName",
                    Some("AWS::IAM::User") => "UserName",
                    Some("AWS::IAM::ManagedPolicy") => "ManagedPolicyName",
                    _ => "InstanceProfileName",
                };
                if resource["Properties"][name].is_null() {
                    "CAPABILITY_IAM"
                } else {
                    "CAPABILITY_NAMED_IAM"
                }
            });
        needed.max()
    }
}

#[must_use]
pub fn is_logical_id(name: &str) -> bool {
    (1..=MAX_NAME_LENGTH).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Reads `loadBalancers` as `LoadBalancers`, because public templates use the API's spelling. The handlers ignore the case of nested fields.
fn capitalize_properties(resource: &mut Value) {
    let Some(Value::Object(properties)) = resource.get_mut("Properties") else {
        return;
    };
    for name in Vec::from_iter(properties.keys().cloned()) {
        let mut capitalized = name.clone();
        if let Some(first) = capitalized.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        if !properties.contains_key(&capitalized)
            && let Some(value) = properties.remove(&name)
        {
            properties.insert(capitalized, value);
        }
    }
}

fn check_fields(entry: &Value, known: &str) -> Result<(), Invalid> {
    if !entry.is_object() {
        return Err(invalid!("expected a mapping"));
    }
    match fields(entry).find(|(name, _)| !known.split(' ').any(|field| field == *name)) {
        Some((name, _)) => Err(invalid!(
            "unknown field '{name:.100}'; expected one of {}",
            known.replace(' ', ", ")
        )),
        None => Ok(()),
    }
}

/// Drops null fields. As in AWS, the last of two equal keys counts. A number that would change its spelling, such as `1.10`, becomes a string.
fn convert(parsed: Parsed) -> Result<Value, Invalid> {
    Ok(match parsed {
        Parsed::Null => Value::Null,
        Parsed::Bool(flag) => flag.into(),
        Parsed::Text(text) if text.contains('\0') => {
            return Err(invalid!("a string contains a null character"));
        }
        Parsed::Text(text) => text.into(),
        Parsed::Number(written) => match written.parse::<serde_json::Number>() {
            Ok(number) if number.to_string() == written => number.into(),
            _ => written.into(),
        },
        Parsed::List(items) => items
            .into_iter()
            .map(convert)
            .collect::<Result<Vec<_>, _>>()?
            .into(),
        Parsed::Members(members) => {
            let mut fields = Map::new();
            for (name, value) in members
                .into_iter()
                .filter(|(_, value)| *value != Parsed::Null)
            {
                fields.insert(name, convert(value)?);
            }
            fields.into()
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Template;

    #[test]
    fn a_named_user_needs_the_capability_for_names() {
        let text = "Resources: {A: {Type: 'AWS::IAM::User', Properties: {UserName: alice}}}";
        let template = Template::parse(text).unwrap();
        assert_eq!(template.capability(), Some("CAPABILITY_NAMED_IAM"));
    }

    #[test]
    fn a_property_can_begin_in_lower_case_unless_it_appears_twice() {
        let text =
            "Resources: {A: {Type: T, Properties: {loadBalancers: [{port: 1}], role: a, Role: b}}}";
        let template = Template::parse(text).unwrap();
        assert_eq!(
            template.entry("Resources", "A").unwrap()["Properties"],
            json!({"LoadBalancers": [{"port": 1}], "role": "a", "Role": "b"})
        );
    }
}
