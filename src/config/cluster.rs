//! Cluster directives with a syntax of their own: addresses, names and the node id.

use super::kind::CustomSyntax;
use super::settings::Config;
use headcount_base::FIRST_GROUP;
use std::path::PathBuf;

const NO_ADDRESS: &str = "argument must be host:port";
/// Maximum length of a host name. DNS names are always shorter.
const MAX_HOST_BYTES: usize = 255;
/// Maximum length of what is shown of a zone.
const MAX_ZONE_BYTES: usize = 255;
/// Maximum length of the name of a region.
const MAX_REGION_BYTES: usize = 64;

/// Addresses that this node announces to other nodes and to clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announce {
    /// `cluster-announce`: the `host:port` at which other nodes reach this node's `cluster-port`.
    pub address: Option<String>,
    /// `cluster-announce-ip`: the host that is returned to cluster clients.
    pub host: Option<String>,
    /// `cluster-announce-port`: the port that is returned to cluster clients, or 0 for `port`.
    pub port: u16,
    /// `cluster-announce-tls-port`: the port that is returned to cluster clients with TLS, or 0 for
    /// `tls-port`.
    pub tls_port: u16,
}

/// Which member of the cluster this node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberSettings {
    /// `cluster-node-id`, which is never 0, or `None` if the node chooses one.
    pub id: Option<u32>,
    /// `cluster-group`: the group of nodes that hold the same keys as this one.
    pub group: String,
    /// `cluster-enabled`: whether clients are sent to the group that has their keys, as by a node
    /// of Redis Cluster.
    pub redirects: bool,
    /// `availability-zone` as it was given. As in Valkey, it may be any string.
    pub(crate) zone: Vec<u8>,
    /// `cluster-region` as it was given.
    pub(crate) region: String,
    /// `cluster-secret-file`: the file from which the secret has come.
    pub(crate) secret_file: Option<PathBuf>,
}

impl MemberSettings {
    /// The zone that clients are shown, without control characters; empty if there is none.
    pub fn zone(&self) -> String {
        let start = self.zone.get(..MAX_ZONE_BYTES).unwrap_or(&self.zone);
        String::from_utf8_lossy(start).replace(char::is_control, "_")
    }

    /// The region of this node; empty if it has none. In the name of a zone that serves as one,
    /// `_` replaces what a region cannot contain.
    pub fn region(&self) -> String {
        let given = if self.region.is_empty() { &self.zone } else { self.region.as_bytes() };
        let shown = |byte: &u8| if fits_region(*byte) { char::from(*byte) } else { '_' };
        given.iter().take(MAX_REGION_BYTES).map(shown).collect()
    }

    /// The server mode, as INFO and HELLO report it.
    pub fn mode(&self) -> &'static str {
        if self.redirects { "cluster" } else { "standalone" }
    }
}

impl Default for MemberSettings {
    fn default() -> MemberSettings {
        let (zone, region, secret_file) = Default::default();
        MemberSettings {
            id: None,
            group: FIRST_GROUP.to_owned(),
            redirects: false,
            zone,
            region,
            secret_file,
        }
    }
}

/// The directive `cluster-peer`. Each line names one or more peers, and the peers of all lines are
/// combined without duplicates.
pub(super) const CLUSTER_PEER: CustomSyntax = CustomSyntax {
    syntax: "host:port …",
    show: |config| config.cluster_peer.join(" "),
    lines: |config| lines_of(&config.cluster_peer),
    set: |config, arguments| add_addresses(&mut config.cluster_peer, arguments),
    reset: |_| {},
};

/// Returns a line for each address, or a single line `""` if there is none.
pub(super) fn lines_of(addresses: &[String]) -> Vec<String> {
    match addresses {
        [] => vec!["\"\"".to_owned()],
        addresses => addresses.to_vec(),
    }
}

/// Adds the addresses of one line. An empty argument removes all earlier ones.
pub(super) fn add_addresses(
    addresses: &mut Vec<String>,
    arguments: &[&[u8]],
) -> Result<(), &'static str> {
    let mut all = addresses.clone();
    for argument in arguments {
        if argument.is_empty() {
            all.clear();
            continue;
        }
        let address = parse_address(argument).ok_or(NO_ADDRESS)?;
        if !all.contains(&address) {
            all.push(address);
        }
    }
    *addresses = all;
    Ok(())
}

pub(super) fn set_announce(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    config.cluster_announce.address = match value {
        b"" => None,
        address => Some(parse_address(address).ok_or(NO_ADDRESS)?),
    };
    Ok(())
}

pub(super) fn set_announce_host(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    let is_host = |host: &&str| {
        let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".:-_".contains(&byte);
        host.len() <= MAX_HOST_BYTES && host.bytes().all(fits)
    };
    let host = std::str::from_utf8(value).ok().filter(is_host);
    let host = host.ok_or("argument must be a host name or an IP address")?;
    config.cluster_announce.host = (!host.is_empty()).then(|| host.to_owned());
    Ok(())
}

pub(super) fn set_group(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_name = |name: &&str| (1..=32).contains(&name.len()) && name.bytes().all(fits);
    let name = std::str::from_utf8(value).ok().filter(is_name);
    let name = name.ok_or("argument must be 1 to 32 letters, digits, _ or -")?;
    config.cluster_member.group = name.to_owned();
    Ok(())
}

pub(super) fn set_zone(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    config.cluster_member.zone = value.to_vec();
    Ok(())
}

fn fits_region(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)
}

pub(super) fn set_region(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    let is_name = |name: &&str| name.len() <= MAX_REGION_BYTES && name.bytes().all(fits_region);
    let name = std::str::from_utf8(value).ok().filter(is_name);
    let name = name.ok_or("argument must be up to 64 letters, digits, _, - or dots")?;
    config.cluster_member.region = name.to_owned();
    Ok(())
}

pub(super) fn show_node_id(config: &Config) -> Vec<u8> {
    config.cluster_member.id.map(|id| format!("{id:08x}")).unwrap_or_default().into()
}

pub(super) fn set_node_id(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    const NO_ID: &str = "argument must be 1 to 8 hexadecimal digits, and not 0";
    config.cluster_member.id = match value {
        b"" => None,
        digits => Some(parse_node_id(digits).ok_or(NO_ID)?),
    };
    Ok(())
}

/// Parses a node id, which has 1 to 8 hexadecimal digits in any case. 0 is not a valid id.
fn parse_node_id(digits: &[u8]) -> Option<u32> {
    let digits = std::str::from_utf8(digits).ok()?;
    let fits = digits.len() <= 8 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    u32::from_str_radix(digits, 16).ok().filter(|id| fits && *id != 0)
}

/// Parses `host:port`, where an IPv6 address has to be in brackets.
pub fn parse_address(text: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(text).ok()?;
    let (host, port) = text.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(host) => host.strip_suffix(']').filter(|host| host.contains(':'))?,
        None => Some(host).filter(|host| !host.contains(':'))?,
    };
    let number: u16 = port.parse().ok()?;
    (number.to_string() == port).then(|| peer_address(host, number))?
}

/// Formats the address of a node's `cluster-port` as `host:port`, with an IPv6 address in brackets.
/// Returns `None` if the host or the port is invalid.
pub fn peer_address(host: &str, port: u16) -> Option<String> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    let is_name = !host.is_empty() && host.len() <= MAX_HOST_BYTES && host.bytes().all(fits);
    match port {
        0 => None,
        port if is_name => Some(format!("{host}:{port}")),
        port => host.parse::<core::net::Ipv6Addr>().ok().map(|host| format!("[{host}]:{port}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_a_host_and_a_port() {
        for (text, address) in [
            ("10.0.0.1:7000", "10.0.0.1:7000"),
            ("node-1.example.org:65535", "node-1.example.org:65535"),
            ("[::1]:7000", "[::1]:7000"),
            ("[0:0::1]:7000", "[::1]:7000"),
        ] {
            assert_eq!(parse_address(text.as_bytes()).as_deref(), Some(address), "{text}");
        }
        for text in [
            "", "a", ":1", "a:", "a:0", "a:65536", "a:01", "a:+1", "::1:7", "[a]:7", "[::1]",
            "a b:7",
        ] {
            assert_eq!(parse_address(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn a_node_id_is_hexadecimal() {
        for (digits, id) in [("1", 1), ("0000000a", 10), ("FFFFFFFF", u32::MAX)] {
            assert_eq!(parse_node_id(digits.as_bytes()), Some(id), "{digits}");
        }
        for digits in ["", "0", "00000000", "000000001", "+1", "x", "-1"] {
            assert_eq!(parse_node_id(digits.as_bytes()), None, "{digits}");
        }
    }

    fn parse(lines: &[&str]) -> Config {
        let mut config = Config::default();
        for line in lines {
            let words: Vec<&str> = line.split(' ').collect();
            let (name, arguments) = words.split_first().expect("a name");
            config.apply(name, arguments).expect(line);
        }
        config
    }

    #[test]
    fn peers_of_all_lines_are_combined() {
        let config = parse(&["cluster-peer a:1", "cluster-peer b:2 [::1]:3", "CLUSTER-PEER a:1"]);
        assert_eq!(config.cluster_peer, ["a:1", "b:2", "[::1]:3"]);
        let rewritten =
            crate::rewrite(b"cluster-peer x:9\nhz 10\n", &config, crate::RewriteScope::Changed);
        let expected = "cluster-peer a:1\nhz 10\n\n# Generated by CONFIG REWRITE\n\
            cluster-peer b:2\ncluster-peer [::1]:3\n";
        assert_eq!(String::from_utf8_lossy(&rewritten), expected);
        assert_eq!(parse(&["cluster-peer a:1", "cluster-peer "]), Config::default());
    }

    #[test]
    fn the_region_is_the_zone_unless_it_is_set() {
        let place = |lines: &[&str]| {
            let member = parse(lines).cluster_member;
            [member.region(), member.zone()]
        };
        assert_eq!(place(&[]), ["", ""]);
        assert_eq!(place(&["availability-zone eu-1a"]), ["eu-1a", "eu-1a"]);
        assert_eq!(place(&["cluster-region eu", "availability-zone eu-1a"]), ["eu", "eu-1a"]);
        assert_eq!(place(&["availability-zone a,b=\r\n"]), ["a_b___", "a,b=__"]);
    }

    #[test]
    fn a_line_with_an_invalid_address_changes_nothing() {
        let mut config = parse(&["cluster-peer a:1"]);
        let refused = config.apply("cluster-peer", &["c:1", "nowhere"]).expect_err("no port");
        assert_eq!(refused.to_string(), "argument must be host:port");
        assert_eq!(config.cluster_peer, ["a:1"]);
    }

    #[test]
    fn errors_describe_the_expected_value() {
        for (name, given, reason) in [
            ("cluster-node-id", "0", "argument must be 1 to 8 hexadecimal digits, and not 0"),
            ("cluster-region", "eu,us", "argument must be up to 64 letters, digits, _, - or dots"),
            ("cluster-announce", "n1", "argument must be host:port"),
            ("cluster-port", "65536", "argument must be between 0 and 65535 inclusive"),
        ] {
            let error = Config::default().apply(name, &[given]).expect_err(name);
            assert_eq!(error.to_string(), reason, "{name} {given}");
        }
    }
}
