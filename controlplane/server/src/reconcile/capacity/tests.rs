use std::os::unix::fs::PermissionsExt as _;

use parking_lot::Mutex;
use roadstead_core::host_scaling::Policy;
use roadstead_core::id::ClusterName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;

fn policy() -> Policy {
    Policy {
        provider: "pool".to_owned(),
        cluster: ClusterName::new("default"),
        min_hosts: 0,
        max_hosts: 5,
        join_timeout: Duration::from_mins(10),
        scale_in_after: Duration::from_mins(10),
        driver_assigns_ids: false,
    }
}

/// Serves one response on loopback. Returns its URL, and the bodies of the requests.
async fn serve(response: String) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap().into());
            }
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.unwrap().parse().unwrap()];
            stream.read_exact(&mut body).await.unwrap();
            seen.lock().push(String::from_utf8(body).unwrap());
            let response = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{response}");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (url, requests)
}

#[tokio::test]
async fn a_broken_program_is_an_error_and_never_an_empty_list() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("driver");
    for (script, expected) in [
        ("true", "expected {"),
        ("echo {}", "missing field"),
        ("seq 100000", "expected {"),
        (
            r#"echo '{"hosts": []}'; echo cannot $1 >&2; exit 3"#,
            "cannot list (exit status: 3)",
        ),
        (r#"echo '{"hosts": ["--all"]}'"#, "not a host id"),
    ] {
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o700)).unwrap();
        let error = Custom::Program(&path)
            .list(&policy())
            .await
            .and_then(check_list)
            .unwrap_err();
        assert!(error.contains(expected), "{script}: {error}");
    }
}

#[tokio::test]
async fn a_url_receives_the_operation_as_json() {
    let (url, requests) = serve(r#"{"hosts": ["pool-1"]}"#.to_owned()).await;
    let hosts = Custom::Url(&url.parse().unwrap())
        .list(&policy())
        .await
        .unwrap();
    assert_eq!(hosts[0].id, "pool-1");
    let request: serde_json::Value = serde_json::from_str(&requests.lock()[0]).unwrap();
    assert_eq!(
        request,
        json!({"operation": "list", "provider": "pool", "cluster": "default"})
    );
}

#[tokio::test]
async fn an_auto_scaling_group_grows_to_a_size_and_shrinks_by_instance() {
    let instances = [
        ("i-1", "InService"),
        ("i-2", "Terminating:Wait"),
        ("i-3", "Terminating"),
        ("i-4", "Standby"),
        ("i-5", "InService"),
    ]
    .map(|(id, state)| {
        let protected = id == "i-5";
        format!(
            "<member><InstanceId>{id}</InstanceId><LifecycleState>{state}</LifecycleState>\
             <ProtectedFromScaleIn>{protected}</ProtectedFromScaleIn></member>"
        )
    })
    .concat();
    let (url, requests) = serve(format!(
        "<Response><DescribeAutoScalingGroupsResult><AutoScalingGroups><member><AutoScalingGroupName>agents</AutoScalingGroupName>\
         <MinSize>0</MinSize><MaxSize>5</MaxSize><DesiredCapacity>2</DesiredCapacity><Instances>{instances}</Instances>\
         </member></AutoScalingGroups></DescribeAutoScalingGroupsResult></Response>"
    ))
    .await;
    let settings = roadstead_aws::Settings::default()
        .with_endpoint(&url)
        .with("AWS_REGION", "us-east-1");
    let client = roadstead_aws::Client::new(
        settings
            .with("AWS_ACCESS_KEY_ID", "test")
            .with("AWS_SECRET_ACCESS_KEY", "test"),
    );
    let driver = AutoScaling {
        client: &client,
        group: "agents",
        lifecycle_hook: Some("drain"),
        protects_instances: false,
    };
    let writes = || {
        requests
            .lock()
            .drain(..)
            .filter(|body| !body.starts_with("Action=Describe"))
            .collect::<String>()
    };

    let listed = driver.list(&policy()).await.unwrap().hosts;
    assert_eq!(
        Vec::from_iter(listed.iter().map(|host| host.terminating)),
        [false, true, true, false, false]
    );
    driver.grow_to(2).await.unwrap();
    driver.remove("i-3").await.unwrap();
    driver.remove("i-of-another-group").await.unwrap();
    assert_eq!(writes(), "");
    driver.grow_to(4).await.unwrap();
    assert!(writes().contains("&DesiredCapacity=3"));
    driver.remove("i-1").await.unwrap();
    assert!(writes().contains("InstanceId=i-1&ShouldDecrementDesiredCapacity=true"));
    driver.remove("i-2").await.unwrap();
    assert!(writes().starts_with("Action=CompleteLifecycleAction"));

    let protecting = AutoScaling {
        protects_instances: true,
        ..driver
    };
    protecting.list(&policy()).await.unwrap();
    let request = writes();
    for part in [
        "Action=SetInstanceProtection",
        "InstanceIds.member.1=i-1",
        "ProtectedFromScaleIn=true",
    ] {
        assert!(request.contains(part), "{request}");
    }
    assert!(!request.contains("member.2"), "{request}");

    let too_large = Policy {
        max_hosts: 6,
        ..policy()
    };
    let listing = driver.list(&too_large).await.unwrap();
    assert_eq!((listing.hosts.len(), listing.policy.max_hosts), (5, 5));
    assert!(listing.problems[0].contains("allows only 0 to 5"));
    let missing = AutoScaling {
        group: "other",
        ..driver
    };
    assert!(
        missing
            .list(&policy())
            .await
            .unwrap_err()
            .contains("was not found")
    );
}
