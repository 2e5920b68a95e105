//! How the API, the command line, the console and imports write the parts of a rule.

use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::user_reference;
use hearth_state::communication_rules::{Action, Party, Rule};

use crate::Invalid;
use crate::chat::federation::parse_domain;

/// The longest name of a group in a rule, in characters.
const MAX_GROUP_CHARS: usize = 1024;

pub fn action_name(action: Action) -> &'static str {
    match action {
        Action::Allow => "allow",
        Action::Deny => "deny",
    }
}

/// # Errors
/// The text is neither `allow` nor `deny`.
pub fn parse_action(text: &str) -> Result<Action, Invalid> {
    let found = [Action::Allow, Action::Deny]
        .into_iter()
        .find(|action| action_name(*action) == text);
    found.ok_or_else(|| Invalid::Request("action must be allow or deny".into()))
}

/// The inverse of [`parse_party`].
pub fn party_name(party: &Party, own: &Domain) -> String {
    match party {
        Party::Anyone => "anyone".into(),
        Party::Guests => "guests".into(),
        Party::User(jid) => format!("user:{}", jid.local_name(own).unwrap_or(jid)),
        Party::Group(name) => format!("group:{name}"),
        Party::MissingGroup(name) => format!("missing-group:{name}"),
        Party::Domain(domain) => format!("domain:{domain}"),
    }
}

/// # Errors
/// The text has none of the forms that the error lists.
pub fn parse_party(text: &str, own: &Domain) -> Result<Party, Invalid> {
    let group = |name: &str| {
        Invalid::check_length(name, MAX_GROUP_CHARS, "The group name", "").map(|()| name.into())
    };
    Ok(
        match text.split_once(':').filter(|(_, name)| !name.is_empty()) {
            None if text == "anyone" => Party::Anyone,
            None if text == "guests" => Party::Guests,
            Some(("user", name)) => Party::User(parse_address(name, own)?),
            Some(("group", name)) => Party::Group(group(name)?),
            Some(("missing-group", name)) => Party::MissingGroup(group(name)?),
            Some(("domain", name)) => Party::Domain(parse_domain(name)?),
            _ => {
                let expected = "from and to must be anyone, guests, user:NAME, user:JID, group:NAME or domain:NAME";
                return Err(Invalid::Request(expected.into()));
            }
        },
    )
}

/// Parses a username or a bare JID.
pub(super) fn parse_address(text: &str, own: &Domain) -> Result<BareJid, Invalid> {
    if text.starts_with("*@") {
        return Err(Invalid::Request(
            "an address cannot have a wildcard; use domain:NAME".into(),
        ));
    }
    let jid = user_reference(text, own)
        .ok()
        .filter(|_| !text.contains('/'));
    jid.ok_or_else(|| Invalid::Jid(text.to_owned()))
}

/// A rule in one line, such as `deny group:Pupils to group:Pupils`.
pub fn describe(rule: &Rule, own: &Domain) -> String {
    let [from, to] = rule.parties().map(|party| party_name(party, own));
    let suffix = if rule.is_enabled { "" } else { " (disabled)" };
    format!("{} {from} to {to}{suffix}", action_name(rule.action))
}
