//! The roster tab of a user's page.

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::pagination::FieldType;
use hearth_service::rosters::{self, EffectiveContact, Item};
use hearth_state::rosters::Subscription;
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::listing::{Fields, Listing, Row};
use crate::ui::names::{self, shown};

/// Subscription states and their labels, in the order of the API's numeric values.
const SUBSCRIPTIONS: [(Subscription, &str); 4] = [
    (Subscription::None, "None (no presence is shared)"),
    (Subscription::To, "To (receives the contact’s presence)"),
    (Subscription::From, "From (sends presence to the contact)"),
    (Subscription::Both, "Both (mutual presence)"),
];

impl Row for (BareJid, EffectiveContact) {
    const FIELDS: Fields = &[("jid", FieldType::Text), ("nickname", FieldType::Text)];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        match name {
            "jid" => self.0.as_str().into(),
            _ => self
                .1
                .contact
                .nickname
                .as_deref()
                .unwrap_or_default()
                .into(),
        }
    }
}

pub(crate) async fn list(call: &Call, name: &Localpart) -> Markup {
    let owner = call.service().jid(name);
    let rows = |after: &str, _| {
        let after = BareJid::parse(after).ok();
        let contacts = rosters::contacts(&call.state, call.service().domain(), &owner);
        contacts.map(move |(jid, seen)| (Some(&jid) > after.as_ref()).then_some((jid, seen)))
    };
    let listing = Listing::read(call, "user", rows).await;
    let about = |jid: &BareJid| {
        [
            ("name", name.to_string()),
            ("tab", "contacts".into()),
            ("jid", jid.to_string()),
        ]
    };
    let presence = |known: Subscription| {
        let found = SUBSCRIPTIONS
            .iter()
            .find(|(subscription, _)| *subscription == known);
        found.map_or("", |(_, text)| *text)
    };
    html! {
        @if listing.rows.is_empty() { p.empty { (shown(name)) " has no contacts." } } @else {
            div.scroll { table {
                thead { tr { (listing.column(call, "", "jid", "Contact")) (listing.column(call, "", "nickname", "Nickname")) th { "Subscription" } th { "Groups" } th { span.unseen { "Actions" } } } }
                tbody { @for (jid, seen) in &listing.rows {
                    @let fields = about(jid);
                    @let fields = fields.each_ref().map(|(name, value)| (*name, value.as_str()));
                    tr {
                        td { (contact(call, jid)) }
                        td { (seen.contact.nickname.as_deref().unwrap_or_default()) }
                        td.keep { (presence(seen.contact.subscription)) }
                        td { (seen.contact.groups.join(", ")) }
                        td.quiet[!seen.shared_groups.is_empty()] { @if seen.shared_groups.is_empty() { (call.action_button("user", "remove-contact", &fields, "Remove")) } @else { "shared by " (seen.shared_groups.join(", ")) } }
                    }
                } }
            } }
        }
        (listing.pagination(call))
        (call.form("tools", "user", "add-contact", html! {
            input type="hidden" name="name" value=(name);
            input type="hidden" name="tab" value="contacts";
            input type="text" name="jid" value=(call.field_value("jid", "")) aria-label="Contact" placeholder="Contact JID" required maxlength="2047" autocomplete="off" autocapitalize="none";
            input type="text" name="nickname" value=(call.field_value("nickname", "")) aria-label="Nickname" placeholder="Nickname" maxlength="255" autocomplete="off";
            select name="subscription" aria-label="Subscription" {
                @for (number, (subscription, text)) in SUBSCRIPTIONS.iter().enumerate() {
                    option value=(number) selected[*subscription == Subscription::Both] { (text) }
                }
            }
            (call.button("", "Add"))
        }))
    }
}

/// A contact's JID, with a link if it is an account on this server.
fn contact(call: &Call, jid: &BareJid) -> Markup {
    let user = jid.local_user(call.service().domain());
    match user.filter(|user| call.state.users.contains(user)) {
        Some(user) => call.anchor(&link("user", &[("name", &user)]), shown(jid)),
        None => html! { (shown(jid)) },
    }
}

pub(crate) async fn add(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let jid = names::stored(call, call.form.get("jid").trim());
    let nickname = call.form.get("nickname").trim();
    let item = Item {
        nickname: (!nickname.is_empty()).then(|| nickname.to_owned()),
        groups: None,
        subscription: call.form.get("subscription").parse().unwrap_or_default(),
    };
    call.service()
        .rosters
        .add_contact(&call.caller(), name, Some(jid.clone()), item)
        .await?;
    Ok(FormOutcome::flash(
        page(name),
        format!(
            "{} was added to the roster of {}.",
            shown(&jid),
            shown(name)
        ),
    ))
}

pub(crate) async fn remove(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let text = call.form.get("jid");
    let jid = BareJid::parse(text).map_err(|_| PageError::not_found("contact", text))?;
    call.service()
        .rosters
        .remove_contact(&call.caller(), name, jid)
        .await?;
    Ok(FormOutcome::flash(
        page(name),
        format!(
            "{} was removed from the roster of {}.",
            shown(text),
            shown(name)
        ),
    ))
}

fn page(name: &Localpart) -> String {
    link("user", &[("name", name), ("tab", "contacts")])
}
