//! The few facts that `ctl up` reads from a Dockerfile.

use std::path::{Path, PathBuf};

/// Returns each instruction in upper case, with its arguments.
fn instructions(dockerfile: &str) -> impl Iterator<Item = (String, Vec<&str>)> {
    dockerfile.lines().filter_map(|line| {
        let mut words = line
            .split_whitespace()
            .map(|word| word.trim_matches(['[', ']', '"', ',']))
            .filter(|word| !word.is_empty());
        Some((words.next()?.to_uppercase(), words.collect()))
    })
}

/// Returns the first TCP port that the last stage with an `EXPOSE` line exposes.
pub fn exposed_port(dockerfile: &str) -> Option<u16> {
    let (mut port, mut earlier) = (None, None);
    for (instruction, arguments) in instructions(dockerfile) {
        match instruction.as_str() {
            "FROM" => earlier = port.take().or(earlier),
            "EXPOSE" => {
                port = port.or(arguments
                    .iter()
                    .find_map(|word| word.trim_end_matches("/tcp").parse().ok()));
            }
            _ => {}
        }
    }
    port.or(earlier)
}

/// Returns whether a stage up to `last_stage` copies the whole build context to `path`.
pub fn copies_context_to(dockerfile: &str, last_stage: Option<&str>, path: &Path) -> bool {
    let (mut directory, mut is_last_stage) = (PathBuf::from("/"), false);
    for (instruction, arguments) in instructions(dockerfile) {
        match (instruction.as_str(), arguments.as_slice()) {
            ("FROM", _) if is_last_stage => break,
            ("FROM", [.., name]) => is_last_stage = Some(*name) == last_stage,
            ("WORKDIR", [next]) => directory.push(next),
            ("COPY" | "ADD", [flags @ .., "." | "./", to])
                if directory.join(to) == path
                    && !flags.iter().any(|flag| flag.starts_with("--from")) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_stage_decides_the_port() {
        assert_eq!(
            exposed_port(
                "FROM node\r\nEXPOSE 3000\r\nFROM nginx\r\nexpose 53/udp 80/tcp\r\nEXPOSE 443\r\n"
            ),
            Some(80)
        );
        assert_eq!(exposed_port("FROM node\n# EXPOSE 80\nEXPOSE $PORT\n"), None);
    }

    #[test]
    fn only_a_copy_of_the_whole_context_counts() {
        let dockerfile = "FROM node AS dev\nWORKDIR /app\nCOPY package.json .\nFROM dev\nCOPY --chown=node . ./\n";
        assert!(copies_context_to(dockerfile, None, Path::new("/app")));
        assert!(!copies_context_to(dockerfile, None, Path::new("/etc/app")));
        assert!(!copies_context_to(
            dockerfile,
            Some("dev"),
            Path::new("/app")
        ));
    }
}
