//! Groups of the company's directory: who is in them is decided there. Who sees them in contact lists
//! is decided here.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Group, Groups, PEOPLE_MAX, Role};
use crate::base::clock::Timestamp;
use crate::base::formats::Since;
use crate::base::jid::BareJid;
use crate::state::users::EntryId;
use crate::state::{Context, Output, Reply};

/// Where a group comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The distinguished name.
    pub dn: Box<str>,
    /// Since when the directory lacks it.
    pub gone: Option<Timestamp>,
    /// `None` if the directory provides no id, or the group has not been synced since format 3.
    #[serde(with = "Since::<3>")]
    pub id: Option<EntryId>,
}

/// What is new of a group in the directory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Renewed {
    pub name: Arc<str>,
    pub dn: Box<str>,
    pub description: Option<Box<str>>,
    pub joined: Vec<BareJid>,
    pub left: Vec<BareJid>,
    #[serde(with = "Since::<3>")]
    pub id: Option<EntryId>,
}

impl Groups {
    /// A group that was made here keeps its name for itself.
    pub(super) fn renew(&mut self, renewed: Vec<Renewed>) -> Output {
        let mut output = Output::default();
        for Renewed {
            name,
            dn,
            description,
            joined,
            left,
            id,
        } in renewed
        {
            let old = self.get(&name).map(|group| Group::clone(group));
            if old.as_ref().is_some_and(|old| old.entry.is_none()) {
                continue;
            }
            let mut group = Group {
                description,
                entry: Some(Entry { dn, gone: None, id }),
                ..old.unwrap_or_default()
            };
            for jid in &left {
                group.people.remove(jid);
            }
            let room = PEOPLE_MAX.saturating_sub(group.people.len());
            let joined = joined.into_iter().take(room);
            group.people.extend(joined.map(|jid| (jid, Role::Member)));
            output.append(self.put(&name, group));
        }
        output
    }

    /// The directory lacks these groups. They are empty from now on, and keep what was set here.
    pub(super) fn miss(&mut self, cx: &Context, names: &[Arc<str>]) -> Output {
        let mut output = Output::default();
        let mut count = 0;
        for name in names {
            let Some(mut group) = self.get(name).map(|group| Group::clone(group)) else {
                continue;
            };
            let Some(entry) = group.entry.as_mut().filter(|entry| entry.gone.is_none()) else {
                continue;
            };
            entry.gone = Some(cx.at);
            group.people.clear();
            output.append(self.put(name, group));
            count += 1;
        }
        output.reply = Some(Reply::Count(count));
        output
    }
}
