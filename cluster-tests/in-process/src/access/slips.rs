//! The mistakes of a careless script, which are made in the request of an operation.
//!
//! The node may refuse such a request. If it accepts one, the model expects the effect that its writer meant.

use serde_json::Value;

use super::operation::{GROUPS, LOCAL_USERS, Operation};
use crate::harness::jid;

/// The fields that say which item a request is about. The slips in fields leave them alone.
const IDENTIFYING_FIELDS: [&str; 5] = ["username", "name", "roomName", "jid", "key"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Slip {
    OmittedFields,
    NullFields,
    /// `Password` for `password`.
    CapitalisedFields,
    /// `passwod` for `password`.
    MisspeltFields,
    /// `ann.lee`, which could also be a domain, for the user's JID.
    DottedUser,
    /// `sales` for `Sales`.
    LowercaseGroup,
    /// `Salez` for `Sales`.
    MisspeltGroup,
}

impl Slip {
    /// The slips that can be made in an operation.
    pub(super) fn possible_in(operation: &Operation) -> Vec<Self> {
        use Operation::*;

        let change = operation.change();
        let is_put = operation
            .endpoint()
            .is_some_and(|endpoint| endpoint.starts_with("PUT"));
        let has_request = !matches!(change, Directory(_) | Import | Undelete(_));
        if !has_request || operation.endpoint().is_none() {
            return Vec::new();
        }

        let mut slips = vec![Self::CapitalisedFields, Self::MisspeltFields];
        if is_put && !matches!(change, Rename(..)) {
            slips.extend([Self::OmittedFields, Self::NullFields]);
        }

        let names_user = matches!(
            change,
            Befriend(..) | Unsubscribe(..) | Unfriend(..) | Invite(..)
        );
        let names_party = matches!(
            change,
            Affiliate(..) | Disaffiliate(..) | WriteRoom(..) | AddRule(..)
        );
        let names_group = matches!(
            change,
            Join(..) | Leave(..) | SetMembers(..) | Share(..) | GiveRole(..)
        );
        if names_user || names_party {
            slips.push(Self::DottedUser);
        }
        if names_group || names_party {
            slips.push(Self::LowercaseGroup);
        }
        // Elsewhere, an unknown name creates the group or removes nothing.
        if matches!(change, Affiliate(..) | WriteRoom(..) | AddRule(..)) {
            slips.push(Self::MisspeltGroup);
        }
        slips
    }

    /// Whether the request no longer says what should change.
    pub(super) fn is_omission(self) -> bool {
        matches!(self, Self::OmittedFields | Self::NullFields)
    }

    pub(super) fn in_text(self, text: &str) -> String {
        let text = text.to_owned();
        match self {
            Self::DottedUser => LOCAL_USERS
                .iter()
                .fold(text, |text, user| text.replace(&jid(user), user)),
            Self::LowercaseGroup => GROUPS.iter().fold(text, |text, group| {
                text.replace(group, &group.to_lowercase())
            }),
            Self::MisspeltGroup => GROUPS.iter().fold(text, |text, group| {
                text.replace(group, &format!("{}z", &group[..group.len() - 1]))
            }),
            _ => text,
        }
    }

    pub(super) fn in_body(self, body: &Value) -> Value {
        let body = serde_json::from_str(&self.in_text(&body.to_string())).unwrap();
        let Value::Object(fields) = body else {
            return body;
        };

        let fields = fields.into_iter();
        Value::Object(
            fields
                .filter_map(|(key, value)| self.in_field(key, value))
                .collect(),
        )
    }

    fn in_field(self, mut key: String, value: Value) -> Option<(String, Value)> {
        match self {
            _ if IDENTIFYING_FIELDS.contains(&key.as_str()) => {}
            Self::OmittedFields => return None,
            Self::NullFields => return Some((key, Value::Null)),
            Self::CapitalisedFields => key[..1].make_ascii_uppercase(),
            Self::MisspeltFields => drop(key.remove(key.len() - 2)),
            _ => {}
        }
        Some((key, value))
    }
}
