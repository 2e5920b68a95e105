//! `hearth file`: uploads, lists and deletes uploaded files.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, value_parser};
use hearth_rest::bodies::chat::FileLink;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::client::Body;
use crate::cli::request::{self, encoded, parse, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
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
    about: "Upload, list and delete files",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List files, newest first", &api::files::LIST).columns(&[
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
        &api::files::UPLOAD,
    )
    .more(|| vec![path_argument()])
    .quiet("url")
    .run(upload),
    verb("delete", "Delete files by id", &api::files::REMOVE)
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
    let name = text(matches, "?name").unwrap_or_else(own_name);
    let extension = name.rsplit('.').next().unwrap_or_default();
    let known = MEDIA_TYPES
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(extension));
    let mut request = request::from_args(verb.endpoint, matches, &["?name"])?
        .with(&format!("name={}", encoded(&name)));
    request.body = Some(Body {
        content_type: known.map_or("application/octet-stream", |(_, media_type)| media_type),
        bytes: prompt::read(file)?,
    });
    let (FileLink { url }, json) = parse(shell.client.execute(&request)?)?;
    request::print(shell, verb, &json, &url)
}
