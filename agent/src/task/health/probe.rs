//! Health check probes: a command run in the container, or a request to one of its ports. Network probes need no binary
//! in the image.

/// One attempt of a health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    /// `["CMD", WORD, …]`, `["CMD-SHELL", LINE]`
    Command(Vec<String>),
    /// `["HTTP", ":8080/health"]`: healthy from 200 to 399.
    Http { port: u16, path: String },
    /// `["TCP", ":5432"]`: healthy if the port accepts a connection.
    Tcp { port: u16 },
    /// `["GRPC", ":50051"]` or `["GRPC", ":50051/SERVICE"]`: healthy if the gRPC health service returns SERVING.
    Grpc { port: u16, service: String },
    /// Always passes: the container uses its image's check, and the image has none.
    Running,
}

impl Probe {
    /// Parses a health check's `command`. Returns `None` if it is disabled, empty or malformed.
    #[must_use]
    pub(super) fn from_command(command: &[String]) -> Option<Self> {
        let (kind, rest) = command.split_first()?;
        let target = || {
            let target = rest.first()?.strip_prefix(':')?;
            let (port, path) = match target.split_once('/') {
                Some((port, path)) => (port, path),
                None => (target, ""),
            };
            Some((port.parse().ok()?, path.to_owned()))
        };
        match kind.as_str() {
            "CMD" if !rest.is_empty() => Some(Self::Command(rest.to_vec())),
            "CMD-SHELL" if !rest.is_empty() => {
                let shell = ["/bin/sh".to_owned(), "-c".to_owned(), rest.join(" ")];
                Some(Self::Command(shell.to_vec()))
            }
            "HTTP" => target().map(|(port, path)| Self::Http {
                port,
                path: format!("/{path}"),
            }),
            "TCP" => target().map(|(port, _)| Self::Tcp { port }),
            "GRPC" => target().map(|(port, service)| Self::Grpc { port, service }),
            // "NONE" switches the check off.
            "NONE" | "CMD" | "CMD-SHELL" | "" => None,
            // A command without `CMD`.
            _ => Some(Self::Command(command.to_vec())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(command: &[&str]) -> Option<Probe> {
        let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
        Probe::from_command(&command)
    }

    #[test]
    fn a_command_needs_no_kind() {
        let words = ["true", "-x"].map(str::to_owned).to_vec();
        assert_eq!(read(&["true", "-x"]), Some(Probe::Command(words)));
    }

    #[test]
    fn port_probes_need_no_program_in_the_image() {
        let (port, service) = (8080, String::new());
        for (command, expected) in [
            (
                ["HTTP", ":8080/a/b?c"],
                Probe::Http {
                    port,
                    path: "/a/b?c".into(),
                },
            ),
            (
                ["HTTP", ":8080"],
                Probe::Http {
                    port,
                    path: "/".into(),
                },
            ),
            (["TCP", ":8080"], Probe::Tcp { port }),
            (["GRPC", ":8080"], Probe::Grpc { port, service }),
            (
                ["GRPC", ":8080/a.B"],
                Probe::Grpc {
                    port,
                    service: "a.B".into(),
                },
            ),
        ] {
            assert_eq!(read(&command), Some(expected));
        }
        for nothing in [&["NONE"][..], &["HTTP"], &["TCP", "8080"], &["CMD"], &[]] {
            assert_eq!(read(nothing), None, "{nothing:?}");
        }
    }
}
