//! Converts rosters and pending subscription requests.

use std::collections::{BTreeMap, HashMap, HashSet};

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::import::check;
use hearth_service::import::line::{Contact, Line, Roster};
use hearth_service::rosters::NICKNAME_MAX;
use hearth_state::rosters::Subscription;

use super::Openfire;
use crate::row::{Row, sanitized};

/// The rows of `ofRoster` and `ofRosterGroups`, in compact form because there may be millions.
#[derive(Default)]
pub(crate) struct Contacts {
    /// Entries by the owner's username as stored.
    lists: BTreeMap<String, Vec<(i64, Entry)>>,
    /// The rank and name of each roster group, by roster item id.
    groups: HashMap<i64, Vec<(i64, String)>>,
    /// The number of items that are marked as removed.
    removed: usize,
    /// The number of roster groups without an item id or a name.
    damaged_groups: usize,
}

/// One row: a roster item, a pending request with its stanza, or both.
struct Entry {
    contact: Contact,
    is_item: bool,
    request: Option<String>,
}

impl Contacts {
    pub(crate) fn record(&mut self, mut row: Row) {
        let number = |column| row.number(column).unwrap_or(-1);
        let (id, sub) = (number("rosterid"), number("sub"));
        let (pending_out, pending_in) = (number("ask") == 0, number("recv") == 1);
        let subscription = match sub {
            0 => Subscription::None,
            1 => Subscription::To,
            2 => Subscription::From,
            3 => Subscription::Both,
            _ => {
                self.removed += 1;
                return;
            }
        };
        let owner = row.take("username").unwrap_or_default();
        let jid = row.take("jid").unwrap_or_default();
        let list = self.lists.entry(owner).or_default();
        let is_request = pending_in && !subscription.has_from();
        let request = is_request.then(|| row.take("stanza").unwrap_or_default());
        let is_item = !is_request || pending_out || subscription != Subscription::None;
        let contact = Contact {
            jid,
            nickname: row.text("nick").map(|nick| sanitized(nick, NICKNAME_MAX)),
            groups: Vec::new(),
            subscription,
            asked: pending_out,
            approved: false,
        };
        list.push((
            id,
            Entry {
                contact,
                is_item,
                request,
            },
        ));
    }

    pub(crate) fn record_group(&mut self, row: &Row) {
        let (id, rank) = (row.number("rosterid"), row.number("rank"));
        let group = row.text("groupname");
        if let (Some(id), Some(group)) = (id, group.map(|name| sanitized(name, NICKNAME_MAX))) {
            let groups = self.groups.entry(id).or_default();
            groups.push((rank.unwrap_or_default(), group));
        } else {
            self.damaged_groups += 1;
        }
    }
}

impl Openfire {
    pub(super) fn convert_rosters(&mut self, domain: &Domain) {
        let Contacts {
            lists,
            mut groups,
            removed,
            damaged_groups,
        } = std::mem::take(&mut self.contacts);
        self.report
            .lose_unnamed("ofroster", removed, "contacts that had been removed");
        let mut rosters = BTreeMap::<Localpart, Vec<(i64, Entry)>>::new();
        for (owner, entries) in lists {
            if let Some(name) = self.owner("ofroster", entries.len(), &owner, "contacts") {
                rosters.entry(name).or_default().extend(entries);
            }
        }
        for (name, entries) in rosters {
            let mut roster = Roster {
                username: name.to_string(),
                ..Roster::default()
            };
            let (mut known, mut rows) = (HashSet::new(), 0);
            for (
                id,
                Entry {
                    mut contact,
                    is_item,
                    request,
                },
            ) in entries
            {
                let label = || format!("{} of {name}", contact.jid);
                let Ok(jid) = BareJid::parse(&contact.jid) else {
                    self.report.lose(
                        "ofroster",
                        1,
                        label(),
                        "not a valid JID, so the contact is skipped",
                    );
                    continue;
                };
                roster
                    .requests
                    .extend(request.map(|stanza| (contact.jid.clone(), stanza)));
                if is_item && !known.insert(jid.clone()) {
                    self.report.lose(
                        "ofroster",
                        1,
                        label(),
                        "a duplicate roster item; the first entry is kept",
                    );
                    continue;
                }
                rows += 1;
                if is_item {
                    self.report_remote_contact(jid.domain(), domain);
                    let mut own = groups.remove(&id).unwrap_or_default();
                    own.sort();
                    contact.groups = own.into_iter().map(|(_, group)| group).collect();
                    roster.contacts.push(contact);
                }
            }
            self.push_roster(roster, rows);
        }
        let unused = damaged_groups + groups.values().map(Vec::len).sum::<usize>();
        self.report.lose_unnamed(
            "ofrostergroups",
            unused,
            "are damaged, or belong to contacts that are not imported",
        );
    }

    fn push_roster(&mut self, roster: Roster, rows: usize) {
        let groups: usize = roster.contacts.iter().map(|one| one.groups.len()).sum();
        let kept: usize = match check::roster(roster.clone()) {
            Ok(checked) => checked
                .contacts
                .iter()
                .map(|(_, one)| one.groups.len())
                .sum(),
            Err(reason) => {
                let reason = format!("the roster cannot be imported: {reason}");
                self.report.settle(
                    &[("ofroster", rows), ("ofrostergroups", groups)],
                    &roster.username,
                    Some(&reason),
                );
                return;
            }
        };
        let reason = "has a contact with blank, repeated or too many groups, which are left out";
        self.report.lose(
            "ofrostergroups",
            groups.saturating_sub(kept),
            &roster.username,
            reason,
        );
        self.report.imported("ofrostergroups", kept);
        self.report.imported("ofroster", rows);
        self.report.count("contacts", roster.contacts.len() as u64);
        self.report
            .count("requests of contacts", roster.requests.len() as u64);
        self.after_accounts.push(Line::Roster(roster));
    }

    fn report_remote_contact(&mut self, other: &str, own: &Domain) {
        if other != own.as_str() && !other.ends_with(&format!(".{own}")) {
            let reason = "contacts on this server are imported, but can be reached only once federation is on and allows the domain";
            self.report.record_loss(other, reason);
        }
    }
}
