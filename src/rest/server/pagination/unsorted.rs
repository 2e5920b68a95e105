//! Pages of a list in its default order.

use std::cmp::Ordering;

use hearth_service::pagination::{Cursor, PageBody};

use super::scanner::Scanner;
use super::{ListView, Page};
use crate::error::Result;

pub(crate) async fn page(list: &ListView<'_>, cursor: Option<&Cursor>) -> Result<Page> {
    let mut scanner = Scanner::open(list).await?;
    let mut keys = KeyOrder::new(scanner.has_numeric_keys());

    // If the row of the cursor is gone, scan again from the start for the rows that would follow it.
    let mut deleted_key = None;
    if let Some(cursor) = cursor
        && !skip_to(cursor, &mut scanner, &mut keys).await
    {
        scanner = Scanner::open(list).await?;
        deleted_key = Some(cursor.key.as_str());
    }

    let envelope = scanner.rows.layout().envelope();
    let mut body = PageBody::new(&envelope);
    let mut encoder = scanner.encoder(list.request);
    let mut last_key = String::new();
    let is_partial = scanner.rows.is_partial();

    let scan = scanner.scan(|scanned| {
        let is_listed =
            scanned.matches_filter && deleted_key.is_none_or(|key| keys.is_after(scanned.key, key));
        if is_listed {
            if body.rows() == list.request.limit {
                return false;
            }
            body.push(scanned.row.encode(&mut encoder));
        }

        // A partial list must advance even if none of its rows match.
        if is_listed || is_partial {
            scanned.key.clone_into(&mut last_key);
        }
        true
    });
    let has_more = scan.await || is_partial;

    Ok(Page {
        content_type: envelope.content_type,
        body: body.finish(),
        next: has_more.then(|| Cursor::after_key(&last_key)),
    })
}

/// Moves past the row of the cursor. Returns false if that row is gone.
async fn skip_to(cursor: &Cursor, scanner: &mut Scanner, keys: &mut KeyOrder) -> bool {
    if !cursor.is_abbreviated() && scanner.rows.seek(&cursor.key) {
        return true;
    }
    let scan = scanner.scan(|scanned| {
        keys.observe(scanned.key);
        !cursor.is_at_key(scanned.key)
    });
    scan.await
}

/// Finds out whether a list is ordered by its keys, to place a cursor whose row is gone.
struct KeyOrder {
    is_numeric: bool,
    previous: Option<String>,
    ascends: bool,
    descends: bool,
}

impl KeyOrder {
    fn new(is_numeric: bool) -> Self {
        Self {
            is_numeric,
            previous: None,
            ascends: false,
            descends: false,
        }
    }

    fn observe(&mut self, key: &str) {
        let order = self
            .previous
            .as_deref()
            .map(|previous| self.compare(key, previous));
        self.ascends |= order == Some(Ordering::Greater);
        self.descends |= order == Some(Ordering::Less);
        key.clone_into(self.previous.get_or_insert_default());
    }

    /// A list in any other order starts over, because repeating rows is safer than skipping them.
    fn is_after(&self, key: &str, other: &str) -> bool {
        match (self.ascends, self.descends) {
            (true, false) => self.compare(key, other).is_gt(),
            (false, true) => self.compare(key, other).is_lt(),
            _ => true,
        }
    }

    fn compare(&self, key: &str, other: &str) -> Ordering {
        match self.is_numeric {
            true => (key.len(), key).cmp(&(other.len(), other)),
            false => key.cmp(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_continues_where_a_deleted_row_was() {
        for (is_numeric, keys, deleted, expected) in [
            (false, ["a", "c", "d"], "b", &["c", "d"][..]),
            (true, ["11", "9", "8"], "10", &["9", "8"]),
            (false, ["c", "a", "d"], "b", &["c", "a", "d"]),
        ] {
            let mut order = KeyOrder::new(is_numeric);
            keys.iter().for_each(|key| order.observe(key));
            let rest = keys.into_iter().filter(|key| order.is_after(key, deleted));
            assert_eq!(rest.collect::<Vec<_>>(), expected);
        }
    }
}
