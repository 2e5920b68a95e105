//! Long lists, page by page. Order, filters and pages are those of the API.

use std::iter;

use maud::{Markup, html};
use serde_json::Value;
use tokio::task::yield_now;

use crate::actions::pages::{
    Cursor, CursorVersion, FieldPath, FieldType, FieldValue, Filter, RowOrder, Sort, SortKey,
};

use super::fields::link;
use super::request::Call;

/// How many rows a page has.
const ROWS: usize = 50;
/// After so many records others get their turn.
const RECORDS: usize = 1024;
/// Only so many characters of a text decide the order. This keeps the link to the next page short.
const SORTED_CHARS: usize = 100;
/// What the links of a list keep of the address of its page.
const KEPT: [&str; 5] = ["service", "name", "tab", "node", FIND];
/// What is written into the field that finds rows.
const FIND: &str = "find";
const SORT: &str = "sort";
const AFTER: &str = "after";

/// The names and types of fields.
pub type Fields = &'static [(&'static str, FieldType)];

/// A row of a list that has pages.
pub trait Row {
    /// By these fields people can order and filter the list. The API calls them so, too.
    const FIELDS: Fields;

    /// The name that no other row has.
    fn key(&self) -> String;

    fn field(&self, call: &Call, name: &str) -> Value;
}

/// The rows of one page.
pub struct Listing<T> {
    page: &'static str,
    pub rows: Vec<T>,
    /// How many more there are, at most as many as a page has.
    spare: usize,
    sort: Option<Sort>,
    /// Where the next page begins.
    next: Option<String>,
}

impl<T: Row> Listing<T> {
    /// Reads a page of a list. `rows` gets the key of the last row before it, and the words that people
    /// look for. It gives nothing for a record without them.
    pub async fn read<'c, I: Iterator<Item = Option<T>>>(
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
        let version = CursorVersion::of(&call.state, cursor.as_ref(), sort.is_some());
        let order = sort.as_ref().map(|sort| RowOrder::new(sort, version));
        let (start, lower_bound) = match (&order, &cursor) {
            (Some(order), Some(cursor)) => ("", cursor.lower_bound(order)),
            (Some(_), None) => ("", Vec::new()),
            (None, Some(cursor)) => (cursor.key.as_str(), Vec::new()),
            // Older bookmarks have the key itself.
            (None, None) => (after, Vec::new()),
        };
        let mut found: Vec<(SortKey, T)> = Vec::new();
        // In another order rows move all the time. So such a list stays as it was opened.
        if !(call.is_update && sort.is_some()) {
            look(rows(start, words), |row| {
                if !filter.matches(|path| value(call, &row, path)) {
                    return false;
                }
                let Some(order) = &order else {
                    found.push((SortKey::default(), row));
                    return found.len() == 2 * ROWS;
                };
                let key = sort_key(call, &row, order);
                if key.as_bytes() > lower_bound.as_slice() {
                    let position = found.partition_point(|(other, _)| *other < key);
                    found.insert(position, (key, row));
                    found.truncate(2 * ROWS);
                }
                false
            })
            .await;
        }
        let spare = found.len().saturating_sub(ROWS);
        // Its updates have the rows of the next page, too: rows move there when new ones come.
        if !call.is_update {
            found.truncate(ROWS);
        }
        let last = found.last().filter(|_| spare > 0 && !call.is_update);
        call.goes_on.set(call.goes_on.get() || last.is_some());
        let next = last.map(|(sort_key, row)| match &order {
            Some(order) => Cursor::after_whole_sort_key(sort_key, order),
            None => Cursor::after_key(&row.key(), CursorVersion::V1),
        });
        let next = next.map(|next| call.service().cursor_token(call.state.index, next, ""));
        Self {
            page,
            rows: found.into_iter().map(|(_, row)| row).collect(),
            spare,
            sort,
            next,
        }
    }

    /// Says that there are new rows. It stays hidden until the script finds some.
    pub fn news(&self) -> Markup {
        html! { button type="button" id="news" hidden data-spare=(self.spare) {} }
    }

    /// The head of a column. A click orders the list by this field, another one the other way, and a third
    /// one takes that back.
    pub fn column(&self, call: &Call, class: &str, field: &str, title: &str) -> Markup {
        let first = Sort::parse(field);
        let sort = self.sort.as_ref().filter(|sort| sort.field == first.field);
        let now = sort.map(|sort| match sort.is_descending {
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
            th class=[Some(class).filter(|class| !class.is_empty())] aria-sort=[now] {
                a href=(self.link(call, &[(SORT, &next)])) { (title) }
            }
        }
    }

    /// The ways to the first and the next page.
    pub fn more(&self, call: &Call) -> Markup {
        let sort = (SORT, call.query.get(SORT));
        html! {
            nav.more aria-label="More" {
                @if !call.query.get(AFTER).is_empty() { a href=(self.link(call, &[sort])) { "First page" } }
                @if let Some(next) = &self.next { a href=(self.link(call, &[sort, (AFTER, next)])) rel="next" { "Next page" } }
            }
        }
    }

    fn link(&self, call: &Call, more: &[(&str, &str)]) -> String {
        let kept = KEPT.map(|name| (name, call.query.get(name)));
        link(self.page, &[&kept, more].concat())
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
        FieldValue::Text(text) => FieldValue::Text(text.chars().take(SORTED_CHARS).collect()),
        value => value,
    };
    let mut key = SortKey::default();
    order.encode(&value, &row.key(), &mut key);
    key
}

/// Takes the records that fit, until `take` says that it has enough. There may be millions.
pub async fn look<T>(records: impl Iterator<Item = Option<T>>, mut take: impl FnMut(T) -> bool) {
    for (count, record) in iter::zip(1.., records) {
        if record.is_some_and(&mut take) {
            return;
        }
        if count % RECORDS == 0 {
            yield_now().await;
        }
    }
}

/// The field that finds rows by words or by a filter.
pub fn search(call: &Call, page: &str, label: &str) -> Markup {
    let others = KEPT.into_iter().filter(|name| *name != FIND);
    let others = others
        .chain([SORT])
        .map(|name| (name, call.query.get(name)));
    html! {
        form action=(page) role="search" {
            @for (name, value) in others.filter(|(_, value)| !value.is_empty()) { input type="hidden" name=(name) value=(value); }
            input type="search" name=(FIND) value=(call.query.get(FIND)) aria-label=(label) placeholder=(label) autocomplete="off";
            button { "Find" }
        }
    }
}
