//! Entities of uploaded files.

use std::borrow::Cow;

use crate::entities::codec::date::Date;
use crate::entities::codec::describe::{entity, list};

entity! {
    /// An uploaded file. Its download URL is not included, because only its recipients may know it.
    pub struct UploadedFile<'a>("file") {
        /// The ID of the file.
        id: i64 => element("id"),
        /// The user who uploaded it, or the domain of the server or of a component.
        username: Option<Cow<'a, str>> => element("username"),
        /// Its name.
        name: Option<Cow<'a, str>> => element("name"),
        /// Its media type, such as image/jpeg.
        kind: Option<Cow<'a, str>> => element("type"),
        /// Its size in bytes.
        size: i64 => element("size"),
        /// When it was uploaded.
        creation_date: Option<Date> => element("creationDate"),
    }
}

list! {
    /// A list of files.
    pub struct UploadedFiles("files") {
        /// The files.
        files: Vec<UploadedFile<'static>> => bare("files", "file")
    } of UploadedFile<'a>
}
