//! How much of a limited resource is in use. The health checks, the status and the metrics all read it in this form.

/// The use of a resource and its limit, in bytes or connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    pub used: u64,
    pub limit: u64,
}

impl Usage {
    /// The usage of `limit` slots, of which `free` are not taken.
    pub fn of_slots(free: usize, limit: usize) -> Self {
        Self {
            used: limit.saturating_sub(free) as u64,
            limit: limit as u64,
        }
    }

    pub fn is_full(self) -> bool {
        self.used >= self.limit
    }
}
