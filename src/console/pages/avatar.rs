//! Serves the avatars of users and rooms as images.
//!
//! Users control both the bytes and the declared media type. The type is therefore detected from
//! the magic bytes, and unrecognized formats are not served.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::scopes::Area;
use hearth_service::profiles::Photo;
use hearth_state::pubsub::Item;
use hearth_state::rooms::Address;

use crate::context::call::Call;
use crate::context::errors::Result;
use crate::context::permission::read;
use crate::http::headers;

/// The largest avatar that is served, in bytes of Base64.
const MAX_AVATAR_SIZE: u32 = 1024 * 1024;
/// Keeps a browser that opens the image directly from running or loading anything.
const IMAGE_CSP: &str = "default-src 'none'; sandbox";

/// Sends the avatar of the user or the room that the query names.
pub(crate) async fn response(call: &Call) -> HttpResponse {
    match picture(call).await {
        Ok(Some((kind, picture))) => headers::response(StatusCode::OK)
            .insert_header((header::CONTENT_SECURITY_POLICY, IMAGE_CSP))
            .content_type(kind)
            .body(picture),
        Ok(None) => headers::response(StatusCode::NOT_FOUND).finish(),
        Err(fault) => headers::response(fault.status).finish(),
    }
}

/// The media type and the bytes.
async fn picture(call: &Call) -> Result<Option<(&'static str, Vec<u8>)>> {
    let photo = match call.query.get("room") {
        "" => of_user(call).await?,
        room => of_room(call, room).await?,
    };
    let picture = photo.and_then(|photo| photo.bytes());
    Ok(picture.and_then(|picture| Some((kind(&picture)?, picture))))
}

async fn of_user(call: &Call) -> Result<Option<Photo>> {
    call.check(read(Area::Users))?;
    let Ok(name) = Localpart::parse(call.query.get("name")) else {
        return Ok(None);
    };
    if !is_servable(call.state.pubsub.avatar(&name)) {
        return Ok(None);
    }
    Ok(call.service().profiles.avatar(&call.state, &name).await?)
}

async fn of_room(call: &Call, jid: &str) -> Result<Option<Photo>> {
    call.check(read(Area::Rooms))?;
    let jid = BareJid::parse(jid).ok();
    let Some(address) = jid.as_ref().and_then(Address::of) else {
        return Ok(None);
    };
    if !is_servable(call.state.pubsub.vcard_of(&address)) {
        return Ok(None);
    }
    Ok(call
        .service()
        .profiles
        .room_avatar(&call.state, &address)
        .await?)
}

fn is_servable(item: Option<&Arc<Item>>) -> bool {
    item.is_some_and(|item| item.size <= MAX_AVATAR_SIZE)
}

/// Detects an image's media type from its magic bytes.
fn kind(picture: &[u8]) -> Option<&'static str> {
    match picture {
        [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', ..] => Some("image/png"),
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        [b'G', b'I', b'F', b'8', b'7' | b'9', b'a', ..] => Some("image/gif"),
        [
            b'R',
            b'I',
            b'F',
            b'F',
            _,
            _,
            _,
            _,
            b'W',
            b'E',
            b'B',
            b'P',
            ..,
        ] => Some("image/webp"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_four_image_formats_are_recognized() {
        for (picture, known) in [
            (&b"\x89PNG\r\n\x1a\n..."[..], Some("image/png")),
            (b"\xff\xd8\xff\xe0", Some("image/jpeg")),
            (b"GIF89a", Some("image/gif")),
            (b"RIFF\x00\x01\x02\x03WEBPVP8 ", Some("image/webp")),
            (b"RIFF\x00\x01\x02\x03WAVE", None),
            (b"<svg xmlns='http://www.w3.org/2000/svg'/>", None),
            (b"<html>GIF89a", None),
            (b"", None),
        ] {
            assert_eq!(kind(picture), known, "{picture:?}");
        }
    }
}
