//! CSV user import: creates, updates, locks and deletes accounts to match a list of users.
//!
//! Accounts that already match the list are left unchanged, so an import is idempotent and can be
//! repeated after an interruption.

mod matching;
mod plan;
mod summary;

use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_base::scopes::{Area, Scope};
use hearth_base::secrets::Secret;
use hearth_state::Refusal;
use hearth_state::jobs::{Flaw, Line};
use plan::{Change, Newcomer, Plan};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::writes::Keeper;
use super::{Caller, Invalid, Service, ServiceError};

/// How many accounts one log entry creates.
const TOGETHER: usize = 64;
/// The maximum number of other changes in flight.
const AT_ONCE: usize = 32;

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
fn check_scopes(caller: &Caller, people: &[Person]) -> Result<(), Refusal> {
    let has_groups = people.iter().any(|person| person.groups.is_some());
    let mut needed = [WRITE_USERS]
        .into_iter()
        .chain(has_groups.then_some(READ_GROUPS));
    let missing = needed.find(|scope| !caller.has(*scope));
    missing.map_or(Ok(()), |scope| Err(Refusal::LacksScope(scope)))
}

/// A row of the list. Fields that it omits are left unchanged.
#[derive(Clone, Debug, Default)]
pub struct Person {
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
pub enum Absent {
    #[default]
    Stay,
    Lock,
    Delete,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    pub absent: Absent,
    /// How many users may be locked or deleted; `None` for a tenth of all users, but at least five.
    pub most: Option<usize>,
}

/// What a CSV import changed, or would change.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Taken {
    /// The users who were created.
    pub created: Vec<String>,
    /// The users who were updated.
    pub changed: Vec<Changed>,
    /// The users who were locked out or deleted.
    pub left: Vec<String>,
    /// How many users already matched the file.
    pub same: usize,
    /// How many users are not in the file and were kept.
    pub absent: usize,
    /// The rows that were rejected.
    pub refused: Vec<Refused>,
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
pub struct Changed {
    pub username: String,
    /// A description of each change.
    pub changes: Vec<String>,
}

/// A row that a CSV import rejected.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "CsvRefusedRow")]
pub struct Refused {
    pub line: u64,
    pub username: String,
    pub why: String,
}

impl Refused {
    fn row(person: &Person, why: impl Into<String>) -> Self {
        Self {
            line: person.line,
            username: person.username.clone(),
            why: why.into(),
        }
    }
}

impl Service {
    /// Updates the accounts to match the list. `got_on` is called after each account.
    ///
    /// # Errors
    /// The removal limit would be exceeded, or the cluster is unavailable. The same list can be
    /// sent again.
    pub async fn take_staff(
        &self,
        caller: &Caller,
        people: Vec<Person>,
        rules: Rules,
        got_on: impl Fn(),
    ) -> Result<Taken, ServiceError> {
        check_scopes(caller, &people)?;
        // An idempotency key covers a single command, and an import is idempotent without one.
        let caller = &Caller {
            key: None,
            ..caller.clone()
        };
        let state = self.read_for(caller).await?;
        let mut plan = Plan::new(&state, self, people, rules)?;
        let mut taken = Taken {
            same: plan.same,
            absent: plan.absent,
            refused: std::mem::take(&mut plan.refused),
            notices: std::mem::take(&mut plan.notices),
            ..Taken::default()
        };
        self.create_staff(caller, plan.new, &mut taken, &got_on)
            .await?;
        self.change_staff(caller, plan.changes, &mut taken, &got_on)
            .await?;
        let lock = rules.absent == Absent::Lock;
        let leave = async |name| match lock {
            true => self.lock_user(caller, name).await,
            false => self.delete_user(caller, name).await,
        };
        let leaving = plan.leaving.into_iter().map(|name| async {
            let why = refusal(leave(name.clone()).await)?;
            got_on();
            Ok::<_, ServiceError>((name, why))
        });
        let left: Vec<_> = stream::iter(leaving)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        for (name, why) in left {
            match why {
                None => taken.left.push(name.to_string()),
                Some(why) => taken.refuse(0, &name, why),
            }
        }
        Ok(taken)
    }

    /// Converts the list to job lines and passes them to `take` in order, without executing them.
    ///
    /// # Errors
    /// As [`Service::take_staff`], or an error from `take`.
    pub async fn keep_staff(
        &self,
        caller: &Caller,
        people: Vec<Person>,
        rules: Rules,
        mut take: impl AsyncFnMut(Line) -> Result<(), ServiceError>,
    ) -> Result<Notices, ServiceError> {
        check_scopes(caller, &people)?;
        let plan = Plan::new(&*self.read_for(caller).await?, self, people, rules)?;
        for refused in plan.refused {
            let requests = Err(flaw(refused.why, refused.username));
            take(Line {
                number: refused.line,
                requests,
            })
            .await?;
        }
        let new = plan.new.into_iter().map(|one| async move {
            let (caller, keeper) = caller.keeping();
            let created = self.create_users(&caller, vec![one.account]).await;
            let done = match created {
                Ok(()) if !one.groups.is_empty() => {
                    self.join_groups(&caller, &one.name, one.groups).await
                }
                created => created,
            };
            kept(one.line, &one.name, done, &keeper)
        });
        let mut new = std::pin::pin!(stream::iter(new).buffered(self.parts.hasher.threads()));
        while let Some(line) = new.next().await {
            take(line?).await?;
        }
        for change in plan.changes {
            let ((caller, keeper), line) = (caller.keeping(), change.line);
            let name = change.name.clone();
            let done = self.change_one(&caller, change).await;
            take(kept(line, &name, done, &keeper)?).await?;
        }
        for name in plan.leaving {
            let (caller, keeper) = caller.keeping();
            let done = match rules.absent {
                Absent::Lock => self.lock_user(&caller, name.clone()).await,
                _ => self.delete_user(&caller, name.clone()).await,
            };
            take(kept(0, &name, done, &keeper)?).await?;
        }
        Ok(plan.notices)
    }

    /// The notices for a list in the current state. Nothing is changed.
    ///
    /// # Errors
    /// The caller lacks a scope, or the cluster is unavailable.
    pub async fn staff_notices(
        &self,
        caller: &Caller,
        people: Vec<Person>,
    ) -> Result<Notices, ServiceError> {
        check_scopes(caller, &people)?;
        let rules = Rules {
            absent: Absent::Stay,
            most: Some(usize::MAX),
        };
        let state = self.read_for(caller).await?;
        Ok(Plan::new(&state, self, people, rules)?.notices)
    }

    async fn create_staff(
        &self,
        caller: &Caller,
        new: Vec<Newcomer>,
        taken: &mut Taken,
        got_on: &impl Fn(),
    ) -> Result<(), ServiceError> {
        for together in new.chunks(TOGETHER) {
            let accounts = together.iter().map(|one| one.account.clone()).collect();
            let created = self.create_many_users(caller, accounts, got_on).await;
            // One refused account fails the whole batch, so each is then created separately.
            let is_one_refused = refusal(created)?.is_some();
            for one in together {
                let why = match is_one_refused {
                    false => None,
                    true => {
                        let account = vec![one.account.clone()];
                        refusal(self.create_users(caller, account).await)?
                    }
                };
                match why {
                    None => taken.created.push(one.name.to_string()),
                    Some(why) => taken.refuse(one.line, &one.name, why),
                }
            }
        }
        let joining = new.into_iter().filter(|one| !one.groups.is_empty());
        let joining = joining.map(|one| async move {
            let joined = self.join_groups(caller, &one.name, one.groups).await;
            Ok::<_, ServiceError>((one.line, one.name, refusal(joined)?))
        });
        let joined: Vec<_> = stream::iter(joining)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        for (line, name, why) in joined {
            if let Some(why) = why {
                taken.refuse(line, &name, why);
            }
        }
        Ok(())
    }

    async fn change_staff(
        &self,
        caller: &Caller,
        changes: Vec<Change>,
        taken: &mut Taken,
        got_on: &impl Fn(),
    ) -> Result<(), ServiceError> {
        let changing = changes.into_iter().map(|change| async move {
            let (line, name, words) = (change.line, change.name.to_string(), change.words());
            let why = refusal(self.change_one(caller, change).await)?;
            got_on();
            Ok::<_, ServiceError>((line, name, words, why))
        });
        let changed: Vec<_> = stream::iter(changing)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        for (line, username, changes, why) in changed {
            match why {
                None => taken.changed.push(Changed { username, changes }),
                Some(why) => taken.refuse(line, &username, why),
            }
        }
        Ok(())
    }

    async fn change_one(&self, caller: &Caller, change: Change) -> Result<(), ServiceError> {
        let name = change.name;
        if change.locks {
            self.lock_user(caller, name.clone()).await?;
        }
        if change.account.name.is_some() || change.account.email.is_some() {
            self.update_user(caller, name.clone(), change.account)
                .await?;
        }
        if !change.joins.is_empty() {
            self.join_groups(caller, &name, change.joins).await?;
        }
        if !change.leaves.is_empty() {
            self.leave_groups(caller, &name, change.leaves).await?;
        }
        Ok(())
    }
}

impl Taken {
    fn refuse(&mut self, line: u64, username: &str, why: String) {
        self.refused.push(Refused {
            line,
            username: username.to_owned(),
            why,
        });
    }
}

/// Builds a job line from the recorded commands, or from the row's error.
///
/// # Errors
/// An error that affects all rows, not only this one.
fn kept(
    number: u64,
    name: &str,
    done: Result<(), ServiceError>,
    keeper: &Keeper,
) -> Result<Line, ServiceError> {
    let requests = match refusal(done)? {
        None => Ok(keeper.take()),
        Some(why) => Err(flaw(why, name.to_owned())),
    };
    Ok(Line { number, requests })
}

fn flaw(message: String, username: String) -> Flaw {
    Flaw {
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
                Refusal::KeyRevoked | Refusal::NoAssistant | Refusal::LacksScope(_),
            ),
        ) => Err(error),
        Err(error @ (ServiceError::Refused(_) | ServiceError::Invalid(_))) => {
            Ok(Some(error.to_string()))
        }
        Err(error) => Err(error),
    }
}

impl Invalid {
    fn staff(why: impl Into<String>) -> Self {
        Self::Import(why.into())
    }
}
