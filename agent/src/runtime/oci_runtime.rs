//! An OCI runtime wrapper for containers with secrets. Injects the secrets, which containerd must not see, then execs
//! the real runtime.
//!
//! `create` reads the container spec from the bundle, and `exec` reads a process spec from a file. The wrapper adds the
//! secret variables to both, and stores the result only in memory.

use std::convert::Infallible;
use std::ffi::{CString, OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::fd::{AsRawFd as _, IntoRawFd as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::memfd::{MFdFlags, memfd_create};
use serde_json::Value;

use crate::runtime::secrets::{self, RUNTIME, STAND_IN};

const SPECIFICATION: &str = "config.json";

/// An error in the OCI runtime wrapper.
#[derive(Debug, thiserror::Error)]
pub enum OciRuntimeError {
    #[error("cannot give container {container} its secrets")]
    Secrets {
        container: String,
        #[source]
        cause: io::Error,
    },
    #[error("cannot run the OCI runtime {runtime}")]
    Run {
        runtime: PathBuf,
        #[source]
        cause: io::Error,
    },
}

/// Returns whether the command line invokes this binary as the OCI runtime wrapper.
#[must_use]
pub fn is_oci_runtime(line: &[OsString]) -> bool {
    let program = line.first().map(Path::new);
    program.and_then(Path::file_name) == Some(OsStr::new(STAND_IN))
}

/// Replaces this process with the OCI runtime. Call this at startup, and only if [`is_oci_runtime`] returns true.
///
/// # Errors
/// Fails if the runtime cannot be executed or the secrets cannot be added. The latter error is also written to the log
/// that containerd reads.
pub fn oci_runtime(line: &[OsString]) -> Result<Infallible, OciRuntimeError> {
    let run_dir = line.first().and_then(|program| Path::new(program).parent());
    let run_dir = run_dir.unwrap_or(Path::new("/"));
    let mut arguments = line.get(1..).unwrap_or_default().to_vec();
    if let Err(cause) = add_secrets(run_dir, &mut arguments) {
        let container = arguments.last().map(|id| id.to_string_lossy().into_owned());
        let error = OciRuntimeError::Secrets {
            container: container.unwrap_or_default(),
            cause,
        };
        tell(&arguments, &error);
        return Err(error);
    }
    let runtime = fs::read_link(run_dir.join(RUNTIME)).unwrap_or_else(|_| "runc".into());
    let cause = Command::new(&runtime).args(&arguments).exec();
    Err(OciRuntimeError::Run { runtime, cause })
}

fn add_secrets(run_dir: &Path, arguments: &mut [OsString]) -> io::Result<()> {
    let known = |argument: &&OsString| *argument == "create" || *argument == "exec";
    let (Some(command), Some(container)) = (arguments.iter().find(known), arguments.last()) else {
        return Ok(());
    };
    let directory = secrets::directory_of(run_dir, container);
    let variables = secrets::variables(&directory)?;
    if command == "create" {
        let Some(bundle) = value_of(arguments, "--bundle") else {
            return Ok(());
        };
        let path = Path::new(&arguments[bundle]).join(SPECIFICATION);
        let mut specification = read(&path)?;
        add(&mut specification["process"], &variables);
        let mut files = secrets::files(&directory)?;
        files.retain(|(_, path)| !path.starts_with(crate::runtime::archives::PARTS));
        mount(&mut specification, &files);
        let complete = directory.join(SPECIFICATION);
        secrets::write(&complete, specification.to_string().as_bytes(), 0o600)?;
        secrets::lead(&path, &complete)
    } else {
        let Some(file) = value_of(arguments, "--process") else {
            return Ok(());
        };
        let mut process = read(Path::new(&arguments[file]))?;
        add(&mut process, &variables);
        arguments[file] = in_memory(&process.to_string())?;
        Ok(())
    }
}

/// Returns the index of a flag's value.
fn value_of(arguments: &[OsString], flag: &str) -> Option<usize> {
    let at = arguments.iter().position(|argument| argument == flag)?;
    (at + 1 < arguments.len()).then_some(at + 1)
}

fn read(path: &Path) -> io::Result<Value> {
    Ok(serde_json::from_reader(io::BufReader::new(File::open(
        path,
    )?))?)
}

/// Adds environment variables to a process spec, replacing any with the same name.
fn add(process: &mut Value, variables: &[String]) {
    let name = |variable: &str| variable.split('=').next().unwrap_or_default().to_owned();
    let Some(process) = process.as_object_mut() else {
        return;
    };
    let environment = process.entry("env").or_insert_with(|| Value::Array(vec![]));
    let Some(environment) = environment.as_array_mut() else {
        return;
    };
    for variable in variables {
        let same = |other: &Value| other.as_str().map(name) == Some(name(variable));
        environment.retain(|other| !same(other));
        environment.push(Value::String(variable.clone()));
    }
}

/// Bind-mounts files into a container, after all existing mounts.
fn mount(specification: &mut Value, files: &[(PathBuf, String)]) {
    let Some(specification) = specification.as_object_mut() else {
        return;
    };
    let mounts = specification.entry("mounts");
    if let Some(mounts) = mounts
        .or_insert_with(|| Value::Array(vec![]))
        .as_array_mut()
    {
        mounts.extend(files.iter().map(|(source, destination)| {
            serde_json::json!({
                "destination": destination, "type": "bind", "source": source,
                "options": ["bind", "ro", "nosuid", "nodev", "noexec"],
            })
        }));
    }
}

/// Writes `text` to a memfd that survives `exec`, and returns its path.
fn in_memory(text: &str) -> io::Result<OsString> {
    let name = CString::new("process")?;
    let mut file = File::from(memfd_create(name.as_c_str(), MFdFlags::empty())?);
    file.write_all(text.as_bytes())?;
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    // Left open on purpose: the OCI runtime reads it, and closes it before it starts anything.
    let _ = file.into_raw_fd();
    Ok(path.into())
}

/// Writes an error to the OCI runtime's log file, which containerd reads.
fn tell(arguments: &[OsString], error: &OciRuntimeError) {
    let Some(log) = value_of(arguments, "--log") else {
        return;
    };
    let message = roadstead_client::with_causes(error);
    let line = serde_json::json!({"level": "error", "msg": message});
    let log = OpenOptions::new()
        .create(true)
        .append(true)
        .open(&arguments[log]);
    if let Ok(mut log) = log {
        // If this fails, the exit code still reports the failure.
        let _ = writeln!(log, "{line}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A container `a1-0` with a secret, in a run directory.
    fn run_dir() -> tempfile::TempDir {
        let run_dir = tempfile::tempdir().unwrap();
        let directory = secrets::directory_of(run_dir.path(), OsStr::new("a1-0"));
        fs::create_dir_all(&directory).unwrap();
        let files: [(&str, &[u8]); 3] = [
            ("variables", b"DB=hunter2\0KEY=a\nb\0"),
            ("paths", b"/run/secrets/db\0"),
            ("0", b"hunter2"),
        ];
        for (name, content) in files {
            secrets::write(&directory.join(name), content, 0o600).unwrap();
        }
        run_dir
    }

    fn line(text: &str) -> Vec<OsString> {
        text.split(' ').map(Into::into).collect()
    }

    #[test]
    fn a_container_is_created_with_its_secrets_and_they_are_not_in_its_bundle() {
        let run_dir = run_dir();
        let bundle = tempfile::tempdir().unwrap();
        let path = bundle.path().join(SPECIFICATION);
        let given = r#"{"process":{"args":["x"],"env":["A=1","DB=none"]}}"#;
        fs::write(&path, given).unwrap();
        let bundle = bundle.path().display();
        let mut arguments = line(&format!("--root /r create --bundle {bundle} a1-0"));
        let before = arguments.clone();
        add_secrets(run_dir.path(), &mut arguments).unwrap();
        assert_eq!(arguments, before);
        let specification = read(&path).unwrap();
        let expected = serde_json::json!(["A=1", "DB=hunter2", "KEY=a\nb"]);
        assert_eq!(specification["process"]["env"], expected);
        let file = &specification["mounts"][0];
        assert_eq!(file["destination"], "/run/secrets/db");
        assert_eq!(
            fs::read(file["source"].as_str().unwrap()).unwrap(),
            b"hunter2"
        );
        assert!(fs::read_link(&path).unwrap().starts_with(run_dir.path()));
    }

    #[test]
    fn a_command_in_a_container_gets_them_from_memory() {
        let run_dir = run_dir();
        let file = run_dir.path().join("process.json");
        fs::write(&file, r#"{"args":["x"]}"#).unwrap();
        let mut arguments = line(&format!("exec --process {} --detach a1-0", file.display()));
        add_secrets(run_dir.path(), &mut arguments).unwrap();
        assert!(arguments[2].to_str().unwrap().starts_with("/proc/self/fd/"));
        let process = read(Path::new(&arguments[2])).unwrap();
        assert_eq!(process["env"][0], "DB=hunter2");
        assert_eq!(fs::read_to_string(&file).unwrap(), r#"{"args":["x"]}"#);
    }

    #[test]
    fn a_container_without_its_secrets_is_not_created_and_others_commands_pass() {
        let run_dir = run_dir();
        let mut create = line("create --bundle /b a2-0");
        assert!(add_secrets(run_dir.path(), &mut create).is_err());
        let mut kill = line("kill a2-0 9");
        add_secrets(run_dir.path(), &mut kill).unwrap();
    }
}
