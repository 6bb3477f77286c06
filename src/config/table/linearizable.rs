//! Directives of linearizable keys.

use super::Mutability::{AtRunTime, AtStart};
use super::{Directive, DirectiveSection, INT_MAX, ValueKind, number};
use crate::linearizable::{PREFIX, VOTERS};
use crate::number::Unit;

pub(crate) const LINEARIZABLE: DirectiveSection = DirectiveSection {
    title: "Linearizable keys",
    directives: &[
        Directive::new(
            "linearizable-lease",
            AtStart,
            number!(linearizable.lease_ms, Plain, 0..=10_000),
            "Milliseconds for which voters allow a key's owner to answer reads alone; 0: each read asks a quorum.
If an owner falls silent, no other node can take over until its lease has ended. The clocks of
voters may run up to 1 % faster or slower than those of owners.",
        ),
        Directive::new(
            "linearizable-prefix",
            AtStart,
            ValueKind::Words(PREFIX),
            "Keys whose names start with this prefix are linearizable.
No two INCRs of such a key get the same reply, whichever nodes the clients use. The line may be
repeated; `\"\"` clears the prefixes of earlier lines. All nodes need the same prefixes, and
`appendonly yes`. Prefixes are separated by blanks, and are not patterns. One that contains any of
`# , ; * ' \\`, begins with `-`, `=`, `[`, `//`, `${` or `$(`, or ends with `.conf` has to be in quotes
in a file. If it ends with `*` or `,`, or contains `:,`, these two are written `\\x2a` and `\\x2c`.",
        ),
        Directive::new(
            "linearizable-read-quorum",
            AtStart,
            number!(linearizable.read_quorum, Plain, 0..=16),
            "Number of voters that must answer before a read completes or a new owner takes over; 0: a majority.
The sum of this and linearizable-write-quorum must exceed the number of voters.",
        ),
        Directive::new(
            "linearizable-timeout",
            AtRunTime,
            number!(linearizable.timeout_ms, Plain, 10..=INT_MAX),
            "Milliseconds after which a command on a linearizable key fails with NOQUORUM or UNKNOWN.
NOQUORUM: it was not executed. UNKNOWN: it may have been; retry with the same ONCE token.",
        ),
        Directive::new(
            "linearizable-token-retention",
            AtStart,
            number!(linearizable.token_retention_s, Plain, 1..=INT_MAX),
            "Seconds for which a linearizable key remembers the reply to a ONCE token.",
        ),
        Directive::new(
            "linearizable-tokens-max",
            AtStart,
            number!(linearizable.tokens_max, Plain, 0..=100_000),
            "Maximum number of ONCE tokens that a linearizable key remembers. Beyond it, or once their
replies take 64 MiB, new tokens are refused.",
        ),
        Directive::new(
            "linearizable-voters",
            AtStart,
            ValueKind::Words(VOTERS),
            "Address of a voter's cluster-port, as host:port. The line may be repeated, for up to 16 voters.
All nodes that start together need the same voters, in any order. The voters agree on their first
configuration once all of them have connected to each other; from then on, only CLUSTER VOTER
changes it. Required on nodes with a cluster-port; a node without one is its own only voter.",
        ),
        Directive::new(
            "linearizable-write-quorum",
            AtStart,
            number!(linearizable.write_quorum, Plain, 0..=16),
            "Number of voters that must have stored a write before it is acknowledged; 0: a majority.",
        ),
    ],
};
