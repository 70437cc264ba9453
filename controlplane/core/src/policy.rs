//! Parses and evaluates IAM policies.
//!
//! See "Policy evaluation logic" in the AWS IAM guide. An explicit deny always wins, and requests are denied by
//! default.

mod condition;

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::wildcard;
pub use condition::Conditions;

/// Request context values by condition key, such as `aws:SourceIp`.
pub type Context = BTreeMap<String, Vec<String>>;

/// One policy document.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    #[serde(rename = "Version", default)]
    _version: Option<String>,
    #[serde(rename = "Id", default)]
    _id: Option<String>,
    #[serde(rename = "Statement")]
    statements: OneOrMany<Statement>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum OneOrMany<T> {
    Many(Vec<T>),
    One(T),
}

impl<T> OneOrMany<T> {
    fn iter(&self) -> std::slice::Iter<'_, T> {
        match self {
            Self::Many(all) => all.iter(),
            Self::One(one) => std::slice::from_ref(one).iter(),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
enum Effect {
    Allow,
    Deny,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Statement {
    #[serde(rename = "Sid", default)]
    _sid: Option<String>,
    effect: Effect,
    action: Option<OneOrMany<String>>,
    not_action: Option<OneOrMany<String>>,
    resource: Option<OneOrMany<String>>,
    not_resource: Option<OneOrMany<String>>,
    principal: Option<Principals>,
    #[serde(default)]
    condition: Conditions,
}

/// The principals that a trust policy statement applies to.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum Principals {
    /// `*`
    Everybody(String),
    Kinds(BTreeMap<String, OneOrMany<String>>),
}

/// A request to authorize.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request<'a> {
    /// Such as `ecs:RunTask`.
    pub action: &'a str,
    pub resource: &'a str,
    pub context: &'a Context,
}

/// A principal that asks to assume a role: its type, such as `AWS` or `Federated`, and the names that match it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestPrincipal<'a> {
    pub kind: &'a str,
    pub names: &'a [String],
}

/// The result of policy evaluation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decision {
    /// Implicit deny: no policy allows the request.
    Nothing,
    Allowed,
    Denied,
}

/// Evaluates a request against all of a principal's policies.
#[must_use]
pub fn evaluate<'p>(
    policies: impl IntoIterator<Item = &'p Policy>,
    request: &Request<'_>,
) -> Decision {
    let statements = policies
        .into_iter()
        .flat_map(|policy| policy.statements.iter());
    let decisions = statements.map(|statement| statement.decision(request, None));
    decisions.max().unwrap_or(Decision::Nothing)
}

impl Policy {
    /// Evaluates a trust policy for a principal that asks to assume the role.
    #[must_use]
    pub fn trusts(&self, taker: RequestPrincipal<'_>, action: &str, context: &Context) -> Decision {
        let request = Request {
            action,
            resource: "*",
            context,
        };
        self.decide_for(taker, &request)
    }

    /// Evaluates a resource policy for a principal's request.
    #[must_use]
    pub fn decide_for(&self, principal: RequestPrincipal<'_>, request: &Request<'_>) -> Decision {
        let decisions = self
            .statements
            .iter()
            .map(|statement| statement.decision(request, Some(principal)));
        decisions.max().unwrap_or(Decision::Nothing)
    }

    /// Returns whether a resource policy allows something to every principal, without a condition.
    #[must_use]
    pub fn is_public(&self) -> bool {
        let anyone = RequestPrincipal {
            kind: "AWS",
            names: &[],
        };
        self.statements.iter().any(|statement| {
            statement.effect == Effect::Allow
                && statement.condition == Conditions::default()
                && statement
                    .principal
                    .as_ref()
                    .is_some_and(|principals| principals.contain(anyone))
        })
    }

    /// Returns the actions and resources that the `Allow` statements name.
    pub fn allowed_names(&self) -> impl Iterator<Item = &String> {
        self.statements
            .iter()
            .filter(|statement| statement.effect == Effect::Allow)
            .flat_map(|statement| statement.action.iter().chain(&statement.resource))
            .flat_map(OneOrMany::iter)
    }

    /// Validates the document as a trust policy if `is_trust` is set, and otherwise as an identity policy.
    ///
    /// # Errors
    /// Returns a description of the problem.
    pub fn check(&self, is_trust: bool) -> Result<(), String> {
        for statement in self.statements.iter() {
            if statement.action.is_some() == statement.not_action.is_some() {
                return Err("each Statement must have either Action or NotAction".to_owned());
            }
            if is_trust != statement.principal.is_some() {
                return Err(if is_trust {
                    "each Statement of a trust policy or resource policy must have a Principal"
                        .to_owned()
                } else {
                    "a Statement in this type of policy must not have a Principal".to_owned()
                });
            }
            let resources = (&statement.resource, &statement.not_resource);
            if !is_trust && resources.0.is_some() == resources.1.is_some() {
                return Err("each Statement must have either Resource or NotResource".to_owned());
            }
            statement.condition.check()?;
        }
        Ok(())
    }
}

impl Statement {
    fn decision(&self, request: &Request<'_>, taker: Option<RequestPrincipal<'_>>) -> Decision {
        let is_for = taker.is_none_or(|taker| {
            let principals = self.principal.as_ref();
            principals.is_some_and(|principals| principals.contain(taker))
        });
        let applies = is_for && self.is_about(request);
        // Fail closed: if a condition cannot be evaluated, an Allow does not apply but a Deny does.
        match (self.effect, applies) {
            (Effect::Allow, true) if self.condition.hold(request.context) == Some(true) => {
                Decision::Allowed
            }
            (Effect::Deny, true) if self.condition.hold(request.context) != Some(false) => {
                Decision::Denied
            }
            (Effect::Allow | Effect::Deny, _) => Decision::Nothing,
        }
    }

    fn is_about(&self, request: &Request<'_>) -> bool {
        let action = |pattern: &String| {
            let (pattern, action) = (pattern.to_ascii_lowercase(), request.action);
            wildcard::matches(&pattern, &action.to_ascii_lowercase())
        };
        let resource = |pattern: &String| {
            let pattern = condition::substitute_variables(pattern, request.context);
            condition::matches_substituted(&pattern, request.resource, |value, pattern| {
                wildcard::matches(pattern, value)
            })
        };
        let named = |named: &Option<OneOrMany<String>>,
                     others: &Option<OneOrMany<String>>,
                     fits: &dyn Fn(&String) -> bool| match (named, others) {
            (Some(named), _) => named.iter().any(fits),
            (None, Some(others)) => !others.iter().any(fits),
            // Trust policies name no resource.
            (None, None) => true,
        };
        named(&self.action, &self.not_action, &action)
            && named(&self.resource, &self.not_resource, &resource)
    }
}

impl Principals {
    fn contain(&self, taker: RequestPrincipal<'_>) -> bool {
        let kinds = match self {
            Self::Everybody(name) => return name == "*" && taker.kind == "AWS",
            Self::Kinds(kinds) => kinds,
        };
        let Some(names) = kinds.get(taker.kind) else {
            return false;
        };
        let mut names = names.iter();
        names.any(|name| name == "*" || taker.names.contains(name))
    }
}

#[cfg(test)]
mod tests;
