use std::fmt::Write as _;

use expect_test::{expect, expect_file};

use super::*;
use crate::input;

pub(super) fn convert(text: &str) -> Result<(Project, Vec<Problem>), Vec<Problem>> {
    let read = |name: &str| match name {
        "web.env" => Ok("LEVEL=info\nMODE=file\n".to_owned()),
        _ => Err("no such file".to_owned()),
    };
    let surroundings = Surroundings {
        folder: "My Shop".to_owned(),
        path: "/srv/shop".to_owned(),
        environment: [("TAG".to_owned(), "2".to_owned())].into(),
        read: &read,
    };
    super::read(&input::parse(text).unwrap(), &surroundings)
}

pub(super) fn lines(problems: &[Problem]) -> String {
    let lines = problems.iter().map(|problem| format!("{problem}\n"));
    lines.collect()
}

#[test]
fn a_compose_file_becomes_definitions_services_and_listeners() {
    let (project, left_out) = convert(include_str!("tests/compose.yaml")).unwrap();
    let mut found = String::new();
    for definition in &project.task_definitions {
        let json = serde_json::to_string_pretty(definition).unwrap();
        writeln!(found, "task definition {json}").unwrap();
    }
    for group in &project.target_groups {
        let json = serde_json::to_string(group).unwrap();
        writeln!(found, "target group {json}").unwrap();
    }
    for balancer in &project.load_balancers {
        for listener in &balancer.listeners {
            let json = serde_json::to_string(&listener.request).unwrap();
            writeln!(found, "listener of {} {json}", balancer.name).unwrap();
        }
    }
    for service in &project.services {
        let json = serde_json::to_string_pretty(service).unwrap();
        writeln!(found, "service {json}").unwrap();
    }
    write!(found, "left out\n{}", lines(&left_out)).unwrap();
    expect_file!["tests/compose.txt"].assert_eq(&found);
}

#[test]
fn swarms_placement_becomes_a_daemon_with_constraints() {
    let (project, left_out) = convert(
        "
services:
  logs:
    image: logs
    deploy:
      mode: global
      placement: {constraints: [node.labels.disk==ssd, node.hostname != db, node.role == manager]}
",
    )
    .unwrap();
    let service = &project.services[0];
    assert_eq!(service.scheduling_strategy(), "DAEMON");
    let expressions: Vec<_> = service
        .placement_constraints
        .iter()
        .flat_map(|one| &one.expression)
        .collect();
    assert_eq!(
        expressions,
        ["attribute:disk == 'ssd'", "not(ec2InstanceId == 'db')"]
    );
    assert!(lines(&left_out).contains("deploy.placement.constraints"));
}

#[test]
fn what_cannot_be_read_is_refused_with_its_path() {
    let problems = convert(
        "
services:
  web: {build: ., ports: [1-2], healthcheck: {test: x, interval: soon}}
  api: {image: '${NO:?say which}', env_file: absent.env, mem_limit: much, command: \"a 'b\"}
  db: {}
include: [other.yaml]
",
    )
    .unwrap_err();
    expect![[r#"
        services.api.image: NO must be set: say which
        services.web.ports[0]: expected a port such as "8080:80"; ranges are not supported
        services.web.healthcheck.interval: expected an amount such as 30s, found `soon`
        services.web.build: building images is not supported: run `docker build -t IMAGE .`, push the image to a registry (or copy it to each host with `docker save IMAGE -o FILE` and `ctl image import FILE`), and set `image: IMAGE`
        services.api.env_file: absent.env: no such file
        services.api.mem_limit: expected an amount such as 64m, found `much`
        services.api.command: unterminated quote
        services.db.image: is missing
        include: merge the files into one with `docker compose config`
    "#]].assert_eq(&lines(&problems));
}
