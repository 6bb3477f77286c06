//! The source of a script and its properties.

use super::Brevity;
use sha1::{Digest as _, Sha1};
use std::sync::OnceLock;

/// The name of a script: the SHA-1 of its source in 40 lower-case hexadecimal digits.
pub type Digest = [u8; 40];

/// The flags in a script's shebang line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScriptFlags {
    /// Whether there is no shebang line. The script may then do what scripts of Redis 6 may.
    pub is_plain: bool,
    pub no_writes: bool,
    pub allow_oom: bool,
}

/// A script that has been parsed but not compiled.
#[derive(Debug)]
pub struct Script {
    pub digest: Digest,
    pub body: Box<[u8]>,
    pub flags: ScriptFlags,
    /// Start of the Lua code. It includes the end of the shebang line, so that errors report the
    /// right line numbers.
    pub(crate) code_at: usize,
    /// Known once a Lua state has been asked for it.
    pub(crate) brevity: OnceLock<Brevity>,
}

impl Script {
    /// Parses the shebang line of a script.
    pub fn new(body: &[u8]) -> Result<Script, String> {
        let (flags, code_at) = read_shebang(body)?;
        let brevity = OnceLock::new();
        Ok(Script { digest: digest_of(body), body: body.into(), flags, code_at, brevity })
    }

    /// Returns the result of [`Engine::brevity`](super::Engine::brevity), if that has been called.
    #[inline]
    pub fn brevity(&self) -> Option<Brevity> {
        self.brevity.get().copied()
    }

    pub(crate) fn code(&self) -> &[u8] {
        self.body.get(self.code_at..).unwrap_or_default()
    }

    /// Returns the approximate memory use in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<Script>() + self.body.len()
    }
}

/// Returns the digest by which a script with this source is called.
pub fn digest_of(body: &[u8]) -> Digest {
    hexadecimal(&Sha1::digest(body))
}

fn hexadecimal(bytes: &[u8]) -> Digest {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut digest = [b'0'; 40];
    for (pair, byte) in digest.as_chunks_mut::<2>().0.iter_mut().zip(bytes) {
        pair[0] = DIGITS[usize::from(byte >> 4)];
        pair[1] = DIGITS[usize::from(byte & 15)];
    }
    digest
}

fn read_shebang(body: &[u8]) -> Result<(ScriptFlags, usize), String> {
    if !body.starts_with(b"#!") {
        return Ok((ScriptFlags { is_plain: true, ..ScriptFlags::default() }, 0));
    }
    let end = memchr::memchr(b'\n', body).ok_or("Invalid script shebang")?;
    let line = String::from_utf8_lossy(&body[..end]);
    let mut words = line.split_ascii_whitespace();
    let engine = words.next().unwrap_or_default();
    if engine != "#!lua" {
        return Err(format!("Unexpected engine in script shebang: {engine}"));
    }
    let mut flags = ScriptFlags::default();
    for word in words {
        let Some(names) = word.strip_prefix("flags=") else {
            return Err(format!("Unknown lua shebang option: {word}"));
        };
        for name in names.split(',').filter(|_| !names.is_empty()) {
            match name {
                "no-writes" => flags.no_writes = true,
                "allow-oom" => flags.allow_oom = true,
                // These flags concern stale replicas and cluster slots, which do not restrict
                // scripts here.
                "allow-stale" | "no-cluster" | "allow-cross-slot-keys" => {}
                _ => return Err(format!("Unexpected flag in script shebang: {name}")),
            }
        }
    }
    Ok((flags, end))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(body: &str) -> Result<ScriptFlags, String> {
        Script::new(body.as_bytes()).map(|script| script.flags)
    }

    // The expected errors are those of Redis 7.0.15.
    #[test]
    fn a_shebang_is_read() {
        let plain = ScriptFlags { is_plain: true, ..ScriptFlags::default() };
        assert_eq!(flags("return 1"), Ok(plain));
        assert_eq!(flags("#!lua\nreturn 1"), Ok(ScriptFlags::default()));
        let both = ScriptFlags { no_writes: true, allow_oom: true, is_plain: false };
        assert_eq!(flags("#!lua flags=no-writes,allow-oom,no-cluster\nreturn 1"), Ok(both));
        let wrong = |body: &str| flags(body).expect_err("refused");
        assert_eq!(wrong("#!lua"), "Invalid script shebang");
        assert_eq!(wrong("#!luajit\n"), "Unexpected engine in script shebang: #!luajit");
        assert_eq!(wrong("#!lua foo=1\n"), "Unknown lua shebang option: foo=1");
        assert_eq!(wrong("#!lua flags=foo\n"), "Unexpected flag in script shebang: foo");
    }

    #[test]
    fn a_script_is_named_by_its_digest() {
        assert_eq!(&digest_of(b"return 1"), b"e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
    }
}
