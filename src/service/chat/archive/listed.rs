//! The view of the archive for queries. It lacks the messages that are stored only to be delivered.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hearth_state::IndexKey;
use hearth_state::messages::Audience;
use hearth_store::{FindByIndexKey, Order};

use super::Archive;

/// How many numbers are fetched at a time to get past unlisted messages.
const SKIP_BATCH_SIZE: usize = 1024;

struct Listed(Archive);

impl Archive {
    /// Only the messages that [are listed](hearth_state::messages::Messages::is_listed).
    pub(crate) fn listed(&self) -> Self {
        Self {
            index: Arc::new(Listed(self.clone())),
            state: Arc::clone(&self.state),
            audience: Audience::Archives,
        }
    }
}

impl FindByIndexKey for Listed {
    fn find(
        &self,
        index_key: IndexKey,
        mut ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        let Archive { index, state, .. } = &self.0;
        ids.start = ids.start.max(state.messages.retained().start);
        let (mut listed, mut wanted) = (Vec::new(), limit);
        while listed.len() < limit && !ids.is_empty() {
            let found = index.find(index_key, ids.clone(), order, wanted)?;
            listed.extend(found.iter().filter(|id| state.messages.is_listed(**id)));
            match (found.last().filter(|_| found.len() == wanted), order) {
                (Some(last), Order::Ascending) => ids.start = last + 1,
                (Some(last), Order::Descending) => ids.end = *last,
                (None, _) => break,
            }
            wanted = SKIP_BATCH_SIZE;
        }
        listed.truncate(limit);
        Ok(listed)
    }

    fn keys(&self, range: Range<IndexKey>, limit: usize) -> io::Result<BTreeSet<IndexKey>> {
        self.0.index.keys(range, limit)
    }

    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<IndexKey>)>> {
        if !self.0.state.messages.is_listed(id) {
            return Ok(None);
        }
        self.0.index.read(id)
    }
}
