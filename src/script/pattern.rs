//! Pattern matching of Lua 5.1.
//!
//! Lua's own matcher is written in C, where nothing can interrupt it, and a pattern such as
//! `a*a*a*a*b` can take years. This implementation regularly checks its [`Interrupt`].

use super::interrupt::Interrupt;
use mlua::Error;

pub(crate) const CAPTURES_MAX: usize = 32;
/// Maximum recursion depth. Lua's matcher has no limit and can overflow the stack.
const DEPTH_MAX: usize = 10_000;

/// The reason why matching was given up.
pub(crate) enum Stop {
    /// The pattern is invalid.
    Malformed(&'static str),
    /// The script must end.
    Ended(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Ended(error)
    }
}

type Matched<T> = Result<T, Stop>;

/// A part of the subject that the pattern captures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Capture {
    /// The capture has started but not ended.
    Open {
        from: usize,
    },
    Text {
        from: usize,
        len: usize,
    },
    /// The position captured by `()`.
    Position {
        at: usize,
    },
}

/// The state of matching a pattern against a subject. Both consist of bytes, and positions are
/// counted from 0.
pub(crate) struct Matcher<'a> {
    subject: &'a [u8],
    pattern: &'a [u8],
    interrupt: Interrupt,
    captures: Vec<Capture>,
    depth: usize,
}

impl<'a> Matcher<'a> {
    /// Creates a matcher. As in C, a zero byte ends the pattern.
    pub(crate) fn new(subject: &'a [u8], pattern: &'a [u8], interrupt: Interrupt) -> Matcher<'a> {
        let end = memchr::memchr(0, pattern).unwrap_or(pattern.len());
        Matcher { subject, pattern: &pattern[..end], interrupt, captures: Vec::new(), depth: 0 }
    }

    /// Removes a leading `^` from the pattern, and returns whether there was one.
    pub(crate) fn take_anchor(&mut self) -> bool {
        let rest = self.pattern.strip_prefix(b"^");
        self.pattern = rest.unwrap_or(self.pattern);
        rest.is_some()
    }

    /// Returns the end of a match that starts at `at`, or `None` if there is none.
    pub(crate) fn match_at(&mut self, at: usize) -> Matched<Option<usize>> {
        self.captures.clear();
        self.depth = 0;
        self.run(at, 0)
    }

    pub(crate) fn captures(&self) -> &[Capture] {
        &self.captures
    }

    /// Returns the byte at a position of the pattern, or 0 at its end.
    fn sign(&self, at: usize) -> u8 {
        self.pattern.get(at).copied().unwrap_or(0)
    }

    /// Matches the rest of the pattern recursively, within the depth limit.
    fn run(&mut self, at: usize, sign: usize) -> Matched<Option<usize>> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Stop::Malformed("pattern too complex"));
        }
        let matched = self.run_on(at, sign);
        self.depth -= 1;
        matched
    }

    fn run_on(&mut self, mut at: usize, mut sign: usize) -> Matched<Option<usize>> {
        loop {
            self.interrupt.step(0)?;
            match (self.sign(sign), self.sign(sign + 1)) {
                (0, _) => return Ok(Some(at)),
                (b'(', b')') => return self.capture(Capture::Position { at }, at, sign + 2),
                (b'(', _) => return self.capture(Capture::Open { from: at }, at, sign + 1),
                (b')', _) => return self.end_capture(at, sign + 1),
                (b'$', 0) => return Ok((at == self.subject.len()).then_some(at)),
                (b'%', b'b') => {
                    let Some(end) = self.balanced(at, sign + 2)? else { return Ok(None) };
                    (at, sign) = (end, sign + 4);
                }
                (b'%', b'f') => {
                    let Some(end) = self.frontier(at, sign + 2)? else { return Ok(None) };
                    sign = end;
                }
                (b'%', digit @ b'0'..=b'9') => {
                    let Some(end) = self.repeated(at, digit)? else { return Ok(None) };
                    (at, sign) = (end, sign + 2);
                }
                _ => {
                    let end = self.end_of_class(sign)?;
                    let fits = self.fits(at, sign, end);
                    match self.sign(end) {
                        b'?' => {
                            if fits && let Some(matched) = self.run(at + 1, end + 1)? {
                                return Ok(Some(matched));
                            }
                            sign = end + 1;
                        }
                        b'*' => return self.most(at, sign, end),
                        b'+' if fits => return self.most(at + 1, sign, end),
                        b'+' => return Ok(None),
                        b'-' => return self.fewest(at, sign, end),
                        _ if fits => (at, sign) = (at + 1, end),
                        _ => return Ok(None),
                    }
                }
            }
        }
    }

    /// Matches as many repetitions as possible, then fewer until the rest of the pattern matches.
    fn most(&mut self, at: usize, class: usize, end: usize) -> Matched<Option<usize>> {
        let mut count = 0;
        while self.fits(at + count, class, end) {
            count += 1;
        }
        for count in (0..=count).rev() {
            if let Some(matched) = self.run(at + count, end + 1)? {
                return Ok(Some(matched));
            }
        }
        Ok(None)
    }

    /// Matches as few repetitions as possible, then more until the rest of the pattern matches.
    fn fewest(&mut self, mut at: usize, class: usize, end: usize) -> Matched<Option<usize>> {
        loop {
            if let Some(matched) = self.run(at, end + 1)? {
                return Ok(Some(matched));
            }
            if !self.fits(at, class, end) {
                return Ok(None);
            }
            at += 1;
        }
    }

    fn capture(&mut self, capture: Capture, at: usize, sign: usize) -> Matched<Option<usize>> {
        if self.captures.len() >= CAPTURES_MAX {
            return Err(Stop::Malformed("too many captures"));
        }
        self.captures.push(capture);
        let matched = self.run(at, sign)?;
        if matched.is_none() {
            self.captures.pop();
        }
        Ok(matched)
    }

    fn end_capture(&mut self, at: usize, sign: usize) -> Matched<Option<usize>> {
        let open = |capture: &Capture| matches!(capture, Capture::Open { .. });
        let last = self.captures.iter().rposition(open);
        let last = last.ok_or(Stop::Malformed("invalid pattern capture"))?;
        let before = self.captures[last];
        if let Capture::Open { from } = before {
            self.captures[last] = Capture::Text { from, len: at - from };
        }
        let matched = self.run(at, sign)?;
        if matched.is_none() {
            self.captures[last] = before;
        }
        Ok(matched)
    }

    /// Matches a back-reference such as `%1`.
    fn repeated(&self, at: usize, digit: u8) -> Matched<Option<usize>> {
        let capture = digit.checked_sub(b'1').and_then(|at| self.captures.get(usize::from(at)));
        match capture {
            None | Some(Capture::Open { .. }) => Err(Stop::Malformed("invalid capture index")),
            Some(Capture::Position { .. }) => Ok(None),
            Some(Capture::Text { from, len }) => {
                let again = self.subject[at..].starts_with(&self.subject[*from..from + len]);
                Ok(again.then_some(at + len))
            }
        }
    }

    /// Matches balanced delimiters, such as `%b()`.
    fn balanced(&self, at: usize, sign: usize) -> Matched<Option<usize>> {
        let (begin, end) = (self.sign(sign), self.sign(sign + 1));
        if begin == 0 || end == 0 {
            return Err(Stop::Malformed("unbalanced pattern"));
        }
        if self.subject.get(at) != Some(&begin) {
            return Ok(None);
        }
        let mut depth = 1;
        for (offset, byte) in self.subject.iter().enumerate().skip(at + 1) {
            if *byte == end {
                depth -= 1;
                if depth == 0 {
                    return Ok(Some(offset + 1));
                }
            } else if *byte == begin {
                depth += 1;
            }
        }
        Ok(None)
    }

    /// Matches a frontier `%f[set]`, and returns where the pattern continues.
    fn frontier(&self, at: usize, sign: usize) -> Matched<Option<usize>> {
        if self.sign(sign) != b'[' {
            return Err(Stop::Malformed("missing '[' after '%f' in pattern"));
        }
        let end = self.end_of_class(sign)?;
        let byte = |at: Option<usize>| at.and_then(|at| self.subject.get(at)).copied().unwrap_or(0);
        let begins = !self.is_in_set(byte(at.checked_sub(1)), sign, end - 1)
            && self.is_in_set(byte(Some(at)), sign, end - 1);
        Ok(begins.then_some(end))
    }

    /// Returns the end of the character class that starts at `at`.
    fn end_of_class(&self, at: usize) -> Matched<usize> {
        match self.sign(at) {
            b'%' if self.sign(at + 1) == 0 => {
                Err(Stop::Malformed("malformed pattern (ends with '%')"))
            }
            b'%' => Ok(at + 2),
            b'[' => {
                let mut at = at + 1 + usize::from(self.sign(at + 1) == b'^');
                loop {
                    match self.sign(at) {
                        0 => return Err(Stop::Malformed("malformed pattern (missing ']')")),
                        b'%' if self.sign(at + 1) != 0 => at += 2,
                        _ => at += 1,
                    }
                    if self.sign(at) == b']' {
                        return Ok(at + 1);
                    }
                }
            }
            _ => Ok(at + 1),
        }
    }

    fn fits(&self, at: usize, class: usize, end: usize) -> bool {
        let Some(byte) = self.subject.get(at).copied() else { return false };
        match self.sign(class) {
            b'.' => true,
            b'%' => is_of_class(byte, self.sign(class + 1)),
            b'[' => self.is_in_set(byte, class, end - 1),
            sign => sign == byte,
        }
    }

    /// Whether a byte belongs to the set whose brackets are at `at` and `end`.
    fn is_in_set(&self, byte: u8, mut at: usize, end: usize) -> bool {
        let is_plain = self.sign(at + 1) != b'^';
        at += if is_plain { 1 } else { 2 };
        while at < end {
            let sign = self.sign(at);
            if sign == b'%' {
                if is_of_class(byte, self.sign(at + 1)) {
                    return is_plain;
                }
                at += 2;
            } else if self.sign(at + 1) == b'-' && at + 2 < end {
                if (sign..=self.sign(at + 2)).contains(&byte) {
                    return is_plain;
                }
                at += 3;
            } else if sign == byte {
                return is_plain;
            } else {
                at += 1;
            }
        }
        !is_plain
    }
}

/// Whether a byte belongs to a class such as `%a` in the C locale. A capital letter negates the
/// class.
fn is_of_class(byte: u8, class: u8) -> bool {
    let is_it = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | 9..=13),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    is_it != class.is_ascii_uppercase()
}
