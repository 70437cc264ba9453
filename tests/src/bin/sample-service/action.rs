//! Maps request paths to actions.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::time::Duration;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Greet,
    /// Show the request's headers.
    Headers,
    /// Begin a session.
    LogIn,
    Wait(Duration),
    /// Keep a core busy.
    Work(Duration),
    TakeMemory {
        mib: usize,
    },
    Exit(i32),
    /// Add a line to a file.
    Write {
        file: String,
    },
    /// Write `mib` MiB to `/filler`, at about 100 MiB per second.
    Fill {
        mib: u32,
    },
    Unknown,
}

pub(crate) fn action(path: &str, query: &str) -> Action {
    match path {
        "/" | "/health" => Action::Greet,
        "/headers" => Action::Headers,
        "/login" => Action::LogIn,
        "/slow" => number(query, "ms").map_or(Action::Unknown, |ms| {
            Action::Wait(Duration::from_millis(u64::from(ms)))
        }),
        "/work" => number(query, "us").map_or(Action::Unknown, |us| {
            Action::Work(Duration::from_micros(u64::from(us)))
        }),
        "/memory" => number(query, "mib")
            .and_then(|mib| usize::try_from(mib).ok())
            .map_or(Action::Unknown, |mib| Action::TakeMemory { mib }),
        "/exit" => number(query, "code")
            .and_then(|code| i32::try_from(code).ok())
            .map_or(Action::Unknown, Action::Exit),
        "/write" => value(query, "file").map_or(Action::Unknown, |file| Action::Write {
            file: file.to_owned(),
        }),
        "/fill" => number(query, "mib").map_or(Action::Unknown, |mib| Action::Fill { mib }),
        _ => Action::Unknown,
    }
}

fn number(query: &str, name: &str) -> Option<u32> {
    value(query, name)?.parse().ok()
}

fn value<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
}

pub(crate) async fn carry_out(action: Action) {
    match action {
        Action::Wait(time) => tokio::time::sleep(time).await,
        Action::Work(time) => {
            let begin = std::time::Instant::now();
            while begin.elapsed() < time {
                std::hint::spin_loop();
            }
        }
        // Write to the pages to make them resident, and leak them so that they stay allocated.
        Action::TakeMemory { mib } => {
            let _kept = vec![1_u8; mib << 20].leak();
        }
        Action::Exit(code) => std::process::exit(code),
        Action::Write { file } => {
            let opened = OpenOptions::new().append(true).create(true).open(&file);
            if let Err(error) = opened.and_then(|mut opened| writeln!(opened, "written")) {
                eprintln!("cannot write {file}: {error}");
                std::process::exit(1);
            }
        }
        Action::Fill { mib } => {
            if let Err(error) = fill(mib).await {
                eprintln!("cannot write /filler: {error}");
            }
        }
        Action::Greet | Action::Headers | Action::LogIn | Action::Unknown => {}
    }
}

async fn fill(mib: u32) -> std::io::Result<()> {
    let (mut file, block) = (std::fs::File::create("/filler")?, vec![1; 1 << 20]);
    for _ in 0..mib {
        file.write_all(&block)?;
        file.sync_data()?;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_select_the_action() {
        assert_eq!(action("/", ""), Action::Greet);
        assert_eq!(action("/headers", ""), Action::Headers);
        assert_eq!(action("/login", ""), Action::LogIn);
        assert_eq!(
            action("/slow", "ms=250"),
            Action::Wait(Duration::from_millis(250))
        );
        assert_eq!(
            action("/memory", "x=1&mib=64"),
            Action::TakeMemory { mib: 64 }
        );
        assert_eq!(action("/exit", "code=3"), Action::Exit(3));
        let file = "/data/a".to_owned();
        assert_eq!(action("/write", "file=/data/a"), Action::Write { file });
    }

    #[test]
    fn a_missing_or_bad_number_does_nothing() {
        for (path, query) in [
            ("/exit", ""),
            ("/exit", "code=x"),
            ("/slow", "mib=1"),
            ("/nowhere", ""),
        ] {
            assert_eq!(action(path, query), Action::Unknown, "{path}?{query}");
        }
    }
}
