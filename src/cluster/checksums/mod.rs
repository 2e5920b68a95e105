//! Compares the state checksums of the nodes, on request and periodically.

mod periodic;

/// The result of comparing the nodes' checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// No node reported a checksum.
    Unknown,
    /// This many nodes reported a checksum, and all match.
    Equal(usize),
    /// This many nodes reported a checksum, and some differ.
    Different(usize),
}

/// Compares the checksums that the nodes computed at one log index. `None` stands for a node that
/// did not respond in time.
pub fn compare<T: PartialEq>(sums: impl IntoIterator<Item = Option<T>>) -> Comparison {
    let reported: Vec<T> = sums.into_iter().flatten().collect();
    match reported.split_first() {
        None => Comparison::Unknown,
        Some((first, others)) if others.iter().all(|other| other == first) => {
            Comparison::Equal(reported.len())
        }
        Some(_) => Comparison::Different(reported.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unresponsive_node_does_not_hide_a_difference() {
        assert_eq!(compare::<u8>([None, None]), Comparison::Unknown);
        assert_eq!(compare([Some(7), None, Some(7)]), Comparison::Equal(2));
        assert_eq!(compare([None, Some(7), Some(8)]), Comparison::Different(2));
    }
}
