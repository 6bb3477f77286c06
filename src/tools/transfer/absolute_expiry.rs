//! Turns relative deadlines into absolute ones. Redis up to 6.2 sends them to its replicas as its
//! clients have written them.

use headcount_base::number::parse_i64;
use headcount_command::Args;
use headcount_resp::Words;

/// Returns the command with an absolute deadline, or `None` if it has no relative one.
pub(crate) fn with_absolute_deadline(name: &str, args: Args<'_>, now_ms: u64) -> Option<Words> {
    let at_ms = |word: &[u8], unit_ms: i64| {
        let left_ms = parse_i64(word)?.checked_mul(unit_ms)?;
        Some(now_ms.cast_signed().saturating_add(left_ms).to_string().into_bytes())
    };
    let unit_ms = if matches!(name, "expire" | "setex") { 1_000 } else { 1 };
    match name {
        "expire" | "pexpire" => {
            let at_ms = at_ms(args.get(2)?, unit_ms)?;
            let rest = args.from(3);
            Some(Words::new(
                [&b"PEXPIREAT"[..], args.get(1)?, &at_ms].into_iter().chain(rest.iter()),
            ))
        }
        "setex" | "psetex" => {
            let at_ms = at_ms(args.get(2)?, unit_ms)?;
            Some(Words::new([b"SET", args.get(1)?, args.get(3)?, b"PXAT", &at_ms].into_iter()))
        }
        "set" | "getex" => {
            let first = if name == "set" { 3 } else { 2 };
            let unit_ms = |word: &[u8]| match &word.to_ascii_lowercase()[..] {
                b"ex" => Some(1_000),
                b"px" => Some(1),
                _ => None,
            };
            let option = (first..args.len()).find_map(|at| Some((at, unit_ms(args.get(at)?)?)));
            let (at, unit_ms) = option?;
            let at_ms = at_ms(args.get(at + 1)?, unit_ms)?;
            let mut words: Vec<&[u8]> = args.iter().collect();
            (words[at], words[at + 1]) = (b"PXAT", &at_ms);
            Some(Words::new(words.into_iter()))
        }
        "restore" if args.get(2) != Some(b"0") => {
            let is_absolute = |word: &[u8]| word.eq_ignore_ascii_case(b"absttl");
            if args.from(4).iter().any(is_absolute) {
                return None;
            }
            let at_ms = at_ms(args.get(2)?, 1)?;
            let mut words: Vec<&[u8]> = args.iter().collect();
            words[2] = &at_ms;
            words.push(b"ABSTTL");
            Some(Words::new(words.into_iter()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn absolute(command: &str) -> Option<String> {
        let words = Words::new(command.split(' ').map(str::as_bytes));
        let name = command.split(' ').next().unwrap_or_default().to_lowercase();
        let absolute = with_absolute_deadline(&name, Args::of(&words), 1_000_000)?;
        let words: Vec<_> = Args::of(&absolute).iter().map(String::from_utf8_lossy).collect();
        Some(words.join(" "))
    }

    #[test]
    fn relative_deadlines_become_absolute() {
        for (relative, expected) in [
            ("EXPIRE a 10", "PEXPIREAT a 1010000"),
            ("PEXPIRE a 10 GT", "PEXPIREAT a 1000010 GT"),
            ("SETEX a 10 x", "SET a x PXAT 1010000"),
            ("PSETEX a 10 x", "SET a x PXAT 1000010"),
            ("SET a ex px 10 NX", "SET a ex PXAT 1000010 NX"),
            ("SET a x EX 10", "SET a x PXAT 1010000"),
            ("RESTORE a 5 x REPLACE", "RESTORE a 1000005 x REPLACE ABSTTL"),
        ] {
            assert_eq!(absolute(relative).as_deref(), Some(expected));
        }
        for other in
            ["SET a px", "SET a 1 PXAT 7", "RESTORE a 0 x", "RESTORE a 5 x ABSTTL", "INCR a"]
        {
            assert_eq!(absolute(other), None, "{other}");
        }
    }
}
