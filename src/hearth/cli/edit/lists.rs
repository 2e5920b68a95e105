//! Turns the options that replace a list, such as `--member`, into the entries of a merge patch.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::{Reference, listed_name, reference, user_reference};
use hearth_service::patch::user_key;
use serde_json::Value;

use crate::cli::Failure;
use crate::cli::client::Client;
use crate::cli::failure::warn;
use crate::cli::names::RemoteNames;
use crate::cli::verb::JsonObject;

const GROUP_AFFILIATIONS: &str = "groupAffiliations";
const OUTCAST: &str = "outcast";
/// Each implies the later ones.
const RANKS: [&str; 3] = ["owner", "admin", "member"];

/// A list of a `PUT`, and the object that has its entries in a patch.
#[derive(Debug)]
pub(crate) struct KeyedList {
    pub field: &'static str,
    pub object: &'static str,
    /// The value of its entries. `None` stands for `true`.
    pub value: Option<&'static str>,
    pub names: Names,
}

impl KeyedList {
    pub(crate) const fn new(
        field: &'static str,
        object: &'static str,
        value: Option<&'static str>,
        names: Names,
    ) -> Self {
        Self {
            field,
            object,
            value,
            names,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Names {
    Users,
    Groups,
    /// As in Openfire's rooms: a bare name is a domain if it has a dot, and else a user.
    Affiliates,
}

/// Reads the entries of lists as the `PUT` would.
struct ListReader {
    own: Domain,
    groups: BTreeSet<String>,
}

/// `changes` with its lists replaced by entries. `None` if the names cannot be resolved, so that the `PUT` has to.
pub(super) fn to_patch(
    client: &Client,
    lists: &[KeyedList],
    current: &JsonObject,
    changes: &JsonObject,
) -> Result<Option<Value>, Failure> {
    let (replaced, kept): (Vec<_>, Vec<_>) = lists
        .iter()
        .partition(|list| changes.contains_key(list.field));
    let may_name_groups = replaced.iter().any(|list| {
        list.names == Names::Affiliates && names(changes, list).any(|name| !name.contains('@'))
    });
    let Some(reader) = ListReader::fetch(client, may_name_groups)? else {
        return Ok(None);
    };

    let mut patch = changes.clone();
    patch.retain(|name, _| lists.iter().all(|list| list.field != name));
    let mut patch = Value::Object(patch);
    for list in &replaced {
        for (object, key) in reader.stored(current, list) {
            patch[object][key] = Value::Null;
        }
    }

    // A ban comes first in `lists`, and then the highest rank. The first list that has a name decides.
    let mut assigned = BTreeMap::new();
    for list in replaced {
        let higher = kept.iter().filter(|other| outranks(other, list));
        let higher = BTreeMap::from_iter(higher.flat_map(|other| {
            let entries = reader.stored(current, other).into_iter();
            entries.map(|entry| (entry, other.field))
        }));

        for name in names(changes, list) {
            let Some(entry) = reader.typed(name, list) else {
                return Ok(None);
            };

            match higher.get(&entry).or(assigned.get(&entry)) {
                Some(&other) if other == list.field => {}
                Some(other) => warn(&format!(
                    "{name} is not added to {}, because it is in {other}",
                    list.field
                )),
                None => {
                    let (object, key) = &entry;
                    let is_new = || !reader.stored(current, list).contains(&entry);
                    if key.starts_with('@') && !name.ends_with('.') && is_new() {
                        warn(&format!("{name} is stored as a domain, not as a username"));
                    }

                    patch[object][key] = list.value.map_or(Value::Bool(true), Value::from);
                    assigned.insert(entry, list.field);
                }
            }
        }
    }
    Ok(Some(patch))
}

fn names<'o>(object: &'o JsonObject, list: &KeyedList) -> impl Iterator<Item = &'o str> + use<'o> {
    let all = object.get(list.field).and_then(Value::as_array);
    all.into_iter().flatten().filter_map(Value::as_str)
}

/// As with a `PUT`, an admin who is listed as a member stays an admin, but a group is demoted. A banned group stays banned.
fn outranks(one: &KeyedList, other: &KeyedList) -> bool {
    if one.names == Names::Groups {
        return one.value == Some(OUTCAST);
    }

    let rank = |list: &KeyedList| RANKS.iter().position(|rank| Some(*rank) == list.value);
    rank(one)
        .zip(rank(other))
        .is_some_and(|(one, other)| one < other)
}

impl ListReader {
    /// `None` if the caller may not list the groups that are needed.
    fn fetch(client: &Client, with_groups: bool) -> Result<Option<Self>, Failure> {
        let names = RemoteNames::connect(client)?;
        let groups = match with_groups {
            true => names.groups()?.cloned(),
            false => Some(BTreeSet::new()),
        };
        Ok(groups.map(|groups| Self {
            own: names.own,
            groups,
        }))
    }

    /// The object and the key of each entry that a response lists.
    fn stored(&self, current: &JsonObject, list: &KeyedList) -> Vec<(&'static str, String)> {
        let key = |name: &str| match list.names {
            Names::Groups => Some(name.to_owned()),
            Names::Users if !name.contains('@') => Some(name.to_owned()),
            Names::Users | Names::Affiliates => {
                Some(user_key(&BareJid::parse(name).ok()?, &self.own))
            }
        };
        names(current, list)
            .filter_map(key)
            .map(|key| (list.object, key))
            .collect()
    }

    fn has_group(&self, name: &str) -> bool {
        let name = name.to_lowercase();
        self.groups.iter().any(|group| group.to_lowercase() == name)
    }

    /// The object and the key for a name in an option. `None` if it is invalid, or is a group's in a list of users.
    fn typed(&self, name: &str, list: &KeyedList) -> Option<(&'static str, String)> {
        let user = |jid: BareJid| (list.object, user_key(&jid, &self.own));

        Some(match (list.names, reference(name)) {
            (Names::Users, _) => user(user_reference(name, &self.own).ok()?),
            (Names::Groups, Ok(Reference::Group(group))) => (list.object, group),
            (Names::Groups, _) => (list.object, name.to_owned()),
            (Names::Affiliates, reference) => match reference.ok()? {
                Reference::Jid(jid) => user(jid),
                Reference::Group(group) => (GROUP_AFFILIATIONS, group),
                Reference::GroupOrName(name) if self.has_group(&name) => return None,
                Reference::GroupOrName(name) => user(listed_name(&name, &self.own).ok()?),
            },
        })
    }
}
