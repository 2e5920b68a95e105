//! Calls the handler of a list, and walks through its rows with their keys.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use hearth_service::pagination::{FieldError, FieldPath, FieldType, Predicate};

use super::ListView;
use super::request::PageRequest;
use crate::entities::{Row, RowEncoder};
use crate::error::{ErrorKind, Result};
use crate::request::rows::{PageRange, Rows};
use crate::request::{Call, Headers, Response};

pub(crate) struct Scanner {
    pub rows: Box<dyn Rows>,
    filter: Predicate,
    key: FieldPath,
    /// How often each key has occurred, if the list can repeat one.
    occurrences: Option<HashMap<String, usize>>,
}

pub(crate) struct ScannedRow<'r> {
    /// Unique within the list.
    pub key: &'r str,
    pub row: &'r dyn Row,
    pub matches_filter: bool,
}

impl Scanner {
    /// # Errors
    /// 400 if the request does not suit the fields of the list, and the errors of the handler.
    pub(crate) async fn open(list: &ListView<'_>) -> Result<Self> {
        let endpoint = list.endpoint;
        let Response::List(rows) = (endpoint.handler)(handler_call(list)).await? else {
            return Err(ErrorKind::Internal.about(&list.call.path));
        };

        let filter = check(list.request, rows.as_ref())
            .map_err(|error| ErrorKind::IllegalArgument.with(error.message, error.field))?;

        Ok(Self {
            filter,
            rows,
            key: FieldPath::parse(endpoint.key.unwrap_or_default()),
            occurrences: endpoint.has_duplicate_keys.then(HashMap::new),
        })
    }

    pub(crate) fn has_numeric_keys(&self) -> bool {
        self.rows.field_type(&self.key.name) == Some(FieldType::Integer)
    }

    pub(crate) fn encoder(&self, request: &PageRequest) -> RowEncoder {
        let fields = request.fields.iter().map(|field| field.name.clone());
        RowEncoder::new(self.rows.layout(), fields.collect())
    }

    /// Visits rows until `visit` returns false, and returns whether it did. The next call continues
    /// after that row. Other requests get their turn between two batches.
    pub(crate) async fn scan(&mut self, mut visit: impl FnMut(ScannedRow<'_>) -> bool) -> bool {
        let mut is_stopped = false;
        loop {
            let has_more = self.rows.scan(&mut |row: &dyn Row| {
                let mut key = row.field(&self.key).into_text();

                // A repeated key gets its number appended, so that a cursor identifies one row.
                if let Some(occurrences) = &mut self.occurrences {
                    let count = occurrences.entry(key.to_string()).or_default();
                    *count += 1;
                    if *count > 1 {
                        key = format!("{key} {count:06}").into();
                    }
                }

                is_stopped = !visit(ScannedRow {
                    key: &key,
                    row,
                    matches_filter: self.filter.matches(|path| row.field(path)),
                });
                !is_stopped
            });

            if is_stopped || !has_more {
                return is_stopped;
            }
            tokio::task::yield_now().await;
        }
    }
}

/// Checks `filter`, `sort` and `fields` against the fields of the list.
fn check(request: &PageRequest, rows: &dyn Rows) -> std::result::Result<Predicate, FieldError> {
    let type_of = |name: &str| rows.field_type(name);
    let filter = request.filter.compile(type_of)?;
    if let Some(sort) = &request.sort {
        sort.check(type_of)?;
    }
    match request
        .fields
        .iter()
        .find(|field| type_of(&field.name).is_none())
    {
        Some(field) => Err(field.unknown()),
        None => Ok(filter),
    }
}

/// A copy of the call that reads the state of the page.
fn handler_call(list: &ListView) -> Call {
    let ListView { call, request, .. } = *list;
    Call {
        service: Arc::clone(&call.service),
        caller: call.caller.clone(),
        path: call.path.clone(),
        params: call.params.clone(),
        endpoint: call.endpoint,
        query: call.query.clone(),
        body: call.body.clone(),
        upload: None.into(),
        file: None,
        is_csv: false,
        content: call.content,
        accept: call.accept,
        local_reads: call.local_reads,
        deadline: call.deadline.clone(),
        headers: Headers::default(),
        page: Some(PageRange {
            after: request.cursor.as_ref().map(|cursor| cursor.key.clone()),
            max_rows: request.filter.is_empty().then_some(request.limit + 1),
            compared_fields: request.compared_fields().map(str::to_owned).collect(),
        }),
        read: Some(Arc::clone(&list.state)),
        read_index: Rc::default(),
        event_stream: None,
    }
}
