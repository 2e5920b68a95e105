//! Collects the privacy lists (XEP-0016) of another server, and reports what cannot be imported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_service::import::line::{Blocks, Line};
use hearth_service::privacy::xml;
use hearth_state::blocks::{List, Lists};
use hearth_xml::Element;

use super::report::Report;

/// Where Openfire keeps the lists. Other sources have no balance.
pub(crate) const TABLE: &str = "ofprivacylist";

#[derive(Default)]
pub(crate) struct PrivacyLists(BTreeMap<Localpart, Lists>);

/// A list as the other server has stored it.
pub(crate) struct StoredList<'a> {
    pub name: &'a str,
    pub element: &'a Element,
    pub is_default: bool,
}

impl PrivacyLists {
    /// Add an account's default list first, so that it is not the one that exceeds a limit.
    /// Returns whether the list is imported.
    pub(crate) fn add(
        &mut self,
        owner: &Localpart,
        stored: &StoredList<'_>,
        report: &mut Report,
    ) -> bool {
        let what = format!("{owner} ({})", stored.name);
        let list = read_items(stored.element, &what, report);

        // The list is added to a copy, which is kept only if it stays within the limits.
        let mut lists = self.0.get(owner).cloned().unwrap_or_default();
        let name = xml::parse_name(Some(stored.name)).map_err(|error| error.to_string());
        let added = name.and_then(|name| {
            lists.put(Arc::clone(&name), list);
            if stored.is_default {
                lists.set_default(Some(name));
            }
            let within_limits = lists.check_limits(&Lists::default());
            within_limits.map_err(|refusal| refusal.to_string())
        });

        match &added {
            Ok(()) if lists.is_empty() => {}
            Ok(()) => drop(self.0.insert(owner.clone(), lists)),
            Err(error) => report.lose(
                TABLE,
                1,
                what,
                format!("a privacy list is not imported: {error}"),
            ),
        }
        added.is_ok()
    }

    /// Adds the lists in a `<query/>` of XEP-0227.
    pub(crate) fn add_query(&mut self, owner: &Localpart, query: &Element, report: &mut Report) {
        let default = xml::default_name(query);
        let lists = query.children().filter(|child| child.name() == "list");
        let mut lists = Vec::from_iter(lists.map(|element| StoredList {
            name: element.attr("name").unwrap_or_default(),
            is_default: default.is_some() && element.attr("name") == default,
            element,
        }));
        lists.sort_by_key(|list| !list.is_default);
        for list in &lists {
            self.add(owner, list, report);
        }
    }

    pub(crate) fn count(&self, report: &mut Report) {
        let count: usize = self.0.values().map(|lists| lists.iter().count()).sum();
        report.count("privacy lists", count as u64);
    }

    pub(crate) fn into_lines(self) -> impl Iterator<Item = Line> {
        self.0.into_iter().map(|(owner, lists)| {
            Line::Blocks(Blocks {
                username: owner.to_string(),
                jids: lists.blocked().iter().map(ToString::to_string).collect(),
                lists: Some(xml::all_lists(&lists).to_string()),
            })
        })
    }
}

/// Other servers accept items with the same order. Such items apply in document order.
fn read_items(list: &Element, what: &str, report: &mut Report) -> List {
    let mut items = Vec::new();
    for item in list.children() {
        match xml::parse_item(item) {
            Ok(item) => items.push(item),
            Err(error) => report.record_loss(
                what,
                format!("an item of a privacy list is skipped: {error}"),
            ),
        }
    }
    items.sort_by_key(|item| item.order);
    let orders: BTreeSet<u32> = items.iter().map(|item| item.order).collect();
    match orders.len() == items.len() {
        true => items.into(),
        false => List::numbered(items),
    }
}
