//! One binary for all fuzz targets. `FUZZ_TARGET` selects one, `FUZZ_SEEDS` is a folder for its
//! first inputs.
#![no_main]

use std::sync::OnceLock;

use fuzz_targets::{TARGETS, Target, seeds};

#[expect(clippy::panic, reason = "libFuzzer owns `main`")]
fn target() -> Target {
    let wanted = std::env::var("FUZZ_TARGET").unwrap_or_default();
    if let Some(folder) = std::env::var_os("FUZZ_SEEDS") {
        seeds(folder.as_ref());
    }
    let found = TARGETS.iter().find(|(name, _)| *name == wanted);
    let names: Vec<&str> = TARGETS.iter().map(|(name, _)| *name).collect();
    found
        .unwrap_or_else(|| panic!("FUZZ_TARGET must be one of {}", names.join(" ")))
        .1
}

static TARGET: OnceLock<Target> = OnceLock::new();

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    TARGET.get_or_init(target)(bytes);
});
