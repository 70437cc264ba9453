//! Expands the transforms of a template. Only AWS can run macros, so two of its own transforms are built in.

use serde_json::{Value, json};

use crate::value::{Invalid, fields, invalid, items};

const SERVERLESS: &str = "AWS::Serverless-2016-10-31";
/// It needs no expansion, because the evaluator knows its functions. `Fn::ForEach` is not supported.
const LANGUAGE_EXTENSIONS: &str = "AWS::LanguageExtensions";

/// The next step for a template that only AWS can expand.
pub(super) const DEPLOY_PROCESSED: &str = "Deploy the expanded template, which `aws cloudformation get-template --template-stage Processed` \
    reads from a stack in AWS";

/// Removes the `Transform` section, and applies it.
pub(super) fn expand(template: &mut Value) -> Result<(), Invalid> {
    let Some(sections) = template.as_object_mut() else {
        return Ok(());
    };

    for transform in items(&sections.remove("Transform").unwrap_or_default()) {
        if transform == SERVERLESS {
            // They apply only to types that stay in AWS.
            sections.remove("Globals");
            if let Some(Value::Object(resources)) = sections.get_mut("Resources") {
                resources.values_mut().for_each(expand_application);
            }
        } else if transform != LANGUAGE_EXTENSIONS {
            return Err(invalid!(
                "the transform {:.100} is not supported. {DEPLOY_PROCESSED}",
                transform.to_string()
            ));
        }
    }
    Ok(())
}

/// Turns an application into a nested stack. One from the Serverless Application Repository keeps its type, and needs a binding.
fn expand_application(resource: &mut Value) {
    let location = &resource["Properties"]["Location"];
    if resource["Type"] != "AWS::Serverless::Application"
        || location.is_null()
        || !location["ApplicationId"].is_null()
    {
        return;
    }

    let properties = fields(&resource["Properties"]).map(|(name, value)| match name.as_str() {
        "Location" => ("TemplateURL", value.clone()),
        "Tags" if value.is_object() => {
            let tags = fields(value).map(|(key, value)| json!({"Key": key, "Value": value}));
            ("Tags", tags.collect::<Value>())
        }
        other => (other, value.clone()),
    });
    let properties: Value = properties.collect();

    resource["Properties"] = properties;
    resource["Type"] = "AWS::CloudFormation::Stack".into();
}

#[cfg(test)]
mod tests {
    use crate::template::Template;

    #[test]
    fn an_application_becomes_a_nested_stack() {
        let others = "
  Function: {Type: AWS::Serverless::Function}
  Published: {Type: AWS::Serverless::Application, Properties: {Location: {ApplicationId: a}}}";
        let serverless = format!(
            "
Transform: [AWS::LanguageExtensions, AWS::Serverless-2016-10-31]
Globals: {{Function: {{Timeout: 5}}}}
Resources:
  Child:
    Type: AWS::Serverless::Application
    DependsOn: Function
    Properties: {{Location: !Sub url, Parameters: {{A: 1}}, Tags: {{team: shop}}}}{others}"
        );
        let expanded = format!("
Resources:
  Child:
    Type: AWS::CloudFormation::Stack
    DependsOn: Function
    Properties: {{TemplateURL: !Sub url, Parameters: {{A: 1}}, Tags: [{{Key: team, Value: shop}}]}}{others}");

        assert_eq!(
            Template::parse(&serverless).unwrap(),
            Template::parse(&expanded).unwrap()
        );
    }

    #[test]
    fn a_macro_or_a_loop_is_rejected_by_name() {
        for (template, name) in [
            ("Transform: Count\nResources: {A: {Type: T}}", "Count"),
            (
                "Transform: AWS::LanguageExtensions\nResources: {'Fn::ForEach::A': []}",
                "Fn::ForEach::A",
            ),
        ] {
            let error = Template::parse(template).unwrap_err().0;
            assert!(
                error.contains(name) && error.contains("--template-stage Processed"),
                "{error}"
            );
        }
    }
}
