//! The version and commit of this binary.
//!
//! The top crate passes the commit in at start-up, so that a new commit rebuilds only that crate.

use std::sync::OnceLock;

/// The release, such as `0.3.0`.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Records the commit that the binary was built from. Only the first call has an effect.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The abbreviated commit hash, or `unknown`.
pub(crate) fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}

/// The form that people read, such as `0.3.0 (abc1234)`.
pub fn display() -> String {
    format!("{VERSION} ({})", commit())
}

/// The form that nodes report to each other, with the commit as SemVer build metadata, such as
/// `0.3.0+abc1234`.
pub fn with_commit() -> String {
    format!("{VERSION}+{}", commit())
}

/// The release in a version that a node reported.
pub fn without_commit(reported: &str) -> &str {
    reported
        .split_once('+')
        .map_or(reported, |(release, _)| release)
}

/// The `User-Agent` of outgoing HTTP requests.
pub fn user_agent() -> String {
    format!("hearth/{VERSION}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reported_version_has_the_release_and_the_commit() {
        assert_eq!(with_commit(), format!("{VERSION}+{}", commit()));
        assert_eq!(without_commit(&with_commit()), VERSION);
        assert_eq!(without_commit("0.1.0"), "0.1.0");
    }
}
