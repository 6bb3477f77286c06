//! Parameters in the path and the query of a request. Errors are reported as JSON.

use super::error::Failure;
use axum::extract::{self, FromRequestParts, OptionalFromRequestParts};
use axum::http::request::Parts;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;

/// The variable parts of a path.
pub(crate) struct Path<T>(pub T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Path<T>, Failure> {
        let path = <extract::Path<T> as FromRequestParts<S>>::from_request_parts;
        match path(parts, state).await {
            Ok(extract::Path(value)) => Ok(Path(value)),
            Err(error) => Err(Failure::new(error.status(), error.body_text())),
        }
    }
}

impl<T: DeserializeOwned + Send + 'static, S: Send + Sync> OptionalFromRequestParts<S> for Path<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Option<Path<T>>, Failure> {
        let path = <extract::Path<T> as OptionalFromRequestParts<S>>::from_request_parts;
        match path(parts, state).await {
            Ok(value) => Ok(value.map(|extract::Path(value)| Path(value))),
            Err(error) => Err(Failure::new(error.status(), error.body_text())),
        }
    }
}

/// The parameters of the query.
pub(crate) struct Query<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Query<T>, Failure> {
        // Other bytes would be replaced, and so name another key.
        let query = parts.uri.query().unwrap_or_default();
        if percent_decode_str(query).decode_utf8().is_err() {
            return Err(Failure::bad_request("Invalid UTF-8 in the query"));
        }
        match extract::Query::from_request_parts(parts, state).await {
            Ok(extract::Query(value)) => Ok(Query(value)),
            Err(error) => Err(Failure::bad_request(error.body_text())),
        }
    }
}
