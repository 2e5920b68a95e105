//! Replaces libc's `sync_file_range` with `fdatasync`, for the whole program.
//!
//! sled calls a write stable once `sync_file_range` has returned. It then names that position in the header of its next
//! segment, and reuses the space of older copies. But that call flushes neither the file's metadata nor the disk's cache,
//! so a power failure could leave a file that sled discards entirely (spacejam/sled#1351). The linker prefers this
//! definition to libc's, so sled needs no fork.
//!
//! This is Hearth's only `unsafe` code.

use std::ffi::{c_int, c_uint};
use std::sync::atomic::{AtomicU64, Ordering};

static CALLS: AtomicU64 = AtomicU64::new(0);

/// How often the replacement has been called. If sled writes and this stays the same, the linker has given it libc's function.
pub fn calls() -> u64 {
    CALLS.load(Ordering::SeqCst)
}

// SAFETY: This is the signature in POSIX. The function accesses no memory of its caller, and refuses an invalid descriptor.
#[allow(unsafe_code)]
unsafe extern "C" {
    safe fn fdatasync(file: c_int) -> c_int;
}

// SAFETY: This is the signature of libc's function, and its callers get at least what that promises, including `errno`.
#[allow(unsafe_code)]
#[unsafe(no_mangle)]
extern "C" fn sync_file_range(file: c_int, _offset: i64, _length: i64, _flags: c_uint) -> c_int {
    CALLS.fetch_add(1, Ordering::SeqCst);

    #[cfg(feature = "testing")]
    if let Some(observer) = OBSERVER.get() {
        observer(file);
    }

    fdatasync(file)
}

/// Is called with the file descriptor before each sync.
#[cfg(feature = "testing")]
pub static OBSERVER: std::sync::OnceLock<fn(c_int)> = std::sync::OnceLock::new();
