//! Collects the keyspace notifications of a server.

use headcount_client::{Client, Reply};

use super::steps::NEAR_TAG;
use crate::support::{Server, print};

/// A client that receives all keyspace notifications of a server, and one that marks their end.
pub struct Listener {
    ears: Client,
    mouth: Client,
    /// Whether groups execute their parts of a pipeline at the same time.
    has_groups: bool,
}

impl Listener {
    pub fn new(server: &Server, has_groups: bool) -> Listener {
        let (mut ears, mut mouth) = (server.connect(), server.connect());
        let letters = ["CONFIG", "SET", "notify-keyspace-events", "KEAn"];
        mouth.call(&letters).expect("a reply");
        ears.call(&["PSUBSCRIBE", "__key*__:*", "end"]).expect("a confirmation");
        ears.receive().expect("another");
        Listener { ears, mouth, has_groups }
    }

    /// Returns the notifications since the last call.
    pub fn heard(&mut self) -> String {
        self.mouth.call(&["PUBLISH", "end", ""]).expect("a reply");
        let messages = std::iter::from_fn(|| match self.ears.receive().expect("a message") {
            Reply::Array(items) => Some(items.iter().skip(2).map(print::text).collect::<Vec<_>>()),
            other => panic!("no message: {other:?}"),
        });
        let events = messages.take_while(|words| words[0] != "end").map(|words| words.join(" "));
        // Expiry is reported when a server notices it, which happens at different times. Redis 7.0
        // creates consumers later than 7.2 does.
        let differs = |event: &String| event.contains("expired") || event.contains("consumer");
        let mut events: Vec<String> = events.filter(|event| !differs(event)).collect();
        events.sort_by_key(|event| self.has_groups && event.contains(NEAR_TAG));
        // Members that Headcount pops are removed from Redis by name.
        events.join(" | ").replace("spop", "srem")
    }
}
