//! Declarative resource commands, such as `user list`: the endpoint that each calls, what it
//! prints, and which confirmation it needs.
//!
//! Arguments are derived from the route table and the entity schemas, so a command takes only a few
//! lines and picks up new API parameters automatically.

use clap::{Arg, ArgMatches};
pub(crate) use hearth_rest::routes::Base;
use hearth_rest::routes::{Endpoint, Route};
use serde_json::Value;

use super::Failure;
use super::output::Column;
use super::shell::CommandContext;

/// An endpoint as the route table names it, such as `GET /users/{username}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub base: Base,
    pub method: &'static str,
    pub path: &'static str,
}

impl Target {
    /// The same path in Hearth's own API instead of Openfire's.
    pub(crate) const fn own(mut self) -> Self {
        self.base = Base::Hearth;
        self
    }

    pub(crate) fn route(self) -> Option<(&'static Route, &'static Endpoint)> {
        self.base.routes().find_map(|route| {
            let mut endpoints = route.endpoints.iter();
            let found = endpoints.find(|endpoint| endpoint.method.as_str() == self.method);
            found
                .filter(|_| route.path == self.path)
                .map(|endpoint| (route, endpoint))
        })
    }
}

/// The confirmation that a command requires before an irreversible change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConfirmPolicy {
    None,
    /// Prompts on a terminal; scripts need no confirmation.
    AskOnTerminal,
    /// Prompts on a terminal; scripts must pass `--yes`.
    Ask,
    /// Prompts on a terminal; scripts must pass `--confirm` with the name.
    Confirm,
}

/// Where the body of a request comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BodySource {
    /// Only the fields that the user sets.
    New,
    /// The user's fields on top of this JSON, where the API's defaults are unsuitable.
    Filled(&'static str),
    /// The current object with the user's changes, since the API replaces the whole object.
    Changed(fn(&CommandContext, &Verb, &ArgMatches) -> Result<CurrentEntity, Failure>),
}

/// An object's state before a change.
#[derive(Debug, Default)]
pub(crate) struct CurrentEntity {
    pub value: Value,
    /// Its entity tag, if the node sends one.
    pub tag: Option<String>,
}

type Run = fn(&CommandContext, &Verb, &ArgMatches) -> Result<(), Failure>;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Verb {
    /// One word, or two such as `affiliation add`.
    pub name: &'static str,
    /// Former names of the last word, which still work but are not in the help.
    pub aliases: &'static [&'static str],
    pub about: &'static str,
    pub target: Target,
    /// Other endpoints that this command covers.
    pub also: &'static [Target],
    /// Body fields, `{path}` and `?query` parameters that are positional arguments, in order. Path
    /// parameters come first unless they are listed here.
    pub named: &'static [&'static str],
    /// The only fields of the body that are options; empty for all.
    pub only: &'static [&'static str],
    /// Whether to prompt for a password if no password file is given.
    pub prompts: bool,
    /// The last argument can be repeated, with one request for each.
    pub many: bool,
    /// The table columns; empty unless the response is a list.
    pub columns: &'static [Column],
    pub care: ConfirmPolicy,
    pub form: BodySource,
    /// Additional arguments that do not come from the endpoint.
    pub more: fn() -> Vec<Arg>,
    /// A custom handler. Without one, the command sends the request and prints the response.
    pub run: Option<Run>,
}

macro_rules! with {
    ($($field:ident: $type:ty),+ $(,)?) => {
        $(pub(crate) const fn $field(mut self, $field: $type) -> Self {
            self.$field = $field;
            self
        })+
    };
}

impl Verb {
    const fn new(name: &'static str, about: &'static str, target: Target) -> Self {
        Self {
            name,
            aliases: &[],
            about,
            target,
            also: &[],
            named: &[],
            only: &[],
            prompts: false,
            many: false,
            columns: &[],
            care: ConfirmPolicy::None,
            form: BodySource::New,
            more: Vec::new,
            run: None,
        }
    }

    with! {
        aliases: &'static [&'static str],
        also: &'static [Target],
        named: &'static [&'static str],
        only: &'static [&'static str],
        columns: &'static [Column],
        care: ConfirmPolicy,
        form: BodySource,
        more: fn() -> Vec<Arg>,
    }

    /// Sets a custom handler.
    pub(crate) const fn run(mut self, run: Run) -> Self {
        self.run = Some(run);
        self
    }

    /// See [`Verb::prompts`].
    pub(crate) const fn prompting(mut self) -> Self {
        self.prompts = true;
        self
    }

    /// See [`Verb::many`].
    pub(crate) const fn for_each(mut self) -> Self {
        self.many = true;
        self
    }
}

macro_rules! methods {
    ($($name:ident $method:literal),+) => {
        $(
            /// An endpoint of Openfire's API.
            pub(crate) const fn $name(path: &'static str) -> Target {
                Target { base: Base::Openfire, method: $method, path }
            }
        )+
    };
}

methods!(get "GET", post "POST", put "PUT", patch "PATCH", delete "DELETE");

pub(crate) const fn verb(name: &'static str, about: &'static str, target: Target) -> Verb {
    Verb::new(name, about, target)
}
