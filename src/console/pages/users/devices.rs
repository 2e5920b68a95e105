//! The devices tab of a user's page: the devices that the user has logged in from.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::devices::Device;
use maud::{Markup, html};
use uuid::Uuid;

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::content::FormOutcome;
use crate::ui::format::{day, time};
use crate::ui::names::shown;

/// The name of the tab.
pub(crate) const TAB: &str = "devices";

pub(crate) fn of_user(call: &Call, name: &Localpart) -> Markup {
    let devices = call.state.devices.of(name);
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
    let (service, caller) = (call.service(), call.caller());
    service
        .devices
        .revoke_devices(&caller, name.clone(), device)
        .await?;
    let text = match all {
        true => format!("All devices of {} were revoked.", shown(name)),
        false => "The device was revoked.".into(),
    };
    let page = link("user", &[("name", name), ("tab", TAB)]);
    Ok(FormOutcome::flash(page, text))
}
