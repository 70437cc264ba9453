//! Runs one benchmark alternately with this build and with an earlier `ctl`.

use std::path::Path;

use roadstead_tests::{Hosts, binaries};

/// The results of one run, each with its name and unit.
pub(crate) type Figures = Vec<(&'static str, f64)>;

/// Prints the medians of `rounds` runs of each binary, and their ratios.
pub(crate) async fn compare(
    baseline: Option<&Path>,
    rounds: usize,
    run: impl AsyncFn(&Path) -> anyhow::Result<Figures>,
) -> anyhow::Result<()> {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        if let Some(baseline) = baseline {
            println!("\nThe baseline:");
            theirs.push(run(baseline).await?);
            println!("\nThis build:");
        }
        ours.push(run(&binaries::ctl()).await?);
    }
    let (ours, theirs) = (medians(&ours), medians(&theirs));
    println!("\n| median of {rounds} | this build | baseline | ratio |\n|---|---|---|---|");
    for (index, (name, value)) in ours.iter().enumerate() {
        match theirs.get(index) {
            Some((_, base)) => {
                println!("| {name} | {value:.1} | {base:.1} | {:.2} |", value / base);
            }
            None => println!("| {name} | {value:.1} | not run | |"),
        }
    }
    Ok(())
}

fn medians(runs: &[Figures]) -> Figures {
    let figures = runs.first().into_iter().flatten().enumerate();
    Vec::from_iter(figures.map(|(index, (name, _))| {
        let mut values = Vec::from_iter(runs.iter().map(|run| run[index].1));
        values.sort_by(f64::total_cmp);
        (*name, values[values.len() / 2])
    }))
}

/// Creates hosts whose roles run this binary.
pub(crate) fn hosts(ctl: &Path, count: u8) -> anyhow::Result<Hosts> {
    let mut hosts = Hosts::new(count)?;
    for host in 0..count {
        ctl.clone_into(&mut hosts.host(host.into()).program);
    }
    Ok(hosts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_figure_has_its_own_median() {
        let runs = [(1.0, 5.0), (9.0, 6.0), (2.0, 4.0)].map(|(a, b)| vec![("a", a), ("b", b)]);
        assert_eq!(medians(&runs), [("a", 2.0), ("b", 5.0)]);
    }
}
