//! The roster tab of a user's page.

use hearth_base::jid::{BareJid, Localpart};
use hearth_base::scopes::Area;
use hearth_service::names::{Field, Named};
use hearth_service::pagination::FieldType;
use hearth_service::rosters::{self, EffectiveContact, Item, OmittedFields};
use hearth_state::rosters::Subscription;
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::listing::{Fields, Listing, Row};
use crate::ui::names::{self, shown};
use crate::ui::typed_names;

const MAX_BLOCKED_SHOWN: usize = 200;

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
                        td { (names::describe(call, &Named::of_jid(jid, call.service().domain()))) }
                        td { (seen.contact.nickname.as_deref().unwrap_or_default()) }
                        td.keep { (presence(seen.contact.subscription)) @if is_one_sided(call, &owner, jid, seen) { " " span.tag.warn { "one-way: not in the roster of the contact" } } }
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
            input type="text" name="jid" value=(call.field_value("jid", "")) aria-label="Contact" placeholder="Username or JID" required maxlength="2047" autocomplete="off" autocapitalize="none";
            input type="text" name="nickname" value=(call.field_value("nickname", "")) aria-label="Nickname" placeholder="Nickname" maxlength="255" autocomplete="off";
            select name="subscription" aria-label="Subscription" {
                @for (number, (subscription, text)) in SUBSCRIPTIONS.iter().enumerate() {
                    option value=(number) selected[*subscription == Subscription::Both] { (text) }
                }
            }
            (call.button("", "Add"))
        }))
        @if call.may_read(Area::Privacy) { (blocklist(call, name)) }
    }
}

/// Whether the item promises presence that the roster of its contact, a user of this server, does not send.
fn is_one_sided(call: &Call, owner: &BareJid, jid: &BareJid, seen: &EffectiveContact) -> bool {
    let Some(other) = jid
        .local_name(call.service().domain())
        .filter(|_| seen.shared_groups.is_empty())
    else {
        return false;
    };

    let counterpart = call.state.rosters.contact(other, owner);
    seen.contact.subscription.has_to()
        && !counterpart.is_some_and(|item| item.subscription.has_from())
}

fn blocklist(call: &Call, name: &Localpart) -> Markup {
    let blocked = Vec::from_iter(call.state.blocks.of(name).take(MAX_BLOCKED_SHOWN + 1));

    html! {
        h2 { "Blocklist" }
        @if blocked.is_empty() { p.empty { (shown(name)) " has blocked nobody." } }
        ul { @for jid in blocked.iter().take(MAX_BLOCKED_SHOWN) { li { (names::shown_session(&jid.to_string())) } } }
        @if blocked.len() > MAX_BLOCKED_SHOWN { p.quiet { "Only the first " (MAX_BLOCKED_SHOWN) " are shown." } }
    }
}

fn item(subscription: Subscription, nickname: Option<&str>) -> Item {
    let number = (0..)
        .zip(SUBSCRIPTIONS)
        .find(|(_, (known, _))| *known == subscription);
    Item {
        nickname: nickname.map(|nickname| nickname.trim().to_owned()),
        groups: None,
        subscription: number.map_or(0, |(number, _)| number),
    }
}

pub(crate) async fn add(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let resolved = call.name_to_store("jid", Field::Address)?;
    let contact = &resolved.named;
    let jid = contact
        .jid(call.service().domain())
        .map(|jid| jid.to_string());

    let chosen = call
        .form
        .get("subscription")
        .parse()
        .ok()
        .and_then(|number: usize| SUBSCRIPTIONS.get(number));
    let subscription = chosen.map_or(Subscription::None, |(subscription, _)| *subscription);
    let new = item(subscription, call.form.optional("nickname"));
    call.service()
        .rosters
        .add_contact(&call.caller(), name, jid, new)
        .await?;

    let text = names::sentence(format!(
        "{contact} was added to the roster of {}.",
        shown(name)
    ));
    let done = FormOutcome::flash(page(name), text);
    let done = match contact {
        _ if subscription == Subscription::None => done,
        Named::Account(other) if other != name && call.state.users.contains(other) => {
            match add_counterpart(call, name, other, subscription).await {
                Ok(()) => done.with_note(Some(format!(
                    "The roster of {contact} has the matching entry."
                ))),
                Err(error) => done.with_warning(Some(format!(
                    "It is one-way, because the roster of {contact} was not changed. {}",
                    error.text
                ))),
            }
        }
        _ => done.with_warning(
            subscription
                .has_to()
                .then(|| "Its presence arrives only if the contact allows that.".into()),
        ),
    };
    Ok(done.with_note(typed_names::ambiguity(&resolved)))
}

/// A subscription takes effect only if both rosters have it.
async fn add_counterpart(
    call: &Call,
    name: &Localpart,
    other: &Localpart,
    subscription: Subscription,
) -> Result<()> {
    let rosters = &call.service().rosters;
    let caller = call.caller().nth(1);
    let jid = call.service().jid(name);

    let owner = call.service().jid(other);
    let stored = rosters::contacts(&call.state, call.service().domain(), &owner)
        .find(|(contact, _)| *contact == jid)
        .map(|(_, seen)| seen.contact.subscription);
    let mirrored = Subscription::of(
        subscription.has_from() || stored.is_some_and(Subscription::has_to),
        subscription.has_to() || stored.is_some_and(Subscription::has_from),
    );

    let new = item(mirrored, None);
    match stored {
        Some(stored) if stored == mirrored => {}
        Some(_) => {
            rosters
                .update_contact(&caller, other, jid, Some(new), OmittedFields::Keep)
                .await?
        }
        None => {
            rosters
                .add_contact(&caller, other, Some(jid.to_string()), new)
                .await?
        }
    }
    Ok(())
}

pub(crate) async fn remove(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let text = call.form.get("jid");
    let jid = BareJid::parse(text).map_err(|_| PageError::not_found("contact", text))?;
    let contact = Named::of_jid(&jid, call.service().domain());

    call.service()
        .rosters
        .remove_contact(&call.caller(), name, jid)
        .await?;
    let text = format!("{contact} was removed from the roster of {}.", shown(name));
    Ok(FormOutcome::flash(page(name), names::sentence(text)))
}

fn page(name: &Localpart) -> String {
    link("user", &[("name", name), ("tab", "contacts")])
}
