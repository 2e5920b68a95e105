//! Shrunk sequences that once failed.
