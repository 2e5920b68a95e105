//! Browser downloads: a backup, a full export, and one user's data.

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use hearth_base::jid::Localpart;
use hearth_service::ServiceError;
use hearth_service::backup::Download;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::PageError;
use crate::http::headers::response;
use crate::ui::format::time;
use crate::ui::layout::error_page;

/// The backup section of the cluster page.
pub(crate) fn section(call: &Call) -> Markup {
    let last = html! {
        @match call.state.nodes.backed_up() {
            Some(at) => p { "The last backup with " code { "hearth backup" } " was made at " (time(at)) "." },
            None => p { "No backup has been made with " code { "hearth backup" } " yet. Schedule it to run nightly." },
        }
    };
    html! {
        h2 { "Backup" }
        (call.block("backup", last))
        @if call.may_send("backup", "backup") {
            p { "A backup contains everything, including password hashes, the API secret and all messages. Protect it like the server itself." }
            (call.action_button("backup", "backup", &[], "Download a backup"))
            p { "An export can be imported by other XMPP servers: accounts with password hashes, rosters and messages. It also contains groups, rooms and settings, for Hearth." }
            (call.action_button("backup", "backup", &[("what", "export")], "Download an export"))
        }
    }
}

/// Streams the backup or export that the form requests.
pub(crate) async fn download(call: &Call) -> HttpResponse {
    if let Err(fault) = call.check_form("backup", "backup") {
        return error_page(fault.status, &fault.text);
    }
    download_response(match call.form.get("what") {
        "export" => call.service().export.export_all(&call.caller()).await,
        _ => call.service().backup.start(&call.caller(), false).await,
    })
}

/// Streams all stored data of the user that the form names.
pub(crate) async fn export_user(call: &Call) -> HttpResponse {
    if let Err(fault) = call.check_form("export", "export") {
        return error_page(fault.status, &fault.text);
    }
    match Localpart::parse(call.form.get("name")) {
        Ok(name) => download_response(
            call.service()
                .export
                .export_user(&call.caller(), name)
                .await,
        ),
        Err(_) => error_page(StatusCode::NOT_FOUND, "There is no such user."),
    }
}

fn download_response(download: Result<Download, ServiceError>) -> HttpResponse {
    match download {
        Ok(Download {
            name,
            chunks: parts,
        }) => response(StatusCode::OK)
            .insert_header((
                header::CONTENT_DISPOSITION,
                format!("attachment; filename=\"{name}\""),
            ))
            .content_type("application/octet-stream")
            .streaming(parts),
        Err(error) => {
            let fault = PageError::from(error);
            error_page(fault.status, &fault.text)
        }
    }
}
