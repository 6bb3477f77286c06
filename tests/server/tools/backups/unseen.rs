//! The commands by which a server writes its own backups are no commands of clients.

use super::{ask, backups};
use crate::support::{Server, eventually, print};

#[test]
fn the_slow_log_monitors_and_statistics_show_only_clients() {
    let flags = ["--backup-interval", "1", "--appendonly", "yes", "--slowlog-log-slower-than", "0"];
    let server = Server::headcount(&flags);
    let (mut client, mut monitor) = (server.connect(), server.connect());
    ask(&mut client, "INCR views");
    ask(&mut monitor, "MONITOR");
    ask(&mut client, "CONFIG RESETSTAT");
    ask(&mut client, "SLOWLOG RESET");

    // The first new backup may have begun before the resets.
    let folder = server.path("backups");
    let known = backups(&folder).0.len();
    eventually("two more backups are written", || backups(&folder).0.len() >= known + 2);

    assert_eq!(ask(&mut client, "SLOWLOG LEN"), "(integer) 1", "only SLOWLOG RESET");
    let statistics = ask(&mut client, "INFO commandstats");
    assert_eq!(statistics.matches("cmdstat_").count(), 3, "{statistics}");
    let first = print::redis_cli(&monitor.receive().expect("a line of MONITOR"));
    assert!(first.contains("commandstats"), "{first}");
}
