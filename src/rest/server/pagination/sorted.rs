//! Pages of a list in the order of `sort`, cut from a cached window where there is one.

use hearth_base::telemetry::trace;
use hearth_service::pagination::{
    Cursor, RowOrder, Sort, SortKey, SortedListId, SortedWindow, WindowBuilder,
};

use super::scanner::Scanner;
use super::{ListView, Page};
use crate::error::{ApiError, ErrorKind, Result};

/// The size of a window that serves only one page, because its state is not pinned.
const UNCACHED_WINDOW_BYTES: usize = 1 << 20;

pub(crate) async fn page(list: &ListView<'_>, sort: &Sort) -> Result<Page> {
    let cursor = list.request.cursor.as_ref();
    let abbreviated = cursor.filter(|cursor| cursor.is_abbreviated());
    let order = RowOrder::new(sort);
    let mut after = cursor.map(Cursor::lower_bound).unwrap_or_default();

    let cache = &list.call.service.pagination.sort_cache;
    let id = list_id(list, &order);
    let from_window = |window: &SortedWindow| match abbreviated {
        Some(cursor) => cut_page(list, window, window.find(cursor, &after)?),
        None => cut_page(list, window, &after),
    };
    // A first page is always sorted anew: some lists have live values that are not in the state.
    if cursor.is_some()
        && let Some(page) = cache.find(&id, from_window)
    {
        return Ok(page);
    }

    if let Some(cursor) = abbreviated
        && let Some(sort_key) = locate(list, &order, cursor).await?
    {
        after = sort_key.as_bytes().to_vec();
    }

    let window = build_window(list, &order, after.clone()).await?;
    let page = cut_page(list, &window, &after).ok_or_else(|| internal_error(list))?;
    if list.is_pinned && page.next.is_some() {
        cache.insert(id, window);
    }
    Ok(page)
}

/// The page that follows the sort key `after`, if the window holds it.
fn cut_page(list: &ListView, window: &SortedWindow, after: &[u8]) -> Option<Page> {
    let (body, last) = window.page(after, list.request.limit)?;
    Some(Page {
        content_type: window.envelope.content_type,
        body,
        next: last.map(|last| Cursor::after_sort_key(&last)),
    })
}

fn list_id(list: &ListView, order: &RowOrder) -> SortedListId {
    let call = list.call;
    let parameters = call.query.iter();
    let parameters: Vec<_> = parameters
        .filter(|(name, _)| !["after", "limit"].contains(name))
        .collect();
    let request = format!("{:?}", (&call.path, parameters, call.accept, order));
    SortedListId::new(list.state.index, request, &call.caller)
}

/// The full sort key of the row that an abbreviated cursor points to, unless the row has changed.
async fn locate(list: &ListView<'_>, order: &RowOrder, cursor: &Cursor) -> Result<Option<SortKey>> {
    let mut scanner = Scanner::open(list).await?;
    let mut sort_key = SortKey::default();

    let scan = scanner.scan(|scanned| {
        if !scanned.key.starts_with(&cursor.key) {
            return true;
        }
        order.encode(&scanned.row.field(&order.field), scanned.key, &mut sort_key);
        !cursor.abbreviates(scanned.key.as_bytes(), sort_key.as_bytes())
    });
    let is_found = scan.await;
    Ok(is_found.then_some(sort_key))
}

/// Scans the list once for the rows that follow a sort key.
async fn build_window(
    list: &ListView<'_>,
    order: &RowOrder,
    after: Vec<u8>,
) -> Result<SortedWindow> {
    let (_permit, max_bytes) = match list.is_pinned {
        true => {
            let cache = &list.call.service.pagination.sort_cache;
            (cache.build_permit().await, cache.max_window_bytes())
        }
        false => (None, UNCACHED_WINDOW_BYTES),
    };

    let mut scanner = Scanner::open(list).await?;
    let envelope = scanner.rows.layout().envelope();
    let mut builder = WindowBuilder::new(envelope, after, list.request.limit, max_bytes);
    let mut encoder = scanner.encoder(list.request);
    let mut sort_key = SortKey::default();

    loop {
        let scan = scanner.scan(|scanned| {
            if scanned.matches_filter {
                order.encode(&scanned.row.field(&order.field), scanned.key, &mut sort_key);
                let row = scanned.row;
                let encoder = &mut encoder;
                builder.add(&sort_key, move || row.encode(encoder));
            }
            !builder.is_full()
        });
        let is_full = scan.await;

        if !is_full {
            let sorted = trace::spawn_blocking(move || builder.finish()).await;
            return sorted.map_err(|_| internal_error(list));
        }
        let shrunk = trace::spawn_blocking(move || builder.shrink()).await;
        builder = shrunk.map_err(|_| internal_error(list))?;
    }
}

fn internal_error(list: &ListView) -> ApiError {
    ErrorKind::Internal.about(&list.call.path)
}
