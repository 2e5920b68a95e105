//! Derives a command's clap arguments from its API endpoint: path parameters, query parameters and
//! entity fields.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::LazyLock;

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgAction, Command, value_parser};
use hearth_rest::entities;
use hearth_rest::routes::{Endpoint, Parameter, RequestKind};
use serde_json::Value;

use super::output::SUBSCRIPTIONS;
use super::verb::{BodySource, ConfirmPolicy, Verb};

/// Ids of the arguments that do not come from the API.
pub(crate) const FILE: &str = "-file";
pub(crate) const YES: &str = "-yes";
pub(crate) const CONFIRM: &str = "-confirm";
pub(crate) const DRY_RUN: &str = "-try";

/// The type of value that a field's option takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldKind {
    Text,
    Number,
    Boolean,
    /// A file that contains a password.
    Password,
    /// A repeatable string.
    List,
    /// A repeatable `KEY=VALUE`.
    Properties,
    /// A roster subscription state, by name.
    Subscription,
}

/// A field of an entity.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    pub key: String,
    pub kind: FieldKind,
    /// The option's name, which is singular for lists.
    name: String,
    about: String,
}

static SCHEMAS: LazyLock<HashMap<&'static str, Value>> = LazyLock::new(|| {
    let all = entities::schemas().into_iter();
    all.chain(entities::own_schemas()).collect()
});

impl Verb {
    /// The entity fields that the user can set.
    pub(crate) fn fields(&self) -> Vec<Field> {
        let entity = match self.target.route().map(|(_, endpoint)| endpoint.takes) {
            Some(RequestKind::Entity(name) | RequestKind::Bulk(name)) => SCHEMAS.get(name),
            _ => None,
        };
        let fields = entity.and_then(|schema| schema["properties"].as_object());
        let wanted = |key: &String| {
            self.only.is_empty() || [self.only, self.named].concat().contains(&key.as_str())
        };
        let all = fields.into_iter().flatten();
        all.filter(|(key, _)| wanted(key))
            .filter_map(|(key, schema)| field(key, schema))
            .collect()
    }

    /// The ids of the positional arguments, in order.
    pub(crate) fn positional(&self) -> Vec<&'static str> {
        let in_path = self
            .target
            .path
            .split('/')
            .filter(|part| part.starts_with('{') && !self.named.contains(part));
        in_path.chain(self.named.iter().copied()).collect()
    }

    pub(crate) fn command(&self) -> Command {
        let fields = self.fields();
        let (name, takes) = (
            self.name,
            self.target.route().map(|(_, endpoint)| endpoint.takes),
        );
        let name = name.split(' ').next_back().unwrap_or(name);
        let mut command = Command::new(name)
            .aliases(self.aliases.iter().copied())
            .about(self.about);
        let has_file = match takes {
            Some(RequestKind::Vcard) => true,
            Some(RequestKind::Entity(_) | RequestKind::Bulk(_)) => self.only.is_empty(),
            _ => false,
        };
        let positional = self.positional();
        for (at, id) in positional.iter().enumerate() {
            let field = fields.iter().find(|field| field.key == *id);
            let repeats = at + 1 == positional.len() && self.many
                || field.is_some_and(|field| field.kind == FieldKind::List);
            let arg = positional_arg(id, field, &positional, self.target.path)
                .num_args(if repeats { 1..=usize::MAX } else { 1..=1 });
            command = command.arg(match field.is_some() && has_file {
                true => arg.required_unless_present(FILE),
                false => arg.required(true),
            });
        }
        let options = fields
            .iter()
            .filter(|field| !positional.contains(&field.key.as_str()));
        command = command.args(options.map(|field| option(field, self.form)));
        if let Some((_, endpoint)) = self.target.route() {
            let options = parameters(endpoint).map(parameter);
            command =
                command.args(options.filter(|arg| !positional.contains(&arg.get_id().as_str())));
        }
        if self
            .target
            .route()
            .is_some_and(|(_, endpoint)| endpoint.supports_dry_run)
        {
            command = command.arg(dry_run());
        }
        if has_file {
            command = command.arg(file(fields.is_empty()));
        }
        command = command.args((self.more)());
        match self.care {
            ConfirmPolicy::None => command,
            ConfirmPolicy::Ask | ConfirmPolicy::AskOnTerminal => command.arg(yes()),
            ConfirmPolicy::Confirm => command.arg(confirm()),
        }
    }
}

fn field(key: &str, schema: &Value) -> Option<Field> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let kind = match (schema["type"].as_str()?, schema["format"].as_str()) {
        // Timestamps are set by the server.
        _ if key.ends_with("Date") => return None,
        ("integer", _) if key == "subscriptionType" => FieldKind::Subscription,
        ("integer", _) => FieldKind::Number,
        ("boolean", _) => FieldKind::Boolean,
        ("string", Some("password")) => FieldKind::Password,
        ("string", _) => FieldKind::Text,
        ("array", _) if schema["items"]["type"] == "string" => FieldKind::List,
        ("array", _) if key == "properties" => FieldKind::Properties,
        _ => return None,
    };
    let name = match kind {
        FieldKind::List => text(&schema["items"]["xml"]["name"]),
        FieldKind::Properties => "property".to_owned(),
        _ => key.to_owned(),
    };
    // Some API descriptions make sense only next to their entity.
    let about = match key {
        "groupnames" => "Group names".to_owned(),
        "nickname" => "Roster display name".to_owned(),
        _ => text(&schema["description"]),
    };
    Some(Field {
        key: key.to_owned(),
        kind,
        name,
        about,
    })
}

fn positional_arg(id: &'static str, field: Option<&Field>, all: &[&str], path: &str) -> Arg {
    // In a rename, the path has the old name and the body the new one.
    let is_new = field.is_some() && all.contains(&format!("{{{id}}}").as_str());
    let is_device = id == "{id}" && path.ends_with("/devices/{id}");
    let name = if is_new {
        "NEW-NAME".to_owned()
    } else if is_device {
        "DEVICE".to_owned()
    } else {
        placeholder(id)
    };
    let about = match field {
        Some(field) => Some(sentence(&field.about)),
        None if is_device => Some("Device id, as shown by `hearth user devices`".to_owned()),
        None => path_parameter_help(id).map(str::to_owned),
    };
    let arg = Arg::new(id).value_name(name).allow_negative_numbers(true);
    let arg = match about {
        Some(about) => arg.help(about),
        None => arg,
    };
    match id {
        "{affiliation}" => arg.value_parser(["owners", "admins", "members", "outcasts"]),
        _ => arg,
    }
}

/// The route table does not describe path parameters.
fn path_parameter_help(id: &str) -> Option<&'static str> {
    Some(match id {
        "{username}" => "Username",
        "{groupName}" | "{groupname}" => "Group name",
        "{roomName}" => "Room name",
        "{room}" => "JID of the room, or its name if it is in the default chat service",
        "{rule}" => "Rule id, as shown by `hearth rule list`",
        "?from" => "Username or JID of the sender",
        "?to" => "Username or JID of the recipient",
        "{affiliation}" => "Affiliation list",
        "{rosterJid}" => "JID of the contact",
        "{propertyKey}" => "Property name",
        "{id}" | "{nodeId}" => "Node name or id, as shown by `hearth cluster nodes`",
        "{file}" => "File id, as shown by `hearth file list`",
        "{silence}" => "Silence id, as shown by `hearth cluster silences`",
        "{job}" => "Job id, as shown by `hearth job list`",
        "{webhook}" => "Webhook id, as shown by `hearth webhook list`",
        "{component}" => "Component name or domain, as shown by `hearth component list`",
        "{domain}" | "domain" => "Domain of the other server",
        "{registration}" => "Registration id, as shown by `hearth user push list`",
        "{name}" => "API key name",
        "{quota}" => "Quota name, as shown by `hearth quota list`",
        "{owner}" => "Owner of the PubSub nodes",
        "{node}" => "PubSub node name",
        "{item}" => "Item id",
        "{message}" => {
            "Message id, as shown by `hearth message list` or `hearth room message list`"
        }
        "{with}" => "The contact or room, as shown by `hearth message conversations`",
        "{nick}" => "Nickname of the occupant",
        "{login}" => "Token id, as shown by `hearth login-token list`",
        "body" => "Text of the message",
        "role" => "moderator, participant or visitor",
        "receiver" => "URL to deliver events to",
        _ => return None,
    })
}

/// An argument's value name in the help.
fn placeholder(id: &'static str) -> String {
    let name = match id.trim_matches(['{', '}', '?']) {
        "username" => "user",
        "groupName" | "groupname" | "groupnames" => "group",
        "roomName" => "room",
        "affiliation" => "list",
        "rosterJid" | "jidsToInvite" => "jid",
        "propertyKey" => "key",
        "serviceName" => "service",
        "nodeId" | "id" => "node",
        "body" => "text",
        "login" => "token",
        "receiver" => "url",
        other => other,
    };
    name.to_uppercase()
}

fn option(field: &Field, form: BodySource) -> Arg {
    let long = kebab(&field.name);
    let about = sentence(&field.about);
    let arg = Arg::new(field.key.clone()).long(long);
    match field.kind {
        FieldKind::Text => arg.value_name("TEXT").help(about),
        FieldKind::Number => arg
            .value_name("N")
            .value_parser(value_parser!(i64))
            .allow_negative_numbers(true)
            .help(about),
        FieldKind::Boolean => boolean(arg).help(about),
        FieldKind::Password => arg
            .long("password-file")
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .help("File with the password; - for standard input"),
        FieldKind::List => {
            let more = match form {
                BodySource::New | BodySource::Filled(_) => "can be repeated",
                BodySource::Changed(_) => {
                    "can be repeated; replaces the whole list, and an empty value clears it"
                }
            };
            arg.value_name("NAME")
                .action(ArgAction::Append)
                .help(format!("{about} ({more})"))
        }
        FieldKind::Properties => {
            let more = match form {
                BodySource::New | BodySource::Filled(_) => "can be repeated",
                BodySource::Changed(_) => "can be repeated; a key alone removes it",
            };
            arg.value_name("KEY=VALUE")
                .action(ArgAction::Append)
                .help(format!("{about} ({more})"))
        }
        FieldKind::Subscription => arg
            .long("subscription")
            .value_name("STATE")
            .value_parser(PossibleValuesParser::new(SUBSCRIPTIONS))
            .help("Presence subscription state"),
    }
}

/// Makes an option take `=true` or `=false`. Without a value it is true.
pub(crate) fn boolean(arg: Arg) -> Arg {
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
    endpoint.query.iter().chain(pages)
}

/// The argument id of a query parameter, distinct from that of a field with the same name.
pub(crate) fn query_id(name: &str) -> String {
    format!("?{name}")
}

fn parameter(parameter: &Parameter) -> Arg {
    let long = match parameter.name {
        "servicename" => "service".to_owned(),
        "username" => "user".to_owned(),
        "startTime" => "since".to_owned(),
        "endTime" => "until".to_owned(),
        "most" => "max-removals".to_owned(),
        name => kebab(name),
    };
    let mut arg = Arg::new(query_id(parameter.name)).long(long);
    if parameter.name == "most" {
        arg = arg.alias("most");
    }
    let about = match parameter.name {
        "propertyValue" => "Only users whose property has this value",
        "checksum" => "Compare state checksums",
        "most" => {
            "The maximum number of users to lock or delete [default: a tenth of all users, but at least 5]"
        }
        _ => parameter.about,
    };
    match (parameter.kind, parameter.name) {
        (_, "startTime" | "endTime") => {
            let about = match parameter.name {
                "startTime" => "Only after this time",
                _ => "Only before this time",
            };
            arg.value_name("TIME")
                .value_parser(super::time::seconds)
                .help(format!(
                    "{about}: 2026-12-17, 2026-12-17T09:30:00Z, or 90m, 12h, 7d ago"
                ))
        }
        ("boolean", _) => arg.action(ArgAction::SetTrue).help(about),
        ("integer", _) => arg
            .value_name("N")
            .value_parser(value_parser!(i64))
            .allow_negative_numbers(true)
            .help(about),
        _ => arg
            .value_name("TEXT")
            .allow_hyphen_values(parameter.name == "sort")
            .help(about),
    }
}

fn file(is_required: bool) -> Arg {
    Arg::new(FILE)
        .long("file")
        .short('f')
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .required(is_required)
        .help("Send this XML or JSON file as the request body; - for standard input")
}

pub(crate) fn dry_run() -> Arg {
    Arg::new(DRY_RUN)
        .long("dry-run")
        .action(ArgAction::SetTrue)
        .help("Validate the request without changing anything")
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

/// Help texts end without a full stop.
fn sentence(text: &str) -> String {
    text.trim_end_matches('.').to_owned()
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
