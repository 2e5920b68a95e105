//! Seeded random numbers, so that a failure can be reproduced.

/// A random number generator. Its seed is `HEARTH_TEST_SEED`, or 0.
#[derive(Clone, Debug)]
pub struct SeededRng(u64);

impl SeededRng {
    /// Prints the seed. Each name gives another sequence.
    pub fn new(name: &str) -> Self {
        let seed: u64 = std::env::var("HEARTH_TEST_SEED").map_or(0, |text| {
            text.parse().expect("HEARTH_TEST_SEED is a number")
        });
        eprintln!("{name}: HEARTH_TEST_SEED={seed}");
        let mix = |state: u64, byte: u8| Self(state ^ u64::from(byte)).below(u64::MAX);
        Self::seeded(name.bytes().fold(seed, mix))
    }

    pub fn seeded(seed: u64) -> Self {
        Self(seed | 1)
    }

    /// Derives an independent generator, for another thread.
    pub fn split(&mut self) -> Self {
        Self(self.below(u64::MAX - 1) | 1)
    }

    /// A number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        // splitmix64
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (z ^ (z >> 31)) % bound
    }

    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[usize::try_from(self.below(from.len() as u64)).unwrap()]
    }

    /// A duration of at most `max`, in whole milliseconds.
    pub fn duration(&mut self, max: std::time::Duration) -> std::time::Duration {
        std::time::Duration::from_millis(self.below(u64::try_from(max.as_millis()).unwrap() + 1))
    }
}
