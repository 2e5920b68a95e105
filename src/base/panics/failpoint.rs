//! Panics that tests inject. A build without the `testing` feature has none of this.
//!
//! `HEARTH_FAILPOINTS` names a directory. A test creates a file there with the name of a failpoint, and
//! the next thread that passes that point removes the file and panics.

#[cfg(feature = "testing")]
#[track_caller]
pub fn failpoint(name: &str) {
    use std::path::PathBuf;
    use std::sync::LazyLock;

    static DIRECTORY: LazyLock<Option<PathBuf>> =
        LazyLock::new(|| std::env::var_os("HEARTH_FAILPOINTS").map(PathBuf::from));

    if let Some(directory) = &*DIRECTORY {
        let is_armed = std::fs::remove_file(directory.join(name)).is_ok();
        assert!(!is_armed, "injected panic");
    }
}

#[cfg(not(feature = "testing"))]
#[inline(always)]
pub fn failpoint(_name: &str) {}
