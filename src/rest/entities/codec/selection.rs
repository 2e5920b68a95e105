//! The fields of an entity that a response includes.

/// The fields to write. An empty selection means all of them.
#[derive(Clone, Copy, Debug)]
pub struct Selection<'a>(pub &'a [String]);

impl Selection<'_> {
    pub const ALL: Selection<'static> = Selection(&[]);

    #[inline(always)]
    pub fn has(self, name: &str) -> bool {
        self.0.is_empty() || self.lists(name)
    }

    fn lists(self, name: &str) -> bool {
        self.0.iter().any(|field| field == name)
    }
}
