//! The settings that an import includes only with `--api-access`.

/// The properties that control access to the REST API.
pub(crate) const API_ACCESS_PROPERTIES: [&str; 4] = [
    "plugin.restapi.secret",
    "plugin.restapi.httpAuth",
    "plugin.restapi.allowedIPs",
    "plugin.restapi.enabled",
];
