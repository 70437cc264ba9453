//! Images from a registry.

use std::sync::atomic::Ordering;

use roadstead_client::proto::agent::ObservedTask;

use crate::image;
use crate::instance::Instance;
use crate::registry::{CREDENTIALS, Registry};
use crate::tasks::{container, id, task};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_is_pulled_once_with_a_token_for_all_tasks_that_want_it() {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("remote.tar");
    image::archive(&archive, "remote:v1");
    let registry = Registry::start(&archive).await;
    let address = &registry.address;
    let credentials = format!(r#"{{"auths":{{"{address}":{{"auth":"{CREDENTIALS}"}}}}}}"#);
    let instance = Instance::start_with(Some(&credentials)).await;
    let mut one = container("one", "test $(cat /etc/image) = remote:v1 && sleep 600");
    one.image = Some(format!("{address}/box:v1"));
    let tasks = (1..=5).map(|number| task(number, vec![one.clone()]));
    instance.control_plane.desire(tasks.collect());
    for number in 1..=5 {
        let running = instance.control_plane.status(&id(number), "RUNNING").await;
        assert!(running.pull_stopped_at >= running.pull_started_at);
    }
    assert_eq!(registry.manifests_served.load(Ordering::Relaxed), 1);

    one.image = Some(format!("{address}/box:v2"));
    instance.control_plane.desire(vec![task(6, vec![one])]);
    let stopped = instance.control_plane.status(&id(6), "STOPPED").await;
    let reason = &stopped.stopped_reason;
    assert!(reason.starts_with("CannotPullContainerError: "), "{reason}");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn pulls_survive_two_registry_failures_and_fetch_the_latest_push() {
    let directory = tempfile::tempdir().unwrap();
    let archive = |name: &str| {
        let path = directory.path().join("remote.tar");
        image::archive(&path, name);
        path
    };
    let registry = Registry::start(&archive("first:v1")).await;
    let address = &registry.address;
    let credentials = format!(r#"{{"auths":{{"{address}":{{"auth":"{CREDENTIALS}"}}}}}}"#);
    let instance = Instance::start_with(Some(&credentials)).await;
    let runs = |name: &str| {
        let script = format!("test $(cat /etc/image) = {name}:v1 && sleep 600");
        let mut one = container("one", &script);
        one.image = Some(format!("{address}/box:v1"));
        one
    };
    registry.faults.store(2, Ordering::Relaxed);
    let first = task(1, vec![runs("first")]);
    instance.control_plane.desire(vec![first.clone()]);
    let started = |task: &ObservedTask| ["RUNNING", "STOPPED"].contains(&&*task.last_status);
    let task_1 = instance.control_plane.task(&id(1), started).await;
    assert_eq!(task_1.stopped_reason, "");
    assert_eq!(registry.faults.load(Ordering::Relaxed), 0);

    let mut pinned = runs("first");
    let digest = &task_1.containers[0].image_digest;
    pinned.image = Some(format!("{address}/box:v1@{digest}"));
    let second = task(2, vec![pinned]);
    let served = || registry.manifests_served.load(Ordering::Relaxed);
    instance
        .control_plane
        .desire(vec![first.clone(), second.clone()]);
    let task_2 = instance.control_plane.task(&id(2), started).await;
    assert_eq!((&*task_2.stopped_reason, served()), ("", 1));

    registry.push(&archive("second:v1"));
    let third = task(3, vec![runs("second")]);
    instance.control_plane.desire(vec![first, second, third]);
    let task_3 = instance.control_plane.task(&id(3), started).await;
    assert_eq!((&*task_3.stopped_reason, served()), ("", 2));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_cached_image_costs_no_download_and_is_never_silently_out_of_date() {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("remote.tar");
    image::archive(&archive, "first:v1");
    let registry = Registry::start(&archive).await;
    registry.add_index();
    let address = &registry.address;
    let credentials = format!(r#"{{"auths":{{"{address}":{{"auth":"{CREDENTIALS}"}}}}}}"#);
    let instance = Instance::start_with(Some(&credentials)).await;
    let run = async |instance: &Instance, number| {
        let mut job = container("job", "true");
        job.image = Some(format!("{address}/box:v1"));
        instance.control_plane.desire(vec![task(number, vec![job])]);
        let mut stopped = instance.control_plane.status(&id(number), "STOPPED").await;
        stopped.containers.remove(0)
    };
    let first = run(&instance, 1).await;
    assert_eq!(run(&instance, 2).await.reason, "");
    assert_eq!(
        registry.manifests_served.load(Ordering::Relaxed),
        2,
        "the index and the manifest"
    );

    image::archive(&archive, "second:v1");
    registry.push(&archive);
    registry.token_faults.store(1, Ordering::Relaxed);
    let retried = run(&instance, 3).await;
    assert_eq!(retried.reason, "");
    assert_ne!(retried.image_digest, first.image_digest);

    instance.log_in("{}");
    let cached = run(&instance, 4).await;
    assert_eq!(cached.image_digest, retried.image_digest);
    assert_eq!(
        cached.reason,
        format!(
            "CachedImageWarning: cannot pull {address}/box:v1: the token service returned 401 Unauthorized"
        )
    );
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn images_that_share_an_absent_layer_are_pulled_at_the_same_time() {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("remote.tar");
    // The same digest three times in one manifest, and the manifest under two names.
    image::archive_with(&archive, "remote:v1", 3);
    let registries = [
        Registry::start(&archive).await,
        Registry::start(&archive).await,
    ];
    let auths = registries
        .iter()
        .map(|registry| format!(r#""{}":{{"auth":"{CREDENTIALS}"}}"#, registry.address));
    let auths = auths.collect::<Vec<_>>().join(",");
    let instance = Instance::start_with(Some(&format!(r#"{{"auths":{{{auths}}}}}"#))).await;
    let tasks = registries.iter().zip(1..).map(|(registry, number)| {
        let mut one = container("one", "test $(cat /etc/image) = remote:v1 && sleep 600");
        one.image = Some(format!("{}/box:v1", registry.address));
        task(number, vec![one])
    });
    instance.control_plane.desire(tasks.collect());
    for number in 1..=2 {
        let one = |task: &ObservedTask| ["RUNNING", "STOPPED"].contains(&&*task.last_status);
        let task = instance.control_plane.task(&id(number), one).await;
        assert_eq!(task.stopped_reason, "");
    }
    for registry in &registries {
        let served = registry.manifests_served.load(Ordering::Relaxed);
        assert_eq!(served, 1, "a pull was disturbed and began again");
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn wrong_credentials_are_the_reason_that_is_given() {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("remote.tar");
    image::archive(&archive, "remote:v1");
    let registry = Registry::start(&archive).await;
    let instance = Instance::start_with(None).await;
    let mut one = container("one", "sleep 600");
    one.image = Some(format!("{}/box:v1", registry.address));
    instance.control_plane.desire(vec![task(1, vec![one])]);
    let stopped = instance.control_plane.status(&id(1), "STOPPED").await;
    let reason = stopped.stopped_reason.to_lowercase();
    assert!(
        reason.starts_with("cannotpullcontainererror: ") && reason.contains("auth"),
        "{reason}"
    );
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn registries_may_do_without_a_trusted_certificate_on_loopback_and_where_it_is_meant() {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("remote.tar");
    image::archive(&archive, "remote:v1");
    let with_tls = Registry::start_with_tls(&archive).await;
    let plain = Registry::on("0.0.0.0:0", &archive, None).await;
    let mut instance = Instance::prepare();
    // Reached by the address of the agent's bridge, which is not on loopback.
    let subnet = instance.config.subnet.unwrap().to_string();
    let port = plain.address.rsplit(':').next().unwrap();
    let elsewhere = subnet.replace(".0/24", &format!(".1:{port}"));
    let auth = |address: &str| format!(r#""{address}":{{"auth":"{CREDENTIALS}"}}"#);
    let auths = [auth(&with_tls.address), auth(&elsewhere)].join(",");
    instance.log_in(&format!(r#"{{"auths":{{{auths}}}}}"#));
    instance.start_agent();
    let of = |registry: &str| {
        let mut one = container("one", "sleep 600");
        one.image = Some(format!("{registry}/box:v1"));
        one
    };
    let first = task(1, vec![of(&with_tls.address)]);
    instance
        .control_plane
        .desire(vec![first.clone(), task(2, vec![of(&elsewhere)])]);
    let ended = |task: &ObservedTask| ["RUNNING", "STOPPED"].contains(&&*task.last_status);
    let first = instance.control_plane.task(&id(1), ended).await;
    assert_eq!(first.stopped_reason, "");
    let refused = instance.control_plane.task(&id(2), ended).await;
    let reason = refused.stopped_reason;
    assert!(reason.contains("insecure_registries"), "{reason}");

    instance.kill_agent();
    instance.insecure_registry.clone_from(&elsewhere);
    instance.control_plane.forget();
    instance
        .control_plane
        .desire(vec![task(3, vec![of(&elsewhere)])]);
    instance.start_agent();
    let meant = instance.control_plane.task(&id(3), ended).await;
    assert_eq!(meant.stopped_reason, "");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_imported_docker_archive_runs() {
    let instance = Instance::start().await;
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("saved.tar.gz");
    image::saved_by_docker(&archive, "shop/web:v3");
    let names = roadstead_agent::import_image(&instance.config, &archive).await;
    assert_eq!(names.unwrap(), ["docker.io/shop/web:v3"]);
    let mut one = container("one", "test $(cat /etc/image) = shop/web:v3 && sleep 600");
    one.image = Some("shop/web:v3".into());
    instance.control_plane.desire(vec![task(1, vec![one])]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    instance.remove().await;
}
