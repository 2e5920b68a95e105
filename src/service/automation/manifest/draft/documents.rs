//! Drafts groups, chat services, rooms, bookmarks and federation rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_state::federation::{Policy, Rule};
use hearth_state::services::{domain_of, label};
use hearth_state::{Item, Precondition, State};
use serde_json::{Value, json};

use super::{Declared, Drafter, MAX_ERRORS, Secrecy};
use crate::automation::manifest::{FederationDocument, ItemRef, Kind, ServiceDocument, room_name};
use crate::automation::patch::{
    BookmarkDocument, Document, GroupDocument, Patch, RoomDocument, differences, parse_user_key,
    patch_of,
};
use crate::chat::federation::policy_name;
use crate::chat::rooms::NamedRoom;
use crate::chat::shared_bookmarks::parse_room;
use crate::common::suggestion::did_you_mean;
use crate::{Caller, Condition, Invalid, ServiceError};

const SHARED_WITH: &str = "sharedWithGroups";
/// The fields of a room that can name its owners.
const AFFILIATIONS: [&str; 2] = ["affiliations", "groupAffiliations"];

impl Drafter<'_> {
    pub(super) async fn write_all(&mut self, kind: Kind, declared: &[Declared<'_>]) {
        // New groups can be shared with each other, so sharing waits until all of them exist.
        let mut postponed = Vec::new();

        for item in declared.iter().filter(|item| !item.is_deletion()) {
            if self.is_full() {
                return;
            }

            let written = match kind {
                Kind::Groups => self
                    .write_group(item)
                    .await
                    .map(|sharing| postponed.extend(sharing.map(|patch| (item, patch)))),
                Kind::Services => self.write_service(item).await,
                Kind::Rooms => self.write_room(item).await,
                Kind::Bookmarks => self.write_bookmark(item).await,
                _ => self.write_federation_rule(item).await,
            };
            self.finish(&item.source, &item.name, written);
        }

        for (item, sharing) in postponed {
            let patched = self
                .manager
                .patches
                .patch_group(&self.drafting, &item.name, &sharing);
            let written = patched.await;
            self.finish(&item.source, &item.name, written);
        }
    }

    /// The smallest patch that gives `old` the declared fields, and the resulting document.
    fn changes<D: Document>(
        &self,
        item: &Declared,
        mut fields: Value,
        old: &D,
    ) -> Result<(Value, D), Invalid> {
        if let Some(field) = D::USERS {
            self.translation.users(field, &mut fields)?;
        }

        let before = json!(old);
        let has_group =
            |name: &str| D::GROUPS.is_some_and(|field| before[field].get(name).is_some());
        let patch = Patch::<D>::parse(fields, self.manager.backend.domain())?;
        let mut patch = patch.with_group_names(&self.state(), has_group)?;
        if self.options.prune {
            patch = patch.replacing_entries(old);
        }

        let new = patch.apply(&item.name, old)?;
        Ok((patch_of(&differences(&before, &json!(new))), new))
    }

    /// The caller that writes an item. A new one is created only if nobody else has done so meanwhile.
    fn writing(&self, item: Item, is_new: bool) -> Caller {
        let absent = || Precondition::unchanged(self.manager.backend.tag_key(), item, None);
        Caller {
            condition: is_new.then(|| Arc::new(Condition::new(absent()))),
            ..self.drafting.clone()
        }
    }

    /// Returns the sharing with groups that do not exist yet.
    async fn write_group(
        &mut self,
        item: &Declared<'_>,
    ) -> Result<Option<Patch<GroupDocument>>, ServiceError> {
        let (state, own) = (self.state(), self.manager.backend.domain());
        let stored = state
            .groups
            .get(&item.name)
            .map(|group| GroupDocument::of(group, own));
        let is_new = stored.is_none();

        let (mut changes, _) =
            self.changes(item, self.parse(item.text)?, &stored.unwrap_or_default())?;
        let others = changes.get(SHARED_WITH).and_then(Value::as_object);
        let needs_others =
            others.is_some_and(|others| others.keys().any(|other| !state.groups.contains(other)));
        let sharing = changes
            .as_object_mut()
            .filter(|_| needs_others)
            .and_then(|fields| fields.remove(SHARED_WITH));

        if is_new || changes != json!({}) {
            let patch = Patch::parse(changes, own)?;
            let caller = self.writing(Item::Group(item.name.clone()), is_new);
            self.manager
                .patches
                .patch_group(&caller, &item.name, &patch)
                .await?;
            self.warn_of_unknown_users(item, &state, &patch);
        }
        Ok(sharing
            .map(|others| Patch::parse(json!({ SHARED_WITH: others }), own))
            .transpose()?)
    }

    async fn write_service(&mut self, item: &Declared<'_>) -> Result<(), ServiceError> {
        let state = self.state();
        let stored = domain_of(&item.name, self.manager.backend.domain())
            .and_then(|domain| state.services.get(&domain));
        let old = stored
            .map(|service| ServiceDocument::of(service))
            .unwrap_or_default();
        let (changes, new) = self.changes(item, self.parse(item.text)?, &old)?;

        match (
            stored,
            changes.as_object().and_then(|fields| fields.keys().next()),
        ) {
            (Some(_), None) => Ok(()),
            (Some(_), Some(field)) => {
                Err(Invalid::field([field], "differs, but a chat service cannot be changed").into())
            }
            (None, _) => {
                let name = Some(item.name.clone());
                self.manager
                    .rooms
                    .create_service(&self.drafting, name, new.description, new.hidden)
                    .await
            }
        }
    }

    async fn write_room(&mut self, item: &Declared<'_>) -> Result<(), ServiceError> {
        let (state, own) = (self.state(), self.manager.backend.domain());
        let address = parse_room(&item.name, own)?;
        let stored = state.rooms.get(&address.service, &address.room);
        if stored.is_some_and(|room| !room.settings.persistent) {
            let problem = "it exists as a temporary room; keep that with `hearth room edit --persistent`, or delete it";
            return Err(Invalid::Request(problem.into()).into());
        }

        let mut old = stored
            .map(|room| RoomDocument::of(room, own))
            .unwrap_or_default();
        old.password = None;
        let mut fields = self.parse(item.text)?;
        let password = fields
            .as_object_mut()
            .and_then(|fields| fields.remove("password"));
        if self.options.prune {
            keep_owners(&mut fields, &json!(old));
        }

        // A new room can get a default owner whom the manifest removes.
        let mut affiliations = fields["affiliations"].as_object().into_iter().flatten();
        self.needs_recheck |= stored.is_none() && affiliations.any(|(_, value)| value.is_null());

        let (mut changes, _) = self.changes(item, fields, &old)?;
        if changes.get("persistent").is_some() {
            return Err(Invalid::field(
                ["persistent"],
                "cannot be false, because a manifest has only persistent rooms",
            )
            .into());
        }
        if let Some(declared) = password {
            let stored = stored.and_then(|room| room.settings.required_password());
            if let Some(new) = self.secret(
                item,
                declared,
                stored.map(|password| password.expose()),
                Secrecy::Masked,
            )? {
                changes["password"] = json!(new);
            }
        }

        if stored.is_none() || changes != json!({}) {
            let patch = Patch::parse(changes, own)?;
            let caller = self.writing(Item::Room(address.clone()), stored.is_none());
            self.manager
                .patches
                .patch_room(&caller, &address, &patch, false)
                .await?;
            self.warn_of_unknown_users(item, &state, &patch);
        }
        Ok(())
    }

    async fn write_bookmark(&mut self, item: &Declared<'_>) -> Result<(), ServiceError> {
        let (state, own) = (self.state(), self.manager.backend.domain());
        let room = parse_room(&item.name, own)?;
        let stored = state.shared_bookmarks.get(&room.jid());

        let old = stored
            .map(|bookmark| BookmarkDocument::of(bookmark))
            .unwrap_or_default();
        let (changes, _) = self.changes(item, self.parse(item.text)?, &old)?;
        if stored.is_some() && changes == json!({}) {
            return Ok(());
        }

        let caller = self.writing(Item::Bookmark(room.jid()), stored.is_none());
        self.manager
            .patches
            .patch_bookmark(&caller, &room, &Patch::parse(changes, own)?)
            .await
    }

    async fn write_federation_rule(&mut self, item: &Declared<'_>) -> Result<(), ServiceError> {
        let stored = self
            .state()
            .federation
            .rule(&item.name)
            .map(FederationDocument::of);
        let (changes, new) =
            self.changes(item, self.parse(item.text)?, &stored.unwrap_or_default())?;
        if changes == json!({}) {
            return Ok(());
        }

        let mut policies = [Policy::Allow, Policy::Deny, Policy::Push].into_iter();
        let policy = policies.find(|policy| policy_name(*policy) == new.policy);
        let rule = Rule {
            policy: policy.ok_or_else(|| Invalid::field(["policy"], "is missing"))?,
            dialback: new.dialback,
        };
        self.manager
            .federation
            .set_rule(&self.drafting, &item.name, rule)
            .await
    }

    fn warn_of_unknown_users<D: Document>(
        &mut self,
        item: &Declared,
        state: &State,
        patch: &Patch<D>,
    ) {
        let own = self.manager.backend.domain();
        let added = patch
            .entry_values(D::USERS)
            .filter(|(_, value)| !value.is_null());
        let names = added.filter_map(|(key, _)| parse_user_key(key, own).ok()?.local_user(own));

        self.warn_of_missing_accounts(&item.source, state, names);
    }

    /// Deletes the items that are declared as `null`, and when pruning those that the manifest omits.
    pub(super) async fn delete_all(&mut self, kind: Kind, declared: Option<&[Declared<'_>]>) {
        let Some(declared) = declared else {
            return;
        };
        let mut omitted = self.stored_names(kind);

        let (mut deletions, mut absent) = (Vec::new(), Vec::new());
        for item in declared {
            match (omitted.remove(&item.name), item.is_deletion()) {
                (true, true) => deletions.push((item.source.clone(), item.name.clone())),
                (false, true) => absent.push(item),
                (_, false) => {}
            }
        }
        for item in absent.into_iter().take(MAX_ERRORS) {
            self.warn_of_idle_deletion(item, &omitted);
        }

        let state = self.state();
        let is_synced = |name: &str| {
            state.properties.has_directory()
                && state
                    .groups
                    .get(name)
                    .is_some_and(|group| group.entry.is_some())
        };
        omitted.retain(|name| kind != Kind::Services && !(kind == Kind::Groups && is_synced(name)));
        match self.options.prune {
            true => deletions.extend(
                omitted
                    .into_iter()
                    .map(|name| (ItemRef::new(kind, &name), name)),
            ),
            false => self.draft.kept += omitted.len(),
        }

        for (source, name) in deletions {
            if self.is_full() {
                return;
            }

            let deleted = self.delete(kind, &name).await;
            self.finish(&source, &name, deleted);
            self.needs_recheck = true;
        }
    }

    /// A deletion has to be repeatable, so one that finds nothing is no error, even if it looks like a mistake.
    fn warn_of_idle_deletion(&mut self, item: &Declared, omitted: &BTreeSet<String>) {
        let state = self.state();
        let is_temporary_room = item.source.kind == Kind::Rooms
            && parse_room(&item.name, self.manager.backend.domain())
                .is_ok_and(|address| state.rooms.get(&address.service, &address.room).is_some());
        if is_temporary_room {
            let message = "it is a temporary room, which a manifest does not delete";
            return self.warn(&item.source, message.into());
        }

        let suggestion = did_you_mean(&item.name, omitted);
        if !suggestion.is_empty() {
            self.warn(
                &item.source,
                format!("it does not exist, so nothing is deleted{suggestion}"),
            );
        }
    }

    fn stored_names(&self, kind: Kind) -> BTreeSet<String> {
        let (state, own) = (self.state(), self.manager.backend.domain());

        match kind {
            Kind::Groups => state
                .groups
                .iter()
                .map(|(name, _)| name.to_string())
                .collect(),
            Kind::Services => state
                .services
                .iter()
                .map(|(domain, _)| label(domain, own).to_owned())
                .collect(),
            Kind::Rooms => {
                let persistent = state
                    .rooms
                    .iter()
                    .filter(|(_, room)| room.settings.persistent);
                persistent
                    .map(|(address, _)| room_name(&address, own))
                    .collect()
            }
            kind => crate::automation::manifest::items(&state, own, self.caller, kind)
                .map(|item| item.name)
                .collect(),
        }
    }

    async fn delete(&self, kind: Kind, name: &str) -> Result<(), ServiceError> {
        let (manager, caller) = (self.manager, &self.drafting);
        let own = manager.backend.domain();

        match kind {
            Kind::Groups => manager.groups.delete_group(caller, name.to_owned()).await,
            Kind::Rooms => {
                let address = parse_room(name, own)?;
                manager
                    .rooms
                    .destroy_room(
                        caller,
                        &NamedRoom::new(&address.service, &address.room, own),
                    )
                    .await
            }
            Kind::Bookmarks => {
                manager
                    .bookmarks
                    .delete(caller, &parse_room(name, own)?)
                    .await
            }
            Kind::Federation => manager.federation.delete_rule(caller, name).await,
            _ => Err(Invalid::Request("a chat service cannot be deleted".into()).into()),
        }
    }
}

fn owners<'r>(room: &'r Value, object: &str) -> impl Iterator<Item = &'r String> + use<'r> {
    let entries = room[object].as_object().into_iter().flatten();
    entries
        .filter(|(_, value)| *value == "owner")
        .map(|(name, _)| name)
}

/// A room needs an owner, and gets one if its declaration names none. Pruning must not remove that one.
fn keep_owners(fields: &mut Value, old: &Value) {
    if AFFILIATIONS
        .iter()
        .any(|object| owners(fields, object).next().is_some())
    {
        return;
    }

    for object in AFFILIATIONS {
        if let Some(Value::Object(entries)) = fields.get_mut(object) {
            for name in owners(old, object) {
                entries.entry(name).or_insert("owner".into());
            }
        }
    }
}
