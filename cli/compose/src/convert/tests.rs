mod console_form;

use std::fs;

use expect_test::expect;
use serde_json::json;

use super::*;
use crate::fixture::{EXAMPLE, convert, convert_with, lines, web};

#[test]
fn settings_keep_their_meaning() {
    for (fields, pointer, expected) in [
        ("entrypoint: []", "/entryPoint", json!([""])),
        ("cpus: 0.5", "/roadstead/cpuLimit", json!(512)),
        (
            "volumes: ['data:/d:z']",
            "/mountPoints/0/sourceVolume",
            json!("shop_data"),
        ),
        (
            "healthcheck: {test: x, interval: 1s, retries: 120}",
            "/healthCheck",
            json!({"command": ["CMD-SHELL", "x"], "interval": 1, "timeout": 30, "retries": 120}),
        ),
        (
            "healthcheck: {interval: 2m}",
            "/roadstead/imageHealthCheck",
            json!({"interval": 120}),
        ),
        (
            "tmpfs: ['/run:mode=755']",
            "/linuxParameters/tmpfs/0",
            json!({"containerPath": "/run", "size": 0, "mountOptions": ["mode=755"]}),
        ),
        (
            "volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 01777}}]",
            "/linuxParameters/tmpfs/0/mountOptions",
            json!(["mode=1777"]),
        ),
        (
            "ports: ['192.0.2.1:53-54:53-54/udp']",
            "/roadstead/hostPorts/1",
            json!({"containerPort": 54, "hostPort": 54, "udp": true, "address": "192.0.2.1"}),
        ),
        (
            "ports: ['21000-21099:21000-21099']",
            "/portMappings",
            json!([]),
        ),
        (
            "container_name: front",
            "/roadstead/ownNames",
            json!(["front", "web"]),
        ),
        (
            "volumes: [./web.env:/etc/web.env:ro]",
            "/roadstead/archives/0",
            json!({"containerPath": "/etc/web.env", "readOnly": true}),
        ),
        (
            "volumes: [./web.env:/etc/web.env]",
            "/roadstead/archives/0/hostPath",
            json!("/srv/shop/web.env"),
        ),
    ] {
        let (project, left_out) = convert(&web(fields)).unwrap();
        assert_eq!(
            json!(project.task_definitions[0].container_definitions[0]).pointer(pointer),
            Some(&expected),
            "{fields}"
        );
        assert_eq!(lines(&left_out), "", "{fields}");
    }
}

#[test]
fn every_key_that_is_not_converted_is_reported() {
    let (_, left_out) = convert(&web("mac_address: '02:00:00:00:00:01', deploy: {rollback_config: {delay: 1s}}, volumes: ['data:/data:nocopy']")).unwrap();
    expect![[r#"
        services.web.deploy.rollback_config: not supported
        services.web.volumes[0].volume.nocopy: not supported
        services.web.mac_address: not supported
    "#]]
    .assert_eq(&lines(&left_out));
}

#[test]
fn restrictions_that_cannot_take_effect_reject_the_file() {
    let fields = "runtime: runsc, security_opt: ['seccomp:strict.json'], volumes: [{type: volume, source: a, target: /a, volume: {subpath: b}}], x-roadstead: {shedule: x}";
    expect![[r#"
        services.web.x-roadstead.shedule: unknown key; did you mean `schedule`?
        services.web.security_opt: `seccomp:strict.json` is not supported: custom seccomp profiles and SELinux labels cannot be applied
        services.web.volumes[0].volume.subpath: mounting a part of a volume is not supported; use a separate volume
        services.web.runtime: the agent's `oci_runtime` setting chooses the runtime of all containers on a host
    "#]].assert_eq(&lines(&convert(&web(fields)).unwrap_err()));
    let cycle =
        convert("services: {a: {image: a, depends_on: [b]}, b: {image: b, depends_on: [a]}}")
            .unwrap_err();
    assert!(lines(&cycle).contains("cycle, among a, b"));
}

#[test]
fn the_docker_socket_is_mounted_only_on_request() {
    let socket = "volumes: [/var/run/docker.sock:/var/run/docker.sock]";
    assert!(lines(&convert(&web(socket)).unwrap_err()).contains("host_docker"));

    let requested = format!("{socket}, x-roadstead: {{host_docker: true}}");
    assert_eq!(lines(&convert(&web(&requested)).unwrap().1), "");
}

#[test]
fn swarms_placement_becomes_a_daemon_with_constraints() {
    let (project, left_out) = convert(&web("deploy: {mode: global, placement: {constraints: [node.labels.disk==ssd, node.hostname != db, node.role == manager]}}")).unwrap();
    let service = &project.services[0];
    assert_eq!(service.scheduling_strategy(), "DAEMON");
    let expressions = Vec::from_iter(
        service
            .placement_constraints
            .iter()
            .flat_map(|constraint| &constraint.expression),
    );
    assert_eq!(
        expressions,
        ["attribute:disk == 'ssd'", "not(ec2InstanceId == 'db')"]
    );
    assert!(lines(&left_out).contains("deploy.placement.constraints"));
}

#[test]
fn a_stored_secret_replaces_its_variable_everywhere_or_is_an_error() {
    let stored = |context: &mut Context| context.secrets.extend(["shop/env/PASSWORD".to_owned()]);
    let (project, _) = convert_with(
        &web("env_file: .env, environment: {A: $PASSWORD, URL: 'db://me:${PASSWORD}@db'}"),
        stored,
    )
    .unwrap();
    let container = json!(project.task_definitions[0].container_definitions[0]);
    assert_eq!(
        container["environment"],
        json!([{"name": "TAG", "value": "2"}])
    );
    assert_eq!(
        container["roadstead"]["secretTemplates"],
        json!({"URL": "db://me:{{ROADSTEAD_SECRET_PASSWORD}}@db"})
    );
    assert!(
        lines(&convert_with(&web("command: serve $PASSWORD"), stored).unwrap_err())
            .contains("web.command: PASSWORD is a stored secret")
    );
}

#[test]
fn the_volumes_of_images_are_kept_unless_the_file_mounts_them() {
    let file = "services:
  blog: {image: a, volumes: [themes:/www/themes], x-roadstead: {release: migrate}}
  front: {image: a, volumes_from: ['blog:ro']}
  mounted: {image: a, tmpfs: /www}
  once: {image: a, x-roadstead: {release: true}}
  scaled: {image: a, scale: 2}";
    let (mut project, _) = convert(file).unwrap();
    let paths = ["/tmp", "/www/cache", "/www/"].map(str::to_owned);
    let declared = project
        .containers()
        .map(|container| (container.name().to_owned(), paths.to_vec()))
        .collect();
    let notes = image_volumes::keep(&mut project, &declared);

    let mounts = project.task_definitions.iter().flat_map(|definition| {
        let points = definition.container_definitions[0]
            .mount_points
            .iter()
            .filter(|point| point.source_volume() != "shop_themes");
        points.map(|point| {
            (
                definition.family(),
                point.container_path(),
                point.read_only(),
            )
        })
    });
    assert_eq!(
        Vec::from_iter(mounts),
        [
            ("shop-blog-release", "/www", false),
            ("shop-blog", "/www", false),
            ("shop-front", "/www", true)
        ]
    );
    assert_eq!(
        image_volumes::mounted_paths(&project, project.containers().next().unwrap()),
        ["/www"]
    );
    assert!(lines(&notes.left_out).starts_with("services.scaled: with several replicas"));
}

#[test]
fn long_names_stay_distinct() {
    let [one, other] = ["a", "b"].map(|project| {
        roadstead_project::site::ports::short_name(&format!("{project}-{}-80", "service".repeat(5)))
    });
    assert!(one != other && one.len() == 32, "{one}");
}

/// Converts a project as a preview does, so that it can read only its own folder.
fn convert_as_preview(folder: &std::path::Path, files: &[(&str, &[u8])]) -> Option<Project> {
    for (name, content) in files {
        fs::write(folder.join(name), content).unwrap();
    }
    let options = load::Options {
        files: vec!["compose.yaml".to_owned()],
        working_dir: folder.to_owned(),
        ..Default::default()
    };
    let sources = load::find(&options).ok()??;
    let context = Context {
        prefix: "shop".to_owned(),
        boundary: load::Boundary::new(&sources.folder, true),
        folder: sources.folder.clone(),
        host_folder: "/srv/shop".into(),
        builds_images: true,
        ..Context::default()
    };
    let model = sources.load(&Default::default(), &context.boundary).ok()?;
    Some(super::convert(&model.document, &context).ok()?.0)
}

#[test]
fn fuzz_compose_files() {
    let seeds = [
        EXAMPLE.to_owned(),
        web("ports: ['127.0.0.1:80-81:90-91/udp', {target: 1, published: '2'}], expose: [3], extra_hosts: ['a=1.2.3.4'], networks: {default: {aliases: [b]}}"),
        web("command: 'a \"b c\" $$d ${TAG:-e}', mem_limit: 1.5g, cpus: 0.5, shm_size: 1m, ulimits: {nofile: 1}, stop_grace_period: 1m3s"),
        web("volumes: ['./web.env:/a:ro', {type: tmpfs, target: /b, tmpfs: {size: 1k}}], env_file: web.env, tmpfs: ['/c:size=1m'], devices: ['/dev/a:/b:r']"),
        web("healthcheck: {test: x, interval: 1s, retries: 3}, deploy: {replicas: 2, resources: {limits: {memory: 1G}}, update_config: {parallelism: 1}}"),
        "services: {a: {image: a, depends_on: {b: {condition: service_started}}, secrets: [s]}, b: {extends: c, profiles: []}, c: {build: .}}\nsecrets: {s: {file: web.env}}".to_owned(),
    ];
    let folder = tempfile::tempdir().unwrap();
    let convert = |text: &[u8]| {
        let files = [
            ("compose.yaml", text),
            ("web.env", b"A=1\n"),
            (".env", b"TAG=2\n"),
        ];
        convert_as_preview(folder.path(), &files)
    };
    assert!(convert(seeds[2].as_bytes()).is_some());
    roadstead_fuzz::run(&seeds, |text| drop(convert(text)));
}

#[test]
fn fuzz_env_files() {
    let seed = "# c\nexport A=1 # d\r\nB='e\nf'\nC=\"${A:-g}\\n$B\\\"\"\nD: ${E:+${A?h}}$$\nF\n";
    let compose = web("env_file: [.env, {path: .env, format: raw, required: false}], command: $A");
    let folder = tempfile::tempdir().unwrap();
    let convert = |text: &[u8]| {
        let files = [("compose.yaml", compose.as_bytes()), (".env", text)];
        convert_as_preview(folder.path(), &files)
    };
    assert!(convert(b"A=1\n").is_some());
    roadstead_fuzz::run(&[seed, "\u{feff}A=1\n"], |text| drop(convert(text)));
}

#[test]
fn the_schema_lists_every_extension_key() {
    let schema: Value = SCHEMA.parse().unwrap();
    for (pointer, keys) in [
        ("project", TOP_LEVEL_KEYS.to_vec()),
        (
            "service",
            [&routes::KEYS[..], &workload::EXTENSION_KEYS].concat(),
        ),
        ("service/properties/login", routes::LOGIN_KEYS.to_vec()),
    ] {
        let listed = schema
            .pointer(&format!("/definitions/{pointer}/properties"))
            .unwrap();
        assert_eq!(
            BTreeSet::from_iter(entries(listed).map(|(key, _)| key.as_str())),
            BTreeSet::from_iter(keys)
        );
    }
}

#[test]
fn a_restriction_that_would_be_open_or_readable_is_rejected() {
    for (keys, expected) in [
        ("allow: '${UNSET}'", "allow: it is empty"),
        ("allow: []", "allow: it is empty"),
        ("allow: null", "allow: it is empty"),
        ("password: null", "must be a secret variable"),
        ("login: null", "login"),
        ("password: hunter2", "must be a secret variable"),
        ("password: '${PASSWORD}'", "must be a secret variable"),
        ("password: ''", "must be a secret variable"),
        ("require_header: {name: X-Key}", "must be a secret variable"),
        ("require_header: X-Key", "require_header"),
        (
            "login: {issuer: 'https://id.example'}",
            "token_endpoint: is missing",
        ),
        ("rate_limit: 0", "requests per second"),
        ("burst: 5", "it needs `rate_limit`"),
        ("path: '/a/*/b'", "without wildcards"),
        ("canary: 10%", "such as 10%:5m"),
    ] {
        let problems =
            convert(&web(&format!("x-roadstead: {{host: a.test, {keys}}}"))).expect_err(keys);
        assert!(
            lines(&problems).contains(expected),
            "{keys}: {}",
            lines(&problems)
        );
    }
}

#[test]
fn an_environment_shares_no_data_or_network_with_production() {
    let file = web("volumes: [a:/a, b:/b], networks: [n]")
        + "volumes: {a: {external: true}, b: {name: live, driver_opts: {type: nfs, device: ':/live'}}}\nnetworks: {n: {name: live}}";
    let (project, _) = convert_with(&file, |context| {
        (context.prefix, context.project) = ("shop-staging".to_owned(), "shop-staging".to_owned());
        context.environment_name = Some("staging".to_owned());
    })
    .unwrap();

    let definition = json!(project.task_definitions[0]);
    assert!(items(&definition["volumes"]).iter().all(|volume| {
        volume["name"]
            .as_str()
            .unwrap()
            .starts_with("shop-staging_")
    }));
    assert!(!definition.to_string().contains("live"), "{definition}");
}
