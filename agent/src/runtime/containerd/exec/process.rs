//! Builds the OCI process spec for an exec command.

use roadstead_client::proto::stream::Execute;
use serde_json::{Value, json};

use super::super::user::User;

/// Derives a command's process spec from the container's spec.
pub(super) fn beside(
    spec: &[u8],
    execute: &Execute,
    user: Option<User>,
) -> Result<Vec<u8>, serde_json::Error> {
    let mut spec: Value = serde_json::from_slice(spec)?;
    let mut process = spec["process"].take();
    process["args"] = json!(execute.command);
    process["terminal"] = json!(execute.terminal.is_some());
    if !execute.working_directory.is_empty() {
        process["cwd"] = json!(execute.working_directory);
    }
    if let Some(user) = user {
        // As with execve(2), root gets the container's bounding set and other users get no capabilities.
        let held = match user.uid {
            0 => process["capabilities"]["bounding"].clone(),
            _ => json!([]),
        };
        for set in ["effective", "permitted"] {
            process["capabilities"][set] = held.clone();
        }
        process["user"] =
            json!({"uid": user.uid, "gid": user.gid, "additionalGids": user.additional_gids});
    }
    let mut environment: Vec<String> = serde_json::from_value(process["env"].take())?;
    if let Some(size) = &execute.terminal {
        process["consoleSize"] = json!({"width": size.columns, "height": size.rows});
        // Set a default `TERM` like Docker, unless the container defines one.
        if !environment
            .iter()
            .any(|variable| variable.starts_with("TERM="))
        {
            environment.push("TERM=xterm".to_owned());
        }
    }
    for variable in &execute.environment {
        let name = |variable: &str| variable.split('=').next().map(str::to_owned);
        environment.retain(|other| name(other) != name(variable));
        environment.push(variable.clone());
    }
    process["env"] = json!(environment);
    serde_json::to_vec(&process)
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::stream::TerminalSize;

    use super::*;

    #[test]
    fn a_command_inherits_the_containers_process_settings_unless_overridden() {
        let spec = json!({"process": {
            "args": ["web"], "cwd": "/srv", "env": ["PATH=/bin", "MODE=web"], "terminal": false,
            "user": {"uid": 33, "gid": 33},
            "capabilities": {"bounding": ["CAP_CHOWN"], "effective": [], "permitted": []},
            "rlimits": [{"type": "RLIMIT_NOFILE", "hard": 9, "soft": 9}],
        }});
        let process = |execute: &Execute, user| -> Value {
            let process = beside(spec.to_string().as_bytes(), execute, user).unwrap();
            serde_json::from_slice(&process).unwrap()
        };
        let plain = Execute {
            command: vec!["id".to_owned()],
            ..Execute::default()
        };
        let mut expected = spec["process"].clone();
        expected["args"] = json!(["id"]);
        assert_eq!(process(&plain, None), expected);
        let shell = Execute {
            terminal: Some(TerminalSize {
                columns: 80,
                rows: 24,
            }),
            working_directory: "/tmp".to_owned(),
            environment: vec!["MODE=debug".to_owned()],
            ..plain
        };
        let shell = process(&shell, Some(User::default()));
        assert_eq!(
            shell["env"],
            json!(["PATH=/bin", "TERM=xterm", "MODE=debug"])
        );
        assert_eq!(shell["capabilities"]["effective"], json!(["CAP_CHOWN"]));
        assert_eq!(shell["user"]["uid"], 0);
        assert_eq!(shell["consoleSize"], json!({"width": 80, "height": 24}));
        assert_eq!(shell["cwd"], "/tmp");
    }
}
