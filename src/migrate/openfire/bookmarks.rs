//! Converts the room bookmarks of the Bookmarks and Client Control plugins to shared bookmarks.

use std::collections::{BTreeMap, HashMap, HashSet};

use hearth_base::jid::{BareJid, Domain};
use hearth_service::import::check;
use hearth_service::import::line::{ImportedBookmark, Line};
use hearth_service::shared_bookmarks::{MAX_NAME_CHARS, parse_room};
use hearth_state::properties::boolean;
use hearth_state::shared_bookmarks::{Bookmark, MAX_AUDIENCE, MAX_BOOKMARKS};

use super::Openfire;
use crate::row::{Row, sanitized};

/// The `bookmarkType` of a row of `ofBookmarkPerm` that names a user. All others name a group.
pub(super) const USER: i64 = 0;

const URL: &str = "a URL bookmark; Hearth's shared bookmarks are for rooms";
const NO_ADDRESS: &str = "a shared bookmark whose address is not that of a room";
const NO_ROOM: &str = "a shared bookmark for a room that does not exist or is not persistent: create the room, and run hearth bookmark set";
const NO_GROUP: &str = "has a shared bookmark, but there is no such group";
const FOR_NOBODY: &str = "a shared bookmark for no existing group or user";
const OPTION: &str = "an option of a shared bookmark; only the name and autojoin are imported";
const MERGED: &str = "has several shared bookmarks, which become one for all their users, with the name and autojoin of the first";

/// A bookmark, and the numbers of the rows that it is made of, by table.
type Merged = (Bookmark, Vec<(&'static str, usize)>);

impl Openfire {
    pub(super) fn convert_bookmarks(&mut self, own: &Domain) {
        let mut rows = self.take("ofbookmark");
        rows.sort_by_key(|row| row.number("bookmarkid"));
        let mut audiences = by_bookmark(self.take("ofbookmarkperm"));
        let mut options = by_bookmark(self.take("ofbookmarkprop"));

        let groups: HashSet<String> = self.after_accounts.iter().filter_map(Line::group).collect();
        let rooms = self.after_accounts.iter().filter_map(|line| match line {
            Line::Room(room) => Some(check::address(&room.name, own).ok()?.jid()),
            _ => None,
        });
        let rooms: HashSet<BareJid> = rooms.collect();

        let mut by_room = BTreeMap::<BareJid, Merged>::new();
        for row in rows {
            let id = row.number("bookmarkid");
            let name = row.name("bookmarkname");
            let room = match self.bookmarked_room(&row, own, &rooms) {
                Ok(room) => room,
                Err(reason) => {
                    self.report.lose("ofbookmark", 1, name, reason);
                    continue;
                }
            };
            if by_room.contains_key(&room) {
                self.report.record_loss(room.as_str(), MERGED);
            }

            let (autojoin, kept) =
                self.convert_options(name, &options.remove(&id).unwrap_or_default());
            let first = Bookmark {
                name: Some(sanitized(name, MAX_NAME_CHARS)),
                autojoin,
                ..Bookmark::default()
            };
            let (bookmark, sources) = by_room.entry(room).or_insert((first, Vec::new()));
            sources.extend([("ofbookmark", 1), ("ofbookmarkprop", kept)]);

            if row.is_set("isglobal") {
                bookmark.is_for_everyone = true;
            } else {
                for row in audiences.remove(&id).unwrap_or_default() {
                    let is_added = self.add_audience(bookmark, &row, &groups);
                    sources.push(("ofbookmarkperm", is_added.into()));
                }
            }
        }

        for (table, unused) in [("ofbookmarkperm", audiences), ("ofbookmarkprop", options)] {
            let reason = "belong to bookmarks that are not imported, or are for everyone";
            self.report
                .lose_unnamed(table, unused.values().map(Vec::len).sum(), reason);
        }
        self.push_bookmarks(by_room);
    }

    /// The error says why the bookmark is left out.
    fn bookmarked_room(
        &self,
        row: &Row,
        own: &Domain,
        rooms: &HashSet<BareJid>,
    ) -> Result<BareJid, &'static str> {
        if row.name("bookmarktype") != "group_chat" {
            return Err(URL);
        }
        let text = row.name("bookmarkvalue").trim();
        let address = parse_room(text, own).ok();
        let address = address
            .filter(|address| text.contains('@') && address.service != *own)
            .ok_or(NO_ADDRESS)?;
        match self.is_chat_service(&address.service, own) && !rooms.contains(&address.jid()) {
            true => Err(NO_ROOM),
            false => Ok(address.jid()),
        }
    }

    /// Returns whether autojoin is on, and how many options Hearth follows. It reports the others.
    fn convert_options(&mut self, bookmark: &str, rows: &[Row]) -> (bool, usize) {
        let mut autojoin = false;
        let mut kept = 0;
        for row in rows {
            match (row.name("name"), row.name("propvalue")) {
                ("autojoin", value) => {
                    autojoin = boolean::is_true(value);
                    kept += 1;
                }
                (_, "" | "false") => kept += 1,
                (option, _) => self.report.lose(
                    "ofbookmarkprop",
                    1,
                    format!("{option} of {bookmark}"),
                    OPTION,
                ),
            }
        }
        (autojoin, kept)
    }

    /// Returns whether the user or group of the row exists.
    fn add_audience(
        &mut self,
        bookmark: &mut Bookmark,
        row: &Row,
        groups: &HashSet<String>,
    ) -> bool {
        let name = row.name("name");
        if row.number("bookmarktype") == Some(USER) {
            let Some(user) = self.owner("ofbookmarkperm", 1, name, "a shared bookmark") else {
                return false;
            };
            bookmark.users.insert(user);
        } else if groups.contains(name) || self.has_external_groups() {
            bookmark.groups.insert(name.into());
        } else {
            self.report.lose("ofbookmarkperm", 1, name, NO_GROUP);
            return false;
        }
        true
    }

    /// Adds the lines of the bookmarks that are within Hearth's limits.
    fn push_bookmarks(&mut self, by_room: BTreeMap<BareJid, Merged>) {
        let mut count = 0;
        for (room, (bookmark, rows)) in by_room {
            let audience = bookmark.groups.len() + bookmark.users.len();
            if audience == 0 && !bookmark.is_for_everyone {
                self.report.settle(&rows, room.as_str(), Some(FOR_NOBODY));
            } else if audience > MAX_AUDIENCE {
                let reason = format!(
                    "its shared bookmark is left out, because it names more than {MAX_AUDIENCE} groups and users: put the users in a group, and run hearth bookmark set"
                );
                self.report.settle(&rows, room.as_str(), Some(&reason));
                self.report.warn(room.as_str(), reason);
            } else if count == MAX_BOOKMARKS {
                let reason = format!(
                    "its shared bookmark is left out, because Hearth takes up to {MAX_BOOKMARKS}"
                );
                self.report.settle(&rows, room.as_str(), Some(&reason));
                self.report.warn(room.as_str(), reason);
            } else {
                count += 1;
                self.report.settle(&rows, room.as_str(), None);
                let line = ImportedBookmark::of(&room, &bookmark);
                self.after_accounts.push(Line::SharedBookmark(line));
            }
        }
    }
}

fn by_bookmark(rows: Vec<Row>) -> HashMap<Option<i64>, Vec<Row>> {
    let mut all = HashMap::<_, Vec<Row>>::new();
    for row in rows {
        all.entry(row.number("bookmarkid")).or_default().push(row);
    }
    all
}
