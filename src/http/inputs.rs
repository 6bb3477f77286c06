//! The parameters and the `Idempotency-Key` of a request, after `accepted` has checked their names.

use super::error::Failure;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// Up to this number, a double represents every integer exactly.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// The value of a parameter, as the request has it.
#[derive(Clone)]
pub(crate) enum Given {
    Query(String),
    Body(Value),
}

impl Given {
    /// The part of the request in which the parameter was given.
    pub(crate) fn place(&self) -> &'static str {
        match self {
            Given::Query(_) => "query",
            Given::Body(_) => "body",
        }
    }

    /// Creates the failure for an invalid parameter in the query or the body.
    pub(crate) fn refuse(&self, reason: String) -> Failure {
        match self {
            Given::Query(_) => Failure::bad_request(reason),
            Given::Body(_) => Failure::new(StatusCode::UNPROCESSABLE_ENTITY, reason),
        }
    }

    fn parse<T: FromStr + DeserializeOwned>(&self) -> Option<T> {
        let is_whole = |number: &f64| number.fract() == 0.0 && number.abs() <= EXACT_MAX;
        match self {
            Given::Query(text) => text.parse().ok(),
            // Some languages write integers in JSON as `1.0`.
            Given::Body(value) => T::deserialize(value).ok().or_else(|| {
                let whole = value.as_f64().filter(is_whole)?;
                T::deserialize(Value::from(whole as i64)).ok()
            }),
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Inputs {
    pub(crate) parameters: Vec<(String, Given)>,
    /// The `Idempotency-Key`.
    pub(crate) token: Option<Vec<u8>>,
}

impl<S: Send + Sync> FromRequestParts<S> for Inputs {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Inputs, Failure> {
        Ok(parts.extensions.remove().unwrap_or_default())
    }
}

impl Inputs {
    /// Returns a parameter, or `None` if it is missing or `null`. If it has another type or is not
    /// valid, the failure says that it must be what `expected` describes.
    pub(crate) fn get<T: FromStr + DeserializeOwned>(
        &self,
        name: &str,
        expected: impl Display,
        is_valid: impl Fn(&T) -> bool,
    ) -> Result<Option<T>, Failure> {
        match self.parameters.iter().find(|(other, _)| other == name) {
            None | Some((_, Given::Body(Value::Null))) => Ok(None),
            Some((_, given)) => match given.parse().filter(is_valid) {
                None => Err(given.refuse(format!("{name} must be {expected}"))),
                value => Ok(value),
            },
        }
    }

    /// Returns a parameter that is an integer within a range.
    pub(crate) fn integer<T: FromStr + DeserializeOwned + PartialOrd + Display>(
        &self,
        name: &str,
        range: RangeInclusive<T>,
    ) -> Result<Option<T>, Failure> {
        let (start, end) = (range.start(), range.end());
        let expected = format_args!("an integer from {start} to {end}");
        self.get(name, expected, |number| range.contains(number))
    }

    /// Returns the parameter `ttl`, in seconds.
    pub(crate) fn ttl_s(&self) -> Result<Option<u32>, Failure> {
        self.integer("ttl", 1..=u32::MAX)
    }

    /// Returns the words of a command, which runs once for each `Idempotency-Key`.
    pub(crate) fn once<'a>(&'a self, command: &[&'a [u8]]) -> Vec<&'a [u8]> {
        match &self.token {
            Some(token) => [&[b"ONCE", token.as_slice()], command].concat(),
            None => command.to_vec(),
        }
    }
}
