//! List responses of any length.
//!
//! A short list is sent as one chunk with a `Content-Length`. A long one is encoded while it is
//! sent, so it needs no memory of its own, and it yields to other requests between chunks.

use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::jid::{Jid, Localpart};
use hearth_service::pagination::FieldType;

use super::rows::{Rows, Visitor};
use super::{Reply, Response};
use crate::entities::{Entity, Format, Item, Layout, List, ListWriter};
use crate::error::Result;
use crate::routes::ResponseKind;

/// A chunk is sent once it has this many bytes.
pub(super) const CHUNK_BYTES: usize = 32 * 1024;
/// A chunk ends after this many records were scanned, whether or not they matched.
const MAX_RECORDS_PER_CHUNK: usize = 1024;

/// A list of entities, in XML or JSON, that can be paginated.
pub(crate) struct Listing<L>(Box<dyn Rows>, PhantomData<L>);

impl<L: Entity> Reply for Listing<L> {
    const BODY: ResponseKind = ResponseKind::Entity(L::NAME);
    const IS_LIST: bool = true;

    fn into_response(self) -> Result<Response> {
        Ok(Response::List(self.0))
    }
}

/// Receives the next rows of a list.
pub(crate) enum RowSink<'p, L> {
    /// Encodes them, for the whole list.
    Encode(&'p mut ListWriter<L>),
    /// Passes them on, for a page.
    Visit(&'p mut Visitor<'p>),
}

impl<L: List> RowSink<'_, L> {
    /// Adds the `item` of each record, if it has one, until the chunk is full. Returns the key of
    /// the last record, after which the next chunk resumes; `None` at the end of the list.
    pub(crate) fn fill<'r, K: Clone + 'r, V>(
        &mut self,
        records: impl Iterator<Item = (&'r K, V)>,
        item: impl Fn(&'r K, V) -> Option<L::Item<'r>>,
    ) -> Option<K> {
        for (count, (key, value)) in records.enumerate() {
            let has_room = item(key, value).is_none_or(|item| match self {
                Self::Encode(writer) => {
                    writer.item(&item);
                    writer.buffered() < CHUNK_BYTES
                }
                Self::Visit(visit) => visit(&item),
            });
            if !has_room || count + 1 == MAX_RECORDS_PER_CHUNK {
                return Some(key.clone());
            }
        }
        None
    }
}

/// A key at which a list can resume.
pub(crate) trait Resume: Sized {
    fn resume(key: &str) -> Option<Self>;
}

impl Resume for Localpart {
    fn resume(key: &str) -> Option<Self> {
        Self::parse(key).ok()
    }
}

impl Resume for Jid {
    fn resume(key: &str) -> Option<Self> {
        Self::parse(key).ok()
    }
}

impl Resume for Arc<str> {
    fn resume(key: &str) -> Option<Self> {
        (!key.is_empty()).then(|| key.into())
    }
}

/// These lists have no index.
impl Resume for () {
    fn resume(_: &str) -> Option<Self> {
        None
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// The whole list, which is streamed if it is long.
    Streamed,
    /// The whole list, which is sent as one chunk.
    Buffered,
    /// Only the rows of the request's `PageRange`.
    Range { has_more: bool },
}

struct Records<L, K, F> {
    format: Format,
    source: Source,
    after: Option<K>,
    is_finished: bool,
    fill: F,
    list: PhantomData<fn() -> L>,
}

impl<L: List, K, F: FnMut(Option<&K>, &mut RowSink<L>) -> Option<K>> Records<L, K, F> {
    /// Fills one chunk. Returns false at the end of the list.
    fn advance(&mut self, mut chunk: RowSink<L>) -> bool {
        if !self.is_finished {
            self.after = (self.fill)(self.after.as_ref(), &mut chunk);
            self.is_finished = self.after.is_none();
        }
        !self.is_finished
    }

    /// The next non-empty chunk, with the writer unless it is the last one.
    async fn next_chunk(&mut self, mut writer: ListWriter<L>) -> (Bytes, Option<ListWriter<L>>) {
        loop {
            tokio::task::yield_now().await;
            if !self.advance(RowSink::Encode(&mut writer)) {
                return (writer.finish().into(), None);
            }
            if writer.buffered() > 0 {
                return (writer.take().into(), Some(writer));
            }
        }
    }
}

impl<L, K, F> Rows for Records<L, K, F>
where
    L: List + 'static,
    K: Resume + 'static,
    F: FnMut(Option<&K>, &mut RowSink<L>) -> Option<K> + 'static,
{
    fn layout(&self) -> Layout {
        Layout::of::<L>(self.format)
    }

    fn field_type(&self, name: &str) -> Option<FieldType> {
        <L::Item<'static> as Item>::item_field_type(name)
    }

    fn seek(&mut self, key: &str) -> bool {
        self.after = K::resume(key);
        self.after.is_some() || matches!(self.source, Source::Range { .. })
    }

    fn scan(&mut self, visit: &mut Visitor) -> bool {
        self.advance(RowSink::Visit(visit))
    }

    fn is_partial(&self) -> bool {
        self.source == Source::Range { has_more: true }
    }

    fn into_response(mut self: Box<Self>) -> Response {
        let content_type = self.format.content_type();
        let mut writer = ListWriter::new(self.format);
        while self.advance(RowSink::Encode(&mut writer)) && self.source == Source::Buffered {}
        if self.is_finished {
            return Response::ok(content_type, writer.finish().into());
        }

        let first = Bytes::from(writer.take());
        let others = stream::unfold((self, Some(writer)), |(mut records, writer)| async move {
            let (bytes, writer) = records.next_chunk(writer?).await;
            Some((bytes, (records, writer)))
        });
        Response::Stream {
            content_type,
            chunks: stream::iter([first]).chain(others).boxed_local(),
        }
    }
}

fn list_response<L: List + 'static, K: Resume + 'static>(
    format: Format,
    source: Source,
    fill: impl FnMut(Option<&K>, &mut RowSink<L>) -> Option<K> + 'static,
) -> Listing<L> {
    let records = Records::<L, K, _> {
        format,
        source,
        after: None,
        is_finished: false,
        fill,
        list: PhantomData,
    };
    Listing(Box::new(records), PhantomData)
}

fn from_iterator<L: List + 'static>(
    format: Format,
    source: Source,
    mut items: impl Iterator<Item = L::Item<'static>> + 'static,
) -> Listing<L> {
    list_response(format, source, move |_, chunk: &mut RowSink<L>| {
        chunk.fill(items.by_ref().map(|item| (&(), item)), |(), item| {
            Some(item)
        })
    })
}

/// The list that `fill` produces, chunk by chunk. `fill` receives the key at which the previous
/// chunk or page ended.
pub(crate) fn records<L: List + 'static, K: Resume + 'static>(
    format: Format,
    fill: impl FnMut(Option<&K>, &mut RowSink<L>) -> Option<K> + 'static,
) -> Listing<L> {
    list_response(format, Source::Streamed, fill)
}

/// A list of these items.
pub(crate) fn items<L: List + 'static>(
    format: Format,
    items: impl Iterator<Item = L::Item<'static>> + 'static,
) -> Listing<L> {
    from_iterator::<L>(format, Source::Streamed, items)
}

/// A list that is in memory, and is always sent with a `Content-Length`.
pub(crate) fn buffered<L: List + 'static>(
    format: Format,
    items: Vec<L::Item<'static>>,
) -> Listing<L> {
    from_iterator::<L>(format, Source::Buffered, items.into_iter())
}

/// The items that a handler has loaded for the `PageRange` of its call.
pub(crate) fn range<L: List + 'static>(
    format: Format,
    items: impl Iterator<Item = L::Item<'static>> + 'static,
    has_more: bool,
) -> Listing<L> {
    from_iterator::<L>(format, Source::Range { has_more }, items)
}
