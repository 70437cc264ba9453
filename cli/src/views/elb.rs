//! Text output for load balancers, listeners, rules and target groups.

use roadstead_base::output::grid::{Columns, grid, joined, number, text, time, yes_no};
use roadstead_client::proto::elb::{
    Action, Certificate, Listener, LoadBalancer, RedirectActionConfig, Rule, RuleCondition,
    TargetGroup, TargetHealthDescription,
};

use super::arn::{load_balancer_name, target_group_name};

/// Returns one row for each load balancer.
pub(crate) fn load_balancers(load_balancers: &[LoadBalancer]) -> String {
    let rows = load_balancers.iter().map(|load_balancer| {
        let state = load_balancer.state.as_ref();
        [
            text(load_balancer.load_balancer_name.as_ref()),
            text(load_balancer.r#type.as_ref()),
            text(state.and_then(|state| state.code.as_ref())),
            time(load_balancer.created_time),
            text(load_balancer.load_balancer_arn.as_ref()),
            text(load_balancer.dns_name.as_ref()),
        ]
    });
    grid(
        ["NAME", "TYPE", "STATE", "CREATED", "ARN", "DNS NAME"],
        rows,
    )
}

/// Returns one row for each listener.
pub(crate) fn listeners(listeners: &[Listener]) -> String {
    Columns::new(listeners)
        .column("LOAD BALANCER", |listener| {
            load_balancer_name(&text(listener.load_balancer_arn.as_ref())).to_owned()
        })
        .column("PORT", |listener| number(listener.port))
        .column("PROTOCOL", |listener| text(listener.protocol.as_ref()))
        .column("DEFAULT ACTIONS", |listener| {
            actions(&listener.default_actions)
        })
        .column("LIMITS", limits)
        .column("ARN", |listener| text(listener.listener_arn.as_ref()))
        .render()
}

/// `50/s burst 100, only 10.0.0.0/8, not 192.0.2.66/32`, or nothing.
fn limits(listener: &Listener) -> String {
    let of = |key: &str| {
        let mut attributes = listener.attributes.iter();
        let found = attributes.find(|attribute| attribute.key.as_deref() == Some(key));
        let value = found.and_then(|attribute| attribute.value.as_deref());
        value.filter(|value| !["", "0"].contains(value))
    };
    let rate = of("roadstead.rate_limit.requests_per_second").map(|rate| {
        let burst = of("roadstead.rate_limit.burst");
        burst.map_or_else(
            || format!("{rate}/s"),
            |burst| format!("{rate}/s burst {burst}"),
        )
    });
    let allowed = of("roadstead.source_ips.allowed").map(|ranges| format!("only {ranges}"));
    let denied = of("roadstead.source_ips.denied").map(|ranges| format!("not {ranges}"));
    let proxied = of("roadstead.proxy_protocol.enabled")
        .filter(|on| *on == "true")
        .map(|_| "PROXY protocol".to_owned());
    let trusted = of("roadstead.trusted_proxies").map(|ranges| format!("behind {ranges}"));
    let all = [rate, allowed, denied, trusted, proxied]
        .into_iter()
        .flatten();
    joined(&all.collect::<Vec<_>>())
}

/// Returns one row for each certificate of a listener.
pub(crate) fn certificates(certificates: &[Certificate]) -> String {
    Columns::new(certificates)
        .column("DEFAULT", |entry| yes_no(entry.is_default()))
        .column("ARN", |entry| text(entry.certificate_arn.as_ref()))
        .render()
}

/// Returns one row for each rule, in the order in which they are tried.
pub(crate) fn rules(rules: &[Rule]) -> String {
    let rows = rules.iter().map(|rule| {
        [
            text(rule.priority.as_ref()),
            joined(&rule.conditions.iter().map(condition).collect::<Vec<_>>()),
            joined(&Vec::from_iter(
                rule.transforms
                    .iter()
                    .map(|transform| transform.r#type().to_owned())
                    .chain(rule.actions.iter().map(action)),
            )),
            text(rule.rule_arn.as_ref()),
        ]
    });
    grid(["PRIORITY", "CONDITIONS", "ACTIONS", "ARN"], rows)
}

/// Returns one row for each target group.
pub(crate) fn target_groups(target_groups: &[TargetGroup]) -> String {
    Columns::new(target_groups)
        .column("NAME", |group| text(group.target_group_name.as_ref()))
        .column("PROTOCOL", |group| text(group.protocol.as_ref()))
        .column("VERSION", |group| text(group.protocol_version.as_ref()))
        .column("CHECK", |group| text(group.health_check_protocol.as_ref()))
        .column("PATH", |group| text(group.health_check_path.as_ref()))
        .column("INTERVAL", |group| {
            seconds(group.health_check_interval_seconds)
        })
        .column("TIMEOUT", |group| {
            seconds(group.health_check_timeout_seconds)
        })
        .column("THRESHOLDS", |group| {
            format!(
                "{}/{}",
                number(group.healthy_threshold_count),
                number(group.unhealthy_threshold_count)
            )
        })
        .column("MATCHER", |group| {
            let matcher = group.matcher.as_ref();
            text(
                matcher
                    .and_then(|matcher| matcher.http_code.as_ref().or(matcher.grpc_code.as_ref())),
            )
        })
        .column("ALGORITHM", |group| {
            attribute(group, "load_balancing.algorithm.type")
        })
        .column("STICKY", stickiness)
        .column("CAPACITY", capacity)
        .column("DELAY", |group| {
            attribute(group, "deregistration_delay.timeout_seconds") + "s"
        })
        .column("ARN", |group| text(group.target_group_arn.as_ref()))
        .render()
}

fn attribute(group: &TargetGroup, key: &str) -> String {
    let mut attributes = group.attributes.iter();
    let found = attributes.find(|attribute| attribute.key.as_deref() == Some(key));
    text(found.and_then(|attribute| attribute.value.as_ref()))
}

/// Returns `off`, or the duration and any application cookie name.
fn stickiness(group: &TargetGroup) -> String {
    if attribute(group, "stickiness.enabled") != "true" {
        return "off".to_owned();
    }
    let of = |kind: &str| attribute(group, &format!("stickiness.{kind}.duration_seconds"));
    if attribute(group, "stickiness.type") == "app_cookie" {
        let cookie = attribute(group, "stickiness.app_cookie.cookie_name");
        return format!("{}s by {cookie}", of("app_cookie"));
    }
    format!("{}s", of("lb_cookie"))
}

/// `8 a target, wait 20s`, or nothing.
fn capacity(group: &TargetGroup) -> String {
    let of = |key: &str| attribute(group, &format!("roadstead.capacity.{key}"));
    let given = |value: &String| !["0", "-"].contains(&value.as_str());
    let requests = Some(of("requests_per_target")).filter(given);
    let wait = Some(of("waiting_seconds")).filter(given);
    let all = [
        requests.map(|requests| format!("{requests} a target")),
        wait.map(|wait| format!("wait {wait}s")),
    ];
    joined(&all.into_iter().flatten().collect::<Vec<_>>())
}

/// Returns one row for each target of a group.
pub(crate) fn target_health(targets: &[TargetHealthDescription]) -> String {
    let target = |row: &TargetHealthDescription| row.target.clone().unwrap_or_default();
    let health = |row: &TargetHealthDescription| row.target_health.clone().unwrap_or_default();
    Columns::new(targets)
        .column("TARGET", |row| text(target(row).id.as_ref()))
        .column("PORT", |row| number(target(row).port))
        .column("STATE", |row| text(health(row).state.as_ref()))
        .column("REASON", |row| text(health(row).reason.as_ref()))
        .column("DESCRIPTION", |row| text(health(row).description.as_ref()))
        .column("LAST PROBES", |row| joined(&row.last_probes))
        .render()
}

fn condition(condition: &RuleCondition) -> String {
    let field = condition.field.as_deref().unwrap_or("-");
    if let Some(header) = &condition.http_header_config {
        let name = header.http_header_name.as_deref().unwrap_or("-");
        if !header.regex_values.is_empty() {
            return format!("{field} {name}~{}", header.regex_values.join("|"));
        }
        return format!("{field} {name}={}", header.values.join("|"));
    }
    let hosts = condition
        .host_header_config
        .as_ref()
        .map(|config| &config.regex_values);
    let paths = condition
        .path_pattern_config
        .as_ref()
        .map(|config| &config.regex_values);
    if let Some(regexes) = hosts.or(paths).filter(|regexes| !regexes.is_empty()) {
        return format!("{field}~{}", regexes.join("|"));
    }
    let methods = condition.http_request_method_config.as_ref();
    let sources = condition.source_ip_config.as_ref();
    let values = if let Some(methods) = methods {
        methods.values.join("|")
    } else if let Some(sources) = sources {
        sources.values.join("|")
    } else if let Some(query) = &condition.query_string_config {
        let each = query.values.iter().map(|pair| {
            let value = pair.value.as_deref().unwrap_or_default();
            let key = pair.key.as_deref();
            key.map_or_else(|| value.to_owned(), |key| format!("{key}:{value}"))
        });
        each.collect::<Vec<_>>().join("|")
    } else {
        condition.values.join("|")
    };
    format!("{field}={values}")
}

fn actions(actions: &[Action]) -> String {
    joined(&actions.iter().map(action).collect::<Vec<_>>())
}

fn action(action: &Action) -> String {
    let kind = action.r#type.as_deref().unwrap_or("-");
    if let Some(login) = &action.authenticate_oidc_config {
        return format!("{kind} {}", login.issuer());
    }
    if let Some(redirect) = &action.redirect_config {
        return format!("{kind} {}", redirect_target(redirect));
    }
    if let Some(response) = &action.fixed_response_config {
        return format!("{kind} {}", text(response.status_code.as_ref()));
    }
    if let Some(arn) = &action.target_group_arn {
        return format!("{kind} {}", target_group_name(arn));
    }
    let groups = action
        .forward_config
        .iter()
        .flat_map(|config| &config.target_groups);
    let weighted = groups.map(|group| {
        let name = target_group_name(group.target_group_arn.as_deref().unwrap_or("-"));
        format!("{name}={}", group.weight.unwrap_or(1))
    });
    format!("{kind} {}", weighted.collect::<Vec<_>>().join("+"))
}

/// `301 https://#{host}:443/#{path}?#{query}`
fn redirect_target(redirect: &RedirectActionConfig) -> String {
    let part = |part: &Option<String>| part.clone().unwrap_or_default();
    let status = part(&redirect.status_code);
    let query = part(&redirect.query);
    let mark = if query.is_empty() { "" } else { "?" };
    format!(
        "{} {}://{}:{}{}{mark}{query}",
        status.trim_start_matches("HTTP_"),
        part(&redirect.protocol).to_ascii_lowercase(),
        part(&redirect.host),
        part(&redirect.port),
        part(&redirect.path),
    )
}

fn seconds(value: Option<i32>) -> String {
    value.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds}s"))
}
