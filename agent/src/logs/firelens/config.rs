//! Generates the configuration of Fluent Bit or Fluentd from a task's log options. Registration has rejected line breaks in them.

use roadstead_client::proto::ecs::FirelensConfiguration;

use crate::task::{NetworkMode, Task};

const SOCKET: &str = "/var/run/fluent.sock";
const INCLUDE: &str = "include-pattern";
const EXCLUDE: &str = "exclude-pattern";
/// The spool on the host's disk replaces the buffer that these describe.
const DRIVER_OPTIONS: [&str; 3] = ["log-driver-buffer-limit", "mode", "max-buffer-size"];
const DEFAULT_BUFFER_MB: i32 = 25;

struct Pipeline<'a> {
    /// Fluent Bit stops reading its socket while it buffers this much.
    buffer_mb: i32,
    /// The address for clients of the forward protocol.
    listen: Option<&'a str>,
    metadata: Vec<String>,
    include: Option<&'a String>,
    routes: Vec<Route<'a>>,
}

struct Route<'a> {
    container: &'a str,
    include: Option<&'a String>,
    exclude: Option<&'a String>,
    output: Vec<String>,
}

/// Returns the file's path in the container, and its text.
pub(super) fn generate(task: &Task, router: &FirelensConfiguration) -> (&'static str, String) {
    let definition = &task.definition;
    let routes = task.containers.iter().filter_map(|container| {
        let options = &super::routed(container)?.options;
        let is_for_driver = |key: &str, value: &str| {
            DRIVER_OPTIONS.contains(&key) && (key != "mode" || value.ends_with("blocking"))
        };
        let output = options.iter().filter(|(key, value)| {
            ![INCLUDE, EXCLUDE].contains(&key.as_str()) && !is_for_driver(key, value)
        });
        Some(Route {
            container: container.name(),
            include: options.get(INCLUDE),
            exclude: options.get(EXCLUDE),
            output: output
                .map(|(key, value)| format!("{key} {value}"))
                .collect(),
        })
    });
    let mut metadata = vec![
        format!("ecs_cluster {}", definition.cluster),
        format!("ecs_task_arn {}", definition.arn),
        format!(
            "ecs_task_definition {}:{}",
            definition.family, definition.revision
        ),
    ];
    if router
        .options
        .get("enable-ecs-log-metadata")
        .is_some_and(|value| value.eq_ignore_ascii_case("false"))
    {
        metadata.clear();
    }
    let listen = match definition.network_mode {
        NetworkMode::Awsvpc => Some("127.0.0.1"),
        NetworkMode::Bridge => Some("0.0.0.0"),
        NetworkMode::Host | NetworkMode::None => None,
    };
    let buffer_mb = super::router(task).and_then(|index| {
        let router = &task.containers[index].definition;
        let limits = router.memory_reservation.into_iter().chain(router.memory);
        limits.map(|memory| memory / 2).find(|half| *half > 0)
    });
    let pipeline = Pipeline {
        buffer_mb: buffer_mb.unwrap_or(DEFAULT_BUFFER_MB),
        listen,
        metadata,
        include: router.options.get("config-file-value"),
        routes: routes.collect(),
    };
    match router.r#type() {
        "fluentd" => ("/fluentd/etc/fluent.conf", pipeline.fluentd()),
        _ => ("/fluent-bit/etc/fluent-bit.conf", pipeline.fluent_bit()),
    }
}

fn indented(body: &str) -> String {
    Vec::from_iter(body.lines().map(|line| format!("    {line}\n"))).concat()
}

impl Pipeline<'_> {
    fn outputs(&self) -> impl Iterator<Item = (&str, String)> {
        self.routes
            .iter()
            .filter(|route| !route.output.is_empty())
            .map(|route| (route.container, route.output.join("\n")))
    }

    fn fluent_bit(&self) -> String {
        let section = |name: &str, body: &str| format!("[{name}]\n{}", indented(body));
        let mut parts = vec![section(
            "INPUT",
            &format!(
                "Name forward\nunix_path {SOCKET}\nMem_Buf_Limit {}MB",
                self.buffer_mb
            ),
        )];
        if let Some(address) = self.listen {
            parts.push(section(
                "INPUT",
                &format!("Name forward\nListen {address}\nPort 24224"),
            ));
            // Health checks of task definitions write to this port.
            parts.push(section(
                "INPUT",
                "Name tcp\nTag firelens-healthcheck\nListen 127.0.0.1\nPort 8877",
            ));
            parts.push(section("OUTPUT", "Name null\nMatch firelens-healthcheck"));
        }
        for Route {
            container,
            include,
            exclude,
            ..
        } in &self.routes
        {
            for (rule, pattern) in [("Regex", include), ("Exclude", exclude)] {
                parts.extend(pattern.map(|pattern| {
                    section(
                        "FILTER",
                        &format!("Name grep\nMatch {container}-firelens*\n{rule} log {pattern}"),
                    )
                }));
            }
        }
        if !self.metadata.is_empty() {
            parts.push(section(
                "FILTER",
                &format!(
                    "Name record_modifier\nMatch *\nRecord {}",
                    self.metadata.join("\nRecord ")
                ),
            ));
        }
        parts.extend(self.include.map(|path| format!("@INCLUDE {path}\n")));
        parts.extend(self.outputs().map(|(container, options)| {
            section("OUTPUT", &format!("Match {container}-firelens*\n{options}"))
        }));
        parts.join("\n")
    }

    fn fluentd(&self) -> String {
        let element = |name: &str, tag: &str, body: &str| {
            format!(
                "<{}>\n{}</{name}>\n",
                format!("{name} {tag}").trim(),
                indented(body)
            )
        };
        let mut parts = vec![element("source", "", &format!("@type unix\npath {SOCKET}"))];
        parts.extend(self.listen.map(|address| {
            element(
                "source",
                "",
                &format!("@type forward\nbind {address}\nport 24224"),
            )
        }));
        for Route {
            container,
            include,
            exclude,
            ..
        } in &self.routes
        {
            for (rule, pattern) in [("regexp", include), ("exclude", exclude)] {
                let rule = pattern
                    .map(|pattern| element(rule, "", &format!("key log\npattern {pattern}")));
                parts.extend(rule.map(|rule| {
                    element(
                        "filter",
                        &format!("{container}-firelens**"),
                        &format!("@type grep\n{rule}"),
                    )
                }));
            }
        }
        if !self.metadata.is_empty() {
            parts.push(element(
                "filter",
                "**",
                &format!(
                    "@type record_transformer\n{}",
                    element("record", "", &self.metadata.join("\n"))
                ),
            ));
        }
        parts.extend(self.include.map(|path| format!("@include {path}\n")));
        parts.extend(self.outputs().map(|(container, options)| {
            element("match", &format!("{container}-firelens**"), &options)
        }));
        parts.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::LogConfiguration;

    use super::*;

    #[test]
    fn options_become_filters_and_an_output() {
        for (kind, plugin, expected) in [
            (
                "fluentbit",
                "Name",
                [
                    "Exclude log ^GET\n",
                    "@INCLUDE /extra.conf\n\n[OUTPUT]\n    Match web-firelens*\n    Name http\n    mode tls\n",
                ],
            ),
            (
                "fluentd",
                "@type",
                [
                    "<exclude>\n        key log\n        pattern ^GET\n",
                    "<match web-firelens**>\n    @type http\n    mode tls\n</match>",
                ],
            ),
        ] {
            let mut task = crate::task::fixture::task("a1", &["web", "router"]);
            let options = [
                (plugin, "http"),
                (EXCLUDE, "^GET"),
                ("log-driver-buffer-limit", "1"),
                ("mode", "tls"),
            ]
            .map(|(key, value)| (key.into(), value.into()));
            task.containers[0].definition.log_configuration = Some(LogConfiguration {
                log_driver: Some("awsfirelens".into()),
                options: options.into(),
                secret_options: Vec::new(),
            });
            let (_, text) = generate(
                &task,
                &FirelensConfiguration {
                    r#type: Some(kind.into()),
                    options: [("config-file-value".into(), "/extra.conf".into())].into(),
                },
            );
            assert!(expected.iter().all(|part| text.contains(part)), "{text}");
        }
    }

    #[test]
    fn fluent_bit_buffers_half_of_the_routers_memory() {
        for (reservation, memory, expected) in [
            (Some(100), Some(512), 50),
            (None, Some(512), 256),
            (None, None, 25),
        ] {
            let mut task = crate::task::fixture::task("a1", &["web", "router"]);
            let router = &mut task.containers[1].definition;
            (router.memory_reservation, router.memory) = (reservation, memory);
            router.firelens_configuration = Some(FirelensConfiguration::default());
            let (_, text) = generate(&task, &FirelensConfiguration::default());
            let input = format!("{SOCKET}\n    Mem_Buf_Limit {expected}MB\n");
            assert!(text.contains(&input), "{text}");
        }
    }
}
