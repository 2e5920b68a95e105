//! Converts rosters and pending subscription requests.

use std::collections::{BTreeMap, HashMap, HashSet};

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::import::check;
use hearth_service::import::line::{Contact, Line, Roster};
use hearth_service::rosters::NICKNAME_MAX;
use hearth_state::rosters::Subscription;

use super::Openfire;
use crate::row::{Row, sanitized};

/// The rank and name of each roster group, by roster item id.
type RosterGroups = HashMap<i64, Vec<(i64, String)>>;

/// The rows of `ofRoster` and `ofRosterGroups`, in compact form because there may be millions.
#[derive(Default)]
pub(crate) struct Contacts {
    /// Entries by the owner's username as stored.
    lists: BTreeMap<String, Vec<Entry>>,
    groups: RosterGroups,
    /// The number of items that are marked as removed.
    removed: usize,
    /// The number of roster groups without an item id or a name.
    damaged_groups: usize,
}

/// One row: a roster item, a pending request with its stanza, or both.
struct Entry {
    /// The id by which `ofRosterGroups` refers to the row.
    id: i64,
    contact: Contact,
    is_item: bool,
    request: Option<String>,
}

impl Contacts {
    pub(crate) fn record(&mut self, mut row: Row) {
        let number = |column| row.number(column).unwrap_or(-1);
        let id = number("rosterid");
        let pending_out = number("ask") == 0;
        let pending_in = number("recv") == 1;
        let subscription = match number("sub") {
            0 => Subscription::None,
            1 => Subscription::To,
            2 => Subscription::From,
            3 => Subscription::Both,
            _ => {
                self.removed += 1;
                return;
            }
        };

        // A request from a contact who is already subscribed is redundant.
        let is_request = pending_in && !subscription.has_from();
        let request = is_request.then(|| row.take("stanza").unwrap_or_default());
        let is_item = !is_request || pending_out || subscription != Subscription::None;

        let owner = row.take("username").unwrap_or_default();
        let jid = row.take("jid").unwrap_or_default();
        let contact = Contact {
            jid,
            nickname: row.text("nick").map(|nick| sanitized(nick, NICKNAME_MAX)),
            groups: Vec::new(),
            subscription,
            asked: pending_out,
            approved: false,
        };
        self.lists.entry(owner).or_default().push(Entry {
            id,
            contact,
            is_item,
            request,
        });
    }

    pub(crate) fn record_group(&mut self, row: &Row) {
        let (Some(id), Some(name)) = (row.number("rosterid"), row.text("groupname")) else {
            self.damaged_groups += 1;
            return;
        };

        let rank = row.number("rank").unwrap_or_default();
        let groups = self.groups.entry(id).or_default();
        groups.push((rank, sanitized(name, NICKNAME_MAX)));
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

        // Several spellings of a username can have the same normalized form.
        let mut rosters = BTreeMap::<Localpart, Vec<Entry>>::new();
        for (owner, entries) in lists {
            if let Some(name) = self.owner("ofroster", entries.len(), &owner, "contacts") {
                rosters.entry(name).or_default().extend(entries);
            }
        }
        for (name, entries) in rosters {
            self.convert_roster(&name, entries, &mut groups, domain);
        }

        let unused = damaged_groups + groups.values().map(Vec::len).sum::<usize>();
        let reason = "are damaged, or belong to contacts that are not imported";
        self.report.lose_unnamed("ofrostergroups", unused, reason);
    }

    /// Converts the rows of one user, and takes the groups of their contacts out of `groups`.
    fn convert_roster(
        &mut self,
        owner: &Localpart,
        entries: Vec<Entry>,
        groups: &mut RosterGroups,
        domain: &Domain,
    ) {
        let mut roster = Roster {
            username: owner.to_string(),
            ..Roster::default()
        };
        let mut seen = HashSet::new();
        let mut rows = 0;
        for entry in entries {
            let mut contact = entry.contact;
            let label = || format!("{} of {owner}", contact.jid);
            let Ok(jid) = BareJid::parse(&contact.jid) else {
                let reason = "not a valid JID, so the contact is skipped";
                self.report.lose("ofroster", 1, label(), reason);
                continue;
            };

            if let Some(stanza) = entry.request {
                roster.requests.push((contact.jid.clone(), stanza));
            }
            if entry.is_item && !seen.insert(jid.clone()) {
                let reason = "a duplicate roster item; the first entry is kept";
                self.report.lose("ofroster", 1, label(), reason);
                continue;
            }

            rows += 1;
            if entry.is_item {
                self.report_remote_contact(jid.domain(), domain);
                let mut ranked = groups.remove(&entry.id).unwrap_or_default();
                ranked.sort();
                contact.groups = ranked.into_iter().map(|(_, group)| group).collect();
                roster.contacts.push(contact);
            }
        }

        self.push_roster(roster, rows);
    }

    /// Adds the roster to the import, unless the cluster would reject it. `rows` counts its rows in `ofRoster`.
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
