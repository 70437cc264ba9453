//! Generates logs in four common formats. Clients and products repeat as they do in real traffic, and request IDs are random.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::net::Ipv4Addr;
use std::path::Path;

use rand::prelude::*;

/// Each format with its percentage of the bytes.
pub(super) const FORMATS: [(&str, u32); 4] =
    [("access", 35), ("json", 35), ("java", 20), ("sql", 10)];
/// It occurs in the first line of each file.
pub(super) const RARE_WORD: &str = "ChecksumMismatch";

const NOUNS: [&str; 8] = [
    "product", "cart", "order", "customer", "payment", "invoice", "shipment", "coupon",
];
const VERBS: [&str; 6] = [
    "loaded",
    "cached",
    "updated",
    "created",
    "validated",
    "rejected",
];
const CLIENTS: [&str; 4] = [
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148",
    "okhttp/4.12.0",
    "ELB-HealthChecker/2.0",
];

/// Returns the number of lines.
pub(super) fn write(path: &Path, format: &str, bytes: u64) -> io::Result<usize> {
    let (mut file, mut random) = (
        BufWriter::new(File::create(path)?),
        StdRng::seed_from_u64(bytes),
    );
    writeln!(file, "{RARE_WORD} in the settings of {format}")?;
    let (mut written, mut lines, mut clock) = (0, 1, 0);
    while written < bytes {
        clock += random.random_range(0..10);
        let event = event(format, clock, &mut random);
        writeln!(file, "{event}")?;
        written += event.len() as u64 + 1;
        lines += event.lines().count();
    }
    file.flush().map(|()| lines)
}

fn event(format: &str, clock: u32, random: &mut StdRng) -> String {
    let time = format!(
        "2026-03-02T{:02}:{:02}:{:02}.{:03}Z",
        clock / 3_600_000 % 24,
        clock / 60_000 % 60,
        clock / 1000 % 60,
        clock % 1000
    );
    // Small numbers are the most frequent.
    let mut skewed = |max| (0..3).fold(max, |max: u32, _| random.random_range(0..=max));
    let (noun, verb) = (NOUNS[skewed(7) as usize], VERBS[skewed(5) as usize]);
    let (user, item, millis, thread) = (
        clock / 500 + skewed(2000),
        skewed(50_000),
        skewed(1100),
        skewed(64),
    );
    let (level, status) = match random.random_range(0..200) {
        0 => ("ERROR", 503),
        1..8 => ("WARN", 404),
        _ => ("INFO", 200),
    };
    match format {
        "access" => format!(
            "{} - - [{time}] \"GET /api/v2/{noun}s/{item} HTTP/1.1\" {status} {} \"https://shop.example/{noun}s\" \"{}\" {millis}ms",
            Ipv4Addr::from(user.wrapping_mul(2_654_435_761)),
            item * 7 % 9000,
            CLIENTS[user as usize % 4]
        ),
        "json" => format!(
            r#"{{"time":"{time}","level":"{level}","trace_id":"{:032x}","msg":"{noun} {verb}","user":"u{user}@mail.example","http":{{"path":"/{noun}s/{item}","status":{status}}},"ms":{millis}}}"#,
            random.random::<u128>()
        ),
        "java" => {
            let frames = VERBS.iter().filter(|_| status != 200).map(|step| {
                format!(
                    "\n\tat com.example.shop.{noun}.Pipeline.{step}(Pipeline.java:{})",
                    step.len() * 23
                )
            });
            format!(
                "{time} {level:5} [http-nio-8080-exec-{thread}] c.e.shop.{noun}.Service : {noun} {item} {verb} for user {user} in {millis} ms{}",
                String::from_iter(frames)
            )
        }
        _ => format!(
            "{time} [{}] LOG:  duration: {millis}.{:03} ms  statement: SELECT * FROM {noun}s WHERE id = {item} AND state = '{verb}'",
            4000 + thread,
            clock % 997
        ),
    }
}
