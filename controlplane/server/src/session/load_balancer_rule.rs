//! Converts listener rules to the load balancer protocol.

use roadstead_core::arn::Arns;
use roadstead_core::state::load_balancer::{Action, Condition, RegexSubject, Rule, TransformKind};
use roadstead_proto::lb;

pub(super) fn to_proto(arns: &Arns, arn: String, rule: &Rule) -> lb::Rule {
    let mut built = default_to_proto(arns, arn, &rule.action);
    built.priority = rule.priority;
    for condition in &rule.conditions {
        match condition {
            Condition::HostHeader(values) => built.host_patterns.clone_from(values),
            Condition::PathPattern(values) => built.path_patterns.clone_from(values),
            // `load_balancer_filters` adds the digest. No header contains a line break, so nothing matches without it.
            Condition::HttpHeader { name, .. } if condition.secret().is_some() => {
                built.http_headers.push(lb::HttpHeader {
                    name: name.clone(),
                    patterns: vec!["\n".to_owned()],
                    ..Default::default()
                });
            }
            Condition::HttpHeader { name, values } => built.http_headers.push(lb::HttpHeader {
                name: name.clone(),
                patterns: values.clone(),
                ..Default::default()
            }),
            Condition::HttpRequestMethod(values) => built.http_request_methods.clone_from(values),
            Condition::QueryString(parameters) => {
                let parameters = parameters.iter().map(|parameter| lb::QueryParameter {
                    key: parameter.key.clone(),
                    value: parameter.value.clone(),
                });
                built.query_strings.push(lb::QueryString {
                    parameters: parameters.collect(),
                });
            }
            Condition::SourceIp(values) => built.source_ips.clone_from(values),
            Condition::Regex { subject, values } => {
                built.regex_conditions.push(lb::RegexCondition {
                    subject: match subject {
                        RegexSubject::Host => ":host".to_owned(),
                        RegexSubject::Path => ":path".to_owned(),
                        RegexSubject::Header(name) => name.clone(),
                    },
                    patterns: values.clone(),
                });
            }
        }
    }
    for transform in &rule.transforms {
        let rewrite = Some(lb::Rewrite {
            regex: transform.regex.clone(),
            replace: transform.replace.clone(),
        });
        match transform.kind {
            TransformKind::HostHeader => built.host_rewrite = rewrite,
            TransformKind::Url => built.url_rewrite = rewrite,
        }
    }
    built
}

/// Builds a rule that matches every request.
pub(super) fn default_to_proto(arns: &Arns, arn: String, action: &Action) -> lb::Rule {
    let mut built = lb::Rule {
        rule_arn: arn,
        ..lb::Rule::default()
    };
    match action {
        Action::Forward {
            groups, stickiness, ..
        } => {
            let forward = groups.iter().map(|group| lb::WeightedTargetGroup {
                target_group_arn: arns.target_group(&group.target_group),
                weight: group.weight,
            });
            built.forward = forward.collect();
            built.stickiness_seconds = stickiness.unwrap_or(0);
        }
        // `load_balancer_filters` fills it in. A node rejects a table in which it is still empty.
        Action::Authenticate { then, .. } => {
            return lb::Rule {
                login: Some(lb::Login::default()),
                ..default_to_proto(arns, built.rule_arn, then)
            };
        }
        Action::Redirect(redirect) => {
            built.redirect = Some(lb::Redirect {
                protocol: redirect.protocol.clone(),
                host: redirect.host.clone(),
                port: redirect.port.clone(),
                path: redirect.path.clone(),
                query: redirect.query.clone(),
                status_code: if redirect.permanent { 301 } else { 302 },
            });
        }
        Action::FixedResponse(response) => {
            built.fixed_response = Some(lb::FixedResponse {
                status_code: response.status_code.into(),
                content_type: response.content_type.clone(),
                body: response.body.clone(),
                asks_for_password: false,
            });
        }
    }
    built
}
