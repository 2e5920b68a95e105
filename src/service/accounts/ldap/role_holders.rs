//! Looks up accounts and groups that are to get a role before a sync has created them.

use futures_util::future::BoxFuture;
use hearth_ldap::{Connection, LdapError, Server, escape};
use hearth_state::groups::fold_name;

use super::settings::Settings;
use super::{DirectoryError, LdapManager, logins, no_servers};
use crate::ServiceError;
use crate::common::names::Named;
use crate::common::roles::ExternalDirectory;

impl ExternalDirectory for LdapManager {
    fn find<'a>(
        &'a self,
        names: &'a [Named],
    ) -> BoxFuture<'a, Result<Vec<Option<Named>>, ServiceError>> {
        Box::pin(async move {
            // Only settings that are committed count. The caller of a draft may not be allowed to change them, and
            // could otherwise have the bind password sent to a server of their choice.
            let state = self.backend.read().await?;
            let Some(settings) = Settings::read(&state)? else {
                return Ok(vec![None; names.len()]);
            };

            let mut last_error = no_servers();
            for server in self.directory.failover_order(&settings) {
                match self.find_holders(server, &settings, names).await {
                    Err(error) if error.is_server_failure() => last_error = error,
                    found => return Ok(found?),
                }
            }
            Err(last_error.into())
        })
    }
}

impl LdapManager {
    async fn find_holders(
        &self,
        server: &Server,
        settings: &Settings,
        names: &[Named],
    ) -> Result<Vec<Option<Named>>, DirectoryError> {
        let mut connection = self.open_directory(settings, server).await?;
        let failed = |error| DirectoryError::at(server, error);

        let mut found = Vec::with_capacity(names.len());
        for named in names {
            found.push(match named {
                Named::Account(name) => {
                    let entry = logins::find(&mut connection, settings, name).await;
                    entry.map_err(failed)?.map(|_| named.clone())
                }
                Named::Group(name) => {
                    let spelling = find_group(&mut connection, settings, name).await;
                    spelling.map_err(failed)?.map(Named::Group)
                }
                Named::Domain(_) | Named::Remote(_) => None,
            });
        }
        Ok(found)
    }
}

/// The name under which a sync would store the group. An exact match wins.
async fn find_group(
    connection: &mut Connection,
    settings: &Settings,
    typed: &str,
) -> Result<Option<String>, LdapError> {
    let Some(groups) = &settings.groups else {
        return Ok(None);
    };
    let filter = format!(
        "(&{}({}={}))",
        groups.filter,
        groups.name,
        escape(typed.trim())
    );

    let mut spelling = None;
    for base in &settings.bases {
        let search = settings.search(base, &filter, vec![groups.name.clone()]);
        let mut results = connection.search(search).await?;

        while let Some(entry) = results.next().await? {
            for value in entry.values(&groups.name) {
                let name = String::from_utf8_lossy(value).trim().to_owned();
                if name == typed || spelling.is_none() && fold_name(&name) == fold_name(typed) {
                    spelling = Some(name);
                }
            }
        }
    }
    Ok(spelling)
}
