//! Reads the items that the files of a manifest declare.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use encoding_rs::{Encoding, UTF_8};
use hearth_service::Invalid;
use hearth_service::manifest::Kind;
use hearth_service::suggestion::did_you_mean;
use serde_json::Value;

use super::yaml::{self, Content, Member, Node};
use crate::cli::{Failure, prompt};

/// The top-level key with the domain that a manifest was written for.
pub(super) const DOMAIN: &str = "domain";
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

#[derive(Default)]
pub(super) struct Manifest {
    pub domain: Option<String>,
    /// A kind that is present but empty matters to `--prune`.
    pub sections: BTreeMap<Kind, Vec<Declared>>,
}

/// An item as a file has it.
pub(super) struct Declared {
    /// Empty for a rule.
    pub name: String,
    pub node: Rc<Node>,
    file: Rc<str>,
    line: usize,
}

impl Declared {
    /// Such as `rooms.yaml:12`, for the field at `path`.
    pub(super) fn location(&self, path: &[String]) -> String {
        format!(
            "{}:{}",
            self.file,
            self.node.line_of(path).unwrap_or(self.line)
        )
    }

    /// Like [`Self::location`]. Without a path, it looks for an entry that the message quotes.
    pub(super) fn location_of(&self, path: &[String], message: &str) -> String {
        let fields = self.node.members().unwrap_or_default().iter();
        let mut entries = fields.flat_map(|field| field.value.members().unwrap_or_default());

        match entries.find(|entry| {
            path.is_empty()
                && message
                    .split(';')
                    .next()
                    .is_some_and(|text| text.contains(&format!("{:?}", entry.key)))
        }) {
            Some(entry) => format!("{}:{}", self.file, entry.line),
            None => self.location(path),
        }
    }

    /// Such as `room board`. A rule is named by its parties.
    pub(super) fn label(&self, kind: Kind) -> String {
        let rule = (kind == Kind::Rules).then(|| self.node.to_json(&Value::Null));
        let party = |side| rule.as_ref()?[side].as_str();

        match (party("from"), party("to")) {
            (Some(from), Some(to)) => format!("rule {from} to {to}"),
            _ => super::print::label(kind, &self.name),
        }
    }

    pub(super) fn error(&self, label: &str, invalid: &Invalid) -> String {
        let path = match invalid {
            Invalid::Field { path, .. } => path.as_slice(),
            _ => &[],
        };
        format!("{}: {label}: {invalid}", self.location(path))
    }
}

impl Manifest {
    /// # Errors
    /// A file cannot be read, is not YAML, or does not consist of sections.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let mut manifest = Self::default();
        for path in files(path)? {
            let file: Rc<str> = match path == Path::new("-") {
                true => "standard input".into(),
                false => path.display().to_string().into(),
            };

            let text = decode(&prompt::read(&path)?)
                .map_err(|line| at(&file, line, "the file is not in UTF-8"))?;
            let documents =
                yaml::parse(&text).map_err(|error| at(&file, error.line, error.message))?;
            for document in documents {
                manifest.add_document(&file, &document)?;
            }
        }

        // A failed export leaves an empty file, which must not pass as a match.
        match manifest.sections.is_empty() {
            true => Err(format!(
                "{} declares nothing; a manifest has some of {}",
                path.display(),
                Kind::NAMES.join(", ")
            )
            .into()),
            false => Ok(manifest),
        }
    }

    fn add_document(&mut self, file: &Rc<str>, document: &Node) -> Result<(), Failure> {
        let sections = match &document.content {
            Content::Null => return Ok(()),
            Content::Map(sections) => sections,
            _ => {
                return Err(at(
                    file,
                    document.line,
                    "a manifest is a mapping, with keys such as groups and rooms",
                ));
            }
        };

        // As in Compose files, a key that begins with `x-` can hold anchors.
        for section in sections
            .iter()
            .filter(|section| !section.key.starts_with("x-"))
        {
            if section.key == DOMAIN {
                self.set_domain(file, section)?;
                continue;
            }

            let kind = Kind::from_name(&section.key).ok_or_else(|| {
                let advice = match did_you_mean(&section.key, Kind::NAMES) {
                    none if none.is_empty() => {
                        format!("; the kinds are {}", Kind::NAMES.join(", "))
                    }
                    suggestion => suggestion,
                };
                at(
                    file,
                    section.line,
                    format!("{:?} is not a kind of item{advice}", section.key),
                )
            })?;
            self.sections
                .entry(kind)
                .or_default()
                .extend(items(file, kind, section)?);
        }
        Ok(())
    }

    /// The domain of one file holds for all.
    fn set_domain(&mut self, file: &str, member: &Member) -> Result<(), Failure> {
        let Content::Scalar { text, .. } = &member.value.content else {
            return Err(at(
                file,
                member.line,
                "domain must be a text, such as example.org",
            ));
        };

        match self.domain.replace(text.clone()) {
            Some(other) if other != *text => Err(at(
                file,
                member.line,
                format!("the domain differs from {other}, which another part of the manifest has"),
            )),
            _ => Ok(()),
        }
    }
}

fn items(file: &Rc<str>, kind: Kind, section: &Member) -> Result<Vec<Declared>, Failure> {
    let declared = |name: &str, line, node: &Rc<Node>| Declared {
        name: name.to_owned(),
        node: Rc::clone(node),
        file: Rc::clone(file),
        line,
    };

    match (kind, &section.value.content) {
        (Kind::Rules, Content::List(rules)) => Ok(rules
            .iter()
            .map(|rule| declared("", rule.line, rule))
            .collect()),
        (Kind::Rules, _) => Err(at(
            file,
            section.line,
            "rules must be a list; write [] for none",
        )),
        (_, Content::Map(members)) => Ok(members
            .iter()
            .map(|one| declared(&one.key, one.line, &one.value))
            .collect()),
        _ => Err(at(
            file,
            section.line,
            format!(
                "{} must be a mapping with names as its keys; write {{}} for none",
                kind.name()
            ),
        )),
    }
}

fn at(file: &str, line: usize, message: impl Display) -> Failure {
    format!("{file}:{line}: {message}").into()
}

/// The file itself, or the YAML and JSON files below a directory, sorted. Hidden ones, such as `.github`, are skipped.
fn files(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let entries =
        fs::read_dir(path).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut entries: Vec<PathBuf> =
        entries.map_err(|error| format!("{}: {error}", path.display()))?;
    entries.sort();

    let mut found = Vec::new();
    for entry in entries {
        let is_hidden = entry
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        let is_manifest = entry
            .extension()
            .is_some_and(|own| EXTENSIONS.iter().any(|one| own.eq_ignore_ascii_case(one)));
        if !is_hidden && (is_manifest || entry.is_dir()) {
            found.extend(files(&entry)?);
        }
    }
    Ok(found)
}

/// Reads UTF-8, or the UTF-16 that a redirection in Windows PowerShell writes. The error is the first invalid line.
fn decode(bytes: &[u8]) -> Result<String, usize> {
    let (encoding, mark) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let (text, has_errors) = encoding.decode_without_bom_handling(&bytes[mark..]);

    match text
        .lines()
        .position(|line| has_errors && line.contains(char::REPLACEMENT_CHARACTER))
    {
        Some(index) => Err(index + 1),
        None => Ok(text.into_owned()),
    }
}
