//! Passes the commit to the compiler as `HEARTH_BUILD_COMMIT`, if it is known.
//!
//! The environment variable `HEARTH_COMMIT` takes precedence over Git, for builds without a
//! repository.

use std::path::Path;
use std::process::Command;

/// The length of a full SHA-256 commit hash.
const MAX_COMMIT_LEN: usize = 64;

fn main() {
    println!("cargo::rerun-if-env-changed=HEARTH_COMMIT");
    let from_environment = std::env::var("HEARTH_COMMIT").ok();
    let from_environment = from_environment.filter(|commit| !commit.is_empty());
    match from_environment.or_else(checked_out_commit) {
        Some(commit) if is_valid(&commit) => {
            println!("cargo::rustc-env=HEARTH_BUILD_COMMIT={commit}");
        }
        Some(commit) => println!(
            "cargo::error=HEARTH_COMMIT is {commit:?}; use at most {MAX_COMMIT_LEN} letters, digits, dots and hyphens"
        ),
        None => {}
    }
}

/// Whether `commit` can be used as SemVer build metadata and as a metric label.
fn is_valid(commit: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-');
    commit.len() <= MAX_COMMIT_LEN && commit.chars().all(is_allowed)
}

fn checked_out_commit() -> Option<String> {
    // A source archive may have been unpacked inside an unrelated repository.
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    watch_head();
    git(&["rev-parse", "--short=7", "HEAD"])
}

/// Makes Cargo run this script again when `HEAD` moves. Only existing paths are watched, because a
/// missing one would cause a rebuild every time.
fn watch_head() {
    let git_path = |name: &str| git(&["rev-parse", "--git-path", name]);
    for path in ["HEAD", "reftable"].into_iter().filter_map(git_path) {
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    // A packed branch has no file until its next commit, so its directory is watched instead.
    if let Some(branch) = git(&["symbolic-ref", "--quiet", "HEAD"])
        && let Some(file) = git_path(&branch)
        && let Some(path) = Path::new(&file).ancestors().find(|path| path.exists())
    {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}

/// The output of a Git command, or `None` if it fails or Git is not installed.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
