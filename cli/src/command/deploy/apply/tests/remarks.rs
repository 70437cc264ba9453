//! The warnings before a running Compose service changes.

use roadstead_client::proto::console::ProjectSite;
use roadstead_compose::fixture;

use super::site;
use super::*;

/// Plans a Compose file whose service already runs behind a listener, with ECS's defaults.
fn replan(fields: &str) -> (Vec<Change>, Vec<String>) {
    let (project, _) =
        fixture::convert(&format!("services: {{web: {{image: web, {fields}}}}}")).unwrap();
    let mut found = found();
    found.services = [(
        "shop-web".to_owned(),
        Service {
            running_count: Some(1),
            ..found.services["web"].clone()
        },
    )]
    .into();
    found.load_balancers.clear();
    let changes = plan(&project, &found, false);
    let remarks = plan::remarks(&spec(&project, false), &found, &changes);
    (changes, remarks)
}

#[test]
fn a_job_does_not_replace_a_serving_service_without_prune() {
    let (changes, _) = replan("x-roadstead: {release: true}");
    assert!(
        plan::problems(&Spec::default(), &changes)
            .concat()
            .contains("--prune")
    );
}

#[test]
fn an_update_without_a_circuit_breaker_gets_a_warning() {
    assert!(
        replan("")
            .1
            .concat()
            .contains("shop-web does not roll back")
    );
    assert_eq!(
        replan("deploy: {update_config: {failure_action: rollback}}")
            .1
            .concat(),
        ""
    );
}

#[test]
fn only_a_deployment_that_stops_first_warns_of_an_outage() {
    for (fields, stops_first) in [
        ("volumes: ['uploads:/uploads']", true),
        (
            "volumes: ['uploads:/uploads'], deploy: {replicas: 2}",
            false,
        ),
        (
            "volumes: ['uploads:/uploads'], deploy: {update_config: {order: start-first}}",
            false,
        ),
        (
            "deploy: {replicas: 2, update_config: {order: stop-first}}",
            false,
        ),
        (
            "deploy: {replicas: 2, update_config: {order: stop-first, parallelism: 2}}",
            true,
        ),
    ] {
        let remarks = replan(fields).1.concat();
        assert_eq!(
            remarks.contains("set `deploy.update_config.order: start-first`"),
            stops_first,
            "{fields}: {remarks}"
        );
    }
}

#[test]
fn a_host_name_that_takes_over_a_published_port_gets_a_warning() {
    let file = "services: {web: {image: web, ports: ['80:80']}}";
    let (mut project, _) = fixture::convert(file).unwrap();
    let mut found = found();
    found.services.clear();
    let warns = |project: &Project| {
        let changes = plan(project, &found, false);
        let remarks = plan::remarks(&spec(project, false), &found, &changes).concat();
        remarks.contains("listener shop:80 stops forwarding requests that match no rule")
    };
    assert!(!warns(&project));
    let site = ProjectSite {
        host: text("shop.example"),
        ..ProjectSite::default()
    };
    site::route(&mut project, &site, "certificate", false).unwrap();
    assert!(warns(&project));
}
