//! Validates vCard bodies. A vCard is not an entity: it is stored as the client sent it.

use crate::entities::codec::read::{BadBody, FieldError, Limits};
use crate::entities::codec::xml;

/// The namespace of vCards (XEP-0054).
const NAMESPACE: &str = "vcard-temp";

/// Checks that `bytes` are a vCard and returns its element as sent, without the XML declaration or
/// other surrounding content. Rejects malformed documents, document type declarations, and any
/// other root element.
pub fn read(bytes: &[u8], limits: &Limits) -> Result<String, BadBody> {
    let document = xml::parse(bytes, limits)?;
    if document.root.name != "vCard" || document.namespace != NAMESPACE {
        let fault = FieldError::new(
            "The root element must be a vCard in vcard-temp",
            document.root.at,
        );
        return Err(fault.within(&document.text));
    }
    let element = document.text.get(document.span);
    Ok(element.unwrap_or_default().to_owned())
}
