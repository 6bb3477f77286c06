//! Numbers and names in texts for operators.

use headcount_replication::PeerStatus;

/// Formats a size in the units of 1,024 bytes that directives use.
pub fn size(bytes: u64) -> String {
    const UNITS: [(u32, &str); 4] = [(40, "TB"), (30, "GB"), (20, "MB"), (10, "kB")];
    match UNITS.iter().find(|(bits, _)| bytes >> bits > 0) {
        Some((bits, name)) => {
            let tenths = bytes.saturating_mul(10) >> bits;
            match (tenths / 10, tenths % 10) {
                (whole, part) if whole < 10 && part > 0 => format!("{whole}.{part} {name}"),
                (whole, _) => format!("{whole} {name}"),
            }
        }
        None => format!("{bytes} bytes"),
    }
}

/// Formats a time with the precision that operators need.
pub fn time(ms: u64) -> String {
    match ms / 1000 {
        0..2 => format!("{ms} ms"),
        seconds @ 2..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// Formats a number with commas between the thousands.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Names a node as everywhere on the dashboard: its address first, then its id.
pub(super) fn name(peer: &PeerStatus) -> String {
    format!("{} ({:08x})", peer.address, peer.node)
}

/// Names one peer, or says how many of all there are.
pub(super) fn names(some: &[&PeerStatus], all: usize) -> String {
    match some {
        [only] => name(only),
        _ if some.len() == all => format!("all {all} other nodes"),
        _ => format!("{} of {all} other nodes", some.len()),
    }
}

/// Lists the peers at the end of a message whose title gives only their number.
pub(super) fn listed(some: &[&PeerStatus], all: usize) -> String {
    let names = || some.iter().map(|peer| name(peer)).collect::<Vec<_>>().join(", ");
    if some.len() > 1 && some.len() < all {
        format!(" The nodes are {}.", names())
    } else {
        String::new()
    }
}

/// Lists the first few items, and says how many more there are.
pub(super) fn some_of(mut items: impl Iterator<Item = String>) -> String {
    const LISTED: usize = 8;
    let listed = items.by_ref().take(LISTED).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

/// Formats a value of `primary-prefix` as one quoted argument of CONFIG SET.
pub(super) fn prefix_words<'p>(prefixes: impl IntoIterator<Item = &'p Vec<u8>>) -> String {
    let words = prefixes.into_iter().map(|prefix| match prefix.as_slice() {
        [] => "*".to_owned(),
        prefix => prefix.escape_ascii().to_string(),
    });
    format!("\"{}\"", words.collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_two_digits() {
        let shown = [999, 1 << 10, 3 << 19, 200 << 20, 2 << 40].map(size);
        assert_eq!(shown, ["999 bytes", "1 kB", "1.5 MB", "200 MB", "2 TB"]);
    }

    #[test]
    fn times_have_readable_units() {
        let shown = [700, 7_500, 3_600_001, 90_000_000, 500_000_000].map(time);
        assert_eq!(shown, ["700 ms", "7 s", "60 min", "25 h", "5 days"]);
    }
}
