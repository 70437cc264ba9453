//! Measures `ctl up` after a code change to the Django project of the end-to-end tests.

use std::path::Path;
use std::process::Stdio;

use anyhow::ensure;
use roadstead_tests::script;

use crate::baseline::Figures;

pub(crate) async fn measure(ctl: &Path) -> anyhow::Result<Figures> {
    eprintln!("deploying the Django project, and changing it three times");
    let images = ["django", "postgres", "redis"];
    let (hosts, mut command) = script::prepare(ctl, "projects/django_shop", 3, &images).await?;
    let directory = tempfile::tempdir()?;
    let output = command
        .current_dir(&directory)
        .stderr(Stdio::inherit())
        .output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "django_shop.py failed:\n{text}");
    hosts.finish().await?;
    let median = |label: &str| {
        let values = text.split(label).skip(1);
        let mut values =
            Vec::from_iter(values.filter_map(|rest| rest.split(' ').next()?.parse().ok()));
        ensure!(values.len() == 3, "the output has no three times:\n{text}");
        values.sort_by(f64::total_cmp);
        Ok(values[1])
    };
    Ok(vec![
        (
            "from ctl up until the new code answers, s",
            median("first response ")?,
        ),
        (
            "until only the new code answers, s",
            median("last old response ")?,
        ),
    ])
}
