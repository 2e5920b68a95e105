//! Exports accounts in the portable format of XEP-0227, which other servers can import.
//!
//! Data that the format does not cover uses Hearth's own namespaces. The export is streamed, so
//! memory use does not grow with the archive.

mod account;
mod lost_groups;
mod messages;
mod nodes;
mod personal;
mod secrets;
mod server;
#[cfg(test)]
mod tests;

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use hearth_base::jid::{Domain, Localpart};
use hearth_state::{Command, State, audit};
use hearth_store::{Keyspace, TableReader};
use hearth_xml::XmlWriter;

use self::account::Account;
pub use self::personal::PERSONAL_DATA_NS;
pub use self::server::{JSON_NS, OMITTED_PROPERTY, SERVER_NS};
use crate::chat::archive::{Archive, ArchiveManager};
use crate::chat::files;
use crate::chat::rooms::occupant_id_secret;
use crate::common::backend::Request;
use crate::common::download::Download;
use crate::{AuditText, Backend, Caller, ServiceError};

const NAMESPACE: &str = "urn:xmpp:pie:0";
/// The chunk size in bytes.
const CHUNK_BYTES: usize = 64 * 1024;

/// The data that an export reads.
pub struct ExportSource {
    pub archive: Archive,
    pub tables: Arc<dyn TableReader>,
    pub domain: Domain,
    /// See [`occupant_id_secret`].
    pub secret: String,
    /// The URL prefix of uploaded files.
    pub files_url: String,
}

/// What an export includes besides the account data.
#[derive(Clone, Copy, Debug)]
pub struct ExportOptions {
    /// SCRAM credentials and room passwords. They are needed to migrate to another server, and must
    /// not be disclosed otherwise.
    pub secrets: bool,
    /// All other personal data that Hearth stores, which other servers cannot import.
    pub is_personal: bool,
    /// Server-wide data, such as groups and rooms.
    pub server: bool,
}

/// Writes a document with the given accounts. Blocks on disk I/O.
///
/// # Errors
/// Reading from disk or writing to `out` failed.
pub fn write<'a>(
    out: &mut dyn Write,
    source: &ExportSource,
    accounts: impl Iterator<Item = &'a Localpart>,
    options: ExportOptions,
) -> io::Result<()> {
    let mut xml = XmlWriter::begin(out)?;
    let namespaces = [("xmlns", NAMESPACE), ("xmlns:h", SERVER_NS)];
    xml.open("server-data", &namespaces)?;
    xml.open("host", &[("jid", &source.domain)])?;
    for username in accounts {
        write_user(&Account::new(source, username, options), &mut xml)?;
    }
    if options.server {
        server::write(source, &mut xml)?;
    }
    xml.close("host")?;
    xml.close("server-data")?;
    out.flush()
}

fn write_user(account: &Account, xml: &mut XmlWriter) -> io::Result<()> {
    xml.open("user", &[("name", account.username)])?;
    account.write_portable_data(xml)?;
    personal::write(account, xml)?;
    xml.close("user")?;
    xml.raw("\n")
}

/// Exports one account or the whole server.
pub struct Exporter {
    backend: Arc<Backend>,
    archive: Arc<ArchiveManager>,
}

impl Exporter {
    pub(crate) fn new(backend: &Arc<Backend>, archive: &Arc<ArchiveManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            archive: Arc::clone(archive),
        })
    }

    /// Exports all data stored about a user, without passwords.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], the cluster is unavailable, or this node is busy
    /// with other downloads.
    pub fn export_user<'a>(
        &'a self,
        caller: &'a Caller,
        username: Localpart,
    ) -> BoxFuture<'a, Result<Download, ServiceError>> {
        Box::pin(async move {
            self.backend.read().await?.users.check_exists(&username)?;
            let text =
                AuditText::new(format!("read all data of user {username}")).about_user(&username);
            self.backend
                .execute(Request::audited(
                    caller,
                    text,
                    Command::Audit(audit::Command::WriteEntry),
                ))
                .await?;
            let options = ExportOptions {
                secrets: false,
                is_personal: true,
                server: false,
            };
            let name = file_name(&username);
            let accounts = move |_: &State| vec![username];
            self.export(name, accounts, options).await
        })
    }

    /// Exports everything that another server can import: all accounts with their SCRAM
    /// credentials, groups, rooms and the settings that are not secret.
    ///
    /// # Errors
    /// The cluster is unavailable, or this node is busy with other downloads.
    pub async fn export_all(&self, caller: &Caller) -> Result<Download, ServiceError> {
        let text = AuditText::new("exported all accounts with their keys, and all messages");
        self.backend
            .execute(Request::audited(
                caller,
                text,
                Command::Audit(audit::Command::WriteEntry),
            ))
            .await?;
        let options = ExportOptions {
            secrets: true,
            is_personal: false,
            server: true,
        };
        let accounts = |state: &State| {
            let all = state.users.after(None);
            all.map(|(name, _)| name.clone()).collect()
        };
        let name = file_name(self.backend.domain());
        self.export(name, accounts, options).await
    }

    async fn export(
        &self,
        name: String,
        accounts: impl FnOnce(&State) -> Vec<Localpart> + Send + 'static,
        options: ExportOptions,
    ) -> Result<Download, ServiceError> {
        let permit = self
            .backend
            .backups
            .begin()
            .ok_or_else(crate::operations::backup::too_many_backups)?;
        let state = self.backend.read().await?;
        // Once the download has begun, an error can only abort it.
        if let Some(lost) = self.backend.cluster.lost_messages().iter().next() {
            let lost = Keyspace::Archive.describe(&lost);
            return Err(ServiceError::Temporary(format!(
                "The export would be incomplete, because no node has the {lost}; see `hearth cluster status`"
            )));
        }
        let port = self.backend.config().files.address().port();
        let source = ExportSource {
            secret: occupant_id_secret(&state),
            files_url: files::url(&state, self.backend.domain(), Some(port)).unwrap_or_default(),
            archive: self.archive.open(state).await?,
            tables: Arc::clone(&self.backend.tables),
            domain: self.backend.domain().clone(),
        };
        let parts = permit.download("export", move |_, out| {
            let mut out = BufWriter::with_capacity(CHUNK_BYTES, out);
            let accounts = accounts(&source.archive.state);
            write(&mut out, &source, accounts.iter(), options)
        });
        Ok(Download {
            name,
            chunks: parts.map_err(ServiceError::no_thread)?.boxed(),
        })
    }
}

/// A file name with only characters that are safe in any file system and in HTTP headers.
fn file_name(username: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let plain = |c| if is_plain(c) { c } else { '_' };
    let name: String = username.chars().map(plain).collect();
    format!("{name}.xml")
}
