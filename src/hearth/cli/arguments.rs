//! Derives a command's clap arguments from its endpoint: path parameters, query parameters and the
//! fields of the body.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use hearth_rest::routes::{Endpoint, Parameter, RequestKind, ValueType};
use serde_json::Value;

use super::failure::warn;
use super::fields::{Field, request_fields};
use super::verb::{BodySource, ConfirmPolicy, Override, Verb};

/// Ids of the arguments that do not come from the API.
pub(crate) const FILE: &str = "-file";
pub(crate) const YES: &str = "-yes";
pub(crate) const CONFIRM: &str = "-confirm";
pub(crate) const CONFIRM_LOCKOUT: &str = "-confirm-lockout";
pub(crate) const DRY_RUN: &str = "-try";

pub(crate) const SINCE: Override = ("?startTime", |arg| time(arg.long("since"), "after"));
pub(crate) const UNTIL: Override = ("?endTime", |arg| time(arg.long("until"), "before"));

impl Verb {
    /// The fields of the body that have an argument.
    pub(crate) fn fields(&self) -> Vec<Field> {
        let mut fields = request_fields(self.endpoint);
        fields.retain(|field| {
            let is_in = |ids: &[&str]| ids.iter().any(|id| field.is_within(id));
            is_in(self.named) || self.only.is_none_or(is_in) && !is_in(self.without)
        });
        fields
    }

    /// Whether the body is an entity, which also has an XML form.
    pub(crate) fn takes_entity(&self) -> bool {
        matches!(
            self.endpoint.takes,
            RequestKind::Entity(_) | RequestKind::Bulk(_) | RequestKind::Vcard
        )
    }

    /// Whether one of its requests can lock the user or all administrators out.
    pub(crate) fn can_lock_out(&self) -> bool {
        let mut endpoints = self.also.iter().chain([&self.endpoint]);
        endpoints.any(|endpoint| endpoint.can_lock_out)
    }

    /// The ids of the positional arguments, in order.
    pub(crate) fn positional(&self) -> Vec<&'static str> {
        let parts = self.endpoint.path.split('/');
        let in_path = parts.filter(|part| part.starts_with('{') && !self.named.contains(part));
        in_path.chain(self.named.iter().copied()).collect()
    }

    pub(crate) fn command(&self) -> Command {
        let name = self.name.rsplit(' ').next().unwrap_or_default();
        let command = Command::new(name)
            .aliases(self.aliases.iter().copied())
            .about(self.about)
            .args(self.derived_arguments())
            .args((self.more)())
            .args(self.endpoint.supports_dry_run.then(dry_run))
            .args(self.can_lock_out().then(confirm_lockout));
        match self.care {
            ConfirmPolicy::None => command,
            ConfirmPolicy::Ask | ConfirmPolicy::AskOnTerminal => command.arg(yes()),
            ConfirmPolicy::Confirm => command.arg(confirm()),
        }
    }

    pub(crate) fn warn_of_ignored(&self, matches: &ArgMatches) {
        let is_given = |id: &&&str| matches.value_source(id) == Some(ValueSource::CommandLine);

        for id in self.ignored.iter().filter(is_given) {
            let option = kebab(id.trim_start_matches('?'));
            warn(&format!("--{option} has no effect in this command"));
        }
    }

    fn derived_arguments(&self) -> Vec<Arg> {
        let (fields, positional) = (self.fields(), self.positional());
        let has_file = self.takes_entity() && self.only.is_none();
        let position = |arg: &Arg| positional.iter().position(|id| arg.get_id() == id);
        let mut derived = Vec::from_iter(self.endpoint.path_parameters().map(path_argument));
        derived.extend(fields.iter().map(|field| self.field_option(field)));
        derived.extend(parameters(self.endpoint).map(query_option));
        derived.retain(|arg| !self.without.contains(&arg.get_id().as_str()));
        derived.sort_by_key(|arg| position(arg).unwrap_or(usize::MAX));
        let mut all = Vec::new();
        for mut arg in derived {
            let id = arg.get_id().to_string();
            if let Some(at) = position(&arg) {
                arg = into_positional(arg, self.many && at + 1 == positional.len());
                arg = match has_file && id.starts_with('/') {
                    true => arg.required_unless_present(FILE),
                    false => arg.required(true),
                };
            }
            for (_, change) in self.overrides.iter().filter(|(own, _)| *own == id) {
                arg = change(arg);
            }
            match self.node == Some(&id) {
                true => all.extend(node_arguments(arg)),
                false => all.push(arg),
            }
        }
        all.extend(has_file.then(|| file(fields.is_empty())));
        all
    }

    fn field_option(&self, field: &Field) -> Arg {
        let (schema, long) = (&field.schema, kebab(field.singular_name()));
        let about = help_text(schema["description"].as_str().unwrap_or_default());
        let arg = Arg::new(&field.id).long(&long).help(&about);
        if let Some(values) = schema["enum"].as_array() {
            let names = values.iter().filter_map(Value::as_str).map(str::to_owned);
            return arg
                .value_name(long.to_uppercase())
                .value_parser(PossibleValuesParser::new(names));
        }
        match field.json_type() {
            "boolean" => boolean(arg),
            "integer" => integer(arg, schema["minimum"].as_i64()),
            "object" => arg
                .value_name("JSON")
                .value_parser(|text: &str| serde_json::from_str::<Value>(text)),
            "array" => {
                let effect = match (self.form, self.takes_entity()) {
                    (BodySource::Changed(_), true) => {
                        "; replaces the whole list, and an empty value clears it"
                    }
                    (BodySource::Changed(_), false) => "; replaces the whole list",
                    _ => "",
                };
                arg.value_name("NAME")
                    .action(ArgAction::Append)
                    .help(format!("{about} (can be repeated{effect})"))
            }
            _ if schema["format"] == "password" => secret_file(arg),
            _ => arg.value_name("TEXT"),
        }
    }
}

fn path_argument(parameter: &Parameter) -> Arg {
    Arg::new(format!("{{{}}}", parameter.name))
        .long(kebab(parameter.name))
        .help(help_text(parameter.about))
}

fn query_option(parameter: &Parameter) -> Arg {
    let long = noun(&kebab(parameter.name)).to_owned();
    let arg = Arg::new(query_id(parameter.name))
        .long(long)
        .help(help_text(parameter.about));
    match parameter.value_type {
        ValueType::Boolean => arg.action(ArgAction::SetTrue),
        ValueType::Integer => integer(arg, None),
        _ => arg
            .value_name("TEXT")
            .allow_hyphen_values(parameter.name == "sort"),
    }
}

fn into_positional(option: Arg, repeats: bool) -> Arg {
    let name = noun(option.get_long().unwrap_or_default()).to_uppercase();
    let repeats = repeats || matches!(option.get_action(), ArgAction::Append);
    option
        .long(None)
        .value_name(name)
        .allow_negative_numbers(true)
        .num_args(if repeats { 1..=usize::MAX } else { 1..=1 })
}

/// Both `NODE` and `--node`, of which `arg` is one.
fn node_arguments(arg: Arg) -> [Arg; 2] {
    let id = alternative_id(arg.get_id().as_str());
    let other = Arg::new(&id).conflicts_with(arg.get_id());
    let help = arg.get_help().cloned().unwrap_or_default();
    let (positional, option) = match arg.is_positional() {
        true => (arg.required(false).required_unless_present(id), other),
        false => (other.help(help), arg),
    };
    [positional, option.long("node").help("The same as NODE")].map(|arg| arg.value_name("NODE"))
}

/// The id of the argument that can be given instead of `id`.
pub(crate) fn alternative_id(id: &str) -> String {
    format!("-or{id}")
}

/// Makes an option read its value from a file, because other users can see a command line.
pub(crate) fn secret_file(arg: Arg) -> Arg {
    let name = arg.get_long().unwrap_or_default().to_owned();
    arg.long(format!("{name}-file"))
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help(format!("File with the {name}; - for standard input"))
}

/// Lets a list option also take several values at once.
pub(crate) fn comma_separated(arg: Arg, value_name: &str) -> Arg {
    arg.value_name(format!("{value_name},…"))
        .value_delimiter(',')
}

fn integer(arg: Arg, min: Option<i64>) -> Arg {
    let parser = value_parser!(i64).range(min.unwrap_or(i64::MIN)..);
    arg.value_name("N")
        .value_parser(parser)
        .allow_negative_numbers(true)
}

/// Lets an option for a number of seconds also take a unit.
pub(crate) fn duration(arg: Arg) -> Arg {
    arg.value_name("DURATION")
        .value_parser(super::time::duration)
}

fn time(arg: Arg, side: &str) -> Arg {
    let help =
        format!("Only {side} this time: 2026-12-17, 2026-12-17T09:30:00Z, or 90m, 12h, 7d ago");
    arg.value_name("TIME")
        .value_parser(super::time::seconds)
        .help(help)
}

/// Makes an option take `=true` or `=false`. Without a value it is true.
fn boolean(arg: Arg) -> Arg {
    arg.value_name("true|false")
        .num_args(0..=1)
        .require_equals(true)
        .default_missing_value("true")
        .value_parser(value_parser!(bool))
}

/// The query parameters that get an option. The remaining pagination parameters are for API
/// clients.
pub(crate) fn parameters(endpoint: &Endpoint) -> impl Iterator<Item = &'static Parameter> {
    let has_option = |page: &&Parameter| ["limit", "sort", "filter"].contains(&page.name);
    let pages = endpoint.page_parameters().filter(has_option);
    endpoint.query().chain(pages)
}

/// The argument id of a query parameter, distinct from that of a field with the same name.
pub(crate) fn query_id(name: &str) -> String {
    format!("?{name}")
}

fn file(is_required: bool) -> Arg {
    Arg::new(FILE)
        .long("file")
        .short('f')
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .required(is_required)
        .help("Take the fields from this XML or JSON file, unless an option sets them; - for standard input")
}

fn dry_run() -> Arg {
    Arg::new(DRY_RUN)
        .long("dry-run")
        .action(ArgAction::SetTrue)
        .help("Validate the request without changing anything")
}

fn confirm_lockout() -> Arg {
    Arg::new(CONFIRM_LOCKOUT)
        .long("confirm-lockout")
        .action(ArgAction::SetTrue)
        .help("Make the change even if it locks you or all administrators out")
}

fn yes() -> Arg {
    Arg::new(YES)
        .long("yes")
        .short('y')
        .action(ArgAction::SetTrue)
        .help("Do not ask for confirmation")
}

fn confirm() -> Arg {
    Arg::new(CONFIRM)
        .long("confirm")
        .value_name("NAME")
        .action(ArgAction::Append)
        .help("Confirm without a prompt by repeating the name (once for each name)")
}

/// `--natural-name` for `naturalName`, `--can-anyone-discover-jid` for `canAnyoneDiscoverJID`.
fn kebab(name: &str) -> String {
    let mut out = String::new();
    let mut after_lowercase = false;
    for c in name.chars() {
        if c.is_uppercase() && after_lowercase {
            out.push('-');
        }
        after_lowercase = !c.is_uppercase();
        out.extend(c.to_lowercase());
    }
    out
}

/// `user` for `username`, and `room` for `room-name`.
fn noun(name: &str) -> &str {
    let noun = name.strip_suffix("name").filter(|noun| !noun.is_empty());
    noun.unwrap_or(name).trim_end_matches('-')
}

/// A description of the API on one line, without the full stop.
fn help_text(description: &str) -> String {
    description.trim_end_matches('.').replace('\n', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_have_dashes_between_words() {
        assert_eq!(kebab("naturalName"), "natural-name");
        assert_eq!(kebab("canAnyoneDiscoverJID"), "can-anyone-discover-jid");
        assert_eq!(kebab("allowPM"), "allow-pm");
    }
}
