//! Keeps people when the directory seems to have lost many at once. Mostly something broke: a filter,
//! the rights of the reader, half a replica.

use super::Summary;

/// So many may always leave or be renamed at once.
const ALWAYS: usize = 3;

/// Whether it is odd that of `known` people `missing` are not found any more.
pub fn is_odd(known: usize, missing: usize, percent: usize) -> bool {
    let is_everybody = known > 0 && missing == known;
    is_everybody || missing > ALWAYS.max(known.saturating_mul(percent) / 100)
}

/// Whether it is odd that `renamed` of `known` users or groups have a new name.
pub fn is_mass_rename(known: usize, renamed: usize, percent: usize) -> bool {
    renamed > ALWAYS && is_odd(known, renamed, percent)
}

impl Summary {
    /// Notes that nobody is locked or taken out of a group until an operator says so.
    pub(super) fn hold(&mut self, known: usize, missing: usize, what: &str) {
        self.held.push(format!(
            "the directory lacks {missing} of {known} {what}: they stay as they are until it has them again, or until you confirm it with hearth directory renew --confirm"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_who_leave_at_once_are_odd() {
        for (known, missing, odd) in [
            (0, 0, false),
            (1, 1, true),
            (3, 1, false),
            (8, 4, true),
            (100, 10, false),
            (100, 11, true),
            (100_000, 100_000, true),
            (100_000, 9_000, false),
        ] {
            assert_eq!(is_odd(known, missing, 10), odd, "{missing} of {known}");
        }
    }
}
