//! Reads the names in arguments with the [resolver](hearth_service::names), and sends them in a spelling that Openfire's API
//! cannot read differently.
//!
//! A name that is no account's is sent as it was typed. The node then reads it as it always has, and warns if it is unknown.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_rest::handlers as api;
use hearth_service::names::{Directory, Doubt, Field, Named};
use serde::de::IgnoredAny;

use super::client::Client;
use super::failure::warn;
use super::responses::{CallerIdentity, Groups};
use super::{Failure, request};

/// The names of a cluster, which are fetched when they are needed.
pub(crate) struct RemoteNames<'c> {
    client: &'c Client,
    pub own: Domain,
    /// `None` inside if the caller may not list them.
    groups: OnceCell<Option<BTreeSet<String>>>,
    /// Why the last answer of [`Directory::has`] is not reliable.
    problem: RefCell<Option<Problem>>,
}

enum Problem {
    Forbidden,
    Failed(Failure),
}

impl<'c> RemoteNames<'c> {
    pub(crate) fn connect(client: &'c Client) -> Result<Self, Failure> {
        let request = request::to(&api::permissions::WHOAMI);
        let identity: CallerIdentity = client.execute(&request)?.json()?;

        Ok(Self {
            client,
            own: Domain::parse(&identity.domain)?,
            groups: OnceCell::new(),
            problem: RefCell::default(),
        })
    }

    /// `None` if the caller may not list the groups.
    pub(crate) fn groups(&self) -> Result<Option<&BTreeSet<String>>, Failure> {
        if self.groups.get().is_none() {
            let response = self.client.send(&request::to(&api::groups::LIST))?;
            let listing: Option<Groups> = match response.status() {
                403 => None,
                _ => Some(response.success()?.json()?),
            };
            let names =
                listing.map(|listing| listing.groups.into_iter().map(|group| group.name).collect());
            self.groups.get_or_init(|| names);
        }
        Ok(self.groups.get().and_then(Option::as_ref))
    }

    /// `None` if the caller may not read accounts.
    fn has_account(&self, name: &Localpart) -> Result<Option<bool>, Failure> {
        let response = self.client.send(&request::to_item(&api::users::GET, |_| {
            Some(name.to_string())
        })?)?;
        Ok(match response.status() {
            403 => None,
            404 => Some(false),
            _ => response
                .success()?
                .json::<IgnoredAny>()
                .map(|_| Some(true))?,
        })
    }

    /// The text to send for a name that is to be stored.
    fn spelling(&self, typed: &str, field: Field) -> Result<String, Failure> {
        let resolved = field.resolve(typed, self);

        match (self.problem.take(), resolved) {
            (Some(Problem::Failed(failure)), _) => return Err(failure),
            (Some(Problem::Forbidden), _) => warn(&format!(
                "cannot tell whether {typed} is an account, because you may not read users and groups; for the account, type {typed}@{}",
                self.own
            )),
            (None, Ok(resolved))
                if matches!(resolved.named, Named::Account(_))
                    && resolved.doubt != Some(Doubt::Unknown) =>
            {
                resolved.ambiguity().inspect(|text| warn(text));
                return Ok(resolved.named.exact(&self.own));
            }
            (None, _) => {}
        }
        Ok(typed.to_owned())
    }
}

impl Directory for RemoteNames<'_> {
    fn own_domain(&self) -> &Domain {
        &self.own
    }

    fn has(&self, named: &Named) -> bool {
        let answer = match named {
            Named::Account(name) => self.has_account(name),
            Named::Group(name) => self.groups().map(|all| all.map(|all| all.contains(name))),
            Named::Domain(_) | Named::Remote(_) => return false,
        };

        let problem = match answer {
            Ok(Some(exists)) => return exists,
            Ok(None) => Problem::Forbidden,
            Err(failure) => Problem::Failed(failure),
        };
        self.problem.borrow_mut().get_or_insert(problem);
        false
    }
}

/// Reads the names of one command. It asks the node only about those that the API could take for a domain.
pub(crate) struct Resolver<'c> {
    client: &'c Client,
    field: Field,
    names: OnceCell<RemoteNames<'c>>,
}

impl<'c> Resolver<'c> {
    pub(crate) fn new(client: &'c Client, field: Field) -> Self {
        Self {
            client,
            field,
            names: OnceCell::new(),
        }
    }

    /// `None` if the API reads this text as the resolver would. In a roster, it takes every bare name for a domain.
    fn names_for(&self, typed: &str) -> Result<Option<&RemoteNames<'c>>, Failure> {
        if typed.contains('@') || !typed.contains('.') && self.field != Field::Address {
            return Ok(None);
        }

        if self.names.get().is_none() {
            let names = RemoteNames::connect(self.client)?;
            self.names.get_or_init(|| names);
        }
        Ok(self.names.get())
    }

    /// The text to send for a name that is to be stored.
    pub(crate) fn to_store(&self, typed: &str) -> Result<String, Failure> {
        match self.names_for(typed)? {
            Some(names) => names.spelling(typed, self.field),
            None => Ok(typed.to_owned()),
        }
    }

    /// The text to send for a name that is to be removed from the JIDs that `list` returns.
    pub(crate) fn to_remove(
        &self,
        typed: &str,
        list: impl FnOnce() -> Result<Vec<String>, Failure>,
    ) -> Result<String, Failure> {
        let Some(RemoteNames { own, .. }) = self.names_for(typed)? else {
            return Ok(typed.to_owned());
        };

        let rows = list()?;
        let rows = rows.iter().filter_map(|row| match BareJid::parse(row) {
            Ok(jid) if !row.contains('/') => Some(Named::of_jid(&jid, own)),
            _ => Field::Group.readings(row, own).pop(),
        });
        let rows = BTreeSet::from_iter(rows);

        Ok(
            match self
                .field
                .find_stored(typed, own, |named| rows.contains(named))
            {
                Some(Named::Group(_)) | None => typed.to_owned(),
                Some(named) => named.exact(own),
            },
        )
    }
}
