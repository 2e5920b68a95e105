//! Manifests: the configuration of a cluster as named documents, and its change in one atomic step.
//!
//! Nothing here predicts a result. The managers' ordinary methods run against a copy of the state, which records their
//! commands. Those become one change, and the report compares the states before and after it.
//!
//! ```text
//! kind, items   the kinds of items; the items of a cluster as documents
//! declared      what a request declares, and the errors of its items
//! domain        translates the names of a manifest from another cluster
//! draft         turns the declared items into commands
//! report        the differences between two states
//! ```

mod declared;
mod domain;
mod draft;
mod items;
mod kind;
mod report;

use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::scopes::Scope;
use hearth_state::atomic::AdminLockout;
use hearth_state::{Refusal, RequestId, State};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

pub use self::declared::{ItemError, ItemRef, Manifest, ManifestError, PLACEHOLDER};
use self::draft::{Draft, Drafter};
pub use self::items::{
    FederationDocument, ManifestItem, ManifestSection, RuleDocument, ServiceDocument, items,
    room_name, secret_digest,
};
pub use self::kind::Kind;
pub use self::report::{ChangeAction, ChangeReport, FieldChange, ItemChange, ItemWarning, Lockout};
use crate::automation::patch::PatchManager;
use crate::automation::patch::change::{Entries, Stopped, refused_part};
use crate::chat::federation::FederationManager;
use crate::chat::groups::GroupManager;
use crate::chat::rooms::RoomManager;
use crate::chat::shared_bookmarks::SharedBookmarkManager;
use crate::common::blocking;
use crate::common::property_manager::PropertyManager;
use crate::{Backend, Caller, ServiceError};

/// A large manifest takes seconds of CPU time, and memory for a copy of all that it changes. Changes have a thread of
/// their own, so that no reader can delay them.
static CHANGE_THREAD: Semaphore = Semaphore::const_new(1);
static REVIEW_THREAD: Semaphore = Semaphore::const_new(1);

/// What to do with a manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Only report. It needs neither the permission to write nor the values of secrets.
    Diff,
    Apply,
}

#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub mode: Mode,
    /// Whether what the manifest omits is deleted.
    pub prune: bool,
}

impl Options {
    fn is_real(self, caller: &Caller) -> bool {
        self.mode != Mode::Diff && !caller.is_dry_run()
    }
}

pub struct ManifestManager {
    backend: Arc<Backend>,
    federation: Arc<FederationManager>,
    groups: Arc<GroupManager>,
    patches: Arc<PatchManager>,
    properties: Arc<PropertyManager>,
    rooms: Arc<RoomManager>,
    bookmarks: Arc<SharedBookmarkManager>,
}

/// A change that has been checked as far as that is possible outside the log.
struct Prepared {
    draft: Draft,
    /// `None` if nothing is left to propose.
    entries: Option<Entries>,
    /// The states around its dry run, or else around its draft.
    expected: Transition,
    parts: usize,
}

impl ManifestManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        federation: &Arc<FederationManager>,
        groups: &Arc<GroupManager>,
        patches: &Arc<PatchManager>,
        properties: &Arc<PropertyManager>,
        rooms: &Arc<RoomManager>,
        bookmarks: &Arc<SharedBookmarkManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            federation: Arc::clone(federation),
            groups: Arc::clone(groups),
            patches: Arc::clone(patches),
            properties: Arc::clone(properties),
            rooms: Arc::clone(rooms),
            bookmarks: Arc::clone(bookmarks),
        })
    }

    /// Applies a manifest, or shows what that would do. The caller must be allowed to read its kinds.
    ///
    /// # Errors
    /// An item is invalid or refused, the change would lock administrators out, or the cluster is unavailable.
    pub async fn run(
        self: &Arc<Self>,
        caller: &Caller,
        manifest: Manifest,
        options: Options,
    ) -> Result<ChangeReport, ManifestError> {
        let state = self.backend.read_for(caller).await?;

        // The state may have changed since, so a retry must not be compared with it.
        let key = caller
            .idempotency_key
            .filter(|_| options.mode != Mode::Diff);
        match key.and_then(|key| {
            state
                .requests
                .recall(RequestId(key.id), Some(key.fingerprint))
        }) {
            Some(Ok(_)) => return Ok(ChangeReport::replayed()),
            Some(Err(refusal)) => return Err(refused_part(refusal.into()).1.into()),
            None => {}
        }

        let may_write = manifest.kinds().any(|kind| {
            caller.has_scope(Scope {
                writes: true,
                ..kind.scope()
            })
        });
        let thread = match may_write && options.is_real(caller) {
            true => &CHANGE_THREAD,
            false => &REVIEW_THREAD,
        };

        let prepare = move |this: &Self, caller: &Caller| {
            Handle::current().block_on(this.prepare(caller, state, &manifest, options))
        };
        let mut prepared = self.on_thread(thread, caller, prepare).await??;

        let mut actual = None;
        if let Some(entries) = prepared.entries.take() {
            // The parts of a split change were checked for a lockout together.
            let allows_lockout = !entries.is_one_change() || !caller.refuses_lockout;
            let executed = self
                .patches
                .execute_entries(caller, entries, allows_lockout)
                .await;
            actual = executed.map_err(|stopped| prepared.draft.error(stopped, prepared.parts))?;
        }

        let report = move |this: &Self, caller: &Caller| this.report(caller, prepared, actual);
        Ok(self.on_thread(thread, caller, report).await?)
    }

    async fn on_thread<T: Send + 'static>(
        self: &Arc<Self>,
        thread: &'static Semaphore,
        caller: &Caller,
        work: impl FnOnce(&Self, &Caller) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let permit = thread.acquire().await.map_err(ServiceError::internal)?;
        let (this, caller) = (Arc::clone(self), caller.clone());
        blocking::run(permit, move || work(&this, &caller)).await
    }

    /// Works on copies of the state. It waits only if it has to look for the holder of a role in the directory.
    async fn prepare(
        &self,
        caller: &Caller,
        state: Arc<State>,
        manifest: &Manifest,
        options: Options,
    ) -> Result<Prepared, ManifestError> {
        let (draft, steps) = Drafter::draft(self, caller, state, manifest, options).await?;
        let is_empty = steps.is_empty();
        let entries = Entries::new(steps, &draft.states, caller, &self.patches);

        let is_real = options.is_real(caller);
        let mut prepared = Prepared {
            expected: draft.states.clone(),
            parts: entries.len(),
            entries: None,
            draft,
        };

        // The state machine checks one entry itself, but knows only the lockouts that end a role.
        if !(is_real && entries.is_one_change())
            || self.lockout(caller, &prepared.expected).is_some()
        {
            prepared.expected = self
                .rehearse(caller, &prepared, entries.clone(), options)
                .await?;
        }

        // An empty change is proposed only to record its idempotency key.
        let is_needed = !is_empty || caller.idempotency_key.is_some();
        prepared.entries = (is_real && is_needed).then_some(entries);
        Ok(prepared)
    }

    /// Executes all entries of a change on a copy of the state.
    async fn rehearse(
        &self,
        caller: &Caller,
        prepared: &Prepared,
        entries: Entries,
        options: Options,
    ) -> Result<Transition, ManifestError> {
        let before = &prepared.draft.states.before;
        let rehearsing = match options.mode {
            Mode::Diff => caller.previewing(before),
            Mode::Apply => Caller {
                idempotency_key: None,
                ..caller.clone()
            }
            .into_dry_run(before),
        };

        let executed = self
            .patches
            .execute_entries(&rehearsing, entries, true)
            .await;
        executed.map_err(|stopped| {
            prepared.draft.error(
                Stopped {
                    applied: 0,
                    ..stopped
                },
                prepared.parts,
            )
        })?;

        let states = Transition {
            before: Arc::clone(before),
            after: self.backend.local_for(&rehearsing),
        };
        match self.lockout(caller, &states) {
            Some(lockout) if options.mode == Mode::Apply && caller.refuses_lockout => {
                Err(ServiceError::from(Refusal::AdminLockout(lockout)).into())
            }
            _ => Ok(states),
        }
    }

    fn lockout(&self, caller: &Caller, states: &Transition) -> Option<AdminLockout> {
        self.backend.lockout(caller, &states.before, &states.after)
    }

    /// `actual` has the states around the real change, if there was one and this node has seen it.
    fn report(
        &self,
        caller: &Caller,
        prepared: Prepared,
        actual: Option<Transition>,
    ) -> ChangeReport {
        let own = self.backend.domain();
        let states = actual.as_ref().unwrap_or(&prepared.expected);
        let mut changes = report::changes(states, own);

        // Others can have written between the entries.
        if actual.is_some() && prepared.parts != 1 {
            let expected = report::changes(&prepared.expected, own);
            report::retain_items_of(&mut changes, &expected);
        }

        let mut report = ChangeReport::new(caller, changes, prepared.draft, &states.after, own);
        report.atomic = prepared.parts <= 1;
        report.lockout = self.lockout(caller, states).map(Into::into);
        report
    }
}
