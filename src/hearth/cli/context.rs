//! Storage of contexts: named clusters with their addresses and credentials.
//!
//! Each context is a file that only its owner can read.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::client::Address;
use super::{Failure, Status, refusal};

const EXTENSION: &str = ".toml";
/// The file that holds the name of the current context.
const CURRENT_CONTEXT_FILE: &str = "context";

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Context {
    /// Tried in this order.
    pub addresses: Vec<String>,
    /// The API secret or an API key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// An administrator, instead of a secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// The certificates to trust instead of the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
}

impl Context {
    /// # Errors
    /// An address is invalid.
    pub(crate) fn parse_addresses(&self) -> Result<Vec<Address>, Failure> {
        self.addresses
            .iter()
            .map(|url| Address::parse(url))
            .collect()
    }
}

/// The contexts of this user.
#[derive(Debug)]
pub(crate) struct Contexts {
    dir: PathBuf,
}

impl Contexts {
    /// # Errors
    /// The user has no home directory.
    pub(crate) fn of_user() -> Result<Self, Failure> {
        let set = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let config = set("XDG_CONFIG_HOME").map(PathBuf::from);
        let config = config.or_else(|| Some(PathBuf::from(set("HOME")?).join(".config")));
        let config = config.ok_or("HOME is not set, so the directory for contexts is unknown")?;
        Ok(Self {
            dir: config.join("hearth"),
        })
    }

    fn file(&self, name: &str) -> Result<PathBuf, Failure> {
        let is_valid = !name.is_empty()
            && name.len() <= 64
            && !name.starts_with('.')
            && name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        if !is_valid {
            return Err(format!(
                "{name:?}: a context name can contain only letters, digits, -, _ and ."
            )
            .into());
        }
        Ok(self.dir.join("contexts").join(format!("{name}{EXTENSION}")))
    }

    /// # Errors
    /// The context does not exist, or its file is corrupt.
    pub(crate) fn read(&self, name: &str) -> Result<Context, Failure> {
        let file = self.file(name)?;
        let text = fs::read_to_string(&file).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                refusal(Status::NotFound, format!("there is no context {name}"))
            }
            _ => format!("{}: {error}", file.display()).into(),
        })?;
        // The TOML error would quote the line, which may contain the secret.
        let damaged = |_| format!("{} is damaged", file.display()).into();
        toml::from_str(&text).map_err(damaged)
    }

    /// Writes a context atomically.
    ///
    /// # Errors
    /// An I/O error occurred.
    pub(crate) fn write(&self, name: &str, context: &Context) -> Result<(), Failure> {
        let file = self.file(name)?;
        self.save(&file, &toml::to_string(context)?)
    }

    fn save(&self, file: &PathBuf, text: &str) -> Result<(), Failure> {
        let dir = self.dir.join("contexts");
        DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
        let temp_file = dir.join(format!(".{}", std::process::id()));
        let mut out = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temp_file)?;
        out.write_all(text.as_bytes())?;
        out.sync_all()?;
        Ok(fs::rename(&temp_file, file)?)
    }

    /// # Errors
    /// The context does not exist.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Failure> {
        self.read(name)?;
        fs::remove_file(self.file(name)?)?;
        if self.in_use().as_deref() == Some(name) {
            fs::remove_file(self.dir.join(CURRENT_CONTEXT_FILE))?;
        }
        Ok(())
    }

    /// The names, sorted.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub(crate) fn names(&self) -> Result<Vec<String>, Failure> {
        let entries = match fs::read_dir(self.dir.join("contexts")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let files = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let names = files.filter(|file| !file.starts_with('.'));
        let mut names: Vec<String> = names
            .filter_map(|file| file.strip_suffix(EXTENSION).map(str::to_owned))
            .collect();
        names.sort();
        Ok(names)
    }

    /// The current context, which is used unless another is named.
    pub(crate) fn in_use(&self) -> Option<String> {
        let name = fs::read_to_string(self.dir.join(CURRENT_CONTEXT_FILE)).ok()?;
        Some(name.trim().to_owned()).filter(|name| !name.is_empty())
    }

    /// # Errors
    /// The context does not exist, or an I/O error occurred.
    pub(crate) fn select(&self, name: &str) -> Result<(), Failure> {
        self.read(name)?;
        self.save(&self.dir.join(CURRENT_CONTEXT_FILE), &format!("{name}\n"))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_context_file_is_readable_only_by_its_owner() {
        let home = tempfile::tempdir().unwrap();
        let contexts = Contexts {
            dir: home.path().join("hearth"),
        };
        assert_eq!(contexts.names().unwrap(), [""; 0]);
        let context = Context {
            addresses: vec!["http://a:1".into(), "http://b:1".into()],
            secret: Some("s3cret".into()),
            ..Context::default()
        };
        contexts.write("home", &context).unwrap();
        contexts.select("home").unwrap();
        assert_eq!(contexts.in_use().as_deref(), Some("home"));
        assert_eq!(contexts.names().unwrap(), ["home"]);
        let file = contexts.file("home").unwrap();
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(contexts.read("home").unwrap().addresses, context.addresses);
        contexts.remove("home").unwrap();
        assert_eq!(contexts.in_use(), None);
        assert!(contexts.select("home").is_err());
        for bad in ["", "../x", ".x", "a/b", "a b"] {
            assert!(contexts.write(bad, &context).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_damaged_file_does_not_show_its_secret() {
        let home = tempfile::tempdir().unwrap();
        let contexts = Contexts {
            dir: home.path().to_owned(),
        };
        contexts.write("x", &Context::default()).unwrap();
        fs::write(contexts.file("x").unwrap(), "secret = \"s3cret").unwrap();
        let message = contexts.read("x").unwrap_err().to_string();
        assert!(!message.contains("s3cret"), "{message}");
    }
}
