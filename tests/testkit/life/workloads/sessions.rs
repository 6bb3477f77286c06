//! Sessions that are renewed by GETEX, and then abandoned or logged out.

use super::{Application, Expiry, audit_expired};
use crate::life::balancer::Balancer;
use crate::life::{Command, NODES, Reply, Size, Wrong};
use crate::random::Random;
use std::collections::BTreeMap;
use std::io;

const VALUE_BYTES: usize = 2_000;
/// Time between two requests of a user.
const INTERVAL_S: usize = 3;
const TTL_S: u64 = 10;
/// Every fourth user asks to be remembered, and never leaves without a logout. These sessions
/// outlast any fault, so a node that has missed the logout still has them.
const REMEMBERED_TTL_S: u64 = 86_400;
const LOGOUT_PERMILLE: u32 = 100;
const ABANDON_PERMILLE: u32 = 100;
/// Share of the logouts beside which another request of the user saves the session.
const RACE_PERMILLE: u32 = 100;

#[derive(Clone)]
enum User {
    New,
    LoggedIn { key: String, expiry: Expiry },
    LoggedOut { key: String },
}

pub struct Sessions {
    users: Vec<User>,
    requests: usize,
    abandoned: BTreeMap<String, Expiry>,
    /// The sessions that were logged out since all nodes were last audited.
    logged_out: Vec<String>,
}

impl Sessions {
    pub fn new(size: Size) -> Sessions {
        let users = vec![User::New; size.requests_per_s * INTERVAL_S];
        Sessions { users, requests: 0, abandoned: BTreeMap::new(), logged_out: Vec::new() }
    }

    fn log_in(user: usize, balancer: &mut Balancer<'_>) -> io::Result<User> {
        let key = format!("session:{}", letters(&mut balancer.random, 24));
        let value = letters(&mut balancer.random, VALUE_BYTES);
        let (ttl_s, sent_ms) = (ttl_s(user), balancer.now_ms());
        balancer.call(user, &key, Command::Set { value: &value, ttl_s: Some(ttl_s) })?;
        Ok(User::LoggedIn { key, expiry: Expiry::after(ttl_s, sent_ms, balancer) })
    }

    fn renew(
        &mut self,
        user: usize,
        key: String,
        expiry: Expiry,
        balancer: &mut Balancer<'_>,
    ) -> io::Result<User> {
        let (ttl_s, sent_ms) = (ttl_s(user), balancer.now_ms());
        if balancer.call(user, &key, Command::GetEx { ttl_s })? == Reply::Null {
            balancer.count_wrong(Wrong::Lost, expiry.is_ahead(balancer.now_ms()).into());
            return Ok(User::New);
        }
        let expiry = Expiry::after(ttl_s, sent_ms, balancer);
        if ttl_s == TTL_S && balancer.random.chance(ABANDON_PERMILLE) {
            self.abandoned.insert(key, expiry);
            return Ok(User::New);
        }
        Ok(User::LoggedIn { key, expiry })
    }

    fn log_out(
        &mut self,
        user: usize,
        key: String,
        balancer: &mut Balancer<'_>,
    ) -> io::Result<User> {
        let is_raced = balancer.random.chance(RACE_PERMILLE);
        let saved = is_raced.then(|| letters(&mut balancer.random, VALUE_BYTES));
        balancer.call(user, &key, Command::Del)?;
        if let Some(value) = &saved {
            balancer.take_connection();
            balancer.call(user, &key, Command::Update { value })?;
        }
        self.logged_out.push(key.clone());
        Ok(User::LoggedOut { key })
    }
}

impl Application for Sessions {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let user = self.requests % self.users.len();
        self.requests += 1;
        self.users[user] = match self.users[user].clone() {
            User::New => Sessions::log_in(user, balancer)?,
            User::LoggedIn { key, .. } if balancer.random.chance(LOGOUT_PERMILLE) => {
                self.log_out(user, key, balancer)?
            }
            User::LoggedIn { key, expiry } => self.renew(user, key, expiry, balancer)?,
            User::LoggedOut { key } => {
                if balancer.call(user, &key, Command::Get)? != Reply::Null {
                    balancer.count_wrong(Wrong::Back, 1);
                    balancer.call(user, &key, Command::Del)?;
                }
                Sessions::log_in(user, balancer)?
            }
        };
        Ok(())
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let live = self.users.iter().filter_map(|user| match user {
            User::LoggedIn { key, expiry } => Some((key, expiry)),
            _ => None,
        });
        let by_key = balancer.read_everywhere(live.clone().map(|(key, _)| key), Command::Ttl)?;
        for ((_, expiry), replies) in live.zip(by_key) {
            let is_lost = replies.contains(&Reply::NO_KEY) && expiry.is_ahead(balancer.now_ms());
            balancer.count_wrong(Wrong::Lost, is_lost.into());
            balancer.count_wrong(Wrong::Endless, replies.contains(&Reply::NO_EXPIRY).into());
        }
        balancer.expect_gone(&self.logged_out, Wrong::Back)?;
        if balancer.present_nodes().len() == NODES {
            self.logged_out.clear();
        }
        audit_expired(&mut self.abandoned, balancer)
    }
}

fn ttl_s(user: usize) -> u64 {
    if user.is_multiple_of(4) { REMEMBERED_TTL_S } else { TTL_S }
}

/// Returns random letters, which compress as little as an encrypted session does.
fn letters(random: &mut Random, len: usize) -> String {
    (0..len).map(|_| char::from(b'a' + random.below(26) as u8)).collect()
}
