//! A seeded random number generator, so that a simulation can be repeated.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::Mutex;
use uuid::Uuid;

/// SplitMix64. Clones share the state.
#[derive(Clone)]
pub(crate) struct Rng(Arc<Mutex<u64>>);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(seed)))
    }

    pub(crate) fn draw(&self) -> u64 {
        let mut state = self.0.lock();
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(crate) fn within(&self, range: Range<u64>) -> u64 {
        range.start + self.draw() % (range.end - range.start)
    }

    /// True once in `times` calls on average; never for 0.
    pub(crate) fn one_in(&self, times: u64) -> bool {
        times > 0 && self.draw().is_multiple_of(times)
    }

    /// A random duration, from a range in milliseconds.
    pub(crate) fn time(&self, milliseconds: Range<u64>) -> Duration {
        Duration::from_micros(self.within(milliseconds.start * 1000..milliseconds.end * 1000))
    }

    pub(crate) fn pick<'a, T>(&self, of: &'a [T]) -> &'a T {
        &of[usize::try_from(self.within(0..of.len() as u64)).unwrap()]
    }

    pub(crate) fn uuid(&self) -> Uuid {
        Uuid::from_u64_pair(self.draw(), self.draw())
    }

    /// A generator with a state of its own.
    pub(crate) fn fork(&self) -> Self {
        Self::new(self.draw())
    }
}
