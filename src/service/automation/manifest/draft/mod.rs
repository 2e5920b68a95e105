//! Turns the declared items into commands, by calling the managers with a caller whose commands go to a draft.
//!
//! Only what differs from the stored items becomes a command. So an unchanged item needs no permission to write, costs
//! nothing in the log, and keeps what others change meanwhile.

mod documents;
mod properties;
mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_state::budget::Cost;
use hearth_state::groups::fold_name;
use hearth_state::services::label;
use hearth_state::{Refusal, State};
use serde_json::Value;
use serde_json::value::RawValue;

use super::declared::{self, ItemError, ItemRef, Manifest, ManifestError, PLACEHOLDER};
use super::domain::Translation;
use super::items::reads_secrets;
use super::report::{self, ItemWarning};
use super::{Kind, ManifestManager, Mode, Options, room_name};
use crate::automation::patch::change::{Step, Stopped};
use crate::chat::groups::truncated_list;
use crate::chat::shared_bookmarks::parse_room;
use crate::common::group_names;
use crate::common::suggestion::did_you_mean;
use crate::{Caller, Invalid, ServiceError};

/// How many errors are listed.
const MAX_ERRORS: usize = 100;

/// What is known about a change besides its commands.
pub(super) struct Draft {
    pub states: Transition,
    /// The items that [`Step::item`] refers to.
    items: Vec<ItemRef>,
    /// The items that have a command, by the names under which the cluster lists them.
    pub written: BTreeSet<ItemRef>,
    /// Those whose secret counts as changed, because it cannot be compared.
    pub unknown_secrets: BTreeSet<ItemRef>,
    pub warnings: Vec<ItemWarning>,
    /// How many items only pruning would delete.
    pub kept: usize,
}

impl Draft {
    pub(super) fn error(&self, stopped: Stopped, parts: usize) -> ManifestError {
        let Stopped {
            error,
            item,
            applied,
        } = stopped;
        if applied > 0 {
            return ManifestError::Interrupted {
                error,
                applied,
                parts,
            };
        }

        match item.and_then(|item| self.items.get(item)) {
            Some(item) if matches!(error, ServiceError::Refused(_)) => ManifestError::Items {
                errors: vec![ItemError::new(item, error)],
                count: 1,
            },
            _ => error.into(),
        }
    }
}

/// How a stored value is protected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Secrecy {
    None,
    Masked,
}

/// An item of the manifest.
struct Declared<'m> {
    source: ItemRef,
    /// The name under which the cluster lists it.
    name: String,
    text: &'m RawValue,
}

impl Declared<'_> {
    fn is_deletion(&self) -> bool {
        is_deletion(self.text)
    }
}

fn is_deletion(text: &RawValue) -> bool {
    text.get().trim() == "null"
}

pub(super) struct Drafter<'d> {
    manager: &'d ManifestManager,
    /// Decides what may be compared and suggested.
    caller: &'d Caller,
    drafting: Caller,
    translation: Translation,
    options: Options,
    /// Whether it checks the state after a draft, in which all secrets are the caller's own.
    is_recheck: bool,
    steps: Vec<Step>,
    errors: Vec<ItemError>,
    error_count: usize,
    /// Whether a command can have undone what the manifest declares.
    needs_recheck: bool,
    /// What the steps take in the log. It bounds the memory of the draft.
    bytes: usize,
    draft: Draft,
}

impl<'d> Drafter<'d> {
    pub(super) async fn draft(
        manager: &'d ManifestManager,
        caller: &'d Caller,
        state: Arc<State>,
        manifest: &Manifest,
        options: Options,
    ) -> Result<(Draft, Vec<Step>), ManifestError> {
        let mut drafter = Self::new(manager, caller, state, manifest, options)?;
        drafter.add_all(manifest).await;
        if drafter.is_full() {
            let max = manager.backend.config().limits.bulk_body_bytes;
            let problem = format!(
                "the changes take more than {max} bytes (limits.bulk_body_bytes); apply the manifest in parts"
            );
            return Err(ServiceError::from(Invalid::Request(problem)).into());
        }

        // A deletion changes the items that refer to it, which the manifest may have declared otherwise.
        if drafter.needs_recheck && drafter.errors.is_empty() {
            let options = Options {
                prune: false,
                ..options
            };
            let mut again = Self::new(manager, caller, drafter.state(), manifest, options)?;
            again.is_recheck = true;
            again.add_all(manifest).await;
            drafter.add_contradictions(again);
        }

        match drafter.error_count {
            0 => Ok((drafter.draft, drafter.steps)),
            count => Err(ManifestError::Items {
                errors: drafter.errors,
                count,
            }),
        }
    }

    fn new(
        manager: &'d ManifestManager,
        caller: &'d Caller,
        state: Arc<State>,
        manifest: &Manifest,
        options: Options,
    ) -> Result<Self, ServiceError> {
        Ok(Self {
            drafting: caller.drafting(&state),
            translation: Translation::new(manifest, &state, manager.backend.domain())?,
            manager,
            caller,
            options,
            is_recheck: false,
            steps: Vec::new(),
            errors: Vec::new(),
            error_count: 0,
            needs_recheck: false,
            bytes: 0,
            draft: Draft {
                states: Transition {
                    after: Arc::clone(&state),
                    before: state,
                },
                items: Vec::new(),
                written: BTreeSet::new(),
                unknown_secrets: BTreeSet::new(),
                warnings: Vec::new(),
                kept: 0,
            },
        })
    }

    /// No further item is drafted once this holds.
    fn is_full(&self) -> bool {
        self.bytes > self.manager.backend.config().limits.bulk_body_bytes
    }

    /// The state with the commands so far.
    fn state(&self) -> Arc<State> {
        self.manager.backend.local_for(&self.drafting)
    }

    async fn add_all(&mut self, manifest: &Manifest) {
        let mut sections = BTreeMap::new();
        for kind in manifest.kinds().filter(|kind| *kind != Kind::Rules) {
            sections.insert(kind, self.declared(manifest, kind));
        }
        let section = |kind| sections.get(&kind).map(Vec::as_slice);

        // Deletions make room below the limits. A group goes last, when its rooms have their new owners.
        for kind in [
            Kind::Bookmarks,
            Kind::Rooms,
            Kind::Federation,
            Kind::Services,
        ] {
            self.delete_all(kind, section(kind)).await;
        }
        for kind in [
            Kind::Groups,
            Kind::Services,
            Kind::Rooms,
            Kind::Bookmarks,
            Kind::Federation,
        ] {
            self.write_all(kind, section(kind).unwrap_or_default())
                .await;
        }
        if let Some(rules) = manifest.section(Kind::Rules) {
            self.write_rules(&rules).await;
        }
        if let Some(properties) = section(Kind::Properties) {
            self.write_properties(properties).await;
        }
        self.delete_all(Kind::Groups, section(Kind::Groups)).await;

        self.draft.states.after = self.state();
    }

    /// The items of a kind whose names are valid and distinct.
    fn declared<'m>(&mut self, manifest: &'m Manifest, kind: Kind) -> Vec<Declared<'m>> {
        let state = self.state();
        let mut sources: BTreeMap<String, String> = BTreeMap::new();
        let mut declared = Vec::new();

        for (source, text) in manifest.section(kind).unwrap_or_default() {
            let name = match kind {
                // A deletion needs the exact name.
                Kind::Groups if !is_deletion(text) => group_names::respell(&state, &source.name),
                _ => self.canonical_name(kind, &source.name),
            };
            let name = name.and_then(|name| {
                let is_new_group =
                    kind == Kind::Groups && !is_deletion(text) && !state.groups.contains(&name);
                let key = match is_new_group {
                    true => fold_name(&name),
                    false => name.clone(),
                };
                match sources.insert(key, source.name.clone()) {
                    Some(other) => Err(Invalid::Request(format!(
                        "it is also declared as {other:?}"
                    ))),
                    None => Ok(name),
                }
            });
            self.take_translation_warnings(&source);

            match name {
                Ok(name) => declared.push(Declared { source, name, text }),
                Err(invalid) => self.fail(ItemError::new(&source, invalid)),
            }
        }
        declared
    }

    fn canonical_name(&self, kind: Kind, typed: &str) -> Result<String, Invalid> {
        let own = self.manager.backend.domain();

        Ok(match kind {
            Kind::Groups | Kind::Rules => typed.to_owned(),
            Kind::Services => {
                let domain =
                    hearth_state::services::domain_of(&self.translation.address(typed), own);
                label(
                    &domain.ok_or_else(|| Invalid::ServiceName(typed.to_owned()))?,
                    own,
                )
                .to_owned()
            }
            Kind::Rooms | Kind::Bookmarks => {
                let address = parse_room(&self.translation.name_or_address(typed), own);
                let address = address.map_err(|_| Invalid::RoomName(typed.to_owned()))?;
                if kind == Kind::Rooms && label(&address.service, own) == address.service.as_str() {
                    return Err(Invalid::Request(format!(
                        "a chat service of this cluster ends with .{own}"
                    )));
                }
                room_name(&address, own)
            }
            Kind::Federation => {
                crate::chat::federation::parse_domain(&self.translation.address(typed))?.to_string()
            }
            Kind::Properties => hearth_state::properties::canonical_key(typed).to_owned(),
        })
    }

    fn parse(&self, text: &RawValue) -> Result<Value, Invalid> {
        declared::parse(text, self.manager.backend.config().limits.body_values)
    }

    /// Adds the commands that were drafted for an item, or its error.
    fn finish(&mut self, source: &ItemRef, name: &str, result: Result<(), ServiceError>) {
        self.take_translation_warnings(source);
        if let Err(error) = result {
            return self.fail(ItemError::new(source, error));
        }

        let parts = self.drafting.take_drafted();
        if !parts.is_empty() {
            let size = |part| {
                Cost::of_part(
                    part,
                    self.manager.backend.domain(),
                    &self.draft.states.before,
                )
                .entry_bytes
            };
            self.bytes += parts.iter().map(size).sum::<usize>();

            let item = self.draft.items.len();
            self.draft.items.push(source.clone());
            self.draft.written.insert(ItemRef::new(source.kind, name));
            self.steps
                .extend(parts.into_iter().map(|part| Step { item, part }));
        }
    }

    fn fail(&mut self, mut error: ItemError) {
        self.error_count += 1;
        if self.errors.len() < MAX_ERRORS {
            error.message = error.message.or_else(|| self.missing_item(&error.error));
            self.errors.push(error);
        }
    }

    /// Names an item that does not exist, and the nearest one that the caller may know of.
    fn missing_item(&self, error: &ServiceError) -> Option<String> {
        let (state, own) = (self.state(), self.manager.backend.domain());
        let (noun, name, area, known): (_, _, _, Vec<String>) = match error {
            ServiceError::Refused(Refusal::GroupNotFound(name)) => {
                let known = state.groups.iter().map(|(name, _)| name.to_string());
                ("group", name.clone(), Area::Groups, known.collect())
            }
            ServiceError::Refused(Refusal::ServiceNotFound(domain)) => {
                let known = state
                    .services
                    .iter()
                    .map(|(domain, _)| label(domain, own).to_owned());
                (
                    "service",
                    label(domain, own).to_owned(),
                    Area::Rooms,
                    known.collect(),
                )
            }
            ServiceError::Refused(Refusal::RoomNotFound(jid)) => {
                let known = state
                    .rooms
                    .iter()
                    .map(|(address, _)| room_name(&address, own));
                (
                    "room",
                    room_name(&parse_room(jid, own).ok()?, own),
                    Area::Rooms,
                    known.collect(),
                )
            }
            ServiceError::Refused(Refusal::UserNotFound(name)) => {
                ("account", name.clone(), Area::Users, Vec::new())
            }
            _ => return None,
        };

        if self.is_recheck {
            return Some(format!(
                "it needs the {noun} {name:?}, which this change deletes"
            ));
        }
        let known = known
            .into_iter()
            .filter(|_| self.caller.has_scope(area.read()));
        Some(format!(
            "there is no {noun} {name:?}{}",
            did_you_mean(&name, known)
        ))
    }

    /// `again` has drafted the same manifest in the state after this draft, so it should have found nothing to do.
    fn add_contradictions(&mut self, again: Self) {
        self.errors = again.errors;
        self.error_count = again.error_count;

        for change in report::changes(&again.draft.states, self.manager.backend.domain()) {
            let problem = "it names something that this change deletes".to_owned();
            self.fail(ItemError::new(
                &ItemRef::new(change.kind, change.name),
                Invalid::Request(problem),
            ));
        }
    }

    fn warn(&mut self, item: &ItemRef, message: String) {
        let item = item.clone();
        self.draft.warnings.push(ItemWarning { item, message });
    }

    /// A name need not have an account, but whoever gets it next also gets the access.
    fn warn_of_missing_accounts(
        &mut self,
        item: &ItemRef,
        state: &State,
        names: impl Iterator<Item = Localpart>,
    ) {
        let missing = names.filter(|name| !state.users.contains(name));
        let missing = Vec::from_iter(missing.map(|name| name.to_string()));

        if !missing.is_empty() && self.caller.has_scope(Area::Users.read()) {
            self.warn(
                item,
                format!("there is no account for {}", truncated_list(&missing)),
            );
        }
    }

    fn take_translation_warnings(&mut self, item: &ItemRef) {
        for message in Vec::from_iter(self.translation.take_warnings()) {
            self.warn(item, message);
        }
    }

    /// What to write for a declared secret: `None` if it stays as it is, and `Some(None)` to remove it.
    fn secret(
        &mut self,
        item: &Declared,
        declared: Value,
        stored: Option<&str>,
        secrecy: Secrecy,
    ) -> Result<Option<Option<String>>, Invalid> {
        let kind = item.source.kind;
        let invalid = |problem: &str| Invalid::field(kind.secret_field(), problem);

        let placeholder = declared.as_object().filter(|members| members.len() == 1);
        let variable = placeholder.and_then(|members| members.get(PLACEHOLDER)?.as_str());
        let secret = match (&declared, variable) {
            (Value::Null, _) => return Ok(stored.map(|_| None)),
            (Value::String(text), _) if kind != Kind::Rooms || !text.trim().is_empty() => {
                text.clone()
            }
            (_, Some(_)) if stored.is_some() && secrecy != Secrecy::None => return Ok(None),
            (_, Some(_)) if self.options.mode == Mode::Diff => {
                self.draft
                    .unknown_secrets
                    .insert(ItemRef::new(kind, &item.name));
                return Ok(None);
            }
            (_, Some(variable)) => {
                return Err(invalid(&format!(
                    "needs the environment variable {variable}"
                )));
            }
            _ => return Err(invalid("must be a text, null, or {env: NAME}")),
        };

        let is_hidden =
            secrecy == Secrecy::Masked && !self.is_recheck && !reads_secrets(self.caller, kind);
        if is_hidden && stored.is_some() {
            self.draft
                .unknown_secrets
                .insert(ItemRef::new(kind, &item.name));
            self.warn(
                &item.source,
                "its secret cannot be compared with these credentials, so it counts as changed"
                    .into(),
            );
            return Ok(Some(Some(secret)));
        }
        Ok((stored != Some(&secret)).then_some(Some(secret)))
    }
}
