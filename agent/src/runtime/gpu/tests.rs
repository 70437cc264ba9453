use oci_spec::runtime::Spec;
use serde_json::json;

use super::cdi::Specification;
use super::inventory::{Entry, distinct};
use super::*;

const NVIDIA: &str = include_str!("nvidia.yaml");

/// Scans one directory for each text.
fn inventory(texts: &[&str]) -> Inventory {
    let root = tempfile::tempdir().unwrap();
    let mut directories = vec![root.path().join("absent")];
    for (index, text) in texts.iter().enumerate() {
        let directory = root.path().join(index.to_string());
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("gpu.yaml"), text).unwrap();
        directories.push(directory);
    }
    Inventory::scan(&directories)
}

/// Each device is its name followed by its nodes.
fn specification(kind: &str, devices: &[&str]) -> Specification {
    let devices = devices.iter().map(|device| {
        let (name, nodes) = device.split_once(' ').unwrap();
        let nodes = Vec::from_iter(nodes.split(' ').map(|path| json!({"path": path})));
        json!({"name": name, "containerEdits": {"deviceNodes": nodes}})
    });
    serde_json::from_value(json!({"kind": kind, "devices": Vec::from_iter(devices)})).unwrap()
}

fn ids(specifications: &[Specification]) -> Vec<String> {
    distinct(specifications).iter().map(Entry::id).collect()
}

#[test]
fn a_gpu_with_several_names_counts_once() {
    assert_eq!(inventory(&[NVIDIA]).ids(), ["GPU-aaaa", "GPU-bbbb"]);
    let nvidia = |devices| specification("nvidia.com/gpu", devices);
    assert_eq!(ids(&[nvidia(&["all n0", "0 n0"])]), ["nvidia.com/gpu=0"]);
    assert_eq!(ids(&[nvidia(&["all dxg"])]), ["nvidia.com/gpu=all"]);
    let plugin = specification("k8s.device-plugin.nvidia.com/gpu", &["0 n0"]);
    assert_eq!(ids(&[plugin, nvidia(&["GPU-a n0 card0"])]), ["GPU-a"]);
}

#[test]
fn distinct_gpus_may_have_a_node_in_common() {
    let amd = specification(
        "amd.com/gpu",
        &["0 kfd card0", "1 kfd card1", "all kfd card0 card1"],
    );
    assert_eq!(ids(&[amd]), ["amd.com/gpu=0", "amd.com/gpu=1"]);
    let mig = [
        "0 n0",
        "GPU-a n0",
        "0:0 n0 c1",
        "0:1 n0 c2",
        "MIG-a n0 c1",
        "MIG-b n0 c2",
        "all n0 c1 c2",
    ];
    assert_eq!(
        ids(&[specification("nvidia.com/gpu", &mig)]),
        ["MIG-a", "MIG-b"]
    );
}

#[test]
fn a_later_directory_replaces_a_kind() {
    let newer = "kind: nvidia.com/gpu\ndevices: [{name: 0, containerEdits: {deviceNodes: [{path: /dev/zero}]}}]";
    let found = inventory(&[NVIDIA, newer, "kind: example.com/fpga"]);
    assert_eq!(found.ids(), ["nvidia.com/gpu=0"]);
    assert!(found.problems.is_empty());
}

#[test]
fn an_unusable_gpu_is_skipped_with_its_reason() {
    for (from, to, remaining, reason) in [
        (
            "/dev/zero",
            "/dev/absent",
            1,
            "GPU-aaaa: /dev/absent: No such file",
        ),
        ("/dev/null", "/dev", 0, "not a device"),
        ("permissions: rw", "permissions: x", 0, "letters of rwm"),
        ("permissions: rw", "type: a", 0, "must be c or b"),
        ("=void", "", 0, "NAME=VALUE"),
        (
            "mounts:",
            "netDevices:",
            0,
            "gpu.yaml: unknown field `netDevices`",
        ),
        ("devices:", "devices: [", 0, "gpu.yaml: line"),
    ] {
        let found = inventory(&[&NVIDIA.replace(from, to)]);
        assert_eq!(found.ids().len(), remaining, "{to}");
        let error = found.edits(&["GPU-aaaa"]).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn common_edits_apply_once_for_several_gpus() {
    let mut spec: Spec = serde_json::from_value(json!({
        "process": {"cwd": "/", "user": {"uid": 33, "gid": 33}, "env": ["NVIDIA_VISIBLE_DEVICES=all", "A=b"]},
        "linux": {},
    }))
    .unwrap();
    for edits in inventory(&[NVIDIA])
        .edits(&["GPU-aaaa", "GPU-bbbb"])
        .unwrap()
    {
        edits.apply(&mut spec);
    }
    let spec = serde_json::to_value(spec).unwrap();
    assert_eq!(
        spec["process"]["env"],
        json!(["A=b", "NVIDIA_VISIBLE_DEVICES=void"])
    );
    assert_eq!(spec["process"]["user"]["additionalGids"], json!([44]));
    assert_eq!(
        spec["hooks"]["createContainer"].as_array().unwrap().len(),
        1
    );
    assert_eq!(spec["mounts"].as_array().unwrap().len(), 1);
    let rule = |minor, access| json!({"allow": true, "type": "c", "major": 1, "minor": minor, "access": access});
    assert_eq!(
        spec["linux"]["resources"]["devices"],
        json!([rule(3, "rwm"), rule(5, "rw"), rule(7, "rw")])
    );
}

#[tokio::test]
async fn a_specification_that_appears_later_is_noticed() {
    let directory = tempfile::tempdir().unwrap();
    let mut monitor = Monitor::new(vec![directory.path().to_owned()]);
    assert!(!monitor.refresh().await);
    std::fs::write(directory.path().join("nvidia.yaml"), NVIDIA).unwrap();
    monitor.scanned_at = None;
    assert!(monitor.refresh().await);
    assert_eq!(monitor.ids().len(), 2);
}
