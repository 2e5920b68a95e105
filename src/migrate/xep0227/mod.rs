//! Reads XEP-0227 exports, as written by Prosody and ejabberd. The format has no groups, rooms or
//! settings, so Hearth's own exports add them as an extension.
//!
//! An export may be split into files that include each other or share a directory. Prosody repeats
//! the same data many times, and both parties have their own copy of a message.

mod accounts;
mod extensions;
mod nodes;
mod offline;
mod second_pass;

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Component, Path, PathBuf};

pub use accounts::Accounts;
use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_service::export::SERVER;
use hearth_xml::{Element, Piece, Pieces, ns};

use super::Wrap;
use super::input::Input;
use super::problem::{Problem, Result};

const PIE: &str = "urn:xmpp:pie:0";
const INCLUDE: &str = "http://www.w3.org/2001/XInclude";

/// The maximum number of files in one export.
const FILES_MAX: usize = 1_000_000;

/// The XML files in an export directory.
pub fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "xml") {
            files.push(path);
        }
        if files.len() > FILES_MAX {
            return Err(Problem::new(format!(
                "{} has too many files",
                folder.display()
            )));
        }
    }
    files.sort();
    Ok(files)
}

/// Whether an element may not fit in memory, so that its children must be streamed.
fn is_large(element: &Element, _: usize) -> bool {
    match element.name() {
        "server-data" | "host" | "user" | "archive" | "offline-messages" => {
            element.namespace().starts_with(PIE)
        }
        "pubsub" | "items" => element.namespace() == ns::PUBSUB,
        "server" => element.namespace() == SERVER,
        _ => false,
    }
}

/// Receives the hosts, users and data elements of an export.
trait Take {
    fn host(&mut self, name: &str) -> Result<()>;
    fn user(&mut self, user: &Element) -> Result<()>;
    /// `parent` is the start tag of the enclosing element.
    fn part(&mut self, owner: &str, place: &Element, part: Element) -> Result<()>;
}

fn read(path: &Path, wrap: Wrap, take: &mut impl Take) -> Result<()> {
    let mut waiting = match path.is_dir() {
        true => files(path)?,
        false => vec![path.to_owned()],
    };
    waiting.reverse();
    let mut known = HashSet::new();
    while let Some(file) = waiting.pop() {
        if !known.insert(file.clone()) {
            continue;
        }
        let named =
            |error: &dyn std::fmt::Display| Problem::new(format!("{}: {error}", file.display()));
        let opened = File::open(&file).map_err(|error| named(&error))?;
        let input = Input::new(wrap(opened)).map_err(|error| named(&error))?;
        let included = read_file(input, take).map_err(|error| match error {
            Problem::File(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
                named(&Problem::cut("before its last line"))
            }
            Problem::File(error) => named(&format!("is not a valid XEP-0227 file: {error}")),
            other => other,
        })?;
        for name in included {
            let is_near = Path::new(&name)
                .components()
                .all(|part| matches!(part, Component::Normal(_)));
            if !is_near {
                return Err(named(&format!(
                    "includes {name}, which is in another folder"
                )));
            }
            waiting.push(file.with_file_name(name));
        }
        if known.len() + waiting.len() > FILES_MAX {
            return Err(named(&"includes too many files"));
        }
    }
    Ok(())
}

/// Reads a file, and returns the names of the files that it includes.
fn read_file(input: impl Read, take: &mut impl Take) -> Result<Vec<String>> {
    let mut pieces = Pieces::new(input, is_large);
    let (mut places, mut owner, mut included) = (Vec::<Element>::new(), String::new(), Vec::new());
    while let Some(piece) = pieces.read()? {
        match piece {
            Piece::Begin(element) => {
                if element.name() == "host" {
                    take.host(element.attr("jid").unwrap_or_default())?;
                } else if element.name() == "user" {
                    owner = element.attr("name").unwrap_or_default().to_owned();
                    take.user(&element)?;
                }
                places.push(element);
            }
            Piece::End => drop(places.pop()),
            Piece::Element(element) if element.is("include", INCLUDE) => {
                included.extend(element.attr("href").map(str::to_owned));
            }
            Piece::Element(element) => {
                if let Some(place) = places.last() {
                    take.part(&owner, place, element)?;
                }
            }
        }
    }
    Ok(included)
}

/// The message in an archive entry, and when it was sent.
fn archived(element: &Element) -> Option<(&Element, Timestamp)> {
    let forwarded = element.child("forwarded", ns::FORWARD)?;
    let message = forwarded.child("message", ns::CLIENT)?;
    Some((message, stamp(forwarded)?))
}

/// The time in the `<delay>` child of a message or of its `<forwarded>` wrapper.
fn stamp(around: &Element) -> Option<Timestamp> {
    time(around.child("delay", ns::DELAY)?.attr("stamp")?)
}

fn time(stamp: &str) -> Option<Timestamp> {
    let at = DateTime::parse_from_rfc3339(stamp).ok()?;
    Some(Timestamp(at.timestamp_millis()))
}
