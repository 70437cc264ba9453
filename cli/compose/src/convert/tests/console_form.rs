//! The console's service form repeats the converter's defaults in JavaScript. This test keeps the two equal.

use std::process::Command;

use roadstead_client::proto::console::ProjectSpec;
use serde_json::{Value, json};

use crate::fixture::convert;

const FOLDER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../controlplane/console/web/pages/create"
);
const SCRIPT: &str = r#"
    import { releaseRequest } from "./request.js";
    console.log(JSON.stringify(releaseRequest(...JSON.parse(process.argv[1])).spec));
"#;

fn from_form(settings: &Value, definition: &Value) -> Value {
    let output = Command::new("node")
        .current_dir(FOLDER)
        .args(["--input-type=module", "--eval", SCRIPT])
        .arg(json!([settings, definition]).to_string())
        .output()
        .expect("Node.js is installed");
    assert!(output.status.success(), "{output:?}");

    let mut spec: ProjectSpec = serde_json::from_slice(&output.stdout).unwrap();
    // The only tag marks the service as the form's.
    spec.services[0].tags.clear();
    json!(spec)
}

/// The form's service always restarts. It is alone in its network, so it needs no virtual address.
fn from_compose(fields: &str, count: u32) -> Value {
    let file = format!(
        "services:\n  app: {{image: web, restart: always, deploy: {{replicas: {count}, endpoint_mode: dnsrr}}, {fields}}}\nvolumes:\n  data: {{}}\n"
    );
    let (project, _) = convert(&file).unwrap();
    // The form gives every resource the project's name.
    let spec = json!(project.to_spec(true)).to_string();
    let spec = spec.replace("shop-app-80", "shop");
    serde_json::from_str(&spec.replace("shop-app", "shop")).unwrap()
}

#[test]
fn the_service_form_has_the_defaults_of_a_compose_file() {
    let port = "ports: [{target: 80, published: '8080', app_protocol: http}]";
    let with_volume = format!("{port}, volumes: ['data:/data']");
    let with_grace = format!("{port}, stop_grace_period: 100s");
    let mounts = json!([{"sourceVolume": "shop_data", "containerPath": "/data"}]);
    let check = json!({"command": ["CMD-SHELL", "true"], "interval": 10});

    for (fields, count, mut container) in [
        ("", 1, json!({})),
        ("mem_limit: 32m", 1, json!({"memory": 32})),
        (
            "healthcheck: {test: 'true', interval: 10s}",
            1,
            json!({"healthCheck": check}),
        ),
        ("network_mode: host", 1, json!({})),
        (port, 2, json!({})),
        (with_grace.as_str(), 1, json!({"stopTimeout": 100})),
        (with_volume.as_str(), 1, json!({"mountPoints": mounts})),
        (with_volume.as_str(), 2, json!({"mountPoints": mounts})),
    ] {
        let mut settings = json!({"name": "shop", "count": count.to_string(), "port": ""});
        let mut definition = json!({});
        container["name"] = "app".into();
        container["image"] = "web".into();
        if fields.contains("ports") {
            settings["port"] = "8080".into();
            container["portMappings"] = json!([{"containerPort": 80, "protocol": "tcp"}]);
        }
        if fields.contains("volumes") {
            definition["volumes"] = json!([{"name": "shop_data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}}]);
        }
        if fields.contains("network_mode") {
            definition["networkMode"] = "host".into();
        }
        definition["containerDefinitions"] = json!([container]);

        let (form, compose) = (
            from_form(&settings, &definition),
            from_compose(fields, count),
        );
        assert!(form["taskDefinitions"][0].is_object(), "{form}");
        for part in [
            "/taskDefinitions",
            "/services",
            "/targetGroups",
            "/loadBalancers/0/listeners/0/listener",
        ] {
            assert_eq!(
                form.pointer(part),
                compose.pointer(part),
                "{part} of {count} x {fields}"
            );
        }
    }
}
