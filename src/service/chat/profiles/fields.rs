//! The common fields of a vCard (XEP-0054), read and edited one by one.
//!
//! An edit splices the stored text, so the photo and all other elements keep their bytes.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::xml::{EscapeContext, escaped};
use hearth_state::pubsub::digest;
use hearth_state::vcards::Command as Vcard;
use hearth_state::{Command, State};
use hearth_xml::spans::ElementSpan;
use hearth_xml::{Element, ns};

use super::{ProfileManager, VCARD_MAX, vcard4};
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The maximum length of a new value, in characters.
const MAX_VALUE_CHARS: usize = 4000;

/// Selects a child of the `vCard` element by its name and its type flags, such as `<HOME/>`.
#[derive(Clone, Copy)]
struct Selector {
    name: &'static str,
    required: &'static [&'static str],
    excluded: &'static [&'static str],
    /// The further flags of a new element. Spark looks numbers up by both their location and their kind.
    defaults: &'static [&'static str],
}

const fn any(name: &'static str) -> Selector {
    Selector {
        name,
        required: &[],
        excluded: &[],
        defaults: &[],
    }
}

const EMAIL: Selector = Selector {
    defaults: &["HOME", "INTERNET"],
    ..any("EMAIL")
};
const WORK_PHONE: Selector = Selector {
    excluded: &["HOME", "CELL", "FAX", "PAGER"],
    defaults: &["WORK", "VOICE"],
    ..any("TEL")
};
const HOME_PHONE: Selector = Selector {
    name: "TEL",
    required: &["HOME"],
    excluded: &["CELL", "FAX", "PAGER"],
    defaults: &["VOICE"],
};
const MOBILE: Selector = Selector {
    required: &["CELL"],
    defaults: &["WORK"],
    ..any("TEL")
};
const FAX: Selector = Selector {
    name: "TEL",
    required: &["FAX"],
    excluded: &["CELL"],
    defaults: &["WORK"],
};
const WORK: Selector = Selector {
    excluded: &["HOME"],
    defaults: &["WORK"],
    ..any("ADR")
};
const HOME: Selector = Selector {
    required: &["HOME"],
    ..any("ADR")
};

/// One value in a vCard. If the vCard has several of its kind, it is the first.
pub struct ProfileField {
    pub id: &'static str,
    pub label: &'static str,
    selector: Selector,
    /// The child that holds the text, unless the selected element does.
    part: Option<&'static str>,
}

const fn simple(id: &'static str, label: &'static str, name: &'static str) -> ProfileField {
    ProfileField {
        id,
        label,
        selector: any(name),
        part: None,
    }
}

const fn part(
    id: &'static str,
    label: &'static str,
    selector: Selector,
    part: &'static str,
) -> ProfileField {
    ProfileField {
        id,
        label,
        selector,
        part: Some(part),
    }
}

/// All fields, under their headings.
pub static SECTIONS: &[(&str, &[ProfileField])] = &[
    (
        "Person",
        &[
            simple("full-name", "Full name", "FN"),
            simple("nickname", "Nickname", "NICKNAME"),
            part("given-name", "Given name", any("N"), "GIVEN"),
            part("family-name", "Family name", any("N"), "FAMILY"),
            part("middle-name", "Middle name", any("N"), "MIDDLE"),
            simple("birthday", "Birthday", "BDAY"),
            simple("about", "About", "DESC"),
        ],
    ),
    (
        "Work",
        &[
            part("organisation", "Organisation", any("ORG"), "ORGNAME"),
            part("department", "Department", any("ORG"), "ORGUNIT"),
            simple("title", "Job title", "TITLE"),
            simple("role", "Role", "ROLE"),
        ],
    ),
    (
        "Contact",
        &[
            part("email", "Email", EMAIL, "USERID"),
            simple("website", "Website", "URL"),
            part("work-phone", "Work phone", WORK_PHONE, "NUMBER"),
            part("mobile", "Mobile phone", MOBILE, "NUMBER"),
            part("home-phone", "Home phone", HOME_PHONE, "NUMBER"),
            part("fax", "Fax", FAX, "NUMBER"),
        ],
    ),
    (
        "Work address",
        &[
            part("work-street", "Street", WORK, "STREET"),
            part("work-city", "City", WORK, "LOCALITY"),
            part("work-postcode", "Postal code", WORK, "PCODE"),
            part("work-region", "State or region", WORK, "REGION"),
            part("work-country", "Country", WORK, "CTRY"),
        ],
    ),
    (
        "Home address",
        &[
            part("home-street", "Street", HOME, "STREET"),
            part("home-city", "City", HOME, "LOCALITY"),
            part("home-postcode", "Postal code", HOME, "PCODE"),
            part("home-region", "State or region", HOME, "REGION"),
            part("home-country", "Country", HOME, "CTRY"),
        ],
    ),
];

/// A parsed vCard.
pub struct Profile {
    text: String,
    root: ElementSpan,
}

impl Profile {
    /// The vCard of a user, which is empty if they have none.
    ///
    /// # Errors
    /// The stored vCard is not well-formed.
    pub fn of(state: &State, user: &Localpart) -> Result<Self, Invalid> {
        Self::parse(match state.vcards.get(user) {
            Some(stored) => stored.to_string(),
            None => Element::new("vCard", ns::VCARD).to_string(),
        })
    }

    fn parse(text: String) -> Result<Self, Invalid> {
        let malformed = || Invalid::Request("the vCard is not well-formed XML".into());
        let root = ElementSpan::parse(&text).ok_or_else(malformed)?;
        Ok(Self { text, root })
    }

    /// The value of a field, which is empty if the vCard lacks it.
    pub fn get(&self, field: &ProfileField) -> String {
        let Some(leaf) = self.leaf(field) else {
            return String::new();
        };
        // Only the full parser resolves CDATA sections and comments.
        match Element::stored(&format!("<value>{}</value>", leaf.content(&self.text))) {
            Ok(element) => element.text().trim().to_owned(),
            Err(_) => leaf.trimmed_text(&self.text).into_owned(),
        }
    }

    fn is_text(&self, element: &ElementSpan) -> bool {
        element.children.is_empty() && !element.content(&self.text).trim().is_empty()
    }

    /// Clients write empty elements for the fields of their own forms, so one with a value is preferred.
    fn select(&self, selector: Selector) -> Option<&ElementSpan> {
        let matching = self.root.children.iter().filter(|element| {
            let has = |flag: &&str| element.child(flag).is_some();
            element.name == selector.name
                && element.namespace == self.root.namespace
                && selector.required.iter().all(has)
                && !selector.excluded.iter().any(has)
        });
        matching.min_by_key(|element| {
            !self.is_text(element) && !element.children.iter().any(|child| self.is_text(child))
        })
    }

    fn leaf(&self, field: &ProfileField) -> Option<&ElementSpan> {
        let element = self.select(field.selector)?;
        match field.part {
            // Old clients omit these children.
            Some("USERID" | "NUMBER" | "ORGNAME") if self.is_text(element) => Some(element),
            Some(part) => element.child(part),
            None => Some(element),
        }
    }

    fn with(&self, field: &ProfileField, value: &str) -> Result<Self, Invalid> {
        let value = escaped(value, EscapeContext::Text);
        if let Some(leaf) = self.leaf(field) {
            return self.with_content(leaf, &value);
        }
        let selector = field.selector;
        let selected = self.select(selector);
        let parent = selected.unwrap_or(&self.root);
        let prefix = parent
            .tag
            .strip_suffix(parent.name.as_str())
            .unwrap_or_default();
        let wrap =
            |name: &str, content: &str| format!("<{prefix}{name}>{content}</{prefix}{name}>");
        let mut added = match field.part {
            Some(part) => wrap(part, &value),
            None => value,
        };
        if selected.is_none() {
            let flags = selector.required.iter().chain(selector.defaults);
            let flags: Vec<String> = flags.map(|flag| format!("<{prefix}{flag}/>")).collect();
            added = wrap(selector.name, &format!("{}{added}", flags.concat()));
        }
        let kept = match parent.content(&self.text) {
            name if parent.name == "ORG" && self.is_text(parent) => wrap("ORGNAME", name),
            content => content.to_owned(),
        };
        self.with_content(parent, &format!("{kept}{added}"))
    }

    fn with_content(&self, element: &ElementSpan, content: &str) -> Result<Self, Invalid> {
        let (mut text, end) = (self.text.clone(), element.range.end);
        match element.content_range.clone() {
            Some(range) => text.replace_range(range, content),
            None => text.replace_range(
                end - "/>".len()..end,
                &format!(">{content}</{}>", element.tag),
            ),
        }
        Self::parse(text)
    }
}

impl ProfileManager {
    /// Sets these fields of a user's vCard. An empty value clears its field.
    ///
    /// # Errors
    /// A value is invalid, the vCard comes from LDAP or has just changed, or the cluster is unavailable.
    pub async fn edit_vcard(
        &self,
        caller: &Caller,
        username: Localpart,
        mut changes: Vec<(&ProfileField, String)>,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read_for(caller).await?;
        let mut profile = Profile::of(&state, &username)?;
        // Once an address is empty, its fields refer to the next one of its kind.
        changes.sort_by_key(|(_, value)| value.is_empty());
        for (field, value) in &changes {
            Invalid::check_length(value, MAX_VALUE_CHARS, field.label, &username)?;
            Invalid::check_xml_chars(value, field.label)?;
            profile = profile.with(field, value)?;
        }
        if profile.text.len() > VCARD_MAX {
            return Err(ServiceError::TooLarge);
        }
        let text = AuditText::with_details(format!("edited user {username}"), "set vCard")
            .about_user(&username);

        let item = self.stored_vcard4(&state, &username).await?;
        let expected = state.vcards.get(&username).map(|stored| digest(stored));
        let mut split = self.split_vcard(&state, username, None);
        split.vcard.rest = Some(profile.text.into());
        split.vcard.expected = expected;
        // The avatar stays as it is.
        Arc::make_mut(&mut split.vcard.revision).changes.clear();
        vcard4::prune_item(&state, item.as_ref(), &mut split);

        let command = Vcard::SetWithItems(split);
        self.backend
            .execute(Request::audited(caller, text, Command::Vcards(command)))
            .await
    }
}
