//! Guards against mass removal when many users seem to vanish from the directory at once. The cause
//! is usually a fault: a wrong filter, missing permissions of the bind account, or an incomplete
//! replica.

/// This many removals or renames are allowed regardless of the percentage.
const ALWAYS_ALLOWED: usize = 3;

/// The number of users that a change of `changed` users is measured against. First logins create accounts between two
/// syncs, and must not lower its share.
pub(crate) fn baseline(known: usize, last_completed: Option<usize>, changed: usize) -> usize {
    match last_completed {
        Some(synced) if changed > ALWAYS_ALLOWED => known.min(synced).max(changed),
        _ => known,
    }
}

/// Whether it is suspicious that `missing` of `known` entries are no longer found.
pub(crate) fn is_mass_removal(known: usize, missing: usize, percent: usize) -> bool {
    let is_everybody = known > 0 && missing == known;
    is_everybody || missing > ALWAYS_ALLOWED.max(known.saturating_mul(percent) / 100)
}

/// Whether it is suspicious that `renamed` of `known` users or groups have a new name.
pub(crate) fn is_mass_rename(known: usize, renamed: usize, percent: usize) -> bool {
    renamed > ALWAYS_ALLOWED && is_mass_removal(known, renamed, percent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mass_removals_are_detected() {
        for (known, missing, suspicious) in [
            (0, 0, false),
            (1, 1, true),
            (3, 1, false),
            (8, 4, true),
            (100, 10, false),
            (100, 11, true),
            (100_000, 100_000, true),
            (100_000, 9_000, false),
        ] {
            assert_eq!(
                is_mass_removal(known, missing, 10),
                suspicious,
                "{missing} of {known}"
            );
        }
    }
}
