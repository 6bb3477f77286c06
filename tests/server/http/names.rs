//! The names by which requests call the server. A web page can make its own name point to this
//! machine (DNS rebinding), so a request that needs no password must use one that no attacker
//! controls.

use super::{server, status};
use crate::support::show;

const PRIVATE: [&str; 6] = [
    "Host: headcount:6380",
    "Host: headcount.default.svc:6380",
    "Host: headcount-0.headcount-nodes.default.svc.cluster.local:6380",
    "Host: host.docker.internal:6380",
    "Host: my_compose_1:6380",
    "Host: 10.1.2.3:6380",
];
const PUBLIC: [&str; 3] = [
    "Host: evil.example.org:6380",
    "Host: headcount.evil.org",
    "Host: headcount-0.headcount-nodes",
];
const LOGIN: &str = "Authorization: Bearer default:x";

#[test]
fn requests_without_a_password_need_a_name_that_no_attacker_controls() {
    let (server, port) = server(&[]);
    for name in PRIVATE {
        assert_eq!(status(port, "GET /counter", &[name]), 200, "{name}");
        assert_eq!(status(port, "GET /health", &[name]), 200, "{name}");
    }
    for name in PUBLIC {
        assert_eq!(status(port, "GET /counter", &[name]), 403, "{name}");
        // The default user admits any password, so a page could send one.
        assert_eq!(status(port, "GET /counter", &[name, LOGIN]), 403, "{name}");
        assert_eq!(status(port, "GET /health", &[name]), 200, "{name}");
    }
    assert_eq!(show(&server.connect().call(&["DBSIZE"])), "(integer) 0");
}

#[test]
fn a_password_is_proof_enough() {
    let (_server, port) = server(&["--requirepass", "x"]);
    for name in PRIVATE.into_iter().chain(PUBLIC) {
        assert_eq!(status(port, "GET /counter", &[name, LOGIN]), 200, "{name}");
        assert_eq!(status(port, "GET /metrics", &[name, LOGIN]), 200, "{name}");
        assert_eq!(status(port, "GET /counter", &[name]), 401, "{name}");
        assert_eq!(status(port, "GET /counter", &[name, "Authorization: Bearer y"]), 401, "{name}");
        // A browser may add a password to the requests of another site's page.
        for origin in ["Origin: http://evil.example.com", "Origin: null"] {
            assert_eq!(status(port, "POST /increment", &[name, LOGIN, origin]), 403, "{name}");
        }
        let embedded = ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: no-cors", name, LOGIN];
        assert_eq!(status(port, "GET /counter", &embedded), 403, "{name}");
    }
}

#[test]
fn metrics_can_be_read_without_a_login() {
    let (server, port) = server(&["--requirepass", "x"]);
    let mut client = server.connect();
    assert_eq!(show(&client.call(&["AUTH", "x"])), "OK");
    assert_eq!(status(port, "GET /metrics", &[]), 401, "this is off by default");
    assert_eq!(show(&client.call(&["CONFIG", "SET", "http-metrics-without-login", "yes"])), "OK");
    assert_eq!(status(port, "GET /metrics", &[]), 200);
    assert_eq!(status(port, "GET /metrics", &[PRIVATE[0]]), 200);
    assert_eq!(status(port, "GET /metrics", &[PUBLIC[0]]), 403, "not for pages");
    assert_eq!(status(port, "GET /metrics", &["Origin: http://evil.example.org"]), 403);
    assert_eq!(status(port, "GET /metrics", &["Authorization: Bearer wrong"]), 401);
    for path in ["GET /counter", "GET /nodes", "GET /history", "POST /increment"] {
        assert_eq!(status(port, path, &[]), 401, "{path}");
    }
}
