//! CSV user import: creates, updates, locks and deletes accounts to match a list of users.
//!
//! Accounts that already match the list are left unchanged, so an import is idempotent and can be
//! repeated after an interruption.

mod matching;
mod plan;
mod summary;

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_base::secrets::Secret;
use hearth_state::jobs::{Line, LineError};
use hearth_state::{Refusal, State};
use plan::{NewUser, Plan, UserUpdate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::accounts::auth::AuthManager;
use crate::accounts::dependent_keys::deletion_obstacle;
use crate::accounts::users::UserManager;
use crate::chat::groups::GroupManager;
use crate::common::caller::CommandRecorder;
use crate::{Backend, Caller, Invalid, ServiceError};

/// How many accounts one log entry creates.
const CREATE_BATCH_SIZE: usize = 64;
/// The maximum number of other changes in flight.
const CONCURRENT_CHANGES: usize = 32;

/// The line number that is reported for a user who is not in the list.
const NO_LINE: u64 = 0;

/// The scope that every list needs.
pub const WRITE_USERS: Scope = Scope {
    area: Area::Users,
    writes: true,
};
const READ_GROUPS: Scope = Scope {
    area: Area::Groups,
    writes: false,
};

/// A list is compared with the stored data, so even one that changes nothing reveals that data.
fn check_scopes(caller: &Caller, rows: &[CsvUser]) -> Result<(), Refusal> {
    let has_groups = rows.iter().any(|row| row.groups.is_some());
    let mut needed = [WRITE_USERS]
        .into_iter()
        .chain(has_groups.then_some(READ_GROUPS));
    let missing = needed.find(|scope| !caller.has_scope(*scope));
    missing.map_or(Ok(()), |scope| Err(Refusal::LacksScope(scope)))
}

/// A row of the list. Fields that it omits are left unchanged.
#[derive(Clone, Debug, Default)]
pub struct CsvUser {
    /// The line number in the file.
    pub line: u64,
    pub username: String,
    /// The email address or principal name that `username` was derived from, if the row has no username.
    pub derived_from: Option<String>,
    pub name: Option<String>,
    pub email: Option<String>,
    /// Used only for a new account.
    pub password: Option<Secret>,
    pub groups: Option<Vec<String>>,
    /// A status column marks the user as deactivated.
    pub is_inactive: bool,
}

/// What to do with users who are not in the list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AbsentUserPolicy {
    #[default]
    Stay,
    Lock,
    Delete,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct CsvImportOptions {
    pub absent: AbsentUserPolicy,
    /// How many users may be locked or deleted; `None` for a tenth of all users, but at least five.
    pub max_removals: Option<usize>,
}

/// What a CSV import changed, or would change.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Taken")]
pub struct CsvImportSummary {
    /// The users who were created.
    pub created: Vec<String>,
    /// The users who were updated.
    pub changed: Vec<ChangedUser>,
    /// The users who were locked out or deleted.
    pub left: Vec<String>,
    /// How many users already matched the file.
    pub same: usize,
    /// How many users are not in the file and were kept.
    pub absent: usize,
    /// The rows that were rejected.
    pub refused: Vec<RefusedRow>,
    #[serde(flatten)]
    pub notices: Notices,
}

/// Results of an import that are not failures, but that the caller may not expect.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Notices {
    /// Users who are listed as active, but whose accounts remain locked.
    #[serde(default)]
    pub locked: Vec<String>,
    /// Inactive users without an account. None is created for them.
    #[serde(default)]
    pub skipped: Vec<String>,
    /// Groups in the file that do not exist yet.
    #[serde(default, rename = "newGroups")]
    pub new_groups: Vec<String>,
}

/// A user whom a CSV import updated.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "CsvChangedUser")]
pub struct ChangedUser {
    pub username: String,
    /// A description of each change.
    pub changes: Vec<String>,
}

/// A row that a CSV import rejected.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "CsvRefusedRow")]
pub struct RefusedRow {
    pub line: u64,
    pub username: String,
    pub why: String,
}

impl RefusedRow {
    fn row(row: &CsvUser, reason: impl Into<String>) -> Self {
        Self {
            line: row.line,
            username: row.username.clone(),
            why: reason.into(),
        }
    }
}

/// Makes the accounts match a CSV user list.
pub struct CsvImporter {
    backend: Arc<Backend>,
    groups: Arc<GroupManager>,
    users: Arc<UserManager>,
    auth: Arc<AuthManager>,
}

impl CsvImporter {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        groups: &Arc<GroupManager>,
        users: &Arc<UserManager>,
        auth: &Arc<AuthManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            groups: Arc::clone(groups),
            users: Arc::clone(users),
            auth: Arc::clone(auth),
        })
    }

    /// Updates the accounts to match the list. `on_progress` is called after each account.
    ///
    /// # Errors
    /// As [`Self::check`]. The same list can be sent again.
    pub fn run<'a>(
        &'a self,
        caller: &'a Caller,
        rows: Vec<CsvUser>,
        options: CsvImportOptions,
        on_progress: &'a dyn Fn(),
    ) -> LocalBoxFuture<'a, Result<CsvImportSummary, ServiceError>> {
        Box::pin(async move {
            let mut plan = self.plan(caller, rows, options).await?;

            // An idempotency key covers a single command, and an import is idempotent without one.
            let caller = &Caller {
                idempotency_key: None,
                refuses_lockout: false,
                ..caller.clone()
            };

            let mut summary = CsvImportSummary {
                same: plan.same,
                absent: plan.absent,
                refused: std::mem::take(&mut plan.refused),
                notices: std::mem::take(&mut plan.notices),
                ..CsvImportSummary::default()
            };
            self.create_csv_users(caller, plan.new, &mut summary, &on_progress)
                .await?;
            self.update_csv_users(caller, plan.changes, &mut summary, &on_progress)
                .await?;
            self.remove_csv_users(
                caller,
                plan.leaving,
                options.absent,
                &mut summary,
                &on_progress,
            )
            .await?;
            Ok(summary)
        })
    }

    /// Converts the list to job lines and passes them to `on_line` in order, without executing them.
    ///
    /// # Errors
    /// As [`Self::run`], or an error from `on_line`.
    pub async fn job_lines(
        &self,
        caller: &Caller,
        rows: Vec<CsvUser>,
        options: CsvImportOptions,
        mut on_line: impl AsyncFnMut(Line) -> Result<(), ServiceError>,
    ) -> Result<Notices, ServiceError> {
        let plan = self.plan(caller, rows, options).await?;

        for refused in plan.refused {
            let requests = Err(line_error(refused.why, refused.username));
            on_line(Line {
                number: refused.line,
                requests,
            })
            .await?;
        }

        // Recording a new account hashes its password, so as many run at once as there are hashing threads.
        let new = plan
            .new
            .into_iter()
            .map(|user| self.creation_line(caller, user));
        let mut new = std::pin::pin!(stream::iter(new).buffered(self.backend.hasher.threads()));
        while let Some(line) = new.next().await {
            on_line(line?).await?;
        }

        for change in plan.changes {
            let (caller, recorder) = caller.recording();
            let line = change.line;
            let name = change.name.clone();
            let done = self.change_one(&caller, change).await;
            on_line(job_line(line, &name, done, &recorder)?).await?;
        }

        for name in plan.leaving {
            let (caller, recorder) = caller.recording();
            let done = self.remove_one(&caller, name.clone(), options.absent).await;
            on_line(job_line(NO_LINE, &name, done, &recorder)?).await?;
        }
        Ok(plan.notices)
    }

    /// Checks a list as a whole. Nothing is changed.
    ///
    /// # Errors
    /// The caller lacks a scope, the removal limit would be exceeded, the list locks administrators out, or the
    /// cluster is unavailable.
    pub async fn check(
        &self,
        caller: &Caller,
        rows: Vec<CsvUser>,
        options: CsvImportOptions,
    ) -> Result<(), ServiceError> {
        self.plan(caller, rows, options).await.map(drop)
    }

    async fn plan(
        &self,
        caller: &Caller,
        rows: Vec<CsvUser>,
        options: CsvImportOptions,
    ) -> Result<Plan, ServiceError> {
        check_scopes(caller, &rows)?;
        let state = self.backend.read_for(caller).await?;
        let plan = Plan::new(&state, &self.backend, rows, options)?;

        if caller.refuses_lockout {
            Box::pin(self.refuse_lockout(caller, &state, &plan)).await?;
        }
        Ok(plan)
    }

    /// A list neither locks nor deletes an administrator, but it can empty their group. So the rows that change
    /// that group are tried on a copy of the state.
    async fn refuse_lockout(
        &self,
        caller: &Caller,
        state: &State,
        plan: &Plan,
    ) -> Result<(), ServiceError> {
        let has_role = |groups: &[String]| {
            groups
                .iter()
                .any(|group| state.properties.is_admin_group(group))
        };
        if !plan.changes.iter().any(|change| has_role(&change.leaves)) {
            return Ok(());
        }

        let dry_run = Caller {
            idempotency_key: None,
            refuses_lockout: false,
            ..caller.clone()
        };
        let dry_run = dry_run.into_dry_run(state);
        let new = plan.new.iter().filter(|user| has_role(&user.groups));
        let changes = plan.changes.iter();
        let changes = changes.filter(|change| has_role(&change.joins) || has_role(&change.leaves));

        let mut summary = CsvImportSummary::default();
        self.create_csv_users(&dry_run, new.cloned().collect(), &mut summary, &|| ())
            .await?;
        self.update_csv_users(&dry_run, changes.cloned().collect(), &mut summary, &|| ())
            .await?;

        let after = self.backend.local_for(&dry_run);
        match self.backend.lockout(caller, state, &after) {
            Some(lockout) => Err(Refusal::AdminLockout(lockout).into()),
            None => Ok(()),
        }
    }

    /// The job line that creates a user and adds them to their groups.
    async fn creation_line(&self, caller: &Caller, user: NewUser) -> Result<Line, ServiceError> {
        let (caller, recorder) = caller.recording();
        let created = self.users.create_users(&caller, vec![user.account]).await;
        let done = match created {
            Ok(()) if !user.groups.is_empty() => {
                self.groups
                    .join_groups(&caller, &user.name, user.groups)
                    .await
            }
            created => created,
        };
        job_line(user.line, &user.name, done, &recorder)
    }

    /// The notices for a list in the current state. Nothing is changed.
    ///
    /// # Errors
    /// The caller lacks a scope, or the cluster is unavailable.
    pub async fn notices(
        &self,
        caller: &Caller,
        rows: Vec<CsvUser>,
    ) -> Result<Notices, ServiceError> {
        check_scopes(caller, &rows)?;
        let options = CsvImportOptions {
            absent: AbsentUserPolicy::Stay,
            max_removals: Some(usize::MAX),
        };
        let state = self.backend.read_for(caller).await?;
        Ok(Plan::new(&state, &self.backend, rows, options)?.notices)
    }

    async fn create_csv_users(
        &self,
        caller: &Caller,
        new: Vec<NewUser>,
        summary: &mut CsvImportSummary,
        on_progress: &impl Fn(),
    ) -> Result<(), ServiceError> {
        // Only the users who were created join their groups: a refused name may belong to an account
        // that somebody else has just created.
        let mut joining = Vec::new();
        for batch in new.chunks(CREATE_BATCH_SIZE) {
            let accounts = batch.iter().map(|one| one.account.clone()).collect();
            let created = self
                .users
                .create_users_with_progress(caller, accounts, on_progress)
                .await;

            // One refused account fails the whole batch, so each is then created separately.
            let is_one_refused = refusal(created)?.is_some();
            for one in batch {
                let reason = match is_one_refused {
                    false => None,
                    true => {
                        let account = vec![one.account.clone()];
                        refusal(self.users.create_users(caller, account).await)?
                    }
                };
                match reason {
                    None => {
                        summary.created.push(one.name.to_string());
                        if !one.groups.is_empty() {
                            joining.push(one);
                        }
                    }
                    Some(reason) => summary.refuse(one.line, &one.name, reason),
                }
            }
        }

        self.join_new_users(caller, joining, summary).await
    }

    async fn join_new_users(
        &self,
        caller: &Caller,
        users: Vec<&NewUser>,
        summary: &mut CsvImportSummary,
    ) -> Result<(), ServiceError> {
        let joining = users.into_iter().map(|user| async move {
            let joined = self
                .groups
                .join_groups(caller, &user.name, user.groups.clone())
                .await;
            Ok::<_, ServiceError>((user, refusal(joined)?))
        });
        let joined: Vec<_> = stream::iter(joining)
            .buffered(CONCURRENT_CHANGES)
            .try_collect()
            .await?;

        for (user, reason) in joined {
            if let Some(reason) = reason {
                summary.refuse(user.line, &user.name, reason);
            }
        }
        Ok(())
    }

    async fn update_csv_users(
        &self,
        caller: &Caller,
        changes: Vec<UserUpdate>,
        summary: &mut CsvImportSummary,
        on_progress: &impl Fn(),
    ) -> Result<(), ServiceError> {
        let changing = changes.into_iter().map(|change| async move {
            let line = change.line;
            let name = change.name.to_string();
            let descriptions = change.descriptions();
            let reason = refusal(self.change_one(caller, change).await)?;
            on_progress();
            Ok::<_, ServiceError>((line, name, descriptions, reason))
        });
        let changed: Vec<_> = stream::iter(changing)
            .buffered(CONCURRENT_CHANGES)
            .try_collect()
            .await?;

        for (line, username, changes, reason) in changed {
            match reason {
                None => summary.changed.push(ChangedUser { username, changes }),
                Some(reason) => summary.refuse(line, &username, reason),
            }
        }
        Ok(())
    }

    /// Locks or deletes the users who are not in the list.
    async fn remove_csv_users(
        &self,
        caller: &Caller,
        names: Vec<Localpart>,
        policy: AbsentUserPolicy,
        summary: &mut CsvImportSummary,
        on_progress: &impl Fn(),
    ) -> Result<(), ServiceError> {
        let removing = names.into_iter().map(|name| async move {
            let reason = refusal(self.remove_one(caller, name.clone(), policy).await)?;
            on_progress();
            Ok::<_, ServiceError>((name, reason))
        });
        let removed: Vec<_> = stream::iter(removing)
            .buffered(CONCURRENT_CHANGES)
            .try_collect()
            .await?;

        for (name, reason) in removed {
            match reason {
                None => summary.left.push(name.to_string()),
                Some(reason) => summary.refuse(NO_LINE, &name, reason),
            }
        }
        Ok(())
    }

    /// With [`AbsentUserPolicy::Stay`] a plan has nobody to remove, so this is not called.
    async fn remove_one(
        &self,
        caller: &Caller,
        name: Localpart,
        policy: AbsentUserPolicy,
    ) -> Result<(), ServiceError> {
        if matches!(policy, AbsentUserPolicy::Lock) {
            return self.auth.lock_user(caller, name).await;
        }

        // Nobody has named this account, which may be that of a former administrator.
        match deletion_obstacle(&self.backend.local_for(caller), &name) {
            Some(reason) => Err(Invalid::Request(reason).into()),
            None => self.users.delete_user(caller, name).await,
        }
    }

    async fn change_one(&self, caller: &Caller, change: UserUpdate) -> Result<(), ServiceError> {
        let name = change.name;
        if change.locks {
            self.auth.lock_user(caller, name.clone()).await?;
        }
        if change.account.name.is_some() || change.account.email.is_some() {
            self.users
                .update_user(caller, name.clone(), change.account)
                .await?;
        }
        if !change.joins.is_empty() {
            self.groups.join_groups(caller, &name, change.joins).await?;
        }
        if !change.leaves.is_empty() {
            self.groups
                .leave_groups(caller, &name, change.leaves)
                .await?;
        }
        Ok(())
    }
}

impl CsvImportSummary {
    fn refuse(&mut self, line: u64, username: &str, reason: String) {
        self.refused.push(RefusedRow {
            line,
            username: username.to_owned(),
            why: reason,
        });
    }
}

/// Builds a job line from the recorded commands, or from the row's error.
///
/// # Errors
/// An error that affects all rows, not only this one.
fn job_line(
    number: u64,
    name: &str,
    done: Result<(), ServiceError>,
    recorder: &CommandRecorder,
) -> Result<Line, ServiceError> {
    let requests = match refusal(done)? {
        None => Ok(recorder.take()),
        Some(reason) => Err(line_error(reason, name.to_owned())),
    };
    Ok(Line { number, requests })
}

fn line_error(message: String, username: String) -> LineError {
    LineError {
        status: 400,
        exception: "IllegalArgumentException".into(),
        message,
        resource: Some(username),
    }
}

/// The reason why one row was refused, if it was.
///
/// # Errors
/// An error that affects all rows, not only this one.
fn refusal(done: Result<(), ServiceError>) -> Result<Option<String>, ServiceError> {
    match done {
        Ok(()) => Ok(None),
        Err(
            error @ ServiceError::Refused(
                Refusal::KeyRevoked | Refusal::DelegationRevoked | Refusal::LacksScope(_),
            ),
        ) => Err(error),
        Err(error @ (ServiceError::Refused(_) | ServiceError::Invalid(_))) => {
            Ok(Some(error.to_string()))
        }
        Err(error) => Err(error),
    }
}

impl Invalid {
    fn csv_import(reason: impl Into<String>) -> Self {
        Self::Import(reason.into())
    }
}
