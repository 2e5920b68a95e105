//! The sizes that the command line selects.

/// How much to measure.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// Users in the large directory.
    pub users: usize,
    /// Slices per contender.
    pub rounds: usize,
    /// Sessions on a node that stops.
    pub sessions: usize,
    /// Messages in a large archive.
    pub messages: usize,
    /// Seconds for which Openfire runs an operation before it is measured.
    pub warm_up: usize,
}
