//! Compiles a web ACL into the rules that load balancers evaluate. Anything that they cannot enforce is an error.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use roadstead_core::state::document;
use roadstead_core::state::document::waf::{IpSet, WebAcl};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::lb;
use roadstead_proto::lb::statement::Kind;
use serde_json::Value;

const MAX_RULES: usize = 100;
const MAX_DEPTH: usize = 6;
const MAX_TRANSFORMATIONS: usize = 10;
const FORBIDDEN: u32 = 403;

#[derive(Debug, Default)]
pub(crate) struct CompiledAcl {
    pub(crate) acl: lb::WebAcl,
    /// By ID.
    pub(crate) ip_sets: BTreeMap<String, lb::IpSet>,
}

impl CompiledAcl {
    pub(crate) fn new(state: &ClusterState, acl: &WebAcl) -> Result<Self, String> {
        let mut rules = Vec::from_iter(&acl.content.rules);
        if rules.len() > MAX_RULES {
            return Err(format!("A web ACL can have up to {MAX_RULES} rules."));
        }
        rules.sort_by_key(|rule| rule["Priority"].as_u64());
        let (mut compiled, mut names, mut priorities) =
            (Self::default(), BTreeSet::new(), BTreeSet::new());
        for rule in rules {
            let name = match (rule["Name"].as_str(), rule["Priority"].as_u64()) {
                (Some(name), Some(priority))
                    if names.insert(name) && priorities.insert(priority) =>
                {
                    name
                }
                _ => return Err("Each rule needs a unique Name and a unique Priority.".to_owned()),
            };
            compiled
                .add_rule(state, format!("{}/{name}", acl.id), rule)
                .map_err(|problem| format!("Rule {name}: {problem}."))?;
        }
        let default = block_status(&acl.content.default_action)
            .and_then(|status| status.ok_or_else(|| "it must be Allow or Block".to_owned()));
        compiled.acl.rules.push(catch_all(
            default.map_err(|problem| format!("DefaultAction: {problem}."))?,
        ));
        Ok(compiled)
    }

    /// Stands in for an ACL that cannot be compiled.
    pub(crate) fn blocking_everything() -> Self {
        Self {
            acl: lb::WebAcl {
                rules: vec![catch_all(FORBIDDEN)],
            },
            ip_sets: BTreeMap::new(),
        }
    }

    fn add_rule(&mut self, state: &ClusterState, key: String, rule: &Value) -> Result<(), String> {
        let mut compiled = lb::WebAclRule {
            key,
            ..lb::WebAclRule::default()
        };
        let statement = match choice("Statement", &rule["Statement"])? {
            ("RateBasedStatement", rate) => {
                let [limit, window, key_type, scope] = fields(
                    rate,
                    [
                        "Limit",
                        "EvaluationWindowSec",
                        "AggregateKeyType",
                        "ScopeDownStatement",
                    ],
                )?;
                if key_type != "IP" {
                    return Err(format!(
                        "AggregateKeyType {key_type} is not supported; use IP"
                    ));
                }
                compiled.rate_limit = number(limit)
                    .filter(|limit| (10..=2_000_000_000).contains(limit))
                    .ok_or("Limit must be 10 to 2000000000")?;
                let window = if window.is_null() {
                    Some(300)
                } else {
                    number(window)
                };
                compiled.window_seconds = window
                    .filter(|seconds| [60, 120, 300, 600].contains(seconds))
                    .ok_or("EvaluationWindowSec must be 60, 120, 300 or 600")?;
                scope
            }
            // It is stored only after an admin has accepted that it blocks nothing.
            ("ManagedRuleGroupStatement", _) => return Ok(()),
            _ => &rule["Statement"],
        };
        if !statement.is_null() {
            compiled.statement = Some(self.statement(state, statement, 1)?);
        }
        let [action, ..] = fields(
            rule,
            [
                "Action",
                "Name",
                "Priority",
                "Statement",
                "VisibilityConfig",
            ],
        )?;
        if let Some(block_status) = block_status(action)? {
            self.acl.rules.push(lb::WebAclRule {
                block_status,
                ..compiled
            });
        }
        Ok(())
    }

    fn statement(
        &mut self,
        state: &ClusterState,
        statement: &Value,
        depth: usize,
    ) -> Result<lb::Statement, String> {
        if depth > MAX_DEPTH {
            return Err(format!(
                "statements can be nested up to {MAX_DEPTH} levels deep"
            ));
        }
        let mut nested = |list: &[Value]| {
            let statements = list
                .iter()
                .map(|inner| self.statement(state, inner, depth + 1));
            statements
                .collect::<Result<_, _>>()
                .map(|statements| lb::Statements { statements })
        };
        let kind = match choice("Statement", statement)? {
            ("AndStatement", body) => Kind::All(nested(operands(body)?)?),
            ("OrStatement", body) => Kind::Any(nested(operands(body)?)?),
            ("NotStatement", body) => Kind::None(nested(std::slice::from_ref(
                fields(body, ["Statement"])?[0],
            ))?),
            ("ByteMatchStatement", body) => Kind::Text(text_match(body)?),
            ("IPSetReferenceStatement", body) => {
                let [reference] = fields(body, ["ARN"])?;
                let set = reference
                    .as_str()
                    .and_then(|text| document::find::<IpSet>(state, arn::short_name(text)).ok()?);
                let set = set.ok_or_else(|| format!("IP set {reference} does not exist"))?;
                self.ip_sets.insert(
                    set.id.clone(),
                    lb::IpSet {
                        ranges: set.content.ranges,
                    },
                );
                Kind::IpSet(set.id)
            }
            (name @ ("RateBasedStatement" | "ManagedRuleGroupStatement"), _) => {
                return Err(format!("{name} cannot be nested"));
            }
            (other, _) => {
                return Err(format!(
                    "{other} is not supported; use IP sets, rate limits and byte matches"
                ));
            }
        };
        Ok(lb::Statement { kind: Some(kind) })
    }
}

fn catch_all(block_status: u32) -> lb::WebAclRule {
    lb::WebAclRule {
        block_status,
        ..lb::WebAclRule::default()
    }
}

/// Returns 0 for `Allow`, and `None` for `Count`.
fn block_status(action: &Value) -> Result<Option<u32>, String> {
    match choice("Action", action)? {
        ("Allow", options) => fields(options, []).map(|[]| Some(0)),
        ("Count", options) => fields(options, []).map(|[]| None),
        ("Block", options) => match fields(options, ["CustomResponse"])? {
            [Value::Null] => Ok(Some(FORBIDDEN)),
            [response] => {
                let status = number(fields(response, ["ResponseCode"])?[0])
                    .filter(|status| (400..600).contains(status));
                Ok(Some(status.ok_or("ResponseCode must be 400 to 599")?))
            }
        },
        (other, _) => Err(format!("the action {other} is not supported")),
    }
}

fn text_match(statement: &Value) -> Result<lb::TextMatch, String> {
    let [text, field, steps, position] = fields(
        statement,
        [
            "SearchString",
            "FieldToMatch",
            "TextTransformations",
            "PositionalConstraint",
        ],
    )?;
    let subject = match choice("FieldToMatch", field)? {
        ("UriPath", _) => ":path",
        ("QueryString", _) => ":query",
        ("Method", _) => ":method",
        ("SingleHeader", header) => header["Name"]
            .as_str()
            .filter(|name| name.parse::<http::HeaderName>().is_ok())
            .ok_or("SingleHeader needs a valid Name")?,
        (other, _) => {
            return Err(format!(
                "FieldToMatch {other} is not supported; use UriPath, QueryString, Method or SingleHeader"
            ));
        }
    };
    let steps = steps
        .as_array()
        .filter(|steps| steps.len() <= MAX_TRANSFORMATIONS);
    let mut steps = Vec::from_iter(steps.ok_or_else(|| {
        format!("TextTransformations must be a list of up to {MAX_TRANSFORMATIONS} entries")
    })?);
    steps.retain(|step| step["Type"] != "NONE");
    steps.sort_by_key(|step| step["Priority"].as_u64());
    Ok(lb::TextMatch {
        subject: subject.to_owned(),
        position: one_of(
            "PositionalConstraint",
            position,
            &["EXACTLY", "STARTS_WITH", "ENDS_WITH", "CONTAINS"],
        )?,
        text: text
            .as_str()
            .and_then(|text| BASE64_STANDARD.decode(text).ok())
            .ok_or("SearchString must be base64")?,
        transformations: steps
            .iter()
            .map(|step| {
                one_of(
                    "the text transformation",
                    &step["Type"],
                    &["NONE", "LOWERCASE", "URL_DECODE", "NORMALIZE_PATH"],
                )
            })
            .collect::<Result<_, _>>()?,
    })
}

fn one_of(field: &str, value: &Value, supported: &[&str]) -> Result<String, String> {
    let text = value.as_str().filter(|text| supported.contains(text));
    text.map(str::to_owned).ok_or_else(|| {
        format!(
            "{field} {value} is not supported; use {}",
            supported.join(", ")
        )
    })
}

fn operands(body: &Value) -> Result<&[Value], String> {
    let list = fields(body, ["Statements"])?[0]
        .as_array()
        .filter(|list| !list.is_empty());
    Ok(list.ok_or("Statements must not be empty")?)
}

fn number(value: &Value) -> Option<u32> {
    value.as_u64()?.try_into().ok()
}

/// Returns the only field of an object.
fn choice<'v>(name: &str, object: &'v Value) -> Result<(&'v str, &'v Value), String> {
    let only = object
        .as_object()
        .filter(|fields| fields.len() == 1)
        .and_then(|fields| fields.iter().next());
    only.map(|(kind, body)| (kind.as_str(), body))
        .ok_or_else(|| format!("{name} must have exactly one field"))
}

/// Returns the named fields of an object, and rejects any other. Terraform sends empty lists and empty configurations for blocks that are not set.
fn fields<'v, const N: usize>(
    object: &'v Value,
    names: [&str; N],
) -> Result<[&'v Value; N], String> {
    let is_empty = |value: &Value| {
        value.as_array().is_some_and(Vec::is_empty)
            || value.as_object().is_some_and(serde_json::Map::is_empty)
    };
    match object
        .as_object()
        .into_iter()
        .flatten()
        .find(|(name, value)| !names.contains(&name.as_str()) && !is_empty(value))
    {
        Some((name, _)) => Err(format!("{name} is not supported")),
        None => Ok(names.map(|name| &object[name])),
    }
}
