//! Configurations with which a node would count, but not exactly, are refused.

use headcount_server::make_consensus;
use headcount_tools::cli::{self, Invocation};
use std::ffi::OsString;

fn refusal(flags: &[&str]) -> Option<String> {
    let words = [&["--linearizable-prefix", "exact:"], flags].concat();
    let parsed = cli::parse(words.into_iter().map(OsString::from), std::io::empty());
    let Ok(Invocation::Serve(config, _)) = parsed else { panic!("{flags:?}: {parsed:?}") };
    make_consensus(&config).err().map(|error| error.to_string())
}

#[test]
fn a_node_does_not_start_where_it_would_count_alone_or_forget() {
    let (disk, port) = (["--appendonly", "yes"], ["--cluster-port", "7000"]);
    let voters = ["--linearizable-voters", "10.0.0.1:7000 10.0.0.2:7000"];
    for (flags, reason) in [
        (vec!["--appendonly", "no"], Some("needs `appendonly yes`")),
        ([disk, port].concat(), Some("needs linearizable-voters")),
        ([disk, voters].concat(), Some("needs a cluster-port")),
        ([disk, port, voters].concat(), None),
        (disk.to_vec(), None),
    ] {
        let refused = refusal(&flags);
        let is_expected = match (&refused, reason) {
            (Some(text), Some(reason)) => text.contains(reason),
            (refused, reason) => refused.is_none() && reason.is_none(),
        };
        assert!(is_expected, "{flags:?}: {refused:?}");
    }
}
