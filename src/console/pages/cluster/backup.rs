//! The backup page, and the downloads: a backup, a full export, and one user's data.

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_service::ServiceError;
use hearth_service::backup::followers::FollowerStatus;
use hearth_service::backup::{Download, MAX_BACKUP_AGE};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::PageError;
use crate::http::headers::response;
use crate::ui::format::{span, time};
use crate::ui::layout::error_page;

/// When `hearth backup` last completed.
pub(crate) fn status(call: &Call) -> Markup {
    let now = Timestamp::now();
    html! {
        @match call.state.nodes.backed_up() {
            Some(at) if at.later(MAX_BACKUP_AGE) < now => { (time(at)) " " span.tag.warn { (span(at, now)) " ago" } },
            Some(at) => { (time(at)) " " span.tag.good { "Recent" } },
            None => span.tag.warn { "None yet" },
        }
    }
}

/// The first sentence of the question before a deletion.
pub(crate) fn undelete_hint(call: &Call) -> Markup {
    html! { "This can only be " (call.anchor("backup#undelete", "undone from a backup")) "." }
}

/// The backup followers, and how much each archive lacks.
fn follower_table(call: &Call, followers: &[FollowerStatus]) -> Markup {
    let now = Timestamp::now();
    html! {
        div.scroll { table {
            thead { tr { th { "Archive" } th { "Oldest write not archived" } th { "Last report" } td {} } }
            tbody { @for status in followers { tr {
                td.rest {
                    (status.follower.target) " " code { (status.follower.id) }
                    @if let Some(error) = &status.follower.error {
                        div { span.tag.warn { "Failing" } " " (error.text) }
                    }
                }
                td { span.tag.(if status.problem(now).is_some() { "warn" } else { "good" }) {
                    @if status.follower.archived.is_none() { "No base backup yet" }
                    @else if status.lag.as_secs() == 0 { "None" }
                    @else { (span(now.earlier(status.lag), now)) " ago" }
                } }
                td.time { (time(status.follower.reported)) }
                td { (call.action_button("cluster", "retire", &[("follower", &status.follower.id)], "Retire")) }
            } } }
        } }
    }
}

/// It is an action of the cluster page, because a form that is sent to this one starts a download.
pub(super) async fn retire(call: &Call) -> Result<FormOutcome, PageError> {
    let id = call.form.get("follower");
    match call
        .service()
        .backup
        .retire_follower(&call.caller(), id)
        .await?
    {
        true => Ok(FormOutcome::flash(
            "backup",
            "The follower is retired. If it still runs, it returns within a minute.",
        )),
        false => Err(PageError::new(
            StatusCode::CONFLICT,
            "This follower is already retired.",
        )),
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent, PageError> {
    let followers = call.service().backup.followers(&call.state).await;
    let main = html! {
        h1 { "Backup and export" }
        p.lead { "A backup restores this cluster, and an export moves its data to another server. Both contain password hashes and all messages, so protect them like the server itself." }
        section.panel id="continuous" {
            h2 { "Continuous backup" }
            @if followers.is_empty() {
                p { "If all nodes are lost, so is everything since the last backup. To lose only seconds, and to be able to restore any earlier moment, run this on another machine:" }
                pre { "hearth backup follow --keep-days 7 s3://bucket/hearth" }
            } @else {
                (follower_table(call, &followers))
            }
        }
        div.panels {
            section.panel {
                h2 { "Back up now" }
                p { "All data in one file, including uploaded files, password hashes and the cluster certificate with its key. The nodes' configuration files are not included." }
                (call.form("tools", "backup", "backup", call.button("main", "Download a backup")))
                p.hint { "Check the file with " code { "hearth backup verify" } ". A download does not count as the last backup, because the server cannot tell whether it was saved." }
            }
            section.panel id="schedule" {
                h2 { "Scheduled backups" }
                p { "Last backup: " (call.value("backup", status(call))) }
                p { "With the Debian package, enable the nightly timer on one node:" }
                pre { "systemctl enable --now hearth-backup.timer" }
                p { "Elsewhere, run this every night:" }
                pre { "hearth backup --keep 7 /backup" }
            }
            section.panel {
                h2 { "Export" }
                p { "Accounts, rosters and messages as XML (XEP-0227), which other XMPP servers can import. It also has the groups, rooms and settings, for Hearth." }
                div.tools { (call.action_button("backup", "backup", &[("what", "export")], "Download an export")) }
            }
            section.panel id="undelete" {
                h2 { "Undelete" }
                p { "Bring a deleted account, group or room back from a backup that has it. The cluster keeps running:" }
                pre { "hearth backup undelete FILE --user NAME" }
                p.hint { "Use " code { "--group" } " or " code { "--room" } " for those, and " code { "--dry-run" } " to see first what would return." }
            }
            section.panel {
                h2 { "Import and restore" }
                p { "An import adds data to the running cluster; " code { "hearth import" } " also reads exports. A restore creates a new cluster, so run " code { "hearth restore" } " on the server." }
                div.tools {
                    @if call.may_open("import") { a.button href="import" { "Import from Openfire" } }
                    @if call.may_open("user-list") { a.button href="user-list" { "Import users from CSV" } }
                }
            }
        }
    };
    Ok(PageContent::new("Backup and export", main))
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

pub(crate) fn download_response(download: Result<Download, ServiceError>) -> HttpResponse {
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
