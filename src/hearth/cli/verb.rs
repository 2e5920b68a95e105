//! Declarative resource commands, such as `user list`: the endpoint that each calls, what it
//! prints, and which confirmation it needs.
//!
//! Arguments are derived from the endpoint, so a command picks up new parameters and fields by itself.
//! An argument's id says where its value goes: `{path}`, `?query` or `/field`.

use std::time::Duration;

use clap::{Arg, ArgMatches, Command};
use hearth_rest::routes::Endpoint;
use serde_json::{Map, Value};

use super::Failure;
use super::edit::Edit;
use super::output::Column;
use super::shell::CommandContext;

/// The standard verbs, each followed by its other spellings.
const SYNONYMS: [&[&str]; 5] = [
    &["list", "ls"],
    &["show", "get", "view"],
    &["create", "add"],
    &["edit", "update"],
    &["delete", "rm", "remove"],
];

pub(crate) type JsonObject = Map<String, Value>;

/// The id of a derived argument, and a change to it. The type that its value parser returns decides
/// the type in the request.
pub(crate) type Override = (&'static str, fn(Arg) -> Arg);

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
    /// The user's changes to the current object.
    Changed(&'static Edit),
}

type Prepare = fn(&mut JsonObject, &ArgMatches) -> Result<(), Failure>;
type Run = fn(&CommandContext, &Verb, &ArgMatches) -> Result<(), Failure>;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Verb {
    /// One word, or two such as `affiliation add`.
    pub name: &'static str,
    /// Other spellings of the last word, which are not in the help.
    pub aliases: &'static [&'static str],
    pub about: &'static str,
    pub endpoint: &'static Endpoint,
    /// Other endpoints that this command covers.
    pub also: &'static [&'static Endpoint],
    /// The positional arguments, in order. Path parameters come first unless they are listed here.
    pub named: &'static [&'static str],
    /// The only fields of the body that are options; by default all are.
    pub only: Option<&'static [&'static str]>,
    /// The fields and query parameters that get no argument.
    pub without: &'static [&'static str],
    pub overrides: &'static [Override],
    /// Released options that have no effect in this command, and so get a warning.
    pub ignored: &'static [&'static str],
    /// The argument that names a node, which can be given both as `NODE` and as `--node`.
    pub node: Option<&'static str>,
    /// Sets fields before the options do.
    pub prepare: Option<Prepare>,
    /// Time for the response beyond the usual timeout.
    pub extra_time: Duration,
    /// The only field of the response that human-readable output shows.
    pub prints: Option<&'static str>,
    /// The field of the response that `--quiet` shows; by default the first.
    pub quiet: Option<&'static str>,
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

macro_rules! setters {
    ($($field:ident: $type:ty $(=> $wrap:ident)?),+ $(,)?) => {
        $(pub(crate) const fn $field(mut self, $field: $type) -> Self {
            self.$field = $($wrap)?($field);
            self
        })+
    };
}

impl Verb {
    setters! {
        aliases: &'static [&'static str],
        also: &'static [&'static Endpoint],
        named: &'static [&'static str],
        only: &'static [&'static str] => Some,
        without: &'static [&'static str],
        overrides: &'static [Override],
        ignored: &'static [&'static str],
        node: &'static str => Some,
        prepare: Prepare => Some,
        extra_time: Duration,
        prints: &'static str => Some,
        quiet: &'static str => Some,
        columns: &'static [Column],
        care: ConfirmPolicy,
        form: BodySource,
        more: fn() -> Vec<Arg>,
        run: Run => Some,
    }

    /// See [`Verb::many`].
    pub(crate) const fn for_each(mut self) -> Self {
        self.many = true;
        self
    }
}

pub(crate) const fn verb(
    name: &'static str,
    about: &'static str,
    endpoint: &'static Endpoint,
) -> Verb {
    Verb {
        name,
        aliases: &[],
        about,
        endpoint,
        also: &[],
        named: &[],
        only: None,
        without: &[],
        overrides: &[],
        ignored: &[],
        node: None,
        prepare: None,
        extra_time: Duration::ZERO,
        prints: None,
        quiet: None,
        many: false,
        columns: &[],
        care: ConfirmPolicy::None,
        form: BodySource::New,
        more: Vec::new,
        run: None,
    }
}

/// Gives each verb below `command` its synonyms as aliases, unless two verbs are synonyms of each
/// other, as `group delete` and `group remove` are.
pub(crate) fn with_synonyms(mut command: Command) -> Command {
    let has_name = |verb: &Command, name: &str| {
        verb.get_name() == name || verb.get_all_aliases().any(|alias| alias == name)
    };
    for names in SYNONYMS {
        let is_synonym = |verb: &Command| names.iter().any(|name| has_name(verb, name));
        let mut verbs = command
            .get_subcommands_mut()
            .filter(|verb| is_synonym(verb));
        if let (Some(verb), None) = (verbs.next(), verbs.next()) {
            let missing = Vec::from_iter(names.iter().filter(|name| !has_name(verb, name)));
            *verb = std::mem::take(verb).aliases(missing);
        }
    }
    command.mut_subcommands(with_synonyms)
}
