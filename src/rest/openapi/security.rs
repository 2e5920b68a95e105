//! The security schemes of a document, and the security requirements of its operations.

use serde_json::{Value, json};

use crate::auth::Kinds;
use crate::routes::Access;

/// The names of the security schemes.
const BASIC: &str = "AdminAccount";
const SECRET: &str = "SecretKey";

pub(crate) fn schemes(kinds: Kinds) -> Value {
    let mut schemes = json!({});
    if kinds != Kinds::Secret {
        schemes[BASIC] = json!({
            "type": "http",
            "scheme": "basic",
            "description": "Name and password of an administrator; or any name, and an API key as the password",
        });
    }
    if kinds != Kinds::Basic {
        schemes[SECRET] = json!({
            "type": "apiKey",
            "in": "header",
            "name": "Authorization",
            "description": "The shared secret, an API key, or `Bearer` and a JWT that an API key is bound to",
        });
    }
    schemes
}

pub(crate) fn requirements(access: Access, kinds: Kinds) -> Value {
    match (access, kinds) {
        (Access::Public | Access::Document, _) => json!([]),
        (Access::Admin, Kinds::Basic) => json!([{ BASIC: [] }]),
        (Access::Admin, Kinds::Secret) => json!([{ SECRET: [] }]),
        (Access::Admin, Kinds::Both | Kinds::None) => json!([{ BASIC: [] }, { SECRET: [] }]),
    }
}
