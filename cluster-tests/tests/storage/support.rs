//! Helpers for these tests.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

pub(crate) use cluster_tests::SeededRng;
use cluster_tests::node::{binary, run_expecting_failure, serve};

/// A command that serves `data` with these settings of `[store]`. The configuration file is beside
/// `data`.
pub(crate) fn serve_with(data: &Path, store: &str) -> Command {
    let config = data.with_extension("toml");
    fs::write(&config, format!("[store]\n{store}")).unwrap();
    let mut command = serve(data);
    command.arg("--config").arg(config);
    command
}

/// The output of `hearth state` for a data directory.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StoredState {
    pub checksum: String,
    pub users: u64,
    pub audited: u64,
}

/// The command `hearth state`.
pub(crate) fn state(data: &Path) -> Command {
    let mut command = Command::new(binary());
    command.arg("state").arg("--data-dir").arg(data);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    command
}

/// The contents of the data directory of a stopped node.
pub(crate) fn stored_state(data: &Path) -> StoredState {
    let output = state(data).stdout(Stdio::piped()).output().unwrap();
    let (text, stderr) = (
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8_lossy(&output.stderr),
    );
    assert!(output.status.success(), "{text}{stderr}");
    let field = |name: &str| {
        let line = text
            .lines()
            .find(|line| line.split_whitespace().next() == Some(name));
        line.and_then(|line| line.split_whitespace().nth(1))
            .unwrap_or_else(|| panic!("no {name} in {text}"))
            .to_owned()
    };
    assert!(text.contains("hash chain intact"), "{text}");
    StoredState {
        checksum: field("checksum"),
        users: field("users").parse().unwrap(),
        audited: field("audit").parse().unwrap(),
    }
}

/// Copies a directory with everything in it, except sockets.
pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for file in fs::read_dir(from).unwrap() {
        let file = file.unwrap();
        let target = to.join(file.file_name());
        let kind = file.file_type().unwrap();
        if kind.is_dir() {
            copy(&file.path(), &target);
        } else if kind.is_file() {
            fs::copy(file.path(), target).unwrap();
        }
    }
}

/// Every file below a directory with its bytes, in order, so that two trees can be compared.
pub(crate) fn files(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    let mut waiting = vec![dir.to_owned()];
    while let Some(next) = waiting.pop() {
        for file in fs::read_dir(next).unwrap() {
            let path = file.unwrap().path();
            if path.is_dir() {
                waiting.push(path);
            } else if path.is_file() {
                found.push((
                    path.strip_prefix(dir).unwrap().display().to_string(),
                    fs::read(&path).unwrap(),
                ));
            }
        }
    }
    found.sort();
    found
}

/// Runs a command that must fail. Returns its one line of output, without JSON log lines.
#[track_caller]
pub(crate) fn failure_message(command: Command) -> String {
    let (code, text) = run_expecting_failure(command);
    let lines: Vec<_> = text.lines().filter(|line| !line.starts_with('{')).collect();
    assert!(
        code.is_some_and(|code| code != 0),
        "it ends with {code:?}: {text}"
    );
    assert_eq!(lines.len(), 1, "not one line: {text}");
    lines[0].to_owned()
}
