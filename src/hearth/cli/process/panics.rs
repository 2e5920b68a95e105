//! The panic hook: prints a panic as one line and terminates the process.
//!
//! A panic is a bug or a broken invariant. Most panics of sled mean that its files are damaged.

use std::panic::PanicHookInfo;

use hearth_base::telemetry::journal;

/// Identifies sled's source files in a panic's location.
const SLED_PATH: &str = "sled-0.34";

/// A panic in sled is an error of the recovery that is running, or else exits like any other failure. Every other panic aborts the process, whatever the
/// build's panic strategy, so that nothing runs after a broken invariant.
pub(crate) fn install_hook() {
    std::panic::set_hook(Box::new(|info| {
        if is_from_sled(info) {
            hearth_raft::report_sled_panic(format!("sled{}: {}", location(info), message(info)));
        }
        journal::print_failure(&line(info));
        if is_from_sled(info) {
            std::process::exit(1);
        }
        std::process::abort();
    }));
}

fn is_from_sled(info: &PanicHookInfo<'_>) -> bool {
    info.location()
        .is_some_and(|at| at.file().contains(SLED_PATH))
}

fn message(info: &PanicHookInfo<'_>) -> String {
    let payload = info.payload();
    let text = payload
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    let words = text.unwrap_or("no message").split_whitespace();
    words.collect::<Vec<_>>().join(" ")
}

fn location(info: &PanicHookInfo<'_>) -> String {
    info.location().map_or_else(String::new, |at| {
        format!(" at {}:{}", file_name(at.file()), at.line())
    })
}

fn line(info: &PanicHookInfo<'_>) -> String {
    let (message, at) = (message(info), location(info));
    if is_from_sled(info) {
        return format!(
            "the store in the data directory is damaged (sled{at}: {message}): {REMEDY}"
        );
    }
    format!(
        "aborting after an internal error ({message}{at}); the data directory is unchanged since the last write"
    )
}

const REMEDY: &str =
    "start the node again; if this repeats, see \"Data corruption\" in the troubleshooting guide";

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
