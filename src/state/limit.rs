//! Limits that the unit tests of this crate can reduce, to reach them with a few commands.
//!
//! A limit is a rule of the state machine. It has its real value everywhere, also while the golden
//! logs are replayed, except in a test that has called `reduce`.

#[cfg(test)]
pub(crate) use reduction::reduce;

pub(crate) struct Limit {
    pub(crate) real: usize,
    #[allow(dead_code, reason = "only tests read it")]
    pub(crate) reduced: usize,
}

impl Limit {
    pub(crate) fn get(&self) -> usize {
        #[cfg(test)]
        if reduction::is_active() {
            return self.reduced;
        }
        self.real
    }
}

#[cfg(test)]
mod reduction {
    use std::cell::Cell;

    thread_local! {
        static IS_ACTIVE: Cell<bool> = const { Cell::new(false) };
    }

    #[must_use = "the limits are reduced only until this is dropped"]
    pub(crate) struct Reduction {
        was_active: bool,
    }

    impl Drop for Reduction {
        fn drop(&mut self) {
            IS_ACTIVE.set(self.was_active);
        }
    }

    /// Reduces all limits on this thread.
    pub(crate) fn reduce() -> Reduction {
        let was_active = IS_ACTIVE.replace(true);
        Reduction { was_active }
    }

    pub(super) fn is_active() -> bool {
        IS_ACTIVE.get()
    }

    #[test]
    fn a_limit_is_reduced_only_on_request() {
        let limit = super::Limit {
            real: 1000,
            reduced: 3,
        };
        assert_eq!(limit.get(), 1000);
        let reduction = reduce();
        assert_eq!(limit.get(), 3);
        drop(reduction);
        assert_eq!(limit.get(), 1000);
    }
}
