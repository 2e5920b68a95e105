//! The query parameters that the endpoints under `/hearth/v1/cluster` share.

use std::str::FromStr;

use hearth_base::clock::Timestamp;

use crate::handlers::prelude::*;

/// Like [`Query`], for released errors whose resource is the path instead of the invalid value.
pub(super) struct ClusterQuery<T>(pub T);

impl<T: Parameters> Extract for ClusterQuery<T> {
    const INPUTS: &[Input] = Query::<T>::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        let query = T::read(&call.query).map(Self);
        query.map_err(|error| error.kind.with(error.message, &call.path))
    }
}

/// A node, by name or by id.
pub(super) struct NodeName(Option<String>);

impl QueryValue for NodeName {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        QueryValue::read(query, name).map(Self)
    }
}

impl NodeName {
    pub(super) fn find(&self, call: &Call) -> Result<Option<u64>> {
        let find = |text| call.service.cluster.find_node(text);
        Ok(self.0.as_deref().map(find).transpose()?)
    }
}

pub(super) struct LogIndex(pub Option<u64>);

impl QueryValue for LogIndex {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        parse(query, name, "the number of a log entry").map(Self)
    }
}

pub(super) struct UnixSeconds(pub Option<Timestamp>);

impl QueryValue for UnixSeconds {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let time = |seconds: i64| Timestamp(seconds.saturating_mul(1000));
        Ok(Self(parse(query, name, "in Unix seconds")?.map(time)))
    }
}

fn parse<T: FromStr>(query: &QueryString, name: &str, expected: &str) -> Result<Option<T>> {
    let invalid = |text: &str| IllegalArgument.with(format!("{name} must be {expected}"), text);
    let parse = |text: &str| text.parse().map_err(|_| invalid(text));
    query.get(name).map(parse).transpose()
}
