//! Measures the time until a task runs whose image is only in a registry on loopback.

use std::path::{Path, PathBuf};
use std::time::Duration;

use roadstead_tests::image::{Image, root};
use roadstead_tests::registry::Registry;
use roadstead_tests::{Cluster, binaries, sample, web};

use crate::bare::Ctr;
use crate::samples::{Samples, heading};
use crate::starts::run_one;

const LAYER_PERCENTS: [usize; 5] = [10, 5, 20, 50, 15];
const FILE_BYTES: usize = 50_000;
const POLL: Duration = Duration::from_millis(50);

pub(crate) async fn measure(megabytes: usize, rounds: usize) -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let registry = Registry::start(directory.path()).await?;
    eprintln!("building an image of {megabytes} MB");
    let name = registry.push(&image(megabytes)?).await?;
    let (mut bare, mut tasks) = (Samples::default(), Samples::default());
    for round in 1..=rounds {
        eprintln!("pull {round} of {rounds}");
        let cluster = empty_host(&registry.auth_file).await?;
        bare.push(Ctr::new(&cluster)?.pull_and_start(&name)?);
        cluster.finish().await?;

        let cluster = empty_host(&registry.auth_file).await?;
        let definition = web::definition(&[web::container(&name, &[])]);
        let revision = cluster.client.register(definition).await?;
        tasks.push(run_one(&cluster.client, &revision, POLL, POLL).await?);
        cluster.finish().await?;
    }
    heading(&format!("cold image of {megabytes} MB"), "ctr");
    println!("{}", bare.row("ctr images pull and ctr run -d", &bare));
    println!("{}", tasks.row("run task, accepted to RUNNING", &bare));
    Ok(())
}

/// Each pull needs a new containerd, because its namespaces share their downloads.
async fn empty_host(auth_file: &Path) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::control_plane_alone().await?;
    cluster
        .add_agent(&["--registry-auth", &auth_file.display().to_string()])
        .await?;
    // The agent syncs the file system after each layer, which would include earlier writes.
    nix::unistd::sync();
    Ok(cluster)
}

/// The files are pieces of a binary, so that they compress as real layers do.
fn image(megabytes: usize) -> anyhow::Result<Image> {
    let binary = std::fs::read(binaries::sample_service())?;
    let mut image = sample::image("large", &binary)?;
    for (layer, percent) in LAYER_PERCENTS.into_iter().enumerate() {
        let count = megabytes * percent * 10_000 / FILE_BYTES;
        let paths = Vec::from_iter((0..count).map(|file| PathBuf::from(format!("{layer}/{file}"))));
        let files = paths
            .iter()
            .zip(binary.as_chunks::<FILE_BYTES>().0.iter().cycle());
        let files =
            Vec::from_iter(files.map(|(path, bytes)| (path.as_path(), 0o644, bytes.as_slice())));
        image.add_layer(&root(&files)?)?;
    }
    Ok(image)
}
