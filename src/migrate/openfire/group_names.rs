//! Resolves references to groups as the source database did, before any table is converted.
//!
//! Openfire leaves the comparison to SQL, so with MySQL a row can say `pupils` and mean `Pupils`.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use hearth_base::groupjid;
use hearth_base::jid::{Domain, Jid};
use hearth_service::group_names::case_variants;
use hearth_state::properties::JID_LISTS;

use super::{Openfire, bookmarks, groups};
use crate::row::Row;
use crate::sql::Collation;

const RESOLVED: &str = "is resolved as in the source database; Hearth compares group names exactly, so API clients must use the group's own spelling";
const VARIANTS: &str = "are separate groups whose names differ only in letter case: the rules of one do not apply to the other";

#[derive(Clone, Copy, PartialEq)]
enum Form {
    Name,
    /// Separated by commas.
    Names,
    /// JIDs separated by commas, of which some encode the name of a group.
    Jids,
}

/// The columns of a row that refer to groups.
fn references(table: &str, row: &Row) -> Vec<(&'static str, Form)> {
    let name = row.name("name");
    match table {
        "ofgroupprop" if name == groups::GROUP_LIST => {
            vec![("groupname", Form::Name), ("propvalue", Form::Names)]
        }
        "ofgroupuser" | "ofgroupprop" => vec![("groupname", Form::Name)],
        "ofbookmarkperm" if row.number("bookmarktype") != Some(bookmarks::USER) => {
            vec![("name", Form::Name)]
        }
        "ofpfrules" => [("sourcetype", "fromjid"), ("desttype", "tojid")]
            .into_iter()
            .filter(|(kind, _)| row.name(kind) == "Group")
            .map(|(_, column)| (column, Form::Name))
            .collect(),
        "ofmucaffiliation" | "ofmucmember" => vec![("jid", Form::Jids)],
        "ofmucserviceprop" if matches!(name, "create.jid" | "sysadmin.jid") => {
            vec![("propvalue", Form::Jids)]
        }
        "ofproperty" if JID_LISTS.contains(&name) => vec![("propvalue", Form::Jids)],
        _ => Vec::new(),
    }
}

#[derive(Default)]
pub(super) struct GroupNames {
    collation: Collation,
    by_key: HashMap<String, Vec<String>>,
}

impl GroupNames {
    /// The group's own spelling, if the name matches exactly one group and is spelled differently.
    pub(super) fn respelled(&self, name: &str) -> Option<&str> {
        match self.by_key.get(&self.collation.key(name))?.as_slice() {
            [only] if only != name => Some(only.as_str()),
            _ => None,
        }
    }

    fn rewrite(
        &self,
        text: &str,
        form: Form,
        domain: &Domain,
        changes: &mut BTreeMap<String, String>,
    ) -> String {
        let mut resolve = |entry: &str| {
            let name = match form {
                Form::Name => entry.to_owned(),
                Form::Names => entry.trim().to_owned(),
                Form::Jids => groupjid::decode(&Jid::parse(entry.trim()).ok()?)?,
            };
            let own = self.respelled(&name)?;
            changes.insert(name, own.to_owned());
            Some(match form {
                Form::Jids => groupjid::encode(own, domain).to_string(),
                Form::Name | Form::Names => own.to_owned(),
            })
        };
        let entries = text.split(|c: char| c == ',' && form != Form::Name);
        let entries = entries.map(|entry| resolve(entry).unwrap_or_else(|| entry.to_owned()));
        Vec::from_iter(entries).join(",")
    }
}

impl Openfire {
    pub(super) fn resolve_group_names(&mut self, collation: Collation, domain: &Domain) {
        if !self.uses_database("group") {
            return;
        }

        let rows = self.rows("ofgroup").iter();
        let names: BTreeSet<String> = rows.map(|row| row.name("groupname").to_owned()).collect();
        for (one, other) in case_variants(names.iter().map(String::as_str)) {
            self.report
                .record_loss(format!("{one} and {other}"), VARIANTS);
        }

        let mut by_key = HashMap::<String, Vec<String>>::new();
        for name in names {
            by_key.entry(collation.key(&name)).or_default().push(name);
        }
        self.group_names = GroupNames { collation, by_key };

        for (name, own) in self.respell_references(domain) {
            self.report
                .record_loss(format!("{name} for {own}"), RESOLVED);
        }
    }

    /// Rewrites all references to groups. Returns each changed spelling with the group's own.
    fn respell_references(&mut self, domain: &Domain) -> BTreeMap<String, String> {
        let mut changes = BTreeMap::new();
        for (table, rows) in &mut self.tables {
            for row in rows {
                for (column, form) in references(table, row) {
                    if let Some(text) = row.text_mut(column) {
                        *text = self.group_names.rewrite(text, form, domain, &mut changes);
                    }
                }
            }
        }
        changes
    }
}
