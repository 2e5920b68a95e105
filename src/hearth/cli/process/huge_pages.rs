//! Turns off transparent huge pages.
//!
//! The allocator returns free memory in pieces of 64 KiB, but the kernel makes 2 MiB resident as soon
//! as one byte of a huge page is used. A node's memory would then follow its past bursts instead of
//! its data.
#![cfg(target_os = "linux")]

/// Applies to the whole process, whatever the system's setting is.
pub(crate) fn disable() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "cannot turn off transparent huge pages, so this node needs more memory");
    }
}
