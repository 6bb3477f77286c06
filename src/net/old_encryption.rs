//! Decrypts private keys that OpenSSL has encrypted by its older methods. They are weak against
//! somebody who has the file, but Redis reads them, and a key has to be readable to be replaced.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt, KeyIvInit};
use md5::{Digest, Md5};
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::der::{self, Decode, Reader, SliceReader};
use pkcs8::spki::AlgorithmIdentifierRef;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::{
    PKCS_12_PBE_WITH_SHAAND2_KEY_TRIPLE_DES_CBC, PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC,
};
use sha1_old::Sha1;

/// Most iterations of a key derivation. A file that asks for more would stall the server.
const MAX_ITERATIONS: i32 = 10_000_000;

/// Decrypts the body of a section with the header `Proc-Type: 4,ENCRYPTED`. `encryption` is its
/// `DEK-Info`, such as `AES-128-CBC,BB9299E9186F117FC9D467C615F64D1D`.
pub(crate) fn decrypt_traditional(
    encryption: &str,
    body: &[u8],
    password: &[u8],
) -> Option<Vec<u8>> {
    let (cipher, digits) = encryption.split_once(',')?;
    let digits: Vec<u8> = digits
        .bytes()
        .map(|digit| char::from(digit).to_digit(16))
        .map(|digit| Some(digit? as u8))
        .collect::<Option<_>>()?;
    let iv: Vec<u8> =
        digits.chunks(2).map(|pair| pair.iter().fold(0, |byte, digit| byte << 4 | digit)).collect();
    let key = |length| derive_traditional(password, iv.get(..8)?, length);
    match cipher {
        "AES-128-CBC" => decrypt::<cbc::Decryptor<aes::Aes128>>(&key(16)?, &iv, body),
        "AES-192-CBC" => decrypt::<cbc::Decryptor<aes::Aes192>>(&key(24)?, &iv, body),
        "AES-256-CBC" => decrypt::<cbc::Decryptor<aes::Aes256>>(&key(32)?, &iv, body),
        "DES-EDE3-CBC" => decrypt::<cbc::Decryptor<des::TdesEde3>>(&key(24)?, &iv, body),
        "DES-CBC" => decrypt::<cbc::Decryptor<des::Des>>(&key(8)?, &iv, body),
        _ => None,
    }
}

/// OpenSSL's `EVP_BytesToKey` with MD5 and one iteration.
fn derive_traditional(password: &[u8], salt: &[u8], length: usize) -> Option<Vec<u8>> {
    let (mut key, mut block) = (Vec::new(), Vec::new());
    while key.len() < length {
        block = Md5::new()
            .chain_update(&block)
            .chain_update(password)
            .chain_update(salt)
            .finalize()
            .to_vec();
        key.extend_from_slice(&block);
    }
    key.truncate(length);
    Some(key)
}

/// Decrypts PKCS#8 by the methods of PKCS#12, such as that of `openssl pkcs8 -v1 PBE-SHA1-3DES`.
pub(crate) fn decrypt_pkcs12(der: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    let mut reader = SliceReader::new(der).ok()?;
    let parts = reader.sequence(|parts| {
        der::Result::Ok((AlgorithmIdentifierRef::decode(parts)?, <&OctetStringRef>::decode(parts)?))
    });
    let (algorithm, body) = parts.ok()?;
    // The crates pkcs8 and pkcs12 use different releases of der, so they share no type.
    let key_bytes = match algorithm.oid.as_bytes() {
        oid if oid == PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC.as_bytes() => 24,
        oid if oid == PKCS_12_PBE_WITH_SHAAND2_KEY_TRIPLE_DES_CBC.as_bytes() => 16,
        _ => return None,
    };
    let parameters = algorithm.parameters?.sequence(|parts| {
        der::Result::Ok((<&OctetStringRef>::decode(parts)?, i32::decode(parts)?))
    });
    let (salt, iterations) = parameters.ok().filter(|it| (1..=MAX_ITERATIONS).contains(&it.1))?;
    let password = std::str::from_utf8(password).ok()?;
    let derive = |kind, length| {
        derive_key_utf8::<Sha1>(password, salt.as_bytes(), kind, iterations, length).ok()
    };
    let (key, iv) =
        (derive(Pkcs12KeyType::EncryptionKey, key_bytes)?, derive(Pkcs12KeyType::Iv, 8)?);
    match key_bytes {
        24 => decrypt::<cbc::Decryptor<des::TdesEde3>>(&key, &iv, body.as_bytes()),
        _ => decrypt::<cbc::Decryptor<des::TdesEde2>>(&key, &iv, body.as_bytes()),
    }
}

fn decrypt<D: KeyIvInit + BlockModeDecrypt>(key: &[u8], iv: &[u8], body: &[u8]) -> Option<Vec<u8>> {
    D::new_from_slices(key, iv).ok()?.decrypt_padded_vec::<Pkcs7>(body).ok()
}
