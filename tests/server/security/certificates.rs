//! Certificates and keys as people make them with openssl, which Redis takes.

use crate::support::{Server, free_port, show};
use headcount_client::Client;
use headcount_needs::needs;
use headcount_net::ClientTls;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// Makes `NAME.crt` and `NAME.key` of each kind. All keys that are encrypted have the password
/// `secret`.
const MAKE: &str = r#"
set -e
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=authority -keyout ca.key -out ca.crt
sign() { # name, extensions
    openssl req -new -key $1.key -subj /CN=localhost -out $1.csr
    printf '%b' "$2" >$1.ext
    openssl x509 -req -in $1.csr -CA ca.crt -CAkey ca.key -CAcreateserial ${2:+-extfile $1.ext} -out $1.crt
}
names='subjectAltName=DNS:localhost'
openssl genrsa -out rsa.key 2048; sign rsa $names
cp rsa.key version-1.key; sign version-1 ''
cp rsa.key nameless.key; sign nameless 'basicConstraints=CA:FALSE'
cp rsa.key authority.key; sign authority basicConstraints=critical,CA:TRUE\\n$names
openssl ecparam -name secp521r1 -genkey -out p521.key; sign p521 $names
openssl genpkey -algorithm ed25519 -out ed25519.key; sign ed25519 $names
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=self -keyout self.key -out self.crt
openssl req -new -key rsa.key -subj /CN=self -out old-self.csr
openssl x509 -req -in old-self.csr -signkey rsa.key -out old-self.crt; cp rsa.key old-self.key

openssl x509 -in rsa.crt -outform der -out der.crt; openssl pkey -in rsa.key -outform der -out der.key
sed 's/$/\r/' rsa.crt >windows.crt; sed 's/$/\r/' rsa.key >windows.key
openssl x509 -in rsa.crt -trustout -out trusted.crt; cat rsa.key ca.key >trusted.key
for cipher in aes128 aes256 des3; do
    openssl rsa -in rsa.key -traditional -$cipher -passout pass:secret -out old-$cipher.key; cp rsa.crt old-$cipher.crt
done
encrypt() { openssl pkcs8 -topk8 -in rsa.key -passout pass:secret -out $1.key $2 $3 $4 $5; cp rsa.crt $1.crt; }
encrypt pkcs12-3des -v1 PBE-SHA1-3DES
encrypt pkcs12-2des -v1 PBE-SHA1-2DES
encrypt pbes2-des3 -v2 des3
encrypt pbes2-sha1 -v2 aes128 -v2prf hmacWithSHA1

openssl genrsa -out short.key 1024; sign short $names
openssl ecparam -name secp256k1 -genkey -noout -out bitcoin.key; sign bitcoin $names
cp rsa.crt foreign.crt; cp ca.key foreign.key
cat ca.crt self.crt old-self.crt >all.crt
"#;

fn make() -> TempDir {
    let folder = TempDir::new().expect("a temporary directory");
    let made = Command::new("bash").args(["-c", MAKE]).current_dir(&folder).output();
    let made = made.expect("bash");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    folder
}

#[needs("openssl")]
#[test]
fn files_of_openssl_work_for_servers_and_clients() {
    let folder = make();
    let path = |name: &str| folder.path().join(name);
    let (port, text) = (free_port(), |path: PathBuf| path.display().to_string());
    let server = Server::headcount(&[
        "--tls-port",
        &port.to_string(),
        "--tls-cert-file",
        &text(path("rsa.crt")),
        "--tls-key-file",
        &text(path("rsa.key")),
        "--tls-key-file-pass",
        "secret",
        "--tls-ca-cert-file",
        &text(path("all.crt")),
        "--logfile",
        "log",
    ]);
    let mut plain = server.connect();
    let mut present = |name: &str| {
        let (certificate, key) =
            (text(path(&format!("{name}.crt"))), text(path(&format!("{name}.key"))));
        let files = ["CONFIG", "SET", "tls-cert-file", &certificate, "tls-key-file", &key];
        show(&plain.call(&files))
    };
    // The server trusts `all.crt`; the client only what it has to.
    let ping = |client: &str, authority: &str| {
        let tls = ClientTls {
            ca_cert_file: Some(path(&format!("{authority}.crt"))),
            cert_file: Some(path(&format!("{client}.crt"))),
            key_file: Some(path(&format!("{client}.key"))),
            ..ClientTls::default()
        };
        let connected = Client::connect((Ipv4Addr::LOCALHOST, port)).expect("a server");
        let config = tls.config().map_err(std::io::Error::other);
        let connected = config.and_then(|config| connected.start_tls("localhost", config));
        show(&connected.and_then(|mut client| client.call(&["PING"])))
    };
    for name in ["rsa", "version-1", "nameless", "authority", "p521", "ed25519", "self", "old-self"]
    {
        assert_eq!(present(name), "OK", "{name}");
        let authority = if name.ends_with("self") { name } else { "ca" };
        assert_eq!(ping("rsa", authority), "PONG", "{name} as the server's");
        assert_eq!(present("rsa"), "OK");
        assert_eq!(ping(name, "ca"), "PONG", "{name} as the client's");
    }
    for name in [
        "der",
        "windows",
        "trusted",
        "old-aes128",
        "old-aes256",
        "old-des3",
        "pkcs12-3des",
        "pkcs12-2des",
        "pbes2-des3",
        "pbes2-sha1",
    ] {
        assert_eq!(present(name), "OK", "{name}");
        assert_eq!(ping("rsa", "ca"), "PONG", "{name}");
    }
    for (name, reason) in [
        ("short", "has to be RSA with 2048 to 8192 bits"),
        ("bitcoin", "ECDSA on P-256, P-384 or P-521"),
        ("foreign", "does not belong to the certificate"),
    ] {
        assert!(present(name).contains("Check server logs"), "{name}");
        let log = fs::read_to_string(server.path("log")).expect("a log");
        assert!(log.contains(reason), "{name}: {log}");
    }
    assert!(ping("rsa", "self").contains("UnknownIssuer"), "another authority");
    assert!(ping("old-aes128", "ca").contains("Cannot decrypt"), "the password is unknown");
}
