//! Compose projects through planning, colocation and routing.

use expect_test::{expect, expect_file};
use roadstead_client::proto::console::ProjectSite;
use roadstead_client::proto::elb::TargetGroup;
use roadstead_compose::fixture::{EXAMPLE, convert, convert_with, lines, web};
use roadstead_compose::project::Project;
use roadstead_project::site::ports;
use roadstead_project::{Action, Current};

use super::site;
use crate::command::deploy::apply::{colocation, tests as planning, view};

#[test]
fn a_compose_file_becomes_definitions_services_and_listeners() {
    let (project, left_out) = convert_with(EXAMPLE, |context| {
        context.secrets.extend(["shop_password".to_owned()]);
    })
    .unwrap();
    let definitions = view::definitions(&Project {
        is_up: true,
        ..project
    });
    expect_file!["compose.txt"].assert_eq(&format!("{definitions:#}\n{}", lines(&left_out)));
}

#[test]
fn only_the_dependencies_of_a_release_step_change_before_it() {
    let file = "services:
  web: {build: ., ports: ['80:80'], depends_on: [worker], x-roadstead: {release: migrate}}
  worker: {build: ., depends_on: [db]}
  audit: {build: ., x-roadstead: {schedule: '0 3 * * *'}}
  cache: {image: redis}
  db: {image: postgres, ports: ['5432:5432']}";
    let (project, _) = convert(file).unwrap();
    assert_eq!(project.builds.len(), 1);
    expect![[r#"
        register   task definition shop-db
        create     target group shop-db-5432
        create     service shop-db
        register   task definition shop-web-release
        run        job shop-web-release
        register   task definition shop-audit
        register   task definition shop-cache
        register   task definition shop-worker
        register   task definition shop-web
        create     target group shop-web-80
        create     load balancer shop
        create     listener shop:5432
        create     listener shop:80
        create     service shop-cache
        create     service shop-worker
        create     service shop-web
        create     schedule shop-audit"#]]
    .assert_eq(&planning::lines(&planning::plan(
        &project,
        &Default::default(),
        false,
    )));
}

#[test]
fn services_that_share_files_form_groups() {
    let file = "services:
  a: {image: a, volumes: [one:/1]}
  b: {image: a, volumes: [two:/2]}
  c: {image: a, volumes_from: [a, 'b:ro']}
  d: {image: a, volumes: [./data:/data]}
  e: {image: a, volumes: [./data/public:/srv:ro]}
  f: {image: a, volumes: [three:/3, /etc/localtime:/etc/localtime]}";
    let (project, _) = convert(file).unwrap();
    let groups = colocation::groups(&project)
        .into_iter()
        .map(|group| Vec::from_iter(group.iter().map(|definition| definition.family())).join(" "));
    assert_eq!(
        Vec::from_iter(groups),
        ["shop-d shop-e", "shop-a shop-b shop-c"]
    );
}

#[test]
fn a_preview_shares_no_data_network_or_port() {
    let file = web(
        "ports: ['8080:80', '53:53/udp'], volumes: [a:/a, b:/b, /srv/data:/c], networks: [n]",
    ) + "volumes: {a: {external: true}, b: {name: live, driver_opts: {type: nfs, device: ':/b'}}}\nnetworks: {n: {name: live}}";
    let (mut project, _) = convert_with(&file, |context| {
        (context.prefix, context.is_preview) = ("shop-pr".to_owned(), true);
    })
    .unwrap();
    site::route(
        &mut project,
        &ProjectSite {
            host: Some("pr.shop.example".to_owned()),
            ..Default::default()
        },
        "certificate",
        true,
    )
    .unwrap();
    assert_eq!(
        roadstead_project::storage::shared_volumes(&project.task_definitions[0])
            .filter(|name| name.starts_with("shop-pr_"))
            .count(),
        3
    );
    let definitions = view::definitions(&project).to_string();
    assert!(
        !["live", "sourcePath", "hostPorts", "8080"]
            .iter()
            .any(|word| definitions.contains(word)),
        "{definitions}"
    );
}

#[test]
fn a_preview_maps_only_the_port_of_its_site() {
    let file = "services:
  web: {image: a, ports: ['80:80', '9229:9229']}
  admin: {image: a, ports: ['81:81'], x-roadstead: {idle_timeout: 1m}}
  db: {image: a, ports: ['5432:5432']}";
    let (mut project, _) = convert_with(file, |context| context.is_preview = true).unwrap();
    let site = ProjectSite {
        host: Some("pr.shop.example".to_owned()),
        ..Default::default()
    };
    site::route(&mut project, &site, "certificate", true).unwrap();
    let definitions = view::definitions(&project).to_string();
    assert!(
        !["9229", "5432", "admin-81", "idleTimeout"]
            .iter()
            .any(|word| definitions.contains(word)),
        "{definitions}"
    );
    let mappings = project
        .containers()
        .flat_map(|container| &container.port_mappings);
    assert_eq!(Vec::from_iter(mappings), [&ports::mapping(80)]);
}

#[test]
fn a_host_name_does_not_pick_a_loopback_port() {
    let (mut project, _) = convert(&web("ports: ['127.0.0.1:8080:80']")).unwrap();
    let mut site = ProjectSite {
        host: Some("shop.example".to_owned()),
        ..Default::default()
    };
    assert!(
        site::route(&mut project, &site, "certificate", false)
            .unwrap_err()
            .contains("--service")
    );
    site.service = Some("web".to_owned());
    site::route(&mut project, &site, "certificate", false).unwrap();
}

#[test]
fn nothing_bypasses_the_restriction_of_a_route() {
    let route = |fields: &str, keys: &str, service: Option<&str>| {
        let file = web(&format!(
            "{fields}, x-roadstead: {{host: shop.example, port: 80, {keys}}}"
        )) + "  api: {image: a, ports: ['81:81']}";
        let (mut project, _) = convert(&file).unwrap();
        let site = ProjectSite {
            service: service.map(str::to_owned),
            ..Default::default()
        };

        site::route(&mut project, &site, "certificate", false)?;
        let listeners = project
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners);
        Ok::<_, String>(Vec::from_iter(
            listeners.map(|listener| listener.request.port()),
        ))
    };
    let allow = "allow: 192.0.2.0/24";

    assert!(
        route("ports: ['8080:80']", "", None)
            .unwrap()
            .contains(&8080)
    );
    assert!(
        !route("ports: ['8080:80']", allow, None)
            .unwrap()
            .contains(&8080)
    );
    assert!(
        route("network_mode: host", allow, None)
            .unwrap_err()
            .contains("bypass")
    );

    route("init: true", "", Some("api")).unwrap();
    assert!(
        route("init: true", allow, Some("api"))
            .unwrap_err()
            .contains("restricted route")
    );
}

#[test]
fn a_port_that_replaces_a_host_name_serves_http_until_its_target_group_switches() {
    let (project, _) = convert(&web("ports: ['8080:80']")).unwrap();
    let group = TargetGroup {
        target_group_name: Some("shop-web-80".to_owned()),
        protocol: Some("HTTP".to_owned()),
        ..Default::default()
    };
    let mut current = Current::default();
    current
        .target_groups
        .insert("shop-web-80".to_owned(), group);

    let changes = planning::plan(&project, &current, false);
    let steps = changes.iter().filter_map(|change| match &change.action {
        Action::CreateListener(request) => Some(("listener", request.protocol())),
        Action::SwitchProtocol(request, _) => Some(("switch", request.protocol())),
        _ => None,
    });
    assert_eq!(
        Vec::from_iter(steps),
        [("listener", "HTTP"), ("switch", "TCP")]
    );
}
