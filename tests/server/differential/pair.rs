//! A connection to each server, and the rules by which their replies count as equal.

use crate::differential::generate::LEFT_TO_CHANCE;
use std::collections::BTreeSet;

use headcount::base::hll;
use headcount::client::{Client, Reply};

use super::Command;
use crate::support::{Server, print, show};

/// By how much deadlines may differ, because of the servers' clocks and scheduling.
const TOLERANCE_MS: i64 = 3_000;

/// A connection to each server.
pub struct Pair {
    pub headcount: Client,
    pub redis: Client,
    /// The keyspace notifications of each server.
    pub listeners: [Listener; 2],
    /// The RESP version of the replies, `2` or `3`.
    pub protocol: &'static str,
    /// The commands queued since MULTI, or `None` outside a transaction.
    pub queued: Option<Vec<Command>>,
}

/// A client that receives all keyspace notifications of a server, and one that marks their end.
pub struct Listener {
    ears: Client,
    mouth: Client,
}

impl Listener {
    pub fn new(server: &Server) -> Listener {
        let (mut ears, mut mouth) = (server.connect(), server.connect());
        let letters = ["CONFIG", "SET", "notify-keyspace-events", "KEAn"];
        mouth.call(&letters).expect("a reply");
        ears.call(&["PSUBSCRIBE", "__key*__:*", "end"]).expect("a confirmation");
        ears.receive().expect("another");
        Listener { ears, mouth }
    }

    /// Returns the notifications since the last call.
    fn heard(&mut self) -> String {
        self.mouth.call(&["PUBLISH", "end", ""]).expect("a reply");
        let messages = std::iter::from_fn(|| match self.ears.receive().expect("a message") {
            Reply::Array(items) => Some(items.iter().skip(2).map(print::text).collect::<Vec<_>>()),
            other => panic!("no message: {other:?}"),
        });
        let events = messages.take_while(|words| words[0] != "end").map(|words| words.join(" "));
        // Expiry is reported when a server notices it, which happens at different times. Redis 7.0
        // creates consumers later than 7.2 does.
        let differs = |event: &String| event.contains("expired") || event.contains("consumer");
        events.filter(|event| !differs(event)).collect::<Vec<_>>().join(" | ")
    }
}

/// The replies of the two servers to one command, if they differ.
type Difference = Option<(Reply, Reply)>;

fn print_both((ours, theirs): (Reply, Reply)) -> String {
    format!("redis:     {}\nheadcount: {}\n", show(&Ok(theirs)), show(&Ok(ours)))
}

impl Pair {
    /// Runs the commands on empty databases. Returns the index of the first one with different
    /// replies, and the replies.
    pub fn first_difference(&mut self, commands: &[Command]) -> Option<(usize, String)> {
        self.start_over();
        for (at, command) in commands.iter().enumerate() {
            if let Some(difference) = self.difference(command) {
                return Some((at, print_both(difference)));
            }
        }
        // The notifications are compared as a whole.
        let told = self.told_differently()?;
        Some((commands.len().saturating_sub(1), told))
    }

    /// Runs the commands and returns a readable transcript with all differences.
    pub fn report(&mut self, commands: &[Command]) -> String {
        self.start_over();
        let mut out = String::new();
        for command in commands {
            let words: Vec<_> = command.iter().map(|word| as_typed(word)).collect();
            out.push_str(&format!("> {}\n", words.join(" ")));
            out.extend(self.difference(command).map(print_both));
        }
        out.extend(self.told_differently());
        out
    }

    /// Returns the notifications since the start, if they differ. Members that Headcount pops are
    /// removed from Redis by name, so SPOP counts as SREM.
    fn told_differently(&mut self) -> Option<String> {
        let [ours, theirs] = &mut self.listeners;
        let [ours, theirs] = [ours, theirs].map(|it| it.heard().replace("spop", "srem"));
        (ours != theirs).then(|| format!("redis told:     {theirs}\nheadcount told: {ours}\n"))
    }

    fn start_over(&mut self) {
        self.queued = None;
        self.listeners.iter_mut().for_each(|listener| drop(listener.heard()));
        for client in [&mut self.headcount, &mut self.redis] {
            for command in
                [&["RESET"][..], &["HELLO", self.protocol], &["FLUSHALL"], &["SELECT", "0"]]
            {
                client.call(command).expect("a server to start over");
            }
        }
    }

    fn difference(&mut self, command: &Command) -> Difference {
        match name(command).as_str() {
            "EXEC" | "DISCARD" => {
                let queued = self.queued.take().unwrap_or_default();
                self.executes(command, &queued)
            }
            _ if self.queued.is_some() => self.waits(command),
            "MULTI" => {
                self.clear_errno();
                self.queued = (command.len() == 1).then(Vec::new);
                self.answers(command)
            }
            "SORT" | "SORT_RO" => {
                self.clear_errno();
                self.answers(command)
            }
            "SPOP" => self.pops(command),
            "SRANDMEMBER" => self.picks(command, "SISMEMBER"),
            "HRANDFIELD" if command.len() == 4 => self.picks_pairs(command),
            "HRANDFIELD" => self.picks(command, "HEXISTS"),
            "RANDOMKEY" => self.picks(command, "EXISTS"),
            "ZRANDMEMBER" => self.picks(command, "ZRANK"),
            "SCAN" => self.scans(command, 1),
            "SSCAN" | "HSCAN" | "ZSCAN" => self.scans(command, 2),
            _ => self.answers(command),
        }
    }

    /// Redis's SORT mistakes an `errno` that an earlier command has left for an error of its own.
    /// Parsing a score resets it.
    fn clear_errno(&mut self) {
        self.theirs(&["ZADD", "no such key", "XX", "0", ""]);
    }

    fn ours(&mut self, command: &Command) -> Reply {
        self.headcount.call(command).unwrap_or_else(|error| Reply::Error(error.to_string().into()))
    }

    fn theirs<A: AsRef<[u8]>>(&mut self, command: &[A]) -> Reply {
        self.redis.call(command).expect("redis-server's reply")
    }

    fn answers(&mut self, command: &Command) -> Difference {
        let (ours, theirs) = (self.ours(command), self.theirs(command));
        (!equal(command, &ours, &theirs)).then_some((ours, theirs))
    }

    /// Compares the replies to a command after MULTI, and remembers the command if it was queued.
    fn waits(&mut self, command: &Command) -> Difference {
        let (ours, theirs) = (self.ours(command), self.theirs(command));
        if theirs == Reply::Simple(b"QUEUED".to_vec()) {
            self.queued.iter_mut().for_each(|queued| queued.push(command.clone()));
        }
        (ours != theirs).then_some((ours, theirs))
    }

    /// Compares the replies in EXEC, each by the rules of its command.
    fn executes(&mut self, command: &Command, queued: &[Command]) -> Difference {
        let (ours, theirs) = (self.ours(command), self.theirs(command));
        let equal = match (&ours, &theirs) {
            (Reply::Array(ours), Reply::Array(theirs)) => {
                let mut replies = queued.iter().zip(ours.iter().zip(theirs));
                // Commands with random replies are in a transaction only if shrinking has removed
                // the end of an earlier one.
                let are_equal = |(command, (ours, theirs)): (&Command, _)| {
                    LEFT_TO_CHANCE.contains(&name(command).as_str()) || equal(command, ours, theirs)
                };
                ours.len() == theirs.len() && replies.all(are_equal)
            }
            _ => ours == theirs,
        };
        (!equal).then_some((ours, theirs))
    }

    /// Removes the members that Headcount pops from Redis by name, where they must exist.
    fn pops(&mut self, command: &Command) -> Difference {
        let ours = self.ours(command);
        let popped = members(&ours);
        if popped.is_empty() {
            let theirs = self.theirs(command);
            return (ours != theirs).then_some((ours, theirs));
        }
        let card = number(&self.theirs(&[b"SCARD".to_vec(), command[1].clone()]));
        let wanted = command.get(2).map_or(1, |count| text(count).parse().unwrap_or(0));
        let mut remove = vec![b"SREM".to_vec(), command[1].clone()];
        remove.extend(popped.iter().cloned());
        let theirs = self.theirs(&remove);
        let equal =
            popped.len() as i64 == card.min(wanted) && number(&theirs) == popped.len() as i64;
        (!equal).then_some((ours, theirs))
    }

    /// Headcount must pick as many elements as Redis, and Redis must have each of them.
    fn picks(&mut self, command: &Command, check: &str) -> Difference {
        let (ours, theirs) = (self.ours(command), self.theirs(command));
        let (picked, expected) = (members(&ours), members(&theirs));
        if picked.is_empty() || expected.is_empty() {
            return (ours != theirs).then_some((ours, theirs));
        }
        let distinct =
            |picks: &[Vec<u8>]| picks.iter().collect::<BTreeSet<_>>().len() == picks.len();
        let repeats = command.get(2).is_some_and(|count| count.starts_with(b"-"));
        let equal = picked.len() == expected.len()
            && std::mem::discriminant(&ours) == std::mem::discriminant(&theirs)
            && (repeats || distinct(&picked))
            && picked.iter().all(|pick| {
                let mut ask = vec![check.as_bytes().to_vec()];
                ask.extend((check != "EXISTS").then(|| command[1].clone()));
                ask.push(pick.clone());
                let found = number(&self.theirs(&ask));
                if check == "ZRANK" { found >= 0 } else { found == 1 }
            });
        (!equal).then_some((ours, theirs))
    }

    /// Headcount must pick as many pairs as Redis.
    fn picks_pairs(&mut self, command: &Command) -> Difference {
        let (ours, theirs) = (self.ours(command), self.theirs(command));
        let equal = match (&ours, &theirs) {
            (Reply::Array(ours), Reply::Array(theirs)) => ours.len() == theirs.len(),
            _ => ours == theirs,
        };
        (!equal).then_some((ours, theirs))
    }

    /// Runs a scan to its end on both servers. All pages together must have the same elements.
    fn scans(&mut self, command: &Command, cursor_at: usize) -> Difference {
        let ours = pages(&mut self.headcount, command, cursor_at);
        let theirs = pages(&mut self.redis, command, cursor_at);
        (!equal(command, &ours, &theirs)).then_some((ours, theirs))
    }
}

/// Returns the elements of all pages of a scan as one sorted array without duplicates, or the first
/// reply that is not a page.
fn pages(client: &mut Client, command: &Command, cursor_at: usize) -> Reply {
    let mut command = command.clone();
    let mut all = BTreeSet::new();
    for _ in 0..10_000 {
        let reply =
            client.call(&command).unwrap_or_else(|error| Reply::Error(error.to_string().into()));
        let Reply::Array(page) = &reply else { return reply };
        let [Reply::Bulk(cursor), items @ Reply::Array(_)] = &page[..] else { return reply };
        all.extend(members(&normal(&command, items)));
        if cursor == b"0" {
            return Reply::Array(all.into_iter().map(Reply::Bulk).collect());
        }
        command[cursor_at].clone_from(cursor);
    }
    Reply::Error(b"the scan does not end".to_vec())
}

fn equal(command: &Command, ours: &Reply, theirs: &Reply) -> bool {
    normal(command, ours) == normal(command, theirs) || close(command, ours, theirs)
}

/// Returns the reply without permitted differences, such as the order of sets and the names of
/// encodings.
fn normal(command: &Command, reply: &Reply) -> Reply {
    match (name(command).as_str(), reply) {
        (
            "SMEMBERS" | "SUNION" | "SINTER" | "SDIFF" | "KEYS" | "HKEYS" | "HVALS",
            Reply::Array(_),
        ) => Reply::Array(sorted(reply)),
        ("HGETALL", Reply::Array(words)) => {
            let mut pairs: Vec<&[Reply]> = words.chunks(2).collect();
            pairs.sort_by_key(|pair| format!("{pair:?}"));
            Reply::Array(pairs.concat())
        }
        ("HGETALL", Reply::Map(pairs)) => {
            let mut pairs = pairs.clone();
            pairs.sort_by_key(|pair| format!("{pair:?}"));
            Reply::Map(pairs)
        }
        (_, Reply::Set(_)) => Reply::Set(sorted(reply)),
        // Redis 7.2 stores small sets and lists as listpacks, and Redis 7.0 as hash tables and
        // quicklists. SORT turns a small sorted set into a skiplist in Redis, but not in Headcount.
        ("OBJECT", Reply::Bulk(encoding))
            if matches!(
                &encoding[..],
                b"listpack" | b"hashtable" | b"intset" | b"quicklist" | b"skiplist"
            ) =>
        {
            Reply::Bulk(b"an aggregate's".to_vec())
        }
        // Headcount has only one zero. Redis keeps -0 in skiplists, into which SORT turns sorted
        // sets.
        (name, Reply::Bulk(score)) if name.starts_with('Z') && score == b"-0" => {
            Reply::Bulk(b"0".to_vec())
        }
        (name, Reply::Array(items)) if name.starts_with('Z') => {
            Reply::Array(items.iter().map(|item| normal(command, item)).collect())
        }
        // With a log a HyperLogLog stays sparse for as long as possible.
        // tests/server/hyperloglog.rs compares the bytes.
        (_, Reply::Bulk(text)) => match hll::ranks(text) {
            Ok(ranks) => Reply::Bulk(ranks.to_vec()),
            Err(_) => reply.clone(),
        },
        _ => reply.clone(),
    }
}

fn sorted(reply: &Reply) -> Vec<Reply> {
    let mut sorted = members(reply);
    sorted.sort();
    sorted.into_iter().map(Reply::Bulk).collect()
}

/// Whether both replies are remaining times or deadlines that differ by no more than
/// [`TOLERANCE_MS`].
fn close(command: &Command, ours: &Reply, theirs: &Reply) -> bool {
    let tolerance = match name(command).as_str() {
        "TTL" | "EXPIRETIME" => TOLERANCE_MS / 1_000,
        "PTTL" | "PEXPIRETIME" => TOLERANCE_MS,
        _ => return false,
    };
    let (ours, theirs) = (number(ours), number(theirs));
    ours >= 0 && theirs >= 0 && ours.abs_diff(theirs) <= tolerance as u64
}

fn name(command: &Command) -> String {
    command.first().map(|name| text(name).to_uppercase()).unwrap_or_default()
}

fn text(word: &[u8]) -> String {
    String::from_utf8_lossy(word).into_owned()
}

fn number(reply: &Reply) -> i64 {
    if let Reply::Integer(number) = reply { *number } else { i64::MIN }
}

/// Returns the strings in a reply: its items, or the reply itself.
fn members(reply: &Reply) -> Vec<Vec<u8>> {
    match reply {
        Reply::Bulk(member) => vec![member.clone()],
        Reply::Array(items) | Reply::Set(items) => items.iter().flat_map(members).collect(),
        _ => Vec::new(),
    }
}

/// Returns a word as one would type it into redis-cli.
fn as_typed(word: &[u8]) -> String {
    let plain = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'' | b'\\');
    if !word.is_empty() && word.iter().all(plain) { text(word) } else { print::quoted(word) }
}
