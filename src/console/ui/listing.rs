//! Paginated lists. Sorting, filters and cursors work as in the API.

use std::iter;

use hearth_service::pagination::{
    Cursor, FieldPath, FieldType, FieldValue, Filter, RowOrder, Sort, SortKey,
};
use maud::{Markup, html};
use serde_json::Value;
use tokio::task::yield_now;

use crate::context::call::Call;
use crate::http::fields::link;

/// Rows per page.
const PAGE_SIZE: usize = 50;
/// A scan yields to other tasks after this many records.
const RECORDS_PER_YIELD: usize = 1024;
/// Strings are sorted by at most this many characters, which keeps the cursor in the next-page link
/// short.
const MAX_SORT_KEY_CHARS: usize = 100;
/// The query parameters that a list's links preserve.
const PRESERVED_PARAMS: [&str; 6] = ["service", "name", "tab", "node", "in", FIND];
/// The query parameter of the search field.
const FIND: &str = "find";
const SORT: &str = "sort";
const AFTER: &str = "after";

/// The names and types of fields.
pub(crate) type Fields = &'static [(&'static str, FieldType)];

/// A row of a paginated list.
pub(crate) trait Row {
    /// The fields that the list can be sorted and filtered by, named as in the API.
    const FIELDS: Fields;

    /// The row's unique key.
    fn key(&self) -> String;

    fn field(&self, call: &Call, name: &str) -> Value;
}

/// The rows of one page.
pub(crate) struct Listing<T> {
    page: &'static str,
    pub rows: Vec<T>,
    /// How many rows follow this page, capped at one page.
    spare: usize,
    sort: Option<Sort>,
    /// The cursor of the next page.
    next: Option<String>,
}

impl<T: Row> Listing<T> {
    /// Reads one page. `rows` receives the key of the previous page's last row and the search
    /// words, and yields `None` for each record that does not match.
    pub(crate) async fn read<'c, I: Iterator<Item = Option<T>>>(
        call: &'c Call,
        page: &'static str,
        rows: impl FnOnce(&str, &'c str) -> I,
    ) -> Self {
        let (find, after) = (call.query.get(FIND), call.query.get(AFTER));
        let filter = Filter::parse(find)
            .ok()
            .and_then(|filter| filter.compile(field_type::<T>).ok());
        let words = if filter.is_some() { "" } else { find };
        let filter = filter.unwrap_or_default();
        let sort = Some(Sort::parse(call.query.get(SORT)));
        let sort = sort.filter(|sort| sort.check(field_type::<T>).is_ok());
        let cursor = Cursor::read(after);
        let order = sort.as_ref().map(RowOrder::new);
        let (start, lower_bound) = match (&order, &cursor) {
            (Some(_), Some(cursor)) => ("", cursor.lower_bound()),
            (Some(_), None) => ("", Vec::new()),
            (None, Some(cursor)) => (cursor.key.as_str(), Vec::new()),
            // Old bookmarks hold the raw key instead of a cursor.
            (None, None) => (after, Vec::new()),
        };
        let mut found: Vec<(SortKey, T)> = Vec::new();
        // Sorted rows would move around constantly, so a sorted list gets no live updates.
        if !(call.is_update && sort.is_some()) {
            scan(rows(start, words), |row| {
                if !filter.matches(|path| value(call, &row, path)) {
                    return false;
                }
                let Some(order) = &order else {
                    found.push((SortKey::default(), row));
                    return found.len() == 2 * PAGE_SIZE;
                };
                let key = sort_key(call, &row, order);
                if key.as_bytes() > lower_bound.as_slice() {
                    let position = found.partition_point(|(other, _)| *other < key);
                    found.insert(position, (key, row));
                    found.truncate(2 * PAGE_SIZE);
                }
                false
            })
            .await;
        }
        let spare = found.len().saturating_sub(PAGE_SIZE);
        // Live updates include the next page's rows, because insertions push displayed rows there.
        if !call.is_update {
            found.truncate(PAGE_SIZE);
        }
        let last = found.last().filter(|_| spare > 0 && !call.is_update);
        call.has_next_page
            .set(call.has_next_page.get() || last.is_some());
        let next = last.map(|(sort_key, row)| match &order {
            Some(_) => Cursor::after_whole_sort_key(sort_key),
            None => Cursor::after_whole_key(&row.key()),
        });
        let next = next.map(|next| {
            call.service()
                .pagination
                .cursor_token(call.state.index, next, "")
        });
        Self {
            page,
            rows: found.into_iter().map(|(_, row)| row).collect(),
            spare,
            sort,
            next,
        }
    }

    /// The "new rows" button. It stays hidden until the script detects some.
    pub(crate) fn new_rows_button(&self) -> Markup {
        html! { button type="button" id="news" hidden data-spare=(self.spare) {} }
    }

    /// A column header. Successive clicks sort by this field, reverse the order, and clear the
    /// sort.
    pub(crate) fn column(&self, call: &Call, class: &str, field: &str, title: &str) -> Markup {
        let first = Sort::parse(field);
        let sort = self.sort.as_ref().filter(|sort| sort.field == first.field);
        let aria_sort = sort.map(|sort| match sort.is_descending {
            true => "descending",
            false => "ascending",
        });
        let next = match sort {
            None => field.to_owned(),
            Some(sort) if *sort != first => String::new(),
            Some(_) if first.is_descending => first.field,
            Some(_) => format!("-{field}"),
        };
        html! {
            th class=[Some(class).filter(|class| !class.is_empty())] aria-sort=[aria_sort] {
                a href=(self.link(call, &[(SORT, &next)])) { (title) }
            }
        }
    }

    /// Links to the first and the next page.
    pub(crate) fn pagination(&self, call: &Call) -> Markup {
        let sort = (SORT, call.query.get(SORT));
        html! {
            div.more {
                @if !call.query.get(AFTER).is_empty() { a href=(self.link(call, &[sort])) { "First page" } }
                @if let Some(next) = &self.next { a href=(self.link(call, &[sort, (AFTER, next)])) rel="next" { "Next page" } }
            }
        }
    }

    fn link(&self, call: &Call, pagination: &[(&str, &str)]) -> String {
        let kept = PRESERVED_PARAMS.map(|name| (name, call.query.get(name)));
        link(self.page, &[&kept, pagination].concat())
    }
}

fn field_type<T: Row>(name: &str) -> Option<FieldType> {
    let field = T::FIELDS.iter().find(|(own, _)| *own == name);
    field.map(|(_, field_type)| *field_type)
}

fn value(call: &Call, row: &impl Row, path: &FieldPath) -> FieldValue<'static> {
    FieldValue::from_json(&row.field(call, &path.name), path.key.as_deref())
}

fn sort_key(call: &Call, row: &impl Row, order: &RowOrder) -> SortKey {
    let value = match value(call, row, &order.field) {
        FieldValue::Text(text) => FieldValue::Text(text.chars().take(MAX_SORT_KEY_CHARS).collect()),
        value => value,
    };
    let mut key = SortKey::default();
    order.encode(&value, &row.key(), &mut key);
    key
}

/// Passes matching records to `take` until it returns true. Yields periodically, as there may be
/// millions.
pub(crate) async fn scan<T>(
    records: impl Iterator<Item = Option<T>>,
    mut take: impl FnMut(T) -> bool,
) {
    for (count, record) in iter::zip(1.., records) {
        if record.is_some_and(&mut take) {
            return;
        }
        if count % RECORDS_PER_YIELD == 0 {
            yield_now().await;
        }
    }
}

/// The search field, which accepts words or a filter expression.
pub(crate) fn search(call: &Call, page: &str, label: &str) -> Markup {
    let others = PRESERVED_PARAMS.into_iter().filter(|name| *name != FIND);
    let others = others
        .chain([SORT])
        .map(|name| (name, call.query.get(name)));
    html! {
        form action=(page) role="search" aria-label="This list" {
            @for (name, value) in others.filter(|(_, value)| !value.is_empty()) { input type="hidden" name=(name) value=(value); }
            input type="search" name=(FIND) value=(call.query.get(FIND)) aria-label=(label) placeholder=(label) autocomplete="off";
            button { "Search" }
        }
    }
}
