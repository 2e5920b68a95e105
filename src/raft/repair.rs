//! Finds the records that this node's tables lack, and replaces them with a peer's.

use std::io;
use std::ops::Range;

use hearth_actors::Replica;
use hearth_state::tables::intersection;
use hearth_store::checked::{CheckedTables, OnGap, Records, borrowed};
use hearth_store::engine::{Keyspace, Op, Order, TableReader};
use hearth_store::segments::{Damage, FlushScope};
use hearth_store::tables::blocking;

use super::node::RaftNode;

/// What one peer could repair.
#[derive(Default)]
pub struct Repaired {
    pub records: usize,
    /// What that peer lacks too.
    pub remaining: Vec<Damage>,
}

impl<R: Replica> RaftNode<R> {
    pub fn checked_tables(&self) -> &CheckedTables {
        &self.inner.checked
    }

    /// Reads the suspected records again, and returns the damaged ones that the state requires. Deletes other damaged ones.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn find_damage(&self) -> io::Result<Vec<Damage>> {
        let checked = self.inner.checked.clone();
        if !checked.suspects_damage() {
            return Ok(Vec::new());
        }

        let (needed, deletions) = blocking(move || classify_damage(&checked)).await?;
        self.delete(deletions).await?;
        Ok(needed)
    }

    /// Deletes what is left of the records whose loss is accepted.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn delete_lost(&self) -> io::Result<()> {
        let tables = self.inner.tables.clone();
        let checked = self.inner.checked.clone();
        let find = move || {
            let mut ops = Vec::new();
            for space in Keyspace::TABLES {
                let is_gone = |keys: &Range<u64>| {
                    tables
                        .range(space, keys.clone(), Order::Ascending, 1)
                        .is_ok_and(|found| found.is_empty())
                };
                ops.extend(
                    checked
                        .lost(space)
                        .iter()
                        .filter(|keys| !is_gone(keys))
                        .map(|keys| Op::DeleteRange { space, keys }),
                );
            }
            Ok(ops)
        };

        self.delete(blocking(find).await?).await
    }

    async fn delete(&self, ops: Vec<Op>) -> io::Result<()> {
        if ops.is_empty() {
            return Ok(());
        }
        self.inner.writer.write(ops).await?;
        self.inner
            .tables
            .flush(&self.inner.writer, FlushScope::All)
            .await
    }

    /// The first records of `keys` for a peer, once the log is applied up to `index`.
    ///
    /// # Errors
    /// The records cannot be read.
    pub async fn read_for_repair(
        &self,
        Damage { space, keys }: Damage,
        index: u64,
        on_gap: OnGap,
    ) -> io::Result<Records> {
        self.progress().wait(index).await;
        let mut scan = self.inner.checked.scan(space, keys, on_gap);
        blocking(move || scan.next().unwrap_or_else(|| Ok(Vec::new()))).await
    }

    /// Replaces damaged records with those of a peer, durably. `fetch` calls [`RaftNode::read_for_repair`] there.
    ///
    /// # Errors
    /// That of `fetch`, or the disk failed.
    pub async fn repair<F: Future<Output = io::Result<Records>>>(
        &self,
        damage: &Damage,
        fetch: impl Fn(Range<u64>, u64) -> F,
    ) -> io::Result<Repaired> {
        let inner = &self.inner;
        let space = damage.space;
        let required = inner.checked.required(space);
        let mut repaired = Repaired::default();

        let mut rest = damage.keys.clone();
        while !rest.is_empty() {
            // The peer first applies as much of the log as this node, so a retracted text cannot return.
            let mut page = fetch(rest.clone(), self.progress().applied()).await?;
            page.retain(|(key, _)| rest.contains(key));

            // A page accounts for the keys up to its last record. An empty one means that the peer has none of the rest.
            let keys = rest.start..page.last().map_or(rest.end, |(last, _)| last + 1);
            rest.start = keys.end;

            page.retain(|(key, value)| {
                !required.is_removed(*key) && !required.is_outdated(*key, value)
            });
            let gaps = required.gaps(&keys, page.iter().map(borrowed));
            repaired
                .remaining
                .extend(gaps.into_iter().map(|keys| Damage { space, keys }));
            repaired.records += page.len();

            // An older release may have built the index without these messages.
            if space == Keyspace::Archive {
                let index = inner.index.clone();
                let messages = page.clone();
                blocking(move || index.prepare_repair(&messages)).await?;
            }
            inner.checked.store(&inner.writer, space, page).await?;
        }

        if repaired.records > 0 {
            inner.tables.flush(&inner.writer, FlushScope::All).await?;
            // Some records may have been erased while they were being fetched.
            inner.expired.record_import();
            inner.index.wake_indexer();
        }
        Ok(repaired)
    }
}

/// Confirms the suspected damage. Returns the part that the state requires, and the deletions of the part that it does not.
fn classify_damage(checked: &CheckedTables) -> io::Result<(Vec<Damage>, Vec<Op>)> {
    let confirmed = checked.confirm_damage()?;

    let mut needed = Vec::new();
    let mut deletions = Vec::new();
    for space in Keyspace::TABLES {
        let required = checked.required(space);
        for Damage { keys, .. } in confirmed.iter().filter(|one| one.space == space) {
            // Applying the log will write the keys after the required range.
            let keys = intersection(keys, &(0..required.range.end));
            match required.within(&keys) {
                Some(keys) => needed.push(Damage { space, keys }),
                None if keys.is_empty() => {}
                None => deletions.push(Op::DeleteRange { space, keys }),
            }
        }
    }
    Ok((needed, deletions))
}
