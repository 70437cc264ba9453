//! Tests that are generated from AWS's API model. `aws_model/main.py` describes them.

use roadstead_tests::Cluster;

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn every_accepted_field_is_read_back_changed_and_cleared() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(&[]).await?;
    let tests = env!("CARGO_MANIFEST_DIR");
    let command = format!("{tests}/../target/python/bin/python {tests}/e2e/aws_model/main.py");
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}
