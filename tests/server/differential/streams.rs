//! Sessions of commands on streams and places. Ids rise during a session, so it has a generator of
//! its own.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::Command;

/// Uses the notation of the general grammar. It leaves out what depends on the time, and what has
/// changed since Redis 7.0: XINFO, and whether XCLAIM creates a consumer without claiming anything.
const GRAMMAR: &[&str] = &[
    "XADD stream next f v",
    "XADD stream next f v",
    "XADD stream next f v g w",
    "XADD stream ?NOMKSTREAM ?trim id f v",
    "XADD stream ?trim next f v",
    "XLEN stream",
    "XRANGE stream bound bound ?count",
    "XREVRANGE stream bound bound ?count",
    "XDEL stream id+",
    "XTRIM stream trim",
    "XREAD ?count STREAMS stream from",
    "XREAD ?count STREAMS stream stream from from",
    "XGROUP CREATE stream group from ?MKSTREAM",
    "XGROUP CREATE stream group 0 MKSTREAM",
    "XGROUP SETID stream group from",
    "XGROUP DESTROY stream group",
    "XGROUP DELCONSUMER stream group consumer",
    "XREADGROUP GROUP group consumer ?count ?NOACK STREAMS stream >",
    "XREADGROUP GROUP group consumer ?count STREAMS stream >",
    "XREADGROUP GROUP group consumer ?count STREAMS stream id",
    "XACK stream group id+",
    "XPENDING stream group",
    "XCLAIM stream group consumer 0 id+ ?FORCE ?JUSTID",
    "XAUTOCLAIM stream group consumer 0 bound ?count ?JUSTID",
    "DEL stream",
    "RENAME stream stream",
    "COPY stream stream ?REPLACE",
    "GEOADD map ?condition place+",
    "GEOADD map place+",
    "GEOPOS map name+",
    "GEOHASH map name+",
    "GEODIST map name name ?unit",
    "GEOSEARCH map origin shape order ?count ?WITHCOORD ?WITHDIST ?WITHHASH",
    "GEOSEARCHSTORE found map origin shape order ?count",
    "GEORADIUS map point length unit order ?count ?WITHDIST",
    "GEORADIUSBYMEMBER map name length unit order ?WITHHASH",
    "ZRANGE found 0 -1 WITHSCORES",
];

/// The words for which a symbol stands. Each choice may have further symbols.
const CHOICES: &[(&str, &[&str])] = &[
    ("stream", &["s", "s", "t"]),
    ("group", &["g", "g", "h"]),
    ("consumer", &["ann", "bob"]),
    ("id", &["recent", "recent", "recent", "recent", "recent", "recent", "1", "0-0", "x"]),
    ("bound", &["-", "+", "id", "behind"]),
    ("from", &["0", "$", "id"]),
    ("trim", &["MAXLEN number", "MAXLEN = number", "MAXLEN ~ number", "MINID id"]),
    ("count", &["COUNT number"]),
    ("number", &["0", "1", "2", "5", "-1"]),
    ("condition", &["NX", "XX", "CH"]),
    ("place", &["point name"]),
    ("name", &["a", "b", "c", "d", "e", "f"]),
    ("unit", &["m", "km", "km", "mi", "ft"]),
    ("length", &["0", "10", "50", "500", "9000", "-1"]),
    ("origin", &["FROMMEMBER name", "FROMLONLAT point"]),
    ("shape", &["BYRADIUS length unit", "BYBOX length length unit"]),
    ("order", &["ASC", "DESC"]),
];

pub fn session(rng: &mut StdRng, commands: usize) -> Vec<Command> {
    let mut generator = Generator { rng, last_ms: 0 };
    let command = |_| {
        let (line, mut words) = (GRAMMAR.choose(generator.rng).expect("a grammar"), Vec::new());
        generator.expand(line, &mut words);
        words.into_iter().map(String::into_bytes).collect()
    };
    (0..commands).map(command).collect()
}

struct Generator<'r> {
    rng: &'r mut StdRng,
    /// The time in the latest id.
    last_ms: u64,
}

impl Generator<'_> {
    fn expand(&mut self, symbols: &str, words: &mut Vec<String>) {
        for symbol in symbols.split(' ') {
            let repeated = symbol.strip_suffix('+').filter(|symbol| !symbol.is_empty());
            let (symbol, times) = match (symbol.strip_prefix('?'), repeated) {
                (Some(optional), _) => (optional, self.rng.random_bool(0.4).into()),
                (_, Some(repeated)) => (repeated, self.rng.random_range(1..=3)),
                _ => (symbol, 1u8),
            };
            (0..times).for_each(|_| self.fill(symbol, words));
        }
    }

    fn fill(&mut self, symbol: &str, words: &mut Vec<String>) {
        let recent_ms = self.rng.random_range(self.last_ms.saturating_sub(8)..=self.last_ms + 1);
        match (symbol, CHOICES.iter().find(|(name, _)| *name == symbol)) {
            (_, Some((_, choices))) => {
                let choice = choices.choose(self.rng).expect("a choice");
                self.expand(choice, words);
            }
            ("next", _) => {
                self.last_ms += 1;
                words.push(format!("{}-0", self.last_ms));
            }
            ("recent", _) => words.push(format!("{recent_ms}-0")),
            ("behind", _) => words.push(format!("({recent_ms}-0")),
            ("point", _) => {
                // Most places are within 100 km of each other, and some are out of range.
                let is_near = self.rng.random_bool(0.7);
                let ranges =
                    if is_near { [13.0..14.0, 37.0..38.0] } else { [-182.0..182.0, -87.0..87.0] };
                words.extend(
                    ranges.map(|range| format!("{:.5}", self.rng.random_range::<f64, _>(range))),
                );
            }
            (literal, _) => words.push(literal.to_owned()),
        }
    }
}
