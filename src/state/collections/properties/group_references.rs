//! Updates the properties that grant permissions to a group when that group is renamed or deleted.

use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::{Reference, reference};

use super::account_references::entries;
use super::{ADMIN_GROUP, JID_LISTS, Properties};
use crate::{Context, Event, Output};

impl Properties {
    /// Whether the members of a group administer the server or one of its services.
    pub fn is_privileged_group(&self, group: &str) -> bool {
        self.is_admin_group(group) || self.is_service_admin_group(group)
    }

    pub(super) fn follow_members(
        &mut self,
        cx: &Context,
        name: &str,
        joined: Vec<BareJid>,
        left: &[BareJid],
    ) -> Output {
        let mut output = Output {
            effects: self.appoint_members(cx, name, &joined),
            ..Output::default()
        };

        if cx.rules().has_admin_group() && self.value(ADMIN_GROUP) == Some(name) {
            output.append(self.update_admin_group(cx, |group| {
                for jid in left {
                    group.remove(jid);
                }
                group.extend(joined);
            }));
        }
        output
    }

    pub(super) fn rename_group(
        &mut self,
        cx: &Context,
        from: &str,
        to: &str,
        members: Vec<BareJid>,
    ) -> Output {
        // The property can name a group before it exists.
        let becomes_admin_group = self.value(ADMIN_GROUP) == Some(to);
        let appointed = self.appoint_members(cx, to, &members);

        let mut output = self.replace_group(cx, from, Some(to));
        output.effects.extend(appointed);
        if becomes_admin_group {
            output.append(self.update_admin_group(cx, |group| group.extend(members)));
        }
        output
    }

    /// Renames a group in all properties that name it, or removes it from them.
    pub(super) fn replace_group(&mut self, cx: &Context, from: &str, to: Option<&str>) -> Output {
        let mut changes = Vec::new();
        if self.value(ADMIN_GROUP) == Some(from) {
            changes.push((ADMIN_GROUP, to.unwrap_or_default().to_owned()));
        }
        for key in JID_LISTS {
            let list = self.value(key).unwrap_or_default();
            changes.extend(replaced(list, from, to, &cx.domain).map(|list| (key, list)));
        }
        let keys: Vec<&str> = changes.iter().map(|(key, _)| *key).collect();
        let mut output = Output {
            note: (!keys.is_empty()).then(|| format!("also changed: {}", keys.join(", "))),
            ..Output::default()
        };
        for (key, value) in changes {
            if value.is_empty() {
                self.stored.remove(key);
            } else {
                self.set(key.into(), value);
            }
            output.events.push(Event::PropertyChanged(key.into()));
        }
        output
    }
}

fn names_group(entry: &str, group: &str) -> bool {
    matches!(reference(entry), Ok(Reference::Group(name)) if name == group)
}

/// A comma-separated list with the JID of a group replaced or removed. `None` if it lacks that group.
fn replaced(list: &str, from: &str, to: Option<&str>, domain: &Domain) -> Option<String> {
    let is_group = |entry: &&str| names_group(entry, from);
    let (found, mut others): (Vec<&str>, Vec<&str>) = entries(list).partition(is_group);
    let new = to.map(|to| groupjid::encode(to, domain).to_string());
    others.extend(new.as_deref());
    (!found.is_empty()).then(|| others.join(","))
}
