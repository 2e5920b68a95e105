//! The panic hook, which decides whether a panic ends one connection or the process.
//!
//! A panic is a bug or a broken invariant. Most panics of sled mean that its files are damaged.

use std::panic::PanicHookInfo;

use hearth_base::panics;
use hearth_base::telemetry::journal;

/// Identifies sled's source files in a panic's location.
const SLED_PATH: &str = "sled-0.34";

/// The source files of Raft, the store and the apply path. These mostly run in tasks of their own, but a
/// request can call them too.
const CORE_PATHS: [&str; 6] = [
    "src/actors/",
    "src/raft/",
    "src/store/",
    "/openraft-",
    "/fjall-",
    "/lsm-tree-",
];

/// If this is set, no panic is contained. That gives a core dump, and makes a test notice every panic.
const ABORT_VARIABLE: &str = "HEARTH_ABORT_ON_PANIC";

/// A panic in sled is an error of the recovery that is running, or else exits like any other failure. One
/// that happens while a connection is served unwinds. Every other panic aborts the process.
pub(crate) fn install_hook() {
    let always_aborts = std::env::var_os(ABORT_VARIABLE).is_some_and(|value| value == "1");

    std::panic::set_hook(Box::new(move |info| {
        if is_from_sled(info) {
            exit_after_sled_panic(info);
        }

        if always_aborts || is_from_core(info) || !panics::try_contain(info) {
            panics::abort(&format!("{}{}", message(info), location(info)));
        }
    }));
}

fn exit_after_sled_panic(info: &PanicHookInfo<'_>) -> ! {
    let cause = format!("sled{}: {}", location(info), message(info));
    hearth_raft::report_sled_panic(cause.clone());

    journal::print_failure(&format!(
        "the store in the data directory is damaged ({cause}): {REMEDY}"
    ));
    panics::report_fatal(&format!("the store is damaged ({cause})"));
    std::process::exit(1)
}

fn is_from_core(info: &PanicHookInfo<'_>) -> bool {
    info.location()
        .is_some_and(|at| CORE_PATHS.iter().any(|path| at.file().contains(path)))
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

const REMEDY: &str =
    "start the node again; if this repeats, see \"Data corruption\" in the troubleshooting guide";

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
