//! Tests of the plan for a project file. Planning is a pure function, so no control plane is needed.

mod from_compose;
mod remarks;
mod revisions;
mod site;

use expect_test::expect;
use roadstead_client::proto::console::{FieldDifference, ReleaseStep};
use roadstead_client::proto::ecs::{
    ContainerDefinition, LoadBalancer, Service, Tag, TaskDefinition,
};
use roadstead_client::proto::elb::{
    Action as Target, Certificate, Listener, ListenerAttribute, Rule, TargetGroup,
};
use roadstead_compose::document;
use roadstead_compose::project::Project;
use roadstead_project::{Change, Current, Revision, Spec, plan};
use roadstead_wire::yaml;

use super::view;

const SHOP: &str = "
name: shop
services:
  - serviceName: web
    desiredCount: 2
    taskDefinition:
      containerDefinitions: [{name: web, image: 'web:2', portMappings: [{containerPort: 80}]}]
    loadBalancers: [{targetGroup: web, containerName: web, containerPort: 80}]
targetGroups:
  - {name: web, healthCheckPath: /health}
loadBalancers:
  - name: shop
    listeners:
      - port: 80
        targetGroup: web
        rules:
          - {priority: 10, path: /api/*, targetGroup: web}
";

fn project(text: &str) -> Project {
    document::read(&yaml::parse(text).unwrap()).unwrap()
}

pub(super) fn spec(project: &Project, prune: bool) -> Spec {
    let name = project
        .name
        .as_deref()
        .unwrap_or(project.record.project.name())
        .to_owned();
    let record = roadstead_core::state::document::project::Project {
        name,
        ..Default::default()
    };
    Spec::from_proto(project.to_spec(prune), "default", record).unwrap()
}

pub(super) fn plan(project: &Project, current: &Current, prune: bool) -> Vec<Change> {
    plan::plan(&spec(project, prune), current)
}

pub(super) fn lines(changes: &[Change]) -> String {
    let step = |change: &Change| ReleaseStep {
        kind: Some(change.kind.to_string()),
        name: text(&change.name),
        action: text(change.action.verb().name()),
        differences: Vec::from_iter(change.differences.iter().cloned().map(|field| {
            FieldDifference {
                path: Some(field.path),
                from: field.from,
                to: field.to,
            }
        })),
        ..Default::default()
    };
    view::text(&Vec::from_iter(changes.iter().map(step)))
}

fn problems(text: &str) -> String {
    let problems = document::read(&yaml::parse(text).unwrap()).unwrap_err();
    let lines = problems.iter().map(|problem| format!("{problem}\n"));
    lines.collect()
}

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn revision(number: i32, image: &str) -> Revision {
    let container = ContainerDefinition {
        name: text("web"),
        image: text(image),
        ..ContainerDefinition::default()
    };
    let task_definition = TaskDefinition {
        task_definition_arn: Some(format!("arn:aws:ecs:r:1:task-definition/web:{number}")),
        revision: Some(number),
        container_definitions: vec![container],
        ..TaskDefinition::default()
    };
    Revision {
        task_definition,
        tags: Vec::new(),
    }
}

fn group(name: &str) -> Option<String> {
    Some(format!(
        "arn:aws:elasticloadbalancing:r:1:targetgroup/{name}/1"
    ))
}

/// Returns a listener that forwards to one target group.
fn listener(port: i32, to: &str) -> Listener {
    let forward = Target {
        r#type: text("forward"),
        target_group_arn: group(to),
        ..Target::default()
    };
    Listener {
        listener_arn: Some(format!("arn:listener:{port}")),
        port: Some(port),
        protocol: text("HTTP"),
        default_actions: vec![forward],
        ..Listener::default()
    }
}

/// Returns the resources of `SHOP` with a different image, path and count, plus some undeclared resources.
fn found() -> Current {
    let service = |name: &str, project: &str| Service {
        service_name: text(name),
        desired_count: Some(1),
        task_definition: text("arn:aws:ecs:r:1:task-definition/web:1"),
        load_balancers: vec![LoadBalancer {
            target_group_arn: group(name),
            container_name: text("web"),
            container_port: Some(80),
            advanced_configuration: None,
        }],
        tags: vec![Tag {
            key: text("roadstead:project"),
            value: text(project),
        }],
        ..Service::default()
    };
    let services = [("web", "shop"), ("old", "shop"), ("other", "blog")];
    let rule = Rule {
        rule_arn: text("arn:rule"),
        priority: text("20"),
        ..Rule::default()
    };
    let target_group = TargetGroup {
        target_group_name: text("web"),
        health_check_path: text("/"),
        protocol: text("HTTP"),
        ..TargetGroup::default()
    };
    Current {
        has_cluster: true,
        newest: [("web".to_owned(), revision(1, "web:1"))].into(),
        next: [("web".to_owned(), revision(2, "web:2"))].into(),
        target_groups: [("web".to_owned(), target_group)].into(),
        load_balancers: [(
            "shop".to_owned(),
            vec![
                (listener(80, "web"), vec![rule]),
                (listener(8080, "old"), Vec::new()),
            ],
        )]
        .into(),
        services: services
            .map(|(name, project)| (name.to_owned(), service(name, project)))
            .into(),
        ..Current::default()
    }
}

#[test]
fn everything_is_made_where_nothing_is() {
    let nothing = Current {
        has_cluster: true,
        ..Current::default()
    };
    let plan = plan(&project(SHOP), &nothing, true);
    expect![[r"
        register   task definition web
        create     target group web
        create     load balancer shop
        create     listener shop:80
        create     rule shop:80:10
        create     service web"]]
    .assert_eq(&lines(&plan));
}

#[test]
fn a_change_lists_its_fields_and_pruning_deletes_only_the_projects_resources() {
    expect![[r#"
        register   task definition web
                     containerDefinitions.web.image: web:1 → web:2
        create     rule shop:80:10
        change     service web
                     desiredCount: 1 → 2
                     taskDefinition: web:1 → web:2
        change     target group web
                     healthCheckPath: / → /health
        delete     rule shop:80:20
        delete     service old
        delete     listener shop:8080
        2 other resources are unchanged"#]]
    .assert_eq(&lines(&plan(&project(SHOP), &found(), true)));
    let kept = lines(&plan(&project(SHOP), &found(), false));
    assert!(!kept.contains("delete"), "{kept}");
}

#[test]
fn pruning_does_not_delete_a_rule_with_a_login() {
    let mut found = found();
    for rule in found
        .load_balancers
        .values_mut()
        .flatten()
        .flat_map(|(_, rules)| rules)
    {
        rule.actions.push(Target {
            authenticate_oidc_config: Some(Default::default()),
            ..Target::default()
        });
    }
    let changes = plan(&project(SHOP), &found, true);
    let text = plan::problems(&Spec::default(), &changes).concat();
    assert!(
        text.contains(
            "would remove a login: add the rule to the file, or run `ctl rule delete shop:80:20`"
        ),
        "{text}"
    );
}

/// Returns the deletions and changes that `--prune` plans when the listeners in `more` also exist.
fn pruned(file: &str, more: impl IntoIterator<Item = (&'static str, Listener)>) -> Vec<String> {
    let mut found = found();
    for (balancer, listener) in more {
        let there = found.load_balancers.entry(balancer.to_owned());
        there.or_default().push((listener, Vec::new()));
    }
    let changes = lines(&plan(&project(file), &found, true));
    let lines = changes.lines().map(str::trim);
    let lines = lines.filter(|line| line.starts_with("delete") || line.starts_with("change"));
    lines.map(|line| line.replace("     ", " ")).collect()
}

#[test]
fn only_listeners_that_led_to_the_project_alone_are_pruned() {
    let by_hand = Listener {
        certificates: vec![Certificate::default()],
        ..listener(443, "web")
    };
    let listeners = [
        ("shop", listener(81, "web")),
        ("shop", by_hand),
        ("shop", listener(82, "other")),
        ("shop", listener(83, "nobody's")),
        ("shared", listener(84, "web")),
        ("shared", listener(85, "old")),
    ];
    let pruned = pruned(SHOP, listeners);
    let listeners = pruned.iter().filter(|line| line.contains("listener"));
    assert_eq!(
        listeners.collect::<Vec<_>>(),
        [
            "delete listener shop:81",
            "delete listener shared:85",
            "delete listener shop:8080"
        ]
    );
}

#[test]
fn a_service_with_another_name_takes_over_the_port() {
    let renamed = SHOP.replace("web", "site");
    let pruned = pruned(&renamed, []);
    assert_eq!(
        pruned,
        [
            "delete service web",
            "change listener shop:80",
            "delete rule shop:80:20",
            "delete service old",
            "delete listener shop:8080"
        ]
    );
}

/// Returns the planned change for a Compose port whose existing listener allows only the source IPs in `allowed`.
fn change_of_port(port: &str, allowed: &str) -> String {
    let file = format!("services: {{web: {{image: 'web:1', ports: ['{port}']}}}}");
    let (project, _) = roadstead_compose::fixture::convert(&file).unwrap();
    let wanted = &project.load_balancers[0].listeners[0].request;
    let listener = Listener {
        port: wanted.port,
        protocol: wanted.protocol.clone(),
        default_actions: wanted.default_actions.clone(),
        attributes: vec![ListenerAttribute {
            key: text("roadstead.source_ips.allowed"),
            value: text(allowed),
        }],
        ..Listener::default()
    };
    let found = Current {
        load_balancers: [("shop".to_owned(), vec![(listener, Vec::new())])].into(),
        ..Current::default()
    };
    let changes = plan(&project, &found, false);
    lines(&changes)
        .lines()
        .filter(|line| line.contains("source_ips"))
        .map(str::trim)
        .collect()
}

#[test]
fn a_port_of_a_compose_file_opens_when_it_is_no_longer_for_its_host_alone() {
    let (host, office) = ("127.0.0.0/8,::1/128", "192.0.2.0/24");
    assert_eq!(
        change_of_port("8080:80", host),
        format!("attributes.roadstead.source_ips.allowed: {host} → \"\"")
    );
    assert_eq!(
        change_of_port("127.0.0.1:8080:80", ""),
        format!("attributes.roadstead.source_ips.allowed: \"\" → {host}")
    );
    assert_eq!(change_of_port("127.0.0.1:8080:80", host), "");
    // A manually set restriction is preserved.
    assert_eq!(change_of_port("8080:80", office), "");
}

#[test]
fn an_immutable_setting_has_a_hint() {
    let other_port = SHOP.replace("containerPort: 80}]\ntarget", "containerPort: 81}]\ntarget");
    let plan = plan(&project(&other_port), &found(), false);
    let error = plan::problems(&Spec::default(), &plan).concat();
    assert!(error.contains("ctl service delete web --force"), "{error}");
}

#[test]
fn one_refusal_tells_of_everything_in_the_file() {
    expect![[r#"
        service: unknown field; expected one of: name, cluster, taskDefinitions, targetGroups, loadBalancers, services, scaling, secrets, builds, release
        services[0].desiredCount: expected a whole number, found "many"
        services[1]: taskDefinition is missing: expected a family name or an inline definition
        loadBalancers[0].listeners[0]: no default action: set `targetGroup: NAME` or defaultActions
    "#]]
    .assert_eq(&problems(
        "
service: web
services:
  - {serviceName: web, taskDefinition: web, desiredCount: many}
  - {serviceName: api}
loadBalancers: [{name: shop, listeners: [{port: 80}]}]
",
    ));
}

#[test]
fn a_resource_stands_in_a_file_once() {
    let twice = format!("{SHOP}taskDefinitions: [{{family: web}}]\n");
    let error = plan::problems(&Spec::default(), &plan(&project(&twice), &found(), false)).concat();
    assert!(
        error.ends_with("task definition web is defined twice in the file"),
        "{error}"
    );
}

#[test]
fn the_example_of_the_guide_is_a_project_file() {
    let guide = include_str!("../../../../../docs/guides/apply.md");
    let (_, example) = guide.split_once("```yaml shop.yaml\n").unwrap();
    let (example, _) = example.split_once("```").unwrap();
    let project = project(example);
    assert_eq!(project.name.as_deref(), Some("shop"));
    assert_eq!(project.task_definitions[0].family.as_deref(), Some("web"));
    assert_eq!(project.load_balancers[0].listeners[0].rules.len(), 1);
}
