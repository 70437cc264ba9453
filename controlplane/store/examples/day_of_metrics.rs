//! Part of `make bench`: measures the store's resource usage for 1,000 busy tasks, in simulated time.
//!
//! Usage: `day_of_metrics [HOURS]`

use std::error::Error;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Instant;

use roadstead_store::metrics::{Batch, MetricStore, Point, Series, Tier};
use roadstead_store::promql::{self, Steps};

const START: u64 = 20_000 * 86_400;
const TASKS: u128 = 1000;
/// The metrics of a task, each with the largest sample and its divisor. Every sample is random, so nothing is predictable.
const METRICS: [(&str, u64, f64); 6] = [
    ("roadstead_task_cpu_seconds_total", 5_000_000, 1e6),
    ("roadstead_task_memory_bytes", 500_000_000, 1.0),
    (
        "roadstead_task_network_received_bytes_total",
        5_000_000,
        1.0,
    ),
    ("roadstead_task_network_sent_bytes_total", 5_000_000, 1.0),
    ("roadstead_task_disk_read_bytes_total", 500_000, 1.0),
    ("roadstead_task_disk_written_bytes_total", 500_000, 1.0),
];

fn main() -> Result<(), Box<dyn Error>> {
    let hours: u64 = std::env::args()
        .nth(1)
        .map_or(Ok(24), |hours| hours.parse())?;
    let (directory, end) = (tempfile::tempdir()?, START + hours * 3600);
    let store = MetricStore::new(directory.path().to_owned(), u64::MAX, |_| true);
    let mut points: Vec<_> = (0..TASKS).flat_map(series).collect();
    let (begun, mut seed) = (Instant::now(), 16_u64);
    for at in (START..end).step_by(10) {
        for ((_, point), (name, largest, divisor)) in points.iter_mut().zip(METRICS.iter().cycle())
        {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let before = if name.ends_with("_total") {
                point.value
            } else {
                0.0
            };
            *point = Point::from_value(at, ((seed >> 32) % largest) as f64 / divisor);
            point.value += before;
        }
        store.record(&Batch::from_points(&points))?;
        if at % 600 == 590 {
            store.settle(at)?;
        }
    }
    let share = begun.elapsed().as_secs_f64() / (end - START) as f64;
    let status = fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!("\n| the metric store, {TASKS} tasks, {hours} hours | |\n|---|---|");
    println!(
        "| busy, waits for the disk included | {:.2} % of the time |",
        share * 100.0
    );
    println!("| most memory, RSS | {} |", peak.unwrap_or_default().trim());
    let windows = store.windows()?;
    for tier in [Tier::SECONDS, Tier::MINUTES, Tier::HOURS] {
        let own = windows.iter().filter(|(window, _)| window.tier == tier);
        let bytes: u64 = own.map(|(_, content)| content.bytes).sum();
        println!(
            "| points of {} s | {:.1} MB |",
            tier.step,
            bytes as f64 / 1e6
        );
    }
    let file = fs::metadata(directory.path().join("metrics.redb"))?;
    println!(
        "| the file, on the disk | {} MB |",
        file.blocks() * 512 / 1_000_000
    );
    let (begun, now) = (Instant::now(), end * 1000);
    let steps = Steps {
        start: now - 3_600_000,
        end: now,
        step: 15_000,
        now,
    };
    promql::query(
        &store,
        "sum by (service) (rate(roadstead_task_cpu_seconds_total[1m]))",
        steps,
    )?;
    println!(
        "| an hour of all tasks' CPU, by service | {} ms |",
        begun.elapsed().as_millis()
    );
    Ok(())
}

fn series(task: u128) -> [(Series, Point); 6] {
    let id = format!(
        "{:032x}",
        (task + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
    );
    let (service, host) = (
        format!("service-{}", task % 100),
        format!("host-{}", task / 50),
    );
    let labels = [
        ("cluster", "default"),
        ("service", &service),
        ("task", &id),
        ("family", &service),
        ("host", &host),
    ];
    METRICS.map(|(name, ..)| (Series::new(name, &labels), Point::default()))
}
