//! What a change did: the differences between the states before and after it.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::atomic::AdminLockout;
use hearth_state::communication_rules::Rule;
use hearth_state::properties::ADMIN_GROUP;
use hearth_state::rooms::{Address, Room};
use hearth_state::services::label;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::draft::Draft;
use super::{FederationDocument, ItemRef, Kind, RuleDocument, ServiceDocument, room_name};
use crate::Caller;
use crate::automation::patch::{
    BookmarkDocument, Difference, Document, GroupDocument, RoomDocument, differences,
};
use crate::chat::communication_rules::deleted_rule_group;
use crate::common::properties::{displayed_value, is_masked};

/// What a change did, or what it would do.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct ChangeReport {
    /// The items that differ between the states before and after the change, by kind and name.
    pub changes: Vec<ItemChange>,
    /// How many further items change, of kinds that the caller may not read.
    pub hidden: usize,
    /// How many items the manifest omits, which only `prune` would delete.
    pub kept: usize,
    /// What is accepted, but probably not intended.
    pub warnings: Vec<ItemWarning>,
    /// False if the change takes several log entries, between which others see a part of it.
    pub atomic: bool,
    /// Who loses their administrative access; null if nobody does.
    pub lockout: Option<Lockout>,
    /// Whether a request with the same `Idempotency-Key` was applied before. The other fields then say nothing about it.
    pub replayed: bool,
}

/// The change of one item.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ItemChange {
    pub kind: Kind,
    /// The name under which the cluster lists it. That of a rule is made of its parties.
    pub name: String,
    pub action: ChangeAction,
    /// Whether it changes only because another item does.
    pub consequence: bool,
    /// For a new item, what differs from the defaults.
    pub fields: Vec<FieldChange>,
    /// The value that is in effect after a property is deleted; null if it has none.
    pub default: Option<String>,
}

/// What happens to an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum ChangeAction {
    Create,
    Update,
    Delete,
}

/// The change of one field or entry.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct FieldChange {
    /// The field, and the key if it is an entry of an object.
    pub path: Vec<String>,
    /// Null if it was absent.
    #[schemars(schema_with = "any_value")]
    pub old: Value,
    /// Null if it is removed.
    #[schemars(schema_with = "any_value")]
    pub new: Value,
    /// Whether it is a secret. `old` and `new` then have `true` in place of a value.
    pub secret: bool,
}

fn any_value(_: &mut SchemaGenerator) -> Schema {
    let text = json_schema!({ "type": "string", "nullable": true });
    let list = json_schema!({ "type": "array", "items": { "type": "string" } });
    let object = json_schema!({ "type": "object", "additionalProperties": true });
    json_schema!({ "anyOf": [text, { "type": "boolean" }, { "type": "integer", "format": "int64" }, list, object] })
}

/// A warning about one item.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ItemWarning {
    #[serde(flatten)]
    pub item: ItemRef,
    /// A text for people.
    pub message: String,
}

/// The caller, or every administrator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum Lockout {
    Caller,
    Everybody,
}

impl From<AdminLockout> for Lockout {
    fn from(lockout: AdminLockout) -> Self {
        match lockout {
            AdminLockout::OwnRole => Self::Caller,
            AdminLockout::NoAdministrator => Self::Everybody,
        }
    }
}

impl From<Lockout> for AdminLockout {
    fn from(lockout: Lockout) -> Self {
        match lockout {
            Lockout::Caller => Self::OwnRole,
            Lockout::Everybody => Self::NoAdministrator,
        }
    }
}

impl FieldChange {
    pub fn secret(field: &str, was_set: bool, is_set: bool) -> Self {
        Self {
            path: vec![field.to_owned()],
            old: json!(was_set.then_some(true)),
            new: json!(is_set.then_some(true)),
            secret: true,
        }
    }
}

impl From<Difference> for FieldChange {
    fn from(Difference { path, old, new }: Difference) -> Self {
        Self {
            path,
            old,
            new,
            secret: false,
        }
    }
}

impl ItemChange {
    fn new(kind: Kind, name: impl Into<String>, was_there: bool, is_there: bool) -> Self {
        let action = match (was_there, is_there) {
            (false, _) => ChangeAction::Create,
            (true, true) => ChangeAction::Update,
            (true, false) => ChangeAction::Delete,
        };

        Self {
            kind,
            name: name.into(),
            action,
            consequence: false,
            fields: Vec::new(),
            default: None,
        }
    }

    fn of<D: Document>(
        kind: Kind,
        name: impl Into<String>,
        old: Option<D>,
        new: Option<D>,
    ) -> Self {
        let mut change = Self::new(kind, name, old.is_some(), new.is_some());

        if let Some(new) = new {
            let found = differences(&json!(old.unwrap_or_default()), &json!(new));
            change.fields.extend(found.into_iter().map(Into::into));
        }
        change
    }

    fn is_empty(&self) -> bool {
        self.action == ChangeAction::Update && self.fields.is_empty()
    }
}

impl ChangeReport {
    pub(super) fn replayed() -> Self {
        Self {
            replayed: true,
            atomic: true,
            ..Self::default()
        }
    }

    /// Adds what the draft knows, and removes what the caller may not read.
    pub(super) fn new(
        caller: &Caller,
        mut changes: Vec<ItemChange>,
        draft: Draft,
        after: &State,
        own: &Domain,
    ) -> Self {
        add_unknown_secrets(&mut changes, &draft, own);

        for change in &mut changes {
            let name = if change.kind == Kind::Rules {
                ""
            } else {
                &change.name
            };
            let item = ItemRef::new(change.kind, name);
            change.consequence =
                !draft.written.contains(&item) && !draft.unknown_secrets.contains(&item);
        }

        let all = changes.len();
        changes.retain(|change| caller.has_scope(change.kind.scope()));

        let mut warnings = draft.warnings;
        if caller.has_scope(Kind::Rules.scope()) {
            warnings.extend(orphaned_rules(&draft.states.before, after, own));
        }

        Self {
            hidden: all - changes.len(),
            kept: draft.kept,
            changes,
            warnings,
            ..Self::default()
        }
    }
}

/// Shows a secret as changed whether or not it is, so that the report does not confirm a guess.
fn add_unknown_secrets(changes: &mut Vec<ItemChange>, draft: &Draft, own: &Domain) {
    let before = &draft.states.before;
    let known = BTreeSet::from_iter(
        changes
            .iter()
            .map(|change| ItemRef::new(change.kind, &change.name)),
    );
    let is_stored =
        |item: &ItemRef| item.kind == Kind::Rooms || before.properties.get(&item.name).is_some();

    let unlisted = draft.unknown_secrets.difference(&known);
    changes
        .extend(unlisted.map(|item| ItemChange::new(item.kind, &item.name, is_stored(item), true)));

    for change in changes.iter_mut() {
        let is_unknown = draft
            .unknown_secrets
            .contains(&ItemRef::new(change.kind, &change.name));
        if let Some(field) = change.kind.secret_field().filter(|_| is_unknown) {
            let was_set = match change.kind {
                Kind::Rooms => crate::chat::shared_bookmarks::parse_room(&change.name, own)
                    .is_ok_and(|at| {
                        let room = before.rooms.get(&at.service, &at.room);
                        room.is_some_and(|room| room.settings.required_password().is_some())
                    }),
                _ => change.action != ChangeAction::Create,
            };
            change.fields.retain(|one| !one.secret);
            change
                .fields
                .push(FieldChange::secret(field, was_set, true));
        }
    }
    sort(changes);
}

/// Warnings about the rules that have lost their group.
fn orphaned_rules(before: &State, after: &State, own: &Domain) -> Vec<ItemWarning> {
    let old = before.communication_rules.list();
    let new = after.communication_rules.list().iter();
    let changed = new.filter(|(_, rule)| old.iter().all(|(_, old)| old != rule));

    let warning = |(_, rule): &(u64, Arc<Rule>)| {
        let message = rule
            .parties()
            .into_iter()
            .find_map(|party| deleted_rule_group(after, party))?;
        let item = ItemRef::new(Kind::Rules, original_name(&RuleDocument::of(rule, own)));
        Some(ItemWarning { item, message })
    };
    changed.filter_map(warning).collect()
}

/// Keeps the changes of the items that `others` has too.
pub(super) fn retain_items_of(changes: &mut Vec<ItemChange>, others: &[ItemChange]) {
    let items = BTreeSet::from_iter(
        others
            .iter()
            .map(|change| (change.kind, change.name.as_str())),
    );
    changes.retain(|change| items.contains(&(change.kind, change.name.as_str())));
}

/// The differences between two states, in all kinds of a manifest.
pub(super) fn changes(Transition { before, after }: &Transition, own: &Domain) -> Vec<ItemChange> {
    let mut changes = Vec::new();

    for (name, old, new) in changed(before.groups.iter(), after.groups.iter(), Arc::ptr_eq) {
        let [old, new] = [old, new].map(|group| group.map(|group| GroupDocument::of(group, own)));
        changes.push(ItemChange::of(Kind::Groups, &**name, old, new));
    }
    for (domain, old, new) in changed(before.services.iter(), after.services.iter(), Arc::ptr_eq) {
        let [old, new] =
            [old, new].map(|service| service.map(|service| ServiceDocument::of(service)));
        changes.push(ItemChange::of(Kind::Services, label(domain, own), old, new));
    }
    for (address, old, new) in changed(before.rooms.iter(), after.rooms.iter(), Arc::ptr_eq) {
        changes.push(room_change(&address, [old, new], own));
    }
    for (jid, old, new) in changed(
        before.shared_bookmarks.iter(),
        after.shared_bookmarks.iter(),
        Arc::ptr_eq,
    ) {
        let name =
            Address::of(jid).map_or_else(|| jid.to_string(), |address| room_name(&address, own));
        let [old, new] =
            [old, new].map(|bookmark| bookmark.map(|bookmark| BookmarkDocument::of(bookmark)));
        changes.push(ItemChange::of(Kind::Bookmarks, name, old, new));
    }
    for (domain, old, new) in changed(
        before.federation.rules(),
        after.federation.rules(),
        PartialEq::eq,
    ) {
        let [old, new] = [old, new].map(|rule| rule.map(FederationDocument::of));
        changes.push(ItemChange::of(Kind::Federation, domain.as_str(), old, new));
    }
    changes.extend(rule_changes(before, after, own));
    for (key, _, _) in changed(
        before.properties.iter(),
        after.properties.iter(),
        PartialEq::eq,
    ) {
        changes.push(property_change(key, before, after));
    }

    changes.retain(|change| !change.is_empty());
    sort(&mut changes);
    changes
}

/// Rules keep their order.
fn sort(changes: &mut [ItemChange]) {
    changes.sort_by(|one, other| match one.kind.cmp(&other.kind) {
        std::cmp::Ordering::Equal if one.kind != Kind::Rules => one.name.cmp(&other.name),
        order => order,
    });
}

/// The keys whose values differ between two maps, with both values. Both iterators are sorted by key.
fn changed<'s, K: Ord, V>(
    before: impl Iterator<Item = (K, &'s V)>,
    after: impl Iterator<Item = (K, &'s V)>,
    is_same: impl Fn(&V, &V) -> bool,
) -> Vec<(K, Option<&'s V>, Option<&'s V>)> {
    let mut before = before.peekable();
    let mut found = Vec::new();

    for (key, new) in after {
        while let Some((removed, old)) = before.next_if(|(earlier, _)| *earlier < key) {
            found.push((removed, Some(old), None));
        }
        match before.next_if(|(same, _)| *same == key) {
            Some((_, old)) if is_same(old, new) => {}
            old => found.push((key, old.map(|(_, old)| old), Some(new))),
        }
    }

    found.extend(before.map(|(removed, old)| (removed, Some(old), None)));
    found
}

fn room_change(address: &Address, rooms: [Option<&Arc<Room>>; 2], own: &Domain) -> ItemChange {
    let [old, new] = rooms.map(|room| {
        let mut document = RoomDocument::of(room?, own);
        document.password = None;
        Some(document)
    });
    let mut change = ItemChange::of(Kind::Rooms, room_name(address, own), old, new);

    let [old, new] = rooms.map(|room| room.and_then(|room| room.settings.required_password()));
    if old != new && change.action != ChangeAction::Delete {
        change.fields.push(FieldChange::secret(
            "password",
            old.is_some(),
            new.is_some(),
        ));
    }
    change
}

fn property_change(key: &str, before: &State, after: &State) -> ItemChange {
    let [old, new] = [before, after].map(|state| state.properties.value(key));
    let mut change = ItemChange::new(Kind::Properties, key, old.is_some(), new.is_some());

    let is_secret = is_masked(before, key);
    change.fields.push(match is_secret {
        true => FieldChange::secret("value", old.is_some(), new.is_some()),
        false => FieldChange {
            path: vec!["value".to_owned()],
            old: json!(old),
            new: json!(new),
            secret: false,
        },
    });

    // The API lists Openfire's default for the administrators' group, but it has no effect.
    if new.is_none() && !is_secret && key != ADMIN_GROUP {
        change.default = displayed_value(after, key, true);
    }
    change
}

/// The name that a rule had while its groups existed.
fn original_name(rule: &RuleDocument) -> String {
    let [from, to] =
        [&rule.from, &rule.to].map(|party| party.strip_prefix("missing-").unwrap_or(party));
    format!("{from} to {to}")
}

fn rule_changes(before: &State, after: &State, own: &Domain) -> Vec<ItemChange> {
    let [old, new] = [before, after].map(|state| {
        let rules = state.communication_rules.list().iter();
        Vec::from_iter(rules.map(|(_, rule)| RuleDocument::of(rule, own)))
    });

    let mut unmatched: HashMap<String, VecDeque<usize>> = HashMap::new();
    for (index, rule) in old.iter().enumerate() {
        unmatched
            .entry(original_name(rule))
            .or_default()
            .push_back(index);
    }
    let matches = Vec::from_iter(
        new.iter()
            .map(|rule| unmatched.get_mut(&original_name(rule))?.pop_front()),
    );

    // A rule that only shifts, because others come or go, has not moved.
    let mut old_order = BTreeSet::from_iter(matches.iter().flatten().copied()).into_iter();
    let mut old = BTreeMap::from_iter(old.into_iter().enumerate());
    let mut changes = Vec::new();

    for (position, (rule, index)) in new.into_iter().zip(matches).enumerate() {
        let previous = index.and_then(|index| old.remove(&index));
        let name = previous.as_ref().unwrap_or(&rule).name();
        let mut change = ItemChange::of(Kind::Rules, name, previous, Some(rule));

        if index.is_none() {
            change
                .fields
                .retain(|field| field.path != ["from"] && field.path != ["to"]);
        }
        if index.is_none() || old_order.next() != index {
            change.fields.push(FieldChange {
                path: vec!["position".to_owned()],
                old: json!(index.map(|index| index + 1)),
                new: json!(position + 1),
                secret: false,
            });
        }
        changes.push(change);
    }

    changes.extend(
        old.values()
            .map(|rule| ItemChange::new(Kind::Rules, rule.name(), true, false)),
    );
    changes
}
