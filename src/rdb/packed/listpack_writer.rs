//! Writes listpacks.

#[derive(Debug, Default)]
pub(crate) struct ListpackWriter {
    items: Vec<u8>,
    count: usize,
}

/// Length of the total length and the number of items.
const HEAD_BYTES: usize = 6;

impl ListpackWriter {
    /// The number of bytes of all items.
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn integer(&mut self, value: i64) {
        let start = self.items.len();
        if let Ok(short @ 0..=0x7f) = u8::try_from(value) {
            self.items.push(short);
        } else if let Ok(middle) = i16::try_from(value) {
            self.items.push(0xf1);
            self.items.extend(middle.to_le_bytes());
        } else {
            self.items.push(0xf4);
            self.items.extend(value.to_le_bytes());
        }
        self.end_item(start);
    }

    pub(crate) fn text(&mut self, text: &[u8]) {
        let start = self.items.len();
        match text.len() {
            short @ ..0x40 => self.items.push(0x80 | short as u8),
            middle @ ..0x1000 => self.items.extend((0xe000 | middle as u16).to_be_bytes()),
            long => {
                self.items.push(0xf0);
                self.items.extend((long as u32).to_le_bytes());
            }
        }
        self.items.extend_from_slice(text);
        self.end_item(start);
    }

    pub(crate) fn append(&mut self, other: &ListpackWriter) {
        self.items.extend_from_slice(&other.items);
        self.count += other.count;
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        let bytes = (HEAD_BYTES + self.items.len() + 1) as u32;
        // The highest number means that the items have to be counted.
        let count = u16::try_from(self.count).unwrap_or(u16::MAX);
        let mut listpack = Vec::with_capacity(bytes as usize);
        listpack.extend(bytes.to_le_bytes());
        listpack.extend(count.to_le_bytes());
        listpack.extend(self.items);
        listpack.push(super::listpack::END);
        listpack
    }

    /// Writes the length that ends an item: 7 bits in each byte, from the highest on.
    fn end_item(&mut self, start: usize) {
        let length = self.items.len() - start;
        // Redis begins the highest length of each size with a superfluous 0.
        let more = [0x7f, 0x3ffe, 0x1f_fffe, 0xfff_fffe].iter().filter(|most| length > **most);
        let more = more.count();
        for at in (0..=more).rev() {
            let bits = (length >> (7 * at) & 0x7f) as u8;
            self.items.push(if at == more { bits } else { bits | 0x80 });
        }
        self.count += 1;
    }
}
