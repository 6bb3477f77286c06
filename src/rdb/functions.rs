//! Function libraries in the payload format of FUNCTION DUMP and FUNCTION RESTORE: the source code
//! of each library after its opcode, as in an RDB file, then the version and a checksum.

use super::input::RdbInput;
use super::payload::{WRONG, body};
use super::writer::{sign, write_string};

/// RDB version of Redis 7.0, the first release with functions.
const VERSION: u16 = 10;
pub(crate) const FUNCTION2: u8 = 245;
const FUNCTION_PRE_GA: u8 = 246;

/// Encodes libraries, given by their source code, as a payload.
pub fn write_functions<'t>(texts: impl Iterator<Item = &'t [u8]>) -> Vec<u8> {
    let mut payload = Vec::new();
    for text in texts {
        payload.push(FUNCTION2);
        write_string(text, &mut payload);
    }
    sign(payload, VERSION)
}

/// Decodes the source code of all libraries in a payload. Payloads of Redis and Valkey are accepted
/// too.
///
/// # Errors
/// Returns Redis's error message for the problem.
pub fn read_functions(payload: &[u8]) -> Result<Vec<Vec<u8>>, &'static str> {
    let (_, body) = body(payload).ok_or(WRONG)?;
    let (mut input, mut texts) = (RdbInput::new(body), Vec::new());
    while input.offset() < body.len() as u64 {
        match input.byte().unwrap_or_default() {
            FUNCTION2 => {}
            FUNCTION_PRE_GA => return Err("Pre-GA function format not supported"),
            _ => return Err("given type is not a function"),
        }
        let mut text = Vec::new();
        input.text(&mut text).map_err(|_| "Failed loading library code")?;
        texts.push(text);
    }
    Ok(texts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::CRC;

    #[test]
    fn libraries_come_back() {
        for text in [vec![], vec![b'x'; 63], vec![b'x'; 64], vec![b'x'; 16_384]] {
            let texts = [&text[..], b"#!lua"];
            let payload = write_functions(texts.into_iter());
            assert_eq!(read_functions(&payload), Ok(vec![text.clone(), b"#!lua".to_vec()]));
        }
        assert_eq!(read_functions(&write_functions(std::iter::empty())), Ok(vec![]));
    }

    #[test]
    fn libraries_of_newer_servers_are_read() {
        let payload = write_functions([&b"#!lua"[..]].into_iter());
        let of_version = |version: u16| {
            let mut payload = payload[..payload.len() - 10].to_vec();
            payload.extend(version.to_le_bytes());
            let checksum = CRC.checksum(&payload);
            payload.extend(checksum.to_le_bytes());
            payload
        };
        for version in [10, 11, 12, 13, 15, 17, 80, 81, 82] {
            let read = read_functions(&of_version(version));
            assert_eq!(read, Ok(vec![b"#!lua".to_vec()]), "{version}");
        }
        assert!(
            read_functions(&of_version(18)).is_err() && read_functions(&of_version(79)).is_err()
        );
    }

    #[test]
    fn what_is_damaged_is_refused() {
        let payload = write_functions([&b"#!lua"[..]].into_iter());
        for at in 0..payload.len() {
            let mut damaged = payload.clone();
            damaged[at] ^= 1;
            assert!(read_functions(&damaged).is_err(), "byte {at}");
            assert!(read_functions(&payload[..at]).is_err(), "{at} bytes");
        }
    }
}
