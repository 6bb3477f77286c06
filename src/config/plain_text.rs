//! Converts configuration files from the encodings in which editors save them.

/// Converts a file to UTF-8 with line feeds. The file may have a byte-order mark, be encoded in
/// UTF-16, or end its lines with carriage returns only. Without the conversion, the parser would
/// see such a file as a single long comment.
pub fn plain_text(file: Vec<u8>) -> Vec<u8> {
    let mut text = match file.as_slice() {
        [0xef, 0xbb, 0xbf, text @ ..] => text.to_vec(),
        [0xff, 0xfe, text @ ..] => from_utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => from_utf16(text, u16::from_be_bytes),
        _ => file,
    };
    if !text.contains(&b'\n') {
        text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
    }
    text
}

/// Describes the first character of a line that an editor does not show, or shows as a blank. An
/// error about such a line would otherwise make no sense to its reader.
pub fn invisible_character(line: &[u8]) -> Option<String> {
    let is_invisible = |it: &char| {
        let has_no_width =
            matches!(it, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
        !it.is_ascii_whitespace() && (it.is_control() || it.is_whitespace() || has_no_width)
    };
    let found = String::from_utf8_lossy(line).chars().find(is_invisible)?;
    Some(match found {
        '\0' => "The line has a NUL byte: the file is damaged, or not in UTF-8".to_owned(),
        other => format!("The line has the invisible character U+{:04X}", u32::from(other)),
    })
}

fn from_utf16(text: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<u8> {
    let (units, _) = text.as_chunks::<2>();
    let units: Vec<u16> = units.iter().copied().map(unit).collect();
    String::from_utf16_lossy(&units).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_gives_the_same_text() {
        let text = "port 1\ndir \"é\"\n";
        let utf16 = |mark: &[u8], bytes: fn(u16) -> [u8; 2]| {
            [mark.to_vec(), text.encode_utf16().flat_map(bytes).collect()].concat()
        };
        for file in [
            text.into(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            utf16(b"\xff\xfe", u16::to_le_bytes),
            utf16(b"\xfe\xff", u16::to_be_bytes),
            text.replace('\n', "\r").into(),
        ] {
            assert_eq!(plain_text(file.clone()), text.as_bytes(), "{file:?}");
        }
        assert_eq!(plain_text(b"a\r\nb\r\n".to_vec()), b"a\r\nb\r\n", "lines are trimmed later");
    }
}
