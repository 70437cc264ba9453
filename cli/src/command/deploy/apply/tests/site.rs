//! The routes that the planner derives from a Compose file, and the restrictions that previews and environments inherit.

use roadstead_client::proto::console::ProjectSite;
use roadstead_client::proto::elb::{Listener, ListenerAttribute, Rule};
use roadstead_compose::fixture::convert_with;
use roadstead_compose::project::Project;
use roadstead_compose::project::route::Declaration;
use roadstead_project::site::{self, Deployed, Entrance, Surroundings};
use roadstead_project::{Current, Spec, plan, record};
use serde_json::json;

const OFFICE: &str = "203.0.113.0/24";
const ALLOWED: &str = "roadstead.source_ips.allowed";

fn surroundings(certificate: &dyn Fn(&str) -> Option<String>) -> Surroundings<'_> {
    Surroundings {
        own: Deployed::default(),
        base: Deployed::default(),
        production: Deployed::default(),
        certificate,
        has_acme_account: true,
        new_password: Some("generated".to_owned()),
    }
}

/// Routes a project as a control plane does that has nothing else.
pub(super) fn route(
    project: &mut Project,
    flags: &ProjectSite,
    certificate: &str,
    is_preview: bool,
) -> Result<(), String> {
    let mut spec = super::spec(project, false);
    spec.record.preview_of = is_preview.then(|| "shop".to_owned());
    let declared = Declaration {
        routes: project.routes.clone(),
        environment: project.environment.clone(),
        flags: flags.clone(),
        preview: is_preview.then(|| "pr".to_owned()),
        ..Declaration::default()
    };
    site::plan(
        &mut spec,
        &declared,
        &surroundings(&|_| Some(certificate.to_owned())),
    )?;

    project.task_definitions = spec.task_definitions;
    project.services = spec.services;
    project.target_groups = spec.target_groups;
    project.load_balancers = spec.load_balancers;
    Ok(())
}

#[derive(Clone, Copy, PartialEq)]
enum Target {
    Production,
    Staging,
    Preview,
    PublicPreview,
}

/// `admin` has the keys of the admin site.
fn planned(target: Target, admin: &str, production: &Deployed) -> Result<Spec, String> {
    let file = format!(
        "services:
  web: {{image: a, x-roadstead: {{host: shop.example, port: 80}}}}
  admin: {{image: a, x-roadstead: {{port: 80, {admin}}}}}"
    );
    let is_preview = matches!(target, Target::Preview | Target::PublicPreview);
    let name = match target {
        Target::Production => "shop",
        Target::Staging => "shop-staging",
        Target::Preview | Target::PublicPreview => "shop-pr",
    };
    let (mut project, _) = convert_with(&file, |context| {
        (context.prefix, context.is_preview) = (name.to_owned(), is_preview);
    })
    .unwrap();
    project.name = Some(name.to_owned());

    let mut spec = super::spec(&project, false);
    spec.record.preview_of = is_preview.then(|| "shop".to_owned());
    spec.record.environment_of = (target == Target::Staging).then(|| "shop".to_owned());
    let declared = Declaration {
        routes: project.routes,
        environment_name: (target == Target::Staging).then(|| "staging".to_owned()),
        preview: is_preview.then(|| "pr".to_owned()),
        is_public: target == Target::PublicPreview,
        ..Declaration::default()
    };

    let mut around = surroundings(&|_| None);
    if is_preview {
        around.base = production.clone();
    } else {
        around.production = production.clone();
    }
    // The declaration travels as JSON.
    let declared = serde_json::from_str(&json!(declared).to_string()).unwrap();
    site::plan(&mut spec, &declared, &around).map(|_| spec)
}

/// Returns production after its first release.
fn production(admin: &str) -> Deployed {
    let spec = planned(Target::Production, admin, &Deployed::default()).unwrap();
    let mut current = Current::default();
    let mut entrances = Vec::new();
    for balancer in &spec.load_balancers {
        for file in &balancer.listeners {
            let request = file.request.clone();
            let listener = Listener {
                port: request.port,
                protocol: request.protocol,
                attributes: request.attributes,
                certificates: request.certificates,
                default_actions: request.default_actions,
                ..Default::default()
            };
            let mut rules = Vec::from_iter(file.rules.iter().cloned().map(|rule| Rule {
                priority: Some(rule.priority().to_string()),
                conditions: rule.conditions,
                actions: rule.actions,
                ..Default::default()
            }));
            rules.sort_by(|one, other| one.priority.cmp(&other.priority));

            let live = current
                .load_balancers
                .entry(balancer.name.clone())
                .or_default();
            live.push((listener.clone(), rules.clone()));
            current
                .shared_ports
                .insert(format!("{}:{}", balancer.name, listener.port()));
            entrances.push(Entrance {
                load_balancer: balancer.name.clone(),
                is_filtered: false,
                is_foreign: false,
                listener,
                rules,
            });
        }
    }
    Deployed {
        name: "shop".to_owned(),
        flags: None,
        entrances,
        declarations: record::declarations(&spec, &current, &plan::plan(&spec, &current)),
    }
}

fn https<'a>(production: &'a mut Deployed, host: &str) -> &'a mut Entrance {
    let mut all = production.entrances.iter_mut();
    all.find(|entrance| {
        entrance.listener.port() == 443 && entrance.rules[0].conditions[0].values == [host]
    })
    .unwrap()
}

/// Lists each host name with its restrictions.
fn restrictions(spec: &Spec) -> String {
    let listeners = spec
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners);
    let lines = listeners
        .filter(|listener| listener.request.port() == 443)
        .map(|listener| {
            let text = json!([listener.request, listener.rules]).to_string();
            let mut words = vec![listener.rules[0].conditions[0].values[0].as_str()];
            words.extend(text.contains(OFFICE).then_some("office"));
            words.extend(text.contains("{{password:").then_some("password"));
            words.join(" ")
        });
    Vec::from_iter(lines).join(", ")
}

const OPEN: &str = "host: admin.shop.example";
const RESTRICTED: &str = "host: admin.shop.example, allow: 203.0.113.0/24";

#[test]
fn a_preview_has_a_password_and_the_restrictions_that_its_file_drops() {
    let production = production(RESTRICTED);

    let spec = planned(Target::Preview, OPEN, &production).unwrap();
    assert_eq!(
        restrictions(&spec),
        "pr.shop.example password, pr.admin.shop.example office password"
    );
    assert_eq!(spec.new_secrets[0].name(), "shop-pr/env/ROADSTEAD_PASSWORD");

    let spec = planned(Target::PublicPreview, OPEN, &production).unwrap();
    assert_eq!(
        restrictions(&spec),
        "pr.shop.example, pr.admin.shop.example office"
    );
    assert!(spec.new_secrets.is_empty());
}

#[test]
fn a_preview_cannot_be_public_if_it_would_lose_a_restriction() {
    let renamed = planned(
        Target::PublicPreview,
        "host: open.shop.example",
        &production(RESTRICTED),
    );
    assert!(renamed.unwrap_err().contains("--public"));

    let mut filtered = production(OPEN);
    https(&mut filtered, "shop.example").is_filtered = true;
    assert!(planned(Target::PublicPreview, OPEN, &filtered).is_err());
}

#[test]
fn an_environment_inherits_only_the_restrictions_that_an_operator_has_added() {
    let staging =
        |production: &Deployed| restrictions(&planned(Target::Staging, OPEN, production).unwrap());
    assert_eq!(
        staging(&production(RESTRICTED)),
        "staging.shop.example, admin.staging.shop.example"
    );

    let mut production = production(OPEN);
    let admin = https(&mut production, "admin.shop.example");
    admin.listener.attributes.push(ListenerAttribute {
        key: Some(ALLOWED.to_owned()),
        value: Some(OFFICE.to_owned()),
    });
    assert_eq!(
        staging(&production),
        "staging.shop.example, admin.staging.shop.example office"
    );

    https(&mut production, "shop.example").is_filtered = true;
    assert_eq!(
        staging(&production),
        "staging.shop.example password, admin.staging.shop.example office"
    );
}

#[test]
fn an_unknown_restriction_is_an_error() {
    let text = json!({"routes": [{"service": "web", "access": {"countries": ["NZ"]}}]});
    assert!(serde_json::from_value::<Declaration>(text).is_err());
}

#[test]
fn a_rate_limit_allows_a_burst_that_a_preview_cannot_raise() {
    let bursts = |target, keys: &str, production: &Deployed| {
        let admin = format!("host: admin.shop.example, {keys}");
        let spec = planned(target, &admin, production).unwrap();
        let listeners = spec
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners);
        Vec::from_iter(
            listeners
                .flat_map(|listener| &listener.request.attributes)
                .filter(|attribute| attribute.key() == "roadstead.rate_limit.burst")
                .map(|attribute| attribute.value().to_owned()),
        )
    };
    let none = Deployed::default();
    assert_eq!(bursts(Target::Production, "rate_limit: 10", &none), ["100"]);
    assert_eq!(
        bursts(Target::Production, "rate_limit: 10, burst: 5", &none),
        ["5"]
    );

    let limited = production("host: admin.shop.example, rate_limit: 10");
    let inherited = bursts(Target::Preview, "rate_limit: 10, burst: 900", &limited);
    assert!(!inherited.is_empty() && inherited.iter().all(|burst| burst == "100"));
}
