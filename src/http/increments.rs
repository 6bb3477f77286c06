//! Chooses and runs the command that increments a counter, by an integer or by a fraction.

use super::count::Count;
use super::error::Failure;
use super::inputs::{Given, Inputs};
use super::internal_connection::{InternalConnection, unexpected};
use axum::http::StatusCode;
use headcount_client::Reply;
use headcount_resp::KnownError;

const OVERFLOW: &[u8] = KnownError::Overflow.text().as_bytes();
const EXPECTED: &str = "a 64-bit integer, or a number with a fraction, such as 0.25";
/// From here on a double has no fraction, and may be an integer that has lost digits.
const FRACTION_MAX: f64 = (1u64 << 53) as f64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Up,
    Down,
}

/// One request to count.
pub(crate) struct Increment<'a> {
    pub(crate) key: &'a str,
    pub(crate) direction: Direction,
    /// The expiry that the counter gets unless it has one. A quota would never begin again if each
    /// request extended it.
    pub(crate) ttl_s: Option<u32>,
    pub(crate) is_linearizable: bool,
}

impl Increment<'_> {
    /// Adds the parameter `by`, and returns the new value.
    pub(crate) async fn run(
        &self,
        inputs: &Inputs,
        connection: &mut InternalConnection,
    ) -> Result<Count, Failure> {
        let Ok(by) = inputs.integer("by", i64::MIN..=i64::MAX) else {
            return self.add_fraction(&fraction(inputs)?, inputs, connection).await;
        };
        let by = by.unwrap_or(1);
        let refusal = match self.add_integer(by, inputs, connection).await {
            Ok(value) => return Ok(value.into()),
            Err(refusal) => refusal,
        };
        let mut inputs = inputs.clone();
        match (KnownError::of(&refusal.reason), self.is_linearizable) {
            // The counter may have a fraction. If it had one at the first try of this request, the
            // token belongs to the command below.
            (Some(KnownError::NotInteger | KnownError::TokenReused), false) => {}
            // A linearizable key has recorded the refusal under the token, and repeats it.
            (Some(KnownError::NotInteger), true) => {
                inputs.token.iter_mut().for_each(|token| token.push(0));
            }
            _ => return Err(refusal),
        }
        let added = self.add_fraction(&by.to_string(), &inputs, connection).await;
        added.map_err(|failure| match failure.status {
            StatusCode::CONFLICT | StatusCode::FORBIDDEN => refusal,
            _ => failure,
        })
    }

    async fn add_integer(
        &self,
        by: i64,
        inputs: &Inputs,
        connection: &mut InternalConnection,
    ) -> Result<i64, Failure> {
        let (command, added) = match self.direction {
            Direction::Up => (b"INCRBY", Some(by)),
            Direction::Down => (b"DECRBY", by.checked_neg()),
        };
        if self.ttl_s.is_none() {
            let by = by.to_string();
            return connection
                .integer(&inputs.once(&[command, self.key.as_bytes(), by.as_bytes()]))
                .await;
        }
        let added = added.ok_or_else(|| Failure::of_reply(OVERFLOW))?;
        match self.increx(b"BYINT", &added.to_string(), inputs, connection).await? {
            [Reply::Integer(value), Reply::Integer(applied)] if applied == added => Ok(value),
            // INCREX adds nothing where INCRBY returns an error.
            [Reply::Integer(_), Reply::Integer(_)] => Err(Failure::of_reply(OVERFLOW)),
            [value, _] => Err(unexpected(&value)),
        }
    }

    async fn add_fraction(
        &self,
        by: &str,
        inputs: &Inputs,
        connection: &mut InternalConnection,
    ) -> Result<Count, Failure> {
        let added = match (self.direction, by.strip_prefix('-')) {
            (Direction::Up, _) => by.to_owned(),
            (Direction::Down, Some(unsigned)) => unsigned.to_owned(),
            (Direction::Down, None) => format!("-{by}"),
        };
        let value = if self.ttl_s.is_none() && !self.is_linearizable {
            let words = [b"INCRBYFLOAT", self.key.as_bytes(), added.as_bytes()];
            connection.call(&inputs.once(&words)).await?
        } else {
            // In RESP3 the value would be a double, which has fewer digits.
            connection.call(&[b"HELLO", b"2"]).await?;
            let [value, _] = self.increx(b"BYFLOAT", &added, inputs, connection).await?;
            value
        };
        match &value {
            Reply::Bulk(digits) => Count::parse(digits),
            other => Err(unexpected(other)),
        }
    }

    /// Runs INCREX, and returns the new value and what was added.
    async fn increx(
        &self,
        kind: &[u8],
        added: &str,
        inputs: &Inputs,
        connection: &mut InternalConnection,
    ) -> Result<[Reply; 2], Failure> {
        let ttl = self.ttl_s.map(|ttl_s| ttl_s.to_string());
        let mut words = vec![b"INCREX", self.key.as_bytes(), kind, added.as_bytes()];
        words.extend(ttl.iter().flat_map(|ttl| [b"EX", ttl.as_bytes(), b"ENX"]));
        match connection.call(&inputs.once(&words)).await? {
            Reply::Array(parts) => parts.try_into().map_err(|it| unexpected(&Reply::Array(it))),
            other => Err(unexpected(&other)),
        }
    }
}

/// Returns the digits of a parameter `by` that is no integer. Those of a query are not rounded.
fn fraction(inputs: &Inputs) -> Result<String, Failure> {
    let by = inputs.get("by", EXPECTED, |by: &f64| by.abs() < FRACTION_MAX)?;
    Ok(match inputs.parameters.iter().find(|(name, _)| name == "by") {
        Some((_, Given::Query(digits))) => digits.trim_start_matches('+').to_owned(),
        _ => by.unwrap_or(1.0).to_string(),
    })
}
