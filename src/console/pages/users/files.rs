//! The list of uploaded files, for all users or for one.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_service::pagination::FieldType;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::files::File;
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::confirm::Confirmation;
use crate::ui::format::{count, size, time};
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::names::shown;

/// The tab on the page of a user.
pub(crate) const TAB: &str = "files";
const PAGE: &str = "files";

impl Row for (u64, &Arc<File>) {
    const FIELDS: Fields = &[
        ("name", FieldType::Text),
        ("username", FieldType::Text),
        ("size", FieldType::Integer),
        ("type", FieldType::Text),
        ("creationDate", FieldType::UnixMillis),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        let (_, file) = self;
        match name {
            "name" => (*file.name).into(),
            "username" => file.owner.name().into(),
            "size" => file.size.into(),
            "type" => (*file.media_type).into(),
            _ => file.uploaded.0.into(),
        }
    }
}

/// The page of all files.
pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let files = &call.state.files;
    let usage = format!(
        "{}, {}",
        count(files.len(), "file", "files"),
        size(files.bytes())
    );
    let main = html! {
        h1 { "Uploaded files" }
        div.tools {
            (search(call, PAGE, "File name"))
            (call.value("usage", usage))
        }
        (list(call, None).await)
    };
    Ok(PageContent::new("Uploaded files", main))
}

/// The files tab of a user's page.
pub(crate) async fn of_user(call: &Call, name: &Localpart) -> Markup {
    list(call, Some(name)).await
}

/// Lists files, newest first.
async fn list(call: &Call, owner: Option<&Localpart>) -> Markup {
    let (page, fields) = page_and_fields(owner);
    let rows = |after: &str, words| {
        let (last, words) = (after.parse().unwrap_or(u64::MAX), SearchTerms::new(words));
        call.state.files.iter().rev().map(move |(number, file)| {
            let is_theirs = owner.is_none_or(|owner| file.owner.user() == Some(owner));
            let is_match = number < last && is_theirs && words.matches_fields([Some(&*file.name)]);
            is_match.then_some((number, file))
        })
    };
    let listing = Listing::read(call, page, rows).await;
    html! {
        @if listing.rows.is_empty() {
            p.empty { "There are no files. XMPP clients upload the images and other files that users send to each other." }
        } @else {
            div.scroll { table {
                thead { tr {
                    (listing.column(call, "", "name", "File"))
                    @if owner.is_none() { (listing.column(call, "", "username", "User")) }
                    (listing.column(call, "n", "-size", "Size")) (listing.column(call, "less", "type", "Type"))
                    (listing.column(call, "", "-creationDate", "Uploaded")) th { span.unseen { "Actions" } }
                } }
                tbody { @for (number, file) in &listing.rows {
                    tr id=(call.row(format!("f{number}"))) {
                        td { (file.name) }
                        @if owner.is_none() { td { @match file.owner.user() {
                            Some(user) => (call.anchor(&link("user", &[("name", user), ("tab", TAB)]), shown(user))),
                            None => (file.owner.name()),
                        } } }
                        td.n { (size(file.size)) }
                        td.less { (file.media_type) }
                        td.time { (time(file.uploaded)) }
                        td { (call.action_button(page, "remove-file", &[fields.as_slice(), &[("file", &number.to_string())]].concat(), "Remove…")) }
                    }
                } }
            } }
        }
        (listing.new_rows_button())
        (listing.pagination(call))
    }
}

/// The page that lists the files of `owner` (or of all users), and the fields that its forms carry.
fn page_and_fields(owner: Option<&Localpart>) -> (&'static str, Vec<(&str, &str)>) {
    match owner {
        Some(name) => ("user", vec![("name", name.as_str()), ("tab", TAB)]),
        None => (PAGE, Vec::new()),
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        "remove-file" => remove(call, None).await,
        _ => Err(PageError::unknown_form()),
    }
}

pub(crate) async fn remove(call: &Call, owner: Option<&Localpart>) -> Result<FormOutcome> {
    let text = call.form.get("file");
    let missing = || PageError::not_found("file", text);
    let number = text.parse().map_err(|_| missing())?;
    let file = call.state.files.get(number).ok_or_else(missing)?;
    let (page, fields) = page_and_fields(owner);
    if !call.is_confirmed() {
        let question = Confirmation {
            title: format!("Remove the file {}", file.name),
            consequences: html! { p { "This cannot be undone. Links to it stop working, including those in old messages. Clients keep the copies they have downloaded." } },
            form: (page, "remove-file"),
            cancel_url: link(page, &fields),
            fields: [fields, vec![("file", text)]].concat(),
            button: "Remove",
        };
        return Ok(question.render(call));
    }
    call.service()
        .files
        .remove_file(&call.caller(), number)
        .await?;
    let text = format!("The file {} was removed.", file.name);
    Ok(FormOutcome::flash(link(page, &fields), text))
}
