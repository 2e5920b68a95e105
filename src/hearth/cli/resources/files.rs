//! `hearth file`: uploads, lists and deletes uploaded files.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, value_parser};

use super::Resource;
use crate::cli::arguments::query_id;
use crate::cli::client::Body;
use crate::cli::request::{build_request, encoded, path, query_without, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, post, verb};
use crate::cli::{Failure, prompt};

const PATH: &str = "path";
/// The media types that clients show inline, by file name extension.
const MEDIA_TYPES: [(&str, &str); 9] = [
    ("gif", "image/gif"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("mp3", "audio/mpeg"),
    ("mp4", "video/mp4"),
    ("pdf", "application/pdf"),
    ("png", "image/png"),
    ("txt", "text/plain"),
    ("webp", "image/webp"),
];

pub(crate) static FILES: Resource = Resource {
    name: "file",
    aliases: &[],
    about: "Upload, list and delete files",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List files, newest first", get("/files").own()).columns(&[
        ("FILE", "id"),
        ("USER", "username"),
        ("NAME", "name"),
        ("TYPE", "type"),
        ("SIZE", "size"),
        ("UPLOADED", "creationDate"),
    ]),
    verb(
        "upload",
        "Upload a file, and print its URL",
        post("/files").own(),
    )
    .more(|| vec![path_argument()])
    .run(upload),
    verb(
        "delete",
        "Delete files by id",
        delete("/files/{file}").own(),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

fn path_argument() -> Arg {
    Arg::new(PATH)
        .value_name("FILE")
        .required(true)
        .value_parser(value_parser!(PathBuf))
        .help("The file; - for standard input")
}

fn upload(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = matches
        .get_one::<PathBuf>(PATH)
        .ok_or("the file is missing")?;
    let own_name = || {
        file.file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    };
    let name = text(matches, &query_id("name")).unwrap_or_else(own_name);
    let extension = name.rsplit('.').next().unwrap_or_default();
    let known = MEDIA_TYPES
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(extension));
    let path = path(verb.target, |_| None)? + &query_without(verb.target, matches, &["name"])?;
    let mut request = build_request(verb.target, &path)?.with(&format!("name={}", encoded(&name)));
    request.body = Some(Body {
        content_type: known.map_or("application/octet-stream", |(_, media_type)| media_type),
        bytes: prompt::read(file)?,
    });
    let response: serde_json::Value = shell.client.execute(&request)?.json()?;
    match shell.output.is_human_readable() {
        true => shell
            .output
            .copy(response["url"].as_str().unwrap_or_default().as_bytes()),
        false => shell
            .output
            .record_or_field(response.to_string().as_bytes(), "url"),
    }
}
