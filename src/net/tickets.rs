//! Session tickets that end after `tls-session-cache-timeout`.

use rustls::crypto::aws_lc_rs::Ticketer;
use rustls::server::ProducesTickets;
use std::sync::Arc;
use std::time::Instant;

/// Adds the time of issue to each ticket, because rustls accepts a ticket for as long as its key.
#[derive(Debug)]
pub(crate) struct TimedTickets {
    keys: Arc<dyn ProducesTickets>,
    created: Instant,
    timeout_s: u32,
}

impl TimedTickets {
    /// A `timeout_s` of 0 stands for the lifetime of the keys.
    pub(crate) fn new(timeout_s: u32) -> Result<TimedTickets, rustls::Error> {
        let keys = Ticketer::new()?;
        let timeout_s = if timeout_s == 0 { u32::MAX } else { timeout_s }.min(keys.lifetime());
        Ok(TimedTickets { keys, created: Instant::now(), timeout_s })
    }
}

impl ProducesTickets for TimedTickets {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        self.timeout_s
    }

    fn encrypt(&self, session: &[u8]) -> Option<Vec<u8>> {
        let issued_s = self.created.elapsed().as_secs();
        self.keys.encrypt(&[&issued_s.to_le_bytes(), session].concat())
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let plain = self.keys.decrypt(ticket)?;
        let (issued_s, session) = plain.split_first_chunk()?;
        let age_s = self.created.elapsed().as_secs().saturating_sub(u64::from_le_bytes(*issued_s));
        (age_s <= self.timeout_s.into()).then(|| session.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_ticket_ends_after_the_timeout() {
        let mut tickets = TimedTickets::new(20).expect("keys");
        let ticket = tickets.encrypt(b"session").expect("a ticket");
        assert_eq!(tickets.decrypt(&ticket).as_deref(), Some(&b"session"[..]));
        tickets.created -= Duration::from_secs(22);
        assert_eq!(tickets.decrypt(&ticket), None);
    }
}
