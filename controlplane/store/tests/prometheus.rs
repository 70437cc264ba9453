//! Prometheus and this store get the same samples and the same queries, and must give the same answers.
#![cfg(test)]

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use roadstead_store::metrics::{Batch, MetricStore, Point, Series};
use roadstead_store::promql::{self, Labels, Steps};
use serde::Deserialize;

/// A quarter of an hour before a window ends.
const START: u64 = 1_700_001_900;
const END: u64 = START + 1800;

const QUERIES: &str = r#"memory
memory{service="web"}
memory{service!="web",task=~"c|d"}
{__name__=~"mem.*",task!~"a",absent=""}
memory offset 3m
rate(hits_total[1m])
rate(hits_total[25s])
rate(hits_total[5m] offset 1m30s)
irate(hits_total[1m])
increase(hits_total[2m])
sum(rate(hits_total[1m]))
sum by (service) (rate(hits_total[1m]))
avg(memory) by (service)
max by (service) (memory)
min without (task) (memory)
count(memory)
avg_over_time(memory[1m])
max_over_time(memory[1m])
min_over_time(memory[1m])
sum_over_time(memory[1m])
count_over_time(memory[1m])
histogram_quantile(0.5, rate(took_bucket[1m]))
histogram_quantile(0.7, sum by (le, service) (rate(took_bucket[2m])))
histogram_quantile(0.95, sum by (le) (rate(took_bucket[1m])))
histogram_quantile(1.5, took_bucket)
100 * rate(hits_total[1m]) / memory
-memory % 7 + 1 - 2 * 3
memory > 20
20 >= memory
memory < irate(hits_total[1m]) * 10
1 + 1"#;

/// Four tasks: one that becomes idle, one with counter resets, one short-lived, and one with gaps.
fn samples() -> Vec<(Series, Point)> {
    let (mut points, mut seed) = (Vec::new(), 16_u64);
    let mut random = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 55) as f64 / 10.0
    };
    for (service, task) in [("web", "a"), ("web", "b"), ("api", "c"), ("api", "d")] {
        let mut totals = [0.0; 4];
        for (step, at) in (START..END).step_by(10).enumerate() {
            match (task, step) {
                ("a", 150..) => {}
                ("b", 50 | 120) => totals = [0.0; 4],
                ("c", ..40 | 100..) | ("d", 30 | 60..70) => continue,
                _ => totals = totals.map(|total| total + random()),
            }
            let mut push = |name, le, value| {
                let labels = [("service", service), ("task", task), ("le", le)];
                points.push((Series::new(name, &labels), Point::from_value(at, value)));
            };
            push("memory", "", random());
            push("hits_total", "", totals[0]);
            for (bucket, le) in ["0.01", "0.1", "2.5", "+Inf"].into_iter().enumerate() {
                push("took_bucket", le, totals[..=bucket].iter().sum());
            }
        }
    }
    points
}

fn promtool(directory: &Path, arguments: &str, last: &str) -> Vec<u8> {
    let output = Command::new("promtool")
        .current_dir(directory)
        .args(arguments.split(' '))
        .arg(last)
        .output();
    let output = output.expect("`tests/setup.sh long` installs promtool");
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

struct Prometheus(Child);

impl Prometheus {
    fn start(directory: &Path, address: &str, points: &[(Series, Point)]) -> Self {
        let mut text = String::new();
        for (series, point) in points {
            let labels: Vec<_> = series
                .labels()
                .map(|(label, value)| format!("{label}={value:?}"))
                .collect();
            text += &format!(
                "{}{{{}}} {} {}\n",
                series.name(),
                labels.join(","),
                point.value,
                point.at
            );
        }
        fs::write(directory.join("samples"), text + "# EOF\n").unwrap();
        promtool(
            directory,
            "tsdb create-blocks-from openmetrics samples",
            "data",
        );
        let child = Command::new("prometheus")
            .current_dir(directory)
            // Imported samples have no marker at the end of a series.
            .args([
                "--config.file=/dev/null",
                "--storage.tsdb.path=data",
                "--query.lookback-delta=20s",
                "--web.listen-address",
                address,
            ])
            .stderr(Stdio::piped())
            .spawn();
        let mut server = Self(child.unwrap());
        let mut log = BufReader::new(server.0.stderr.as_mut().unwrap()).lines();
        assert!(log.any(|line| line.unwrap().contains("ready to receive")));
        server
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

#[derive(Deserialize)]
struct Theirs {
    metric: Labels,
    values: Vec<(u64, String)>,
}

#[test]
#[ignore = "needs Prometheus 2: `make test-long`"]
fn answers_equal_those_of_prometheus() {
    let (directory, points) = (tempfile::tempdir().unwrap(), samples());
    let address = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    let _server = Prometheus::start(directory.path(), &address, &points);
    let store = MetricStore::new(directory.path().to_owned(), u64::MAX, |_| true);
    let (filed, recent): (Vec<_>, Vec<_>) = points
        .into_iter()
        .partition(|(_, point)| point.at < END - 500);
    store.record(&Batch::from_points(&filed)).unwrap();
    store.settle(END).unwrap();
    store.record(&Batch::from_points(&recent)).unwrap();

    let (start, end, mut compared) = (START - 60, END + 400, 0);
    let steps = Steps {
        start: start * 1000,
        end: end * 1000,
        step: 7000,
        now: end * 1000,
    };
    let ask =
        format!("query range -o json --start={start} --end={end} --step=7s -- http://{address}");
    for query in QUERIES.lines() {
        let theirs: Vec<Theirs> =
            serde_json::from_slice(&promtool(directory.path(), &ask, query)).unwrap();
        let ours: BTreeMap<_, _> = promql::query(&store, query, steps)
            .unwrap()
            .series
            .into_iter()
            .collect();
        assert!(!ours.is_empty() && ours.len() == theirs.len(), "{query}");
        for Theirs { metric, values } in theirs {
            assert_eq!(
                ours.get(&metric).map(Vec::len),
                Some(values.len()),
                "{query}: {metric:?}"
            );
            for ((at, own), (second, value)) in ours[&metric].iter().zip(values) {
                let value: f64 = value.parse().unwrap();
                let is_close = *own == value
                    || (own / value - 1.0).abs() < 1e-9
                    || (own.is_nan() && value.is_nan());
                assert!(
                    is_close && *at == second * 1000,
                    "{query}: {metric:?} at {second}: {own}, not {value}"
                );
                compared += 1;
            }
        }
    }
    println!(
        "{compared} values of {} queries are equal",
        QUERIES.lines().count()
    );
}
