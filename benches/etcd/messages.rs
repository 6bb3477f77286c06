//! The protobuf messages of etcd's gRPC API (`etcdserverpb`, version 3) that an increment needs.

/// Last known state of a key. The revision is 0 if the key does not exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Known {
    pub mod_revision: u64,
    pub value: u64,
}

/// Result of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swapped {
    Done {
        revision: u64,
    },
    /// Another client changed the key first. This is its current state.
    Failed(Known),
}

const VARINT: u64 = 0;
const BYTES: u64 = 2;
/// `Compare.CompareTarget.MOD`.
const MOD: u64 = 2;

/// Encodes a `TxnRequest` that writes the next value if the key still has the known revision, and
/// otherwise reads the key.
pub fn increment(key: &[u8], known: Known) -> Vec<u8> {
    let mut compare = Vec::new();
    put_number(&mut compare, 2, MOD);
    put_bytes(&mut compare, 3, key);
    put_number(&mut compare, 6, known.mod_revision);
    let mut put = Vec::new();
    put_bytes(&mut put, 1, key);
    put_bytes(&mut put, 2, (known.value + 1).to_string().as_bytes());
    let mut request = Vec::new();
    put_bytes(&mut request, 1, &compare);
    put_bytes(&mut request, 2, &nested(2, &put));
    put_bytes(&mut request, 3, &nested(1, &nested(1, key)));
    request
}

/// Decodes a `TxnResponse`.
pub fn read_swapped(response: &[u8]) -> Option<Swapped> {
    let is_done = fields(response).any(|field| field == (2, Field::Number(1)));
    if is_done {
        let revision = number(bytes(response, 1)?, 3);
        return Some(Swapped::Done { revision });
    }
    let range = bytes(bytes(response, 3)?, 1)?;
    let known = read_range(range).next().map_or(Known::default(), |(_, known)| known);
    Some(Swapped::Failed(known))
}

/// Encodes a `RangeRequest` for all keys from `from` up to but not including `to`.
pub fn range(from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut request = Vec::new();
    put_bytes(&mut request, 1, from);
    put_bytes(&mut request, 2, to);
    request
}

/// Decodes a `RangeResponse`.
pub fn read_range(response: &[u8]) -> impl Iterator<Item = (&[u8], Known)> {
    let pairs =
        fields(response).filter_map(|(number, field)| field.bytes().filter(|_| number == 2));
    pairs.filter_map(|pair| {
        let value = str::from_utf8(bytes(pair, 5)?).ok()?.parse().ok()?;
        Some((bytes(pair, 1)?, Known { mod_revision: number(pair, 3), value }))
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field<'m> {
    Number(u64),
    Bytes(&'m [u8]),
}

impl<'m> Field<'m> {
    fn bytes(self) -> Option<&'m [u8]> {
        if let Field::Bytes(bytes) = self { Some(bytes) } else { None }
    }
}

/// Returns the fields of a message with their numbers, up to the first one that cannot be decoded.
fn fields(mut message: &[u8]) -> impl Iterator<Item = (u64, Field<'_>)> {
    std::iter::from_fn(move || {
        let tag = take_varint(&mut message)?;
        let field = match tag & 7 {
            VARINT => Field::Number(take_varint(&mut message)?),
            BYTES => {
                let length = usize::try_from(take_varint(&mut message)?).ok()?;
                let (field, rest) = message.split_at_checked(length)?;
                message = rest;
                Field::Bytes(field)
            }
            _ => return None,
        };
        Some((tag >> 3, field))
    })
}

fn bytes(message: &[u8], wanted: u64) -> Option<&[u8]> {
    fields(message).find(|(number, _)| *number == wanted)?.1.bytes()
}

/// Returns a numeric field. Protobuf omits fields whose value is 0.
fn number(message: &[u8], wanted: u64) -> u64 {
    let mut found = fields(message).filter(|(number, _)| *number == wanted);
    found
        .find_map(|(_, field)| if let Field::Number(it) = field { Some(it) } else { None })
        .unwrap_or(0)
}

fn take_varint(message: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = message.split_first()?;
        *message = rest;
        value |= u64::from(byte & 127) << shift;
        if byte & 128 == 0 {
            return Some(value);
        }
    }
    None
}

fn nested(number: u64, message: &[u8]) -> Vec<u8> {
    let mut outer = Vec::new();
    put_bytes(&mut outer, number, message);
    outer
}

fn put_bytes(out: &mut Vec<u8>, number: u64, bytes: &[u8]) {
    put_varint(out, number << 3 | BYTES);
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn put_number(out: &mut Vec<u8>, number: u64, value: u64) {
    put_varint(out, number << 3 | VARINT);
    put_varint(out, value);
}

fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value > 127 {
        out.push(value as u8 | 128);
        value >>= 7;
    }
    out.push(value as u8);
}
