//! The devices on a user's page: those that the user has logged in from, and those that get
//! push notifications.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::devices::Device;
use hearth_state::messages::push::Registration;
use maud::{Markup, html};
use uuid::Uuid;

use super::credentials;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::{day, time};
use crate::ui::names::shown;

/// The name of the section.
pub(crate) const TAB: &str = "devices";

pub(crate) fn of_user(call: &Call, name: &Localpart) -> Markup {
    let devices = call.state.devices.of(name);
    let registrations = call.state.messages.push.of(name);
    html! {
        @if devices.is_empty() {
            p.empty { "No client of " (shown(name)) " has identified its device." }
        } @else {
            p { "Revoking a device closes its session and makes it log in with the password again." }
            div.scroll { table {
                thead { tr { th { "Device" } th { "Client" } th.less { "First login" } th { "Last login" } th.less { "Token valid until" } th { span.unseen { "Actions" } } } }
                tbody { @for device in devices { (row(call, name, device)) } }
            } }
            div.tools { (call.action_button("user", "end-devices", &[("name", name)], "Revoke all devices")) }
        }
        h2 { "Push notifications" }
        @if registrations.is_empty() {
            p.empty { "No client of " (shown(name)) " has enabled push notifications." }
        } @else {
            div.scroll { table {
                thead { tr { th { "Push service" } th.less { "Registered" } th { "Device" } th.n { "Rejected in a row" } th { span.unseen { "Actions" } } } }
                tbody { @for one in registrations { (push_row(call, name, one)) } }
            } }
        }
    }
}

fn push_row(call: &Call, name: &Localpart, registration: &Registration) -> Markup {
    let id = registration.id.to_string();
    let state = if registration.is_connected {
        "connected"
    } else {
        "disconnected"
    };
    html! {
        tr id=(call.row(format!("push{id}"))) {
            td.mono { (registration.target.service.to_string()) }
            td.less { (time(registration.created)) }
            (call.cell(&format!("push-state{id}"), "", state))
            (call.cell(&format!("push-rejected{id}"), "n", registration.rejections))
            td { (call.action_button("user", "delete-push", &[("name", name), ("registration", &id)], "Delete")) }
        }
    }
}

fn row(call: &Call, name: &Localpart, device: &Device) -> Markup {
    let id = device.id.to_string();
    let text = |text: &Option<std::sync::Arc<str>>| text.as_deref().unwrap_or("–").to_owned();
    let until = device
        .token_expires_at()
        .filter(|end| *end > Timestamp::now());
    html! {
        tr id=(call.row(format!("d{id}"))) {
            td { (text(&device.name)) }
            td { (text(&device.software)) }
            td.less { (time(device.first_login)) }
            (call.cell(&format!("l{id}"), "", time(device.last_login)))
            (call.cell(&format!("u{id}"), "less", until.map_or_else(|| html! { "–" }, day)))
            td { (call.action_button("user", "end-device", &[("name", name), ("device", &id)], "Revoke")) }
        }
    }
}

/// Revokes the device that the form names, or all of the user's devices.
pub(crate) async fn revoke(call: &Call, name: &Localpart, all: bool) -> Result<FormOutcome> {
    let raw_id = call.form.get("device");
    let device = match all {
        true => None,
        false => Some(Uuid::try_parse(raw_id).map_err(|_| PageError::not_found("device", raw_id))?),
    };

    let devices = &call.service().devices;
    let states = call
        .change(async |caller| devices.revoke_devices(caller, name.clone(), device).await)
        .await?;
    let page = link("user", &[("name", name), ("tab", TAB)]);
    Ok(credentials::report(
        call,
        FormOutcome::flash(page, ""),
        name,
        &states,
    ))
}

/// Deletes the push registration that the form names.
pub(crate) async fn delete_push(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let raw_id = call.form.get("registration");
    let id = raw_id
        .parse()
        .map_err(|_| PageError::not_found("push registration", raw_id))?;
    call.service()
        .push
        .delete(&call.caller(), name.clone(), id)
        .await?;
    let page = link("user", &[("name", name), ("tab", TAB)]);
    Ok(FormOutcome::flash(
        page,
        "The push registration was deleted.",
    ))
}
