//! Validates policy documents. Errors point to the invalid element.

use roadstead_core::policy::Policy;
use roadstead_core::{Exception, Rejection};
use serde_json::Value;

const VERSIONS: [&str; 2] = ["2012-10-17", "2008-10-17"];
const TOP: [&str; 3] = ["Version", "Id", "Statement"];
const STATEMENT_FIELDS: [&str; 9] = [
    "Sid",
    "Effect",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Principal",
    "NotPrincipal",
    "Condition",
];

const MAX_RESOURCE_POLICY_BYTES: usize = 20_480;

/// Parses the policy of a secret or a KMS key.
pub(in crate::api) fn check_resource_policy(text: &str) -> Result<Policy, Rejection> {
    if text.len() > MAX_RESOURCE_POLICY_BYTES {
        return Err(Rejection::invalid(format!(
            "A resource policy can have up to {MAX_RESOURCE_POLICY_BYTES} bytes."
        )));
    }
    // Terraform retries MalformedPolicyDocumentException for minutes.
    parse(text, true).map_err(|error| Rejection::invalid(error.message))
}

/// Validates a trust policy or a permissions policy, depending on `is_trust`.
pub(in crate::api) fn check(text: &str, is_trust: bool) -> Result<(), Rejection> {
    parse(text, is_trust).map(drop)
}

fn parse(text: &str, is_trust: bool) -> Result<Policy, Rejection> {
    let refuse = |what: String| {
        let exception = Exception::MalformedPolicyDocument;
        Rejection::new(exception, format!("The policy is not valid: {what}."))
    };
    let document: Value = serde_json::from_str(text)
        .map_err(|error| refuse(format!("it is not valid JSON: {error}")))?;
    check_members(&document).map_err(refuse)?;
    let policy: Policy =
        serde_json::from_value(document).map_err(|error| refuse(error.to_string()))?;
    policy.check(is_trust).map_err(refuse)?;
    Ok(policy)
}

fn check_members(document: &Value) -> Result<(), String> {
    check_names(document, &TOP, "the document")?;
    let version = document.get("Version").and_then(Value::as_str);
    if let Some(version) = version.filter(|version| !VERSIONS.contains(version)) {
        return Err(format!(
            "Version must be {}, not {version}",
            VERSIONS.join(" or ")
        ));
    }
    let statements = match document.get("Statement") {
        Some(Value::Array(statements)) if !statements.is_empty() => statements.iter().collect(),
        Some(statement @ Value::Object(_)) => vec![statement],
        _ => return Err("Statement must have at least one entry".to_owned()),
    };
    for (at, statement) in statements.into_iter().enumerate() {
        check_statement(statement).map_err(|what| format!("Statement {}: {what}", at + 1))?;
    }
    Ok(())
}

fn check_statement(statement: &Value) -> Result<(), String> {
    check_names(statement, &STATEMENT_FIELDS, "a statement")?;
    if statement.get("NotPrincipal").is_some() {
        return Err(
            "NotPrincipal is not supported; use a condition on aws:PrincipalArn".to_owned(),
        );
    }
    let effect = statement.get("Effect").and_then(Value::as_str);
    if !matches!(effect, Some("Allow" | "Deny")) {
        return Err("Effect must be Allow or Deny".to_owned());
    }
    for (name, mark, expected) in [
        ("Action", ":", "SERVICE:ACTION or *"),
        ("NotAction", ":", "SERVICE:ACTION or *"),
        ("Resource", "arn:", "an ARN or *"),
        ("NotResource", "arn:", "an ARN or *"),
    ] {
        let texts = match statement.get(name) {
            None => continue,
            Some(Value::String(text)) => vec![text.as_str()],
            Some(Value::Array(texts)) => texts.iter().filter_map(Value::as_str).collect(),
            Some(_) => return Err(format!("{name} must be a string or a list of strings")),
        };
        let mut unfit = texts
            .into_iter()
            .filter(|text| *text != "*" && !text.contains(mark));
        if let Some(text) = unfit.next() {
            return Err(format!("{name} must have {expected}, not {text:?}"));
        }
    }
    Ok(())
}

fn check_names(value: &Value, known: &[&str], what: &str) -> Result<(), String> {
    let Value::Object(members) = value else {
        return Err(format!("{what} must be a JSON object in {{}}"));
    };
    match members.keys().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(format!("{what} may have {}, not {name}", known.join(", "))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_document_is_rejected_with_its_problem() {
        let allowed = r#""Effect": "Allow", "Action": "ecs:*", "Resource": "*""#;
        assert!(check(&format!(r#"{{"Statement": {{{allowed}}}}}"#), false).is_ok());
        for (document, expected) in [
            ("file://policy.json", "it is not valid JSON"),
            ("[]", "the document must be a JSON object"),
            (
                r#"{"Statement": []}"#,
                "Statement must have at least one entry",
            ),
            (
                r#"{"Version": "2012-10-18", "Statement": {}}"#,
                "not 2012-10-18",
            ),
            (
                r#"{"Statement": [{"Effect": "allow", "Action": "*", "Resource": "*"}]}"#,
                "Statement 1: Effect must be Allow or Deny",
            ),
            (
                r#"{"Statement": {"Effect": "Allow", "Actions": "*", "Resource": "*"}}"#,
                "not Actions",
            ),
            (
                r#"{"Statement": {"Effect": "Allow", "Action": ["s3GetObject"], "Resource": "*"}}"#,
                "Action must have SERVICE:ACTION or *, not \"s3GetObject\"",
            ),
            (
                r#"{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "cluster/demo"}}"#,
                "Resource must have an ARN or *",
            ),
        ] {
            let message = check(document, false).unwrap_err().message;
            assert!(message.contains(expected), "{document}: {message}");
        }
    }
}
