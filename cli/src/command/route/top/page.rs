//! Renders traffic rates as text.

use roadstead_base::output::grid::{Columns, byte_rate};

use super::rates::{Rates, Row};

pub(super) fn page(rates: &Rates) -> String {
    let nodes = match rates.load_balancer_nodes {
        0 => "no load balancer is connected".to_owned(),
        1 => "1 load balancer".to_owned(),
        several => format!("{several} load balancers"),
    };
    let targets = Columns::new(&rates.targets)
        .column("TARGET GROUP", |target| target.target_group.clone())
        .column("TARGET", |target| target.target.clone())
        .column("STATE", |target| target.state.clone())
        .column("REQUESTS/S", |target| rate(target.requests))
        .column("FAILED/S", |target| rate(target.failed))
        .column("MEAN", |target| time(target.mean))
        .column("UNDER WAY", |target| target.under_way.to_string())
        .column("LAST PROBES", |target| target.last_probes.join(", "))
        .render();
    let listeners = traffic(&rates.listeners, "LISTENER", |listener| &listener.row)
        .column("SENT/S", |listener| byte_rate(Some(listener.sent_bytes)))
        .render();
    let groups = traffic(&rates.target_groups, "TARGET GROUP", |group| &group.row)
        .column("RETRIED/S", |group| rate(group.retried))
        .column("WAITING", |group| group.waiting.to_string())
        .render();
    format!("{nodes}\n\n{listeners}\n\n{groups}\n\n{targets}")
}

/// Returns the columns that listeners and target groups share.
fn traffic<'a, T>(items: &'a [T], heading: &'a str, row: fn(&T) -> &Row) -> Columns<'a, T> {
    Columns::new(items)
        .column(heading, |item| row(item).name.clone())
        .column("REQUESTS/S", |item| rate(row(item).requests))
        .column("4XX/S", |item| rate(row(item).client_errors))
        .column("5XX/S", |item| rate(row(item).server_errors))
        .column("FAILED/S", |item| rate(row(item).failed))
        .column("P50", |item| time(row(item).p50))
        .column("P99", |item| time(row(item).p99))
}

/// Formats low rates with one decimal, so that one request in ten seconds does not show as 0.
fn rate(rate: f64) -> String {
    if rate > 0.0 && rate < 10.0 {
        format!("{rate:.1}")
    } else {
        format!("{rate:.0}")
    }
}

fn time(milliseconds: Option<f64>) -> String {
    milliseconds.map_or_else(|| "-".to_owned(), |time| format!("{time:.1} ms"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::command::route::top::rates::{GroupRow, ListenerRow, TargetRow};

    #[test]
    fn rates_as_a_page() {
        let row = |name: &str, failed| Row {
            name: name.to_owned(),
            requests: 1234.4,
            client_errors: 0.25,
            failed,
            p50: Some(1.25),
            p99: Some(20.0),
            server_errors: 0.0,
        };
        let rates = Rates {
            load_balancer_nodes: 2,
            listeners: vec![ListenerRow {
                row: row("80", 2.0),
                sent_bytes: 3_500_000.0,
            }],
            target_groups: vec![GroupRow {
                row: row("web", 0.0),
                retried: 0.0,
                waiting: 12,
            }],
            targets: vec![TargetRow {
                target_group: "web".to_owned(),
                target: "a1b2".to_owned(),
                state: "healthy".to_owned(),
                requests: 617.2,
                mean: Some(2.0),
                under_way: 3,
                last_probes: vec!["200 in 0.4 ms".to_owned(), "200 in 0.5 ms".to_owned()],
                ..TargetRow::default()
            }],
        };
        expect![[r#"
            2 load balancers

            LISTENER  REQUESTS/S  4XX/S  5XX/S  FAILED/S  P50     P99      SENT/S
            80        1234        0.2    0      2.0       1.2 ms  20.0 ms  3.3 MiB

            TARGET GROUP  REQUESTS/S  4XX/S  5XX/S  FAILED/S  P50     P99      RETRIED/S  WAITING
            web           1234        0.2    0      0         1.2 ms  20.0 ms  0          12

            TARGET GROUP  TARGET  STATE    REQUESTS/S  FAILED/S  MEAN    UNDER WAY  LAST PROBES
            web           a1b2    healthy  617         0         2.0 ms  3          200 in 0.4 ms, 200 in 0.5 ms"#]].assert_eq(&page(&rates));
    }
}
