//! Renders resource usage as text.

use roadstead_base::output::grid::{ABSENT, Columns, byte_rate, number, size};

use super::rates::{ContainerRow, InstanceRow};

pub(super) fn containers(rows: &[ContainerRow]) -> String {
    Columns::new(rows)
        .column("TASK", |row| row.task.clone())
        .column("CONTAINER", |row| row.container.clone())
        .column("GROUP", |row| row.group.clone())
        .column("CPU UNITS", |row| units(row.cpu_units))
        .column("MEMORY", |row| of(row.memory_bytes, row.memory_limit_bytes))
        .column("RECEIVED/S", |row| byte_rate(row.received_bytes))
        .column("SENT/S", |row| byte_rate(row.sent_bytes))
        .column("READ/S", |row| byte_rate(row.read_bytes))
        .column("WRITTEN/S", |row| byte_rate(row.written_bytes))
        .column("PROCESSES", |row| number(row.processes))
        .column("HOST", |row| row.host_name.clone())
        .column("THROTTLED", |row| {
            number(row.throttled_percent.map(|share| format!("{share:.0}%")))
        })
        .render()
}

pub(super) fn instances(rows: &[InstanceRow]) -> String {
    Columns::new(rows)
        .column("INSTANCE", |row| row.container_instance.clone())
        .column("HOST", |row| row.host_name.clone())
        .column("CPU UNITS", |row| match row.cpu_units_total {
            Some(total) => format!("{} of {total:.0}", units(row.cpu_units)),
            None => ABSENT.to_owned(),
        })
        .column("MEMORY", |row| of(row.memory_bytes, row.memory_total_bytes))
        .column("RECEIVED/S", |row| byte_rate(row.received_bytes))
        .column("SENT/S", |row| byte_rate(row.sent_bytes))
        .column("READ/S", |row| byte_rate(row.read_bytes))
        .column("WRITTEN/S", |row| byte_rate(row.written_bytes))
        .column("DISK", |row| of(row.disk_bytes, row.disk_total_bytes))
        .column("CONTAINERS", |row| match &row.trouble {
            Some(trouble) => trouble.clone(),
            None => row.containers.to_string(),
        })
        .render()
}

fn units(units: Option<f64>) -> String {
    match units {
        None => ABSENT.to_owned(),
        Some(few) if few > 0.0 && few < 10.0 => format!("{few:.1}"),
        Some(units) => format!("{units:.0}"),
    }
}

fn of(used: Option<i64>, max: Option<i64>) -> String {
    let amount = |bytes: i64| size(bytes.unsigned_abs());
    match (used, max) {
        (None, _) => ABSENT.to_owned(),
        (Some(used), None) => amount(used),
        (Some(used), Some(max)) => format!("{} of {}", amount(used), amount(max)),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn usage_as_a_page() {
        let container = ContainerRow {
            throttled_percent: Some(12.0),
            task: "a1b2".to_owned(),
            container: "web".to_owned(),
            group: "service:web".to_owned(),
            host_name: "host-1".to_owned(),
            cpu_units: Some(3.25),
            memory_bytes: Some(5 << 20),
            memory_limit_bytes: Some(64 << 20),
            received_bytes: Some(2048.0),
            sent_bytes: None,
            read_bytes: Some(0.0),
            written_bytes: Some(4096.0),
            processes: Some(3),
        };
        let new = ContainerRow {
            task: "c3d4".to_owned(),
            ..ContainerRow::default()
        };
        expect![[r#"
            TASK  CONTAINER  GROUP        CPU UNITS  MEMORY               RECEIVED/S  SENT/S  READ/S  WRITTEN/S  PROCESSES  HOST    THROTTLED
            a1b2  web        service:web  3.2        5.0 MiB of 64.0 MiB  2.0 KiB     -       0 B     4.0 KiB    3          host-1  12%
            c3d4                          -          -                    -           -       -       -          -                  -"#]].assert_eq(&containers(&[container, new]));
        let host = InstanceRow {
            container_instance: "0af1".to_owned(),
            host_name: "host-1".to_owned(),
            containers: 4,
            cpu_units: Some(512.0),
            cpu_units_total: Some(2048.0),
            memory_bytes: Some(3 << 30),
            memory_total_bytes: Some(24 << 30),
            received_bytes: Some(100.0),
            sent_bytes: Some(0.0),
            read_bytes: Some(0.0),
            written_bytes: Some(4096.0),
            disk_bytes: Some(10 << 30),
            disk_total_bytes: Some(80 << 30),
            trouble: None,
        };
        let silent = InstanceRow {
            container_instance: "0af2".to_owned(),
            trouble: Some("its agent did not answer".to_owned()),
            ..InstanceRow::default()
        };
        expect![[r#"
            INSTANCE  HOST    CPU UNITS    MEMORY               RECEIVED/S  SENT/S  READ/S  WRITTEN/S  DISK                  CONTAINERS
            0af1      host-1  512 of 2048  3.0 GiB of 24.0 GiB  100 B       0 B     0 B     4.0 KiB    10.0 GiB of 80.0 GiB  4
            0af2              -            -                    -           -       -       -          -                     its agent did not answer"#]].assert_eq(&instances(&[host, silent]));
    }
}
