use std::time::Duration;

use super::*;

#[test]
fn tasks_with_their_own_network_cannot_use_the_hosts_role_by_default() {
    let mut settings = Settings::default();
    assert_eq!(
        settings.resolve().unwrap().metadata_access,
        MetadataAccess::HostNetwork
    );

    settings.ec2_metadata = Some("127.0.0.1:9".to_owned());
    assert_eq!(
        settings.resolve().unwrap().metadata_access,
        MetadataAccess::None
    );
}

#[test]
fn without_settings_the_agent_has_its_own_containerd_and_roadsteads_defaults() {
    let config = Settings::default().resolve().unwrap();
    assert_eq!(config.containerd, Containerd::Own);
    assert_eq!(config.cluster, "default");
    assert_eq!(config.dynamic_ports, 49153..=65535);
    assert!(config.logger.is_absolute());
    assert_eq!(config.end_notices, []);
}

#[test]
fn settings_are_resolved_to_types() {
    let settings = Settings {
        containerd: Some("/run/containerd/containerd.sock".into()),
        dynamic_ports: Some("30000-32767".into()),
        memory: Some("2GiB".into()),
        process_limit: Some(50_000),
        attributes: vec!["zone=a".into()],
        stop_timeout: Some("5s".into()),
        stopped_task_retention: Some("10m".into()),
        ..Settings::default()
    };
    let config = settings.resolve().unwrap();
    assert_eq!(
        config.containerd,
        Containerd::Socket("/run/containerd/containerd.sock".into())
    );
    assert_eq!(config.dynamic_ports, 30000..=32767);
    assert_eq!(config.memory_mib, Some(2048));
    assert_eq!(config.process_limit, 50_000);
    assert_eq!(config.attributes["zone"], "a");
    assert_eq!(config.stop_timeout, Duration::from_secs(5));
    assert_eq!(config.stopped_task_retention, Duration::from_secs(600));
}

#[test]
fn a_wrong_setting_is_refused_by_its_key() {
    let base = Settings::default;
    let cases = [
        (
            Settings {
                address: Some("here".into()),
                ..base()
            },
            "address: `here` is not valid",
        ),
        (
            Settings {
                subnet: Some("10".into()),
                ..base()
            },
            "subnet: `10` is not valid",
        ),
        (
            Settings {
                dynamic_ports: Some("9-1".into()),
                ..base()
            },
            "dynamic_ports: `9-1` is not valid",
        ),
        (
            Settings {
                memory: Some("1KiB".into()),
                ..base()
            },
            "memory: `1KiB` is not valid",
        ),
        (
            Settings {
                process_limit: Some(0),
                ..base()
            },
            "process_limit: `0` must be between 1 and 4194304",
        ),
        (
            Settings {
                attributes: vec!["zone".into()],
                ..base()
            },
            "attributes: `zone` is not valid",
        ),
        (
            Settings {
                stop_timeout: Some("x".into()),
                ..base()
            },
            "stop_timeout: `x` is not valid",
        ),
        (
            Settings {
                stopped_task_retention: Some("x".into()),
                ..base()
            },
            "stopped_task_retention: `x` is not valid",
        ),
        (
            Settings {
                name: Some("a/b".into()),
                ..base()
            },
            "name `a/b` must begin with a letter and have at most 14 of a-z, 0-9 and `-`",
        ),
    ];
    for (settings, message) in cases {
        assert_eq!(settings.resolve().unwrap_err().to_string(), message);
    }
}

#[test]
fn the_record_reads_back_as_the_settings_that_were_in_force() {
    let folder = tempfile::tempdir().unwrap();
    let settings = Settings {
        name: Some("dev".into()),
        reserved_ports: vec![22],
        ..Settings::default()
    };
    super::super::record(folder.path(), &settings).unwrap();
    let read: Settings = config::read_file(&super::super::record_path(folder.path())).unwrap();
    assert_eq!(read, settings);
}
