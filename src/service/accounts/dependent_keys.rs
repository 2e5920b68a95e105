//! The API keys that the deletion of a key or an account suspends.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_state::State;

use crate::Caller;

/// How many keys a message names.
const NAMED_MAX: usize = 5;

/// What a deletion does to the API keys that depend on the deleted key or account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DependentKeys {
    Suspend,
    Keep,
}

impl DependentKeys {
    pub fn keep_if(keeps: bool) -> Self {
        if keeps { Self::Keep } else { Self::Suspend }
    }

    /// Whether the deletion needs the command that keeps them. Older formats keep them anyway.
    pub(crate) fn needs_keeping(self, state: &State) -> bool {
        self == Self::Keep && state.rules().suspends_made_keys()
    }
}

/// Says which keys a change suspends, and how to resume them. It begins with its verb, whose tense also suits a dry run.
pub fn suspension_notice(caller: &Caller, before: &State, after: &State) -> Option<String> {
    let was_suspended = |name: &str| before.keys.get(name).is_some_and(|key| key.is_paused);
    let suspended = after
        .keys
        .iter()
        .filter(|(name, key)| key.is_paused && !was_suspended(name));
    let names = Vec::from_iter(suspended.map(|(name, _)| name.clone()));
    if names.is_empty() {
        return None;
    }

    let keys = match caller.has_scope(Area::Keys.read()) {
        true => listed(&names),
        false => "see `hearth key list`".to_owned(),
    };
    Some(format!(
        "suspends the API keys that depend on it ({keys}); an administrator can resume each with `hearth key takeover NAME`"
    ))
}

/// Why an automatic deletion of this account has to wait. `None` if it would suspend no key that works.
pub(crate) fn deletion_obstacle(state: &State, user: &Localpart) -> Option<String> {
    if !state.rules().suspends_made_keys() {
        return None;
    }

    let now = Timestamp::now();
    let is_working = |name: &String| {
        let key = state.keys.get(name);
        key.is_some_and(|key| !key.is_paused && !key.permissions.is_expired(now))
    };
    let dependents = state.keys.dependents_of_account(user).into_iter();
    let names = Vec::from_iter(dependents.filter(is_working));

    (!names.is_empty()).then(|| {
        format!(
            "{user} is not deleted while API keys depend on the account ({}): take each over with `hearth key takeover NAME`, or delete it",
            listed(&names)
        )
    })
}

fn listed(names: &[String]) -> String {
    match names.split_at_checked(NAMED_MAX) {
        Some((first, others)) if !others.is_empty() => format!(
            "{} and {} more, see `hearth key list`",
            first.join(", "),
            others.len()
        ),
        _ => names.join(", "),
    }
}
