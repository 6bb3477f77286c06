//! CONFIG SET and CONFIG REWRITE on running servers. Most tests run against both Headcount and
//! redis-server.

use crate::support::{CONFIG_FILE, Kind, Server, against_both, eventually, free_port, print};
use headcount_client::{Client, Reply};
use headcount_config::{Config, lines};
use headcount_needs::needs;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

/// Returns strings as they are, and other replies as redis-cli shows them.
fn call(client: &mut Client, words: &[&str]) -> String {
    let reply = client.call(words).expect("a reply");
    match &reply {
        Reply::Simple(_) | Reply::Bulk(_) | Reply::Error(_) => print::text(&reply),
        other => print::redis_cli(other),
    }
}

fn set(client: &mut Client, name: &str, value: &str) {
    assert_eq!(call(client, &["CONFIG", "SET", name, value]), "OK", "{name} {value}");
}

fn connect(port: u16) -> Option<Client> {
    let mut client = Client::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).ok()?;
    client.set_timeout(Some(crate::support::patience())).expect("a timeout");
    Some(client)
}

#[test]
fn the_port_can_change() {
    against_both(&["--bind", "127.0.0.1"], |server| {
        let mut client = server.connect();
        let port = free_port();
        set(&mut client, "port", &port.to_string());
        let mut other = connect(port).expect("the new port");
        assert_eq!(call(&mut other, &["PING"]), "PONG");
        assert!(TcpStream::connect(server.address()).is_err(), "the old port is closed");
        assert_eq!(call(&mut client, &["PING"]), "PONG", "existing connections stay open");
        set(&mut client, "port", "0");
        assert!(connect(port).is_none(), "no port at all");
        set(&mut client, "port", &server.port.to_string());
        assert_eq!(call(&mut server.connect(), &["PING"]), "PONG");
    });
}

#[test]
fn config_set_changes_nothing_if_the_port_is_in_use() {
    against_both(&["--bind", "127.0.0.1"], |server| {
        let mut client = server.connect();
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let taken = taken.local_addr().map(|address| (taken, address.port())).expect("its number");
        let port = taken.1.to_string();
        let refused = "ERR CONFIG SET failed (possibly related to argument 'port') - Unable to \
                       listen on this port. Check server logs.";
        assert_eq!(call(&mut client, &["CONFIG", "SET", "hz", "33", "port", &port]), refused);
        assert_eq!(call(&mut server.connect(), &["PING"]), "PONG", "the old port is still open");
        assert!(call(&mut client, &["CONFIG", "GET", "hz"]).contains("10"), "nothing was set");
        let reply = call(&mut client, &["CONFIG", "GET", "port"]);
        assert!(reply.contains(&server.port.to_string()), "{reply}");
    });
}

#[test]
fn addresses_can_change() {
    against_both(&["--bind", "127.0.0.1"], |server| {
        let mut client = server.connect();
        // This address is reserved for documentation, so no machine has it.
        let refused = "ERR CONFIG SET failed (possibly related to argument 'bind') - Failed to \
                       bind to specified addresses.";
        for addresses in ["192.0.2.1", "127.0.0.1 192.0.2.1", "127.0.0.1 127.0.0.1"] {
            assert_eq!(call(&mut client, &["CONFIG", "SET", "bind", addresses]), refused);
            assert_eq!(call(&mut server.connect(), &["PING"]), "PONG", "{addresses}");
        }
        let both = ["CONFIG", "SET", "bind", "192.0.2.1", "port", "1"];
        assert_eq!(
            call(&mut client, &both),
            refused,
            "the error names the first of two directives"
        );
        set(&mut client, "bind", "127.0.0.2 -192.0.2.1");
        let there = SocketAddr::from((Ipv4Addr::new(127, 0, 0, 2), server.port));
        let mut other = Client::connect(there).expect("the new address");
        assert_eq!(call(&mut other, &["PING"]), "PONG");
        assert!(TcpStream::connect(server.address()).is_err(), "the old address is closed");
        set(&mut client, "bind", "127.0.0.1 127.0.0.2");
        for _ in 0..4 {
            assert_eq!(call(&mut server.connect(), &["PING"]), "PONG");
            let mut other = Client::connect(there).expect("the other address");
            assert_eq!(call(&mut other, &["PING"]), "PONG");
        }
    });
}

#[test]
fn the_log_level_can_change() {
    against_both(&["--logfile", "log", "--loglevel", "warning"], |server| {
        let accepted = || {
            let log = fs::read_to_string(server.path("log")).unwrap_or_default();
            log.matches("Accepted").count()
        };
        let mut client = server.connect();
        assert_eq!(accepted(), 0);
        set(&mut client, "loglevel", "verbose");
        call(&mut server.connect(), &["PING"]);
        eventually("the connection is in the log", || accepted() == 1);
        set(&mut client, "loglevel", "warning");
        call(&mut server.connect(), &["PING"]);
        assert_eq!(accepted(), 1);
    });
}

#[test]
fn maxclients_and_timeout_can_change() {
    against_both(&[], |server| {
        let mut client = server.connect();
        eventually("the other clients have disconnected", || {
            call(&mut client, &["INFO", "clients"]).contains("connected_clients:1\r")
        });
        set(&mut client, "maxclients", "1");
        let mut second = server.connect();
        let full = second.receive().expect("a refusal");
        assert_eq!(full, Reply::Error("ERR max number of clients reached".into()));
        set(&mut client, "maxclients", "100");
        let mut idle = server.connect();
        assert_eq!(call(&mut idle, &["PING"]), "PONG");
        set(&mut client, "timeout", "1");
        eventually("the idle client is closed", || {
            call(&mut client, &["INFO", "clients"]).contains("connected_clients:1\r")
        });
        assert!(idle.call(&["PING"]).is_err());
    });
}

#[test]
fn the_output_limit_applies_to_a_single_reply_too() {
    against_both(&[], |server| {
        let mut client = server.connect();
        set(&mut client, "client-output-buffer-limit", "normal 100000 0 0");
        assert_eq!(call(&mut client, &["SETRANGE", "long", "99000", "x"]), "(integer) 99001");
        assert!(client.call(&["GET", "long"]).is_ok(), "a reply below the limit");
        // Redis does not count the first 16 kB of output.
        assert_eq!(call(&mut client, &["APPEND", "long", &"y".repeat(40_000)]), "(integer) 139001");
        assert!(
            client.call(&["GET", "long"]).is_err(),
            "a reply above the limit, however fast it is read"
        );
        let mut other = server.connect();
        for word in [&["MULTI"][..], &["SET", "k", "v"], &["GET", "long"], &["INCR", "n"]] {
            call(&mut other, word);
        }
        assert!(other.call(&["EXEC"]).is_err());
        let mut last = server.connect();
        assert_eq!(call(&mut last, &["GET", "n"]), "1", "the whole transaction was executed");
    });
}

#[test]
fn maxmemory_clients_closes_the_largest_clients() {
    against_both(&[], |server| {
        let mut protected = server.connect();
        assert_eq!(call(&mut protected, &["CLIENT", "NO-EVICT", "on"]), "OK");
        let (mut small, mut large) = (server.connect(), server.connect());
        assert_eq!(call(&mut small, &["PING"]), "PONG");
        // This request is never completed.
        let part = [&b"*2\r\n$3\r\nGET\r\n$9000000\r\n"[..], &vec![b'x'; 3_000_000]].concat();
        large.send_raw(&part).expect("it is sent");
        eventually("the server has received the part", || {
            call(&mut protected, &["CLIENT", "LIST"]).lines().any(|line| {
                let field = line.split_whitespace().find_map(|word| word.strip_prefix("tot-mem="));
                field
                    .and_then(|bytes| bytes.parse().ok())
                    .is_some_and(|bytes: u64| bytes > 2_900_000)
            })
        });
        eventually("the argument that is still arriving is in the query buffer", || {
            call(&mut protected, &["CLIENT", "LIST"]).contains(" qbuf=3000000 ")
        });
        set(&mut protected, "maxmemory-clients", "2mb");
        assert!(large.receive().is_err(), "the largest client is disconnected");
        assert_eq!(server.info("evicted_clients").as_deref(), Some("1"));
        assert_eq!(call(&mut small, &["PING"]), "PONG");
        let mut next = server.connect();
        let queued = "x".repeat(1_500_000);
        call(&mut next, &["MULTI"]);
        let refused = (0..2).any(|_| next.call(&["SET", "k", &queued]).is_err());
        assert!(refused || next.call(&["PING"]).is_err(), "commands that wait for EXEC count");
        assert_eq!(call(&mut protected, &["PING"]), "PONG");
    });
}

#[test]
fn latency_tracking_can_change() {
    against_both(&["--enable-debug-command", "yes"], |server| {
        let mut client = server.connect();
        let mut percentiles = |command: &str| {
            let info = call(&mut client, &["INFO", "latencystats"]);
            let name = format!("latency_percentiles_usec_{command}:");
            info.lines().find_map(|line| Some(line.strip_prefix(&name)?.trim().to_owned()))
        };
        let mut other = server.connect();
        set(&mut other, "latency-tracking", "no");
        call(&mut other, &["SET", "k", "v"]);
        assert_eq!(percentiles("set"), None);
        set(&mut other, "latency-tracking", "yes");
        call(&mut other, &["SET", "k", "v"]);
        assert!(percentiles("set").is_some_and(|values| values.starts_with("p50=")));
        set(&mut other, "latency-tracking-info-percentiles", "0.0 99.95");
        let both = percentiles("set").expect("a line for the command");
        assert!(both.starts_with("p0=") && both.contains(",p99.95="), "{both}");
        call(&mut other, &["DEBUG", "SLEEP", "0.05"]);
        let slept = percentiles("debug").expect("a line for the command");
        let most = slept.split("p99.95=").nth(1).and_then(|us| us.parse::<f64>().ok());
        assert!(most.is_some_and(|us| us >= 50_000.0), "{slept}");
    });
}

#[test]
fn latency_latest_shows_slow_expiry_in_the_background() {
    against_both(&[], |server| {
        let mut client = server.connect();
        set(&mut client, "latency-monitor-threshold", "1");
        // All of these keys have expired when the script ends, so one cycle finds them.
        let write = "for key = 1, 20000 do redis.call('SET', key, 1, 'PX', 1) end";
        eventually("LATENCY LATEST shows it", || {
            call(&mut client, &["EVAL", write, "0"]);
            std::thread::sleep(std::time::Duration::from_millis(200));
            call(&mut client, &["LATENCY", "LATEST"]).contains("expire-cycle")
        });
    });
}

/// Returns the timer of a server's socket from the kernel's table: 0 for none, 2 for keepalive.
fn kernel_timer(server_port: u16, client_port: u16) -> Option<u8> {
    let sockets = fs::read_to_string("/proc/net/tcp").expect("the kernel's table");
    let (local, remote) = (format!(":{server_port:04X}"), format!(":{client_port:04X}"));
    let line = sockets.lines().find(|line| {
        let mut fields = line.split_whitespace().skip(1);
        let mut next_is = |port: &str| fields.next().is_some_and(|field| field.ends_with(port));
        next_is(&local) && next_is(&remote)
    })?;
    line.split_whitespace().nth(5)?.split(':').next()?.parse().ok()
}

#[needs("linux")]
#[test]
fn keepalive_can_change_for_new_connections() {
    against_both(&[], |server| {
        let timer = || {
            let mut client = server.connect();
            let info = call(&mut client, &["CLIENT", "INFO"]);
            let address = info.split("addr=127.0.0.1:").nth(1).expect("the client's address");
            let port = address.split(' ').next().and_then(|port| port.parse().ok());
            // Until the last reply is acknowledged, the socket has a retransmission timer instead.
            std::thread::sleep(Duration::from_millis(300));
            kernel_timer(server.port, port.expect("a port"))
        };
        assert_eq!(timer(), Some(2), "the default is on");
        set(&mut server.connect(), "tcp-keepalive", "0");
        assert_eq!(timer(), Some(0));
        set(&mut server.connect(), "tcp-keepalive", "100");
        assert_eq!(timer(), Some(2));
    });
}

#[test]
fn the_password_can_change() {
    against_both(&[], |server| {
        let mut client = server.connect();
        set(&mut client, "requirepass", "secret");
        assert_eq!(call(&mut client, &["PING"]), "PONG", "existing connections stay logged in");
        let mut new = server.connect();
        assert_eq!(call(&mut new, &["PING"]), "NOAUTH Authentication required.");
        assert_eq!(call(&mut new, &["AUTH", "secret"]), "OK");
        set(&mut new, "requirepass", "");
        assert_eq!(call(&mut server.connect(), &["PING"]), "PONG");
    });
}

#[test]
fn maxmemory_can_change() {
    against_both(&[], |server| {
        let mut client = server.connect();
        set(&mut client, "maxmemory", "1");
        let refused = "OOM command not allowed when used memory > 'maxmemory'.";
        assert_eq!(call(&mut client, &["SET", "k", "v"]), refused);
        set(&mut client, "maxmemory", "1gb");
        assert_eq!(call(&mut client, &["SET", "k", "v"]), "OK");
        set(&mut client, "maxmemory-policy", "allkeys-random");
        set(&mut client, "maxmemory", "1");
        eventually("the key is evicted", || call(&mut client, &["GET", "k"]) == "(nil)");
        let evicted = call(&mut client, &["INFO", "stats"]);
        assert!(evicted.contains("evicted_keys:1\r"), "{evicted}");
    });
}

#[test]
fn hz_can_change() {
    against_both(&[], |server| {
        let mut client = server.connect();
        set(&mut client, "hz", "77");
        let info = call(&mut client, &["INFO", "server"]);
        assert!(info.contains("configured_hz:77\r"), "{info}");
    });
}

#[test]
fn slowlog_and_latency_thresholds_can_change() {
    against_both(&["--slowlog-log-slower-than", "-1"], |server| {
        let mut client = server.connect();
        let mut slow = || call(&mut client, &["SLOWLOG", "LEN"]);
        assert_eq!(slow(), "(integer) 0");
        set(&mut server.connect(), "slowlog-log-slower-than", "0");
        eventually("commands are slow", || slow() == "(integer) 4");
        set(&mut server.connect(), "slowlog-max-len", "2");
        slow();
        assert_eq!(slow(), "(integer) 2");
        set(&mut client, "latency-monitor-threshold", "5");
        assert_eq!(call(&mut client, &["DEBUG", "SLEEP", "0.02"]), "OK");
        if server.kind == Kind::Redis {
            // In Redis, DEBUG SLEEP blocks the server and therefore counts as slow.
            let latest = call(&mut client, &["LATENCY", "LATEST"]);
            assert!(latest.contains("command"), "{latest}");
        }
    });
}

#[needs("linux")]
#[test]
fn the_working_directory_can_change() {
    against_both(&["--enable-protected-configs", "yes"], |server| {
        let mut client = server.connect();
        fs::create_dir(server.path("inner")).expect("a folder");
        let refused = "ERR CONFIG SET failed (possibly related to argument 'dir') - No such file \
                       or directory";
        assert_eq!(call(&mut client, &["CONFIG", "SET", "dir", "missing"]), refused);
        set(&mut client, "dir", "inner");
        let inner = fs::canonicalize(server.path("inner")).expect("its path");
        let reply = call(&mut client, &["CONFIG", "GET", "dir"]);
        assert!(reply.contains(&inner.display().to_string()), "{reply}");
        let real = fs::read_link(format!("/proc/{}/cwd", server.pid())).expect("its folder");
        assert_eq!(real, inner);
    });
}

#[test]
fn config_rewrite_keeps_comments_and_writes_changes() {
    let text = "# A comment.\nmaxclients 50\n";
    for server in Server::both_with_file(text) {
        let path = server.path(CONFIG_FILE);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("a mode");
        let mut client = server.connect();
        set(&mut client, "maxclients", "60");
        set(&mut client, "requirepass", "a \"secret\"");
        assert_eq!(call(&mut client, &["CONFIG", "REWRITE"]), "OK");
        let written = fs::read_to_string(&path).expect("the file");
        assert!(written.starts_with("# A comment.\nmaxclients 60\n"), "{written}");
        assert!(written.contains("# Generated by CONFIG REWRITE\n"), "{written}");
        assert!(written.contains("\nrequirepass \"a \\\"secret\\\"\"\n"), "{written}");
        let folder = path.parent().expect("a folder");
        assert_eq!(fs::read_dir(folder).expect("the folder").count(), 1, "nothing is left over");
        if server.kind == Kind::Headcount {
            // Redis makes this file readable for all users.
            let mode = fs::metadata(&path).expect("the file").permissions().mode();
            assert_eq!(mode & 0o777, 0o600);
        }
        fs::remove_dir_all(folder).expect("a folder to remove");
        let refused = "ERR Rewriting config file: No such file or directory";
        assert_eq!(call(&mut client, &["CONFIG", "REWRITE"]), refused);
    }
}

#[test]
fn a_complete_rewrite_can_be_read_again() {
    let text =
        "enable-debug-command yes\nhash-max-listpack-entries 20\nhash-max-ziplist-entries 21\n";
    for server in Server::both_with_file(text) {
        let mut client = server.connect();
        assert!(call(&mut client, &["CONFIG", "GET", "hash-max-listpack-entries"]).contains("21"));
        assert_eq!(call(&mut client, &["DEBUG", "CONFIG-REWRITE-FORCE-ALL"]), "OK");
        let written = fs::read_to_string(server.path(CONFIG_FILE)).expect("the file");
        assert!(written.contains("\ntcp-keepalive 300\n"), "{written}");
        if server.kind == Kind::Headcount {
            let mut config = Config::default();
            for line in lines(written.as_bytes()) {
                let words = line.words.expect("quotes that fit");
                let (name, arguments) = words.split_first().expect("a name");
                let set = config.apply(name, arguments);
                set.unwrap_or_else(|error| panic!("{error}: {}", line.number));
            }
            assert_eq!(config.encodings.hash_max_listpack_entries, 21);
            assert_eq!(config.port, server.port);
        }
    }
}

/// Enabling the log locks all keys. They may include keys that the transaction itself has locked.
#[test]
fn a_transaction_can_enable_the_log() {
    let server = Server::headcount(&["--appendonly", "no", "--save", ""]);
    let mut client = server.connect();
    assert_eq!(call(&mut client, &["MULTI"]), "OK");
    for queued in [&["SET", "a", "1"][..], &["CONFIG", "SET", "appendonly", "yes"], &["INCR", "a"]]
    {
        assert_eq!(call(&mut client, queued), "QUEUED");
    }
    assert_eq!(call(&mut client, &["EXEC"]), "1) OK\n2) OK\n3) (integer) 2");
    eventually("the log has the transaction", || {
        call(&mut client, &["WAITAOF", "1", "0", "100"]) == "1) (integer) 1\n2) (integer) 0"
    });
}
