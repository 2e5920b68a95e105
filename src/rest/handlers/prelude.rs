//! What every module of handlers imports.

pub(super) use hearth_macros::{Parameters, endpoint};
pub(super) use hearth_service::ServiceError;
pub(super) use hearth_state::{Item, Refusal};

pub(super) use super::path_user::{LocalUser, Username};
pub(super) use crate::error::ErrorKind::*;
pub(super) use crate::error::{ApiError, Result, Reword};
pub(super) use crate::request::*;
pub(super) use crate::routes::{Input, Parameter, RequestKind, ResponseKind, ValueType};
