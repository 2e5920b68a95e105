//! Test support for this crate and the crates above it.

/// Random numbers from a seed (splitmix64), so that a failure can be repeated.
pub struct SeededRng(pub u64);

impl SeededRng {
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % bound
    }
}

pub use hearth_fsync::OBSERVER as SYNC_OBSERVER;
