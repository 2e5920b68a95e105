//! The routes of shared bookmarks.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, put, section};
use super::{Route, Section};
use crate::bodies::shared_bookmarks::{SharedBookmark, SharedBookmarkRequest, SharedBookmarks};
use crate::handlers::shared_bookmarks;

const BOOKMARKS: Section = section("Shared Bookmarks", Area::Rooms);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/bookmarks",
        endpoints: &[get(
            BOOKMARKS,
            "List the shared bookmarks",
            handler!(shared_bookmarks::list),
        )
        .gives_json::<SharedBookmarks>()
        .keyed_by("room")],
    },
    Route {
        path: "/bookmarks/{room}",
        endpoints: &[
            get(
                BOOKMARKS,
                "Read the shared bookmark of a room",
                handler!(shared_bookmarks::get),
            )
            .gives_json::<SharedBookmark>()
            .refusals(&[404]),
            put(
                BOOKMARKS,
                "Create or replace the shared bookmark of a room",
                handler!(shared_bookmarks::set),
            )
            .takes_json::<SharedBookmarkRequest>()
            .refusals(&[404]),
            delete(
                BOOKMARKS,
                "Delete the shared bookmark of a room",
                handler!(shared_bookmarks::delete),
            )
            .refusals(&[404]),
        ],
    },
];
