//! Takes real applications through rollouts on two hosts, and counts failures at their clients. The steps are in the Python files
//! beside this one.

use roadstead_tests::script::run_with_faults;

async fn run(script: &str, images: &[&str]) -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    run_with_faults(
        &format!("applications/{script}"),
        2,
        images,
        directory.path(),
    )
    .await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn django_site() -> anyhow::Result<()> {
    run("django_site", &["django", "webserver"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn django_store() -> anyhow::Result<()> {
    run("django_store", &["django", "postgres"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn vite_site() -> anyhow::Result<()> {
    run("vite_site", &["webserver"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn node_chat() -> anyhow::Result<()> {
    run("node_chat", &["node"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn service_calls() -> anyhow::Result<()> {
    run("service_calls", &["node", "java"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn celery_jobs() -> anyhow::Result<()> {
    run("celery_jobs", &["celery", "valkey"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn plain_ports() -> anyhow::Result<()> {
    run("plain_ports", &["node", "celery", "postgres"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn wordpress_blog() -> anyhow::Result<()> {
    run("wordpress_blog", &["wordpress", "mariadb", "webserver"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn next_site() -> anyhow::Result<()> {
    run("next_site", &["nextjs"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn fastapi_links() -> anyhow::Result<()> {
    run("fastapi_links", &["fastapi"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn rabbitmq_broker() -> anyhow::Result<()> {
    run("rabbitmq_broker", &["rabbitmq", "queues"]).await
}

#[tokio::test]
#[ignore = "takes many minutes: `make test-applications`, `make test-long`"]
async fn rq_jobs() -> anyhow::Result<()> {
    run("rq_jobs", &["queues", "redis"]).await
}
