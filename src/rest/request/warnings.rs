//! Warnings about a request that succeeds, but probably not as intended.

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::dependent_keys::suspension_notice;
use hearth_service::names::{Directory, Named, StoredNames};
use hearth_state::State;

use super::{Call, Headers};

/// A warning can quote the request, and proxies limit the size of headers.
const WARNING_MAX_CHARS: usize = 400;
/// How many names a warning lists.
const NAMES_MAX: usize = 5;

/// A `Warning` header in the form of RFC 7234 §5.5, which the Kubernetes API uses for the same purpose.
pub(crate) fn warning_value(text: &str) -> String {
    let printable = text.chars().filter(|c| !c.is_control());
    let text = String::from_iter(printable.take(WARNING_MAX_CHARS));

    let quoted = text.replace('\\', r"\\").replace('"', r#"\""#);
    format!("299 - \"{quoted}\"")
}

impl Headers {
    pub(crate) fn warn(&self, text: &str) {
        self.add("warning", warning_value(text));
    }
}

impl Call {
    /// Names the API keys that this request has suspended. `before` is this node's state before its write.
    pub(crate) fn warn_of_suspended_keys(&self, before: &State) {
        let after = self.service.local_for(&self.caller);
        if let Some(notice) = suspension_notice(&self.caller, before, &after) {
            self.headers.warn(&format!("this {notice}"));
        }
    }

    /// Warns of each of these query parameters that the request has. `reason` says why they have no effect.
    pub(crate) fn warn_of_unused(&self, parameters: &[&str], reason: &str) {
        for name in parameters
            .iter()
            .filter(|name| self.query.get(name).is_some())
        {
            self.headers.warn(&format!("{name} has no effect {reason}"));
        }
    }

    /// Adds the warnings that `find` returns for the state. A write needs no linearizable read, so that is made only to
    /// confirm them. The lines of a job have no response for them.
    pub(crate) async fn warn_of(&self, find: impl Fn(&State) -> Vec<String>) {
        if self.caller.is_recording() || find(&self.service.local()).is_empty() {
            return;
        }

        if let Ok(state) = self.service.read_for(&self.caller).await {
            find(&state)
                .iter()
                .for_each(|warning| self.headers.warn(warning));
        }
    }

    /// Warnings about the names that a request stores, each with its text and with what the endpoint reads it as.
    pub(crate) fn doubtful_names<'t>(
        &self,
        state: &State,
        names: impl IntoIterator<Item = (&'t str, Named)>,
    ) -> Vec<String> {
        let own = self.service.domain();
        let directory = StoredNames { state, own };
        let may_know_users = self.caller.has_scope(Area::Users.read());

        let mut accounts = Vec::new();
        let mut about_domain = None;
        for (text, named) in names {
            match &named {
                Named::Account(name) if !directory.has(&named) => accounts.push(name.clone()),
                Named::Domain(domain) if about_domain.is_none() && !text.ends_with('.') => {
                    about_domain = if may_know_users && state.users.contains(domain.as_str()) {
                        Some(format!(
                            "{text} is stored as a domain; the account is {domain}@{own}"
                        ))
                    } else {
                        (!directory.has(&named))
                            .then(|| format!("{text} is stored as a domain, not as a username"))
                    };
                }
                _ => {}
            }
        }
        Vec::from_iter(
            self.unknown_users(state, accounts)
                .into_iter()
                .chain(about_domain),
        )
    }

    /// A warning about those of `names` that have no account, if the caller may know that.
    pub(crate) fn unknown_users(
        &self,
        state: &State,
        names: impl IntoIterator<Item = Localpart>,
    ) -> Option<String> {
        let unknown = Vec::from_iter(names.into_iter().filter(|name| !state.users.contains(name)));
        if unknown.is_empty() || !self.caller.has_scope(Area::Users.read()) {
            return None;
        }

        let listed = Vec::from_iter(unknown.iter().take(NAMES_MAX).map(Localpart::as_str));
        let others = match unknown.len() - listed.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some(format!(
            "there is no account for {}{others}",
            listed.join(", ")
        ))
    }
}
