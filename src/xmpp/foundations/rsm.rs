//! Pagination with result set management (RSM, XEP-0059).

use std::collections::BTreeMap;

use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The page that a client requests. Items are identified by their ids in the list.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RsmRequest {
    /// The maximum number of items.
    pub max: Option<usize>,
    /// The page starts after this item.
    pub after: Option<String>,
    /// The page ends before this item.
    pub before: Option<String>,
    /// Whether to page backwards from the end.
    pub from_end: bool,
}

impl RsmRequest {
    /// Parses the `<set/>` of a request. Without one, the first page is requested.
    ///
    /// # Errors
    /// The request has an `<index/>`, or its `<max/>` is not a number.
    pub(crate) fn of(request: &Element) -> Result<Self, StanzaError> {
        let Some(set) = request.child("set", ns::RSM) else {
            return Ok(Self::default());
        };
        if set.child("index", ns::RSM).is_some() {
            return Err(StanzaCondition::FeatureNotImplemented.into());
        }
        let named = |name| set.child(name, ns::RSM).map(Element::text);
        let item = |name| named(name).filter(|id| !id.is_empty());
        let max = named("max").map(|max| max.trim().parse());
        Ok(Self {
            max: max.transpose().map_err(|_| StanzaCondition::BadRequest)?,
            after: item("after").map(Into::into),
            before: item("before").map(Into::into),
            from_end: named("before").is_some(),
        })
    }
}

/// A page, selected in a single pass over the whole list.
#[derive(Debug)]
pub(crate) struct Page<K, V> {
    pub items: BTreeMap<K, V>,
    /// The effective page size.
    limit: usize,
    /// The length of the whole list.
    count: usize,
}

impl RsmRequest {
    /// Selects the requested page in key order, with at most `limit` items. `key` parses an item
    /// id.
    ///
    /// # Errors
    /// `after` or `before` is not a valid id.
    pub(crate) fn page<'w, K: Ord, V>(
        &'w self,
        all: impl Iterator<Item = (K, V)>,
        limit: usize,
        key: impl Fn(&'w str) -> Option<K>,
    ) -> Result<Page<K, V>, StanzaError> {
        let named = |id: &'w Option<String>| {
            let key = id.as_deref().map(&key);
            key.map(|key| key.ok_or(StanzaCondition::ItemNotFound))
                .transpose()
        };
        let (after, before) = (named(&self.after)?, named(&self.before)?);
        let mut page = Page {
            items: BTreeMap::new(),
            limit: self.max.unwrap_or(limit).min(limit),
            count: 0,
        };
        for (key, value) in all {
            page.count += 1;
            let follows = after.as_ref().is_none_or(|after| key > *after);
            if !follows || before.as_ref().is_some_and(|before| key >= *before) {
                continue;
            }
            page.items.insert(key, value);
            if page.items.len() > page.limit {
                match self.from_end {
                    true => page.items.pop_first(),
                    false => page.items.pop_last(),
                };
            }
        }
        Ok(page)
    }
}

impl<K, V> Page<K, V> {
    /// Whether there are other pages.
    pub(crate) fn is_partial(&self) -> bool {
        self.items.len() < self.count
    }

    /// The `<set/>` of the response: the first and last id, the page size and the total count.
    pub(crate) fn set(&self, id: impl Fn(&K) -> String) -> Element {
        let number =
            |name, number: usize| Element::new(name, ns::RSM).with_text(number.to_string());
        let mut keys = self.items.keys();
        let first = keys.next().map(&id);
        let last = keys.next_back().map(&id).or_else(|| first.clone());
        ends(first.zip(last))
            .with_child(number("max", self.limit))
            .with_child(number("count", self.count))
    }
}

/// A `<set/>` with the ids of the first and last item, if the page is not empty.
pub(crate) fn ends(ends: Option<(String, String)>) -> Element {
    let named = |name, id| Element::new(name, ns::RSM).with_text(id);
    let ends = ends.map(|(first, last)| [named("first", first), named("last", last)]);
    Element::new("set", ns::RSM).with_children(ends.into_iter().flatten())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_read_in_pages_from_both_ends() {
        let read = |set: &str| {
            let request = format!("<q><set xmlns='{}'>{set}</set></q>", ns::RSM);
            let rsm = RsmRequest::of(&Element::stored(&request).unwrap()).unwrap();
            let all = [5, 1, 4, 2, 3].into_iter().map(|number| (number, ()));
            let page = rsm.page(all, 2, |id| id.parse().ok()).ok()?;
            assert_eq!((page.count, page.limit), (5, 2));
            Some(page.items.into_keys().collect::<Vec<i32>>())
        };
        assert_eq!(read(""), Some(vec![1, 2]));
        assert_eq!(read("<max>9</max><after>2</after>"), Some(vec![3, 4]));
        assert_eq!(read("<before/>"), Some(vec![4, 5]));
        assert_eq!(read("<before>4</before>"), Some(vec![2, 3]));
        assert_eq!(read("<after>5</after>"), Some(Vec::new()));
        assert_eq!(read("<after>x</after>"), None);
    }
}
