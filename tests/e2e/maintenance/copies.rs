//! Clones and restored backups of a server that still runs. The steps are in `copies.py`.

use roadstead_tests::script::run_with_faults;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_copy_of_a_server_never_acts_as_the_original() -> anyhow::Result<()> {
    run_with_faults("maintenance/copies", 1, &[], tempfile::tempdir()?.path()).await
}
