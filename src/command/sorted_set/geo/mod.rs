//! Geo commands. A place is a member of a sorted set whose score is the number of its cell in a
//! grid ([`geohash`]).

mod add;
mod area;
mod geohash;
mod query;
mod read;
mod search;
mod units;

use super::{GROW, READ, READS, UPDATES};
use crate::table::class::{ClassRule, decision_if_any, read_unless_any};
use crate::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use query::Form;

const BASE: Command = Command { group: CommandGroup::Geo, ..Command::routed(Route::ByKey) };

const GROW_MOVABLE: Flags = GROW.or(Flags::MOVABLEKEYS);

/// The key access of GEORADIUS and GEORADIUSBYMEMBER, whose options begin at `first`.
const fn reads_and_stores(first: i16) -> [KeySpec; 3] {
    let store = KeyPositions::AfterWord { word: "STORE", first };
    let store_distances = KeyPositions::AfterWord { word: "STOREDIST", first };
    [
        KeySpec::first(&["RO", "access"]),
        KeySpec { place: store, access: &["OW", "update"] },
        KeySpec { place: store_distances, access: &["OW", "update"] },
    ]
}

const STORES: &[KeySpec] = &[
    KeySpec::first(&["OW", "update"]),
    KeySpec {
        place: KeyPositions::Range { first: 2, last: 2, step: 1 },
        access: &["RO", "access"],
    },
];

const SEARCH_COMPLEXITY: &str =
    "O(N+log(M)) for N members in the grid cells that cover the area, and M in the area itself";
const RADIUS_COMPLEXITY: &str =
    "O(N+log(M)) for N members in the grid cells that cover the circle, and M in the sorted set";

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "geoadd",
        class: ClassRule::OVERWRITE
            .unless(|it, _| decision_if_any(it.from(2).first(2), &["nx", "xx"])),
        arity: -5,
        flags: GROW,
        keys: UPDATES,
        since: "3.2.0",
        summary: "Stores members with their longitude and latitude in a sorted set.",
        complexity: "O(log(N)) per given member, for N members in the sorted set",
        syntax: "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
        run: add::geoadd,
        ..BASE
    },
    Command {
        name: "geodist",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "3.2.0",
        summary: "Computes how far apart two members are.",
        syntax: "key member1 member2 [M | KM | FT | MI]",
        run: read::geodist,
        ..BASE
    },
    Command {
        name: "geohash",
        arity: -2,
        flags: READ,
        keys: READS,
        since: "3.2.0",
        summary: "Replies with the geohash of each given member's position.",
        complexity: "O(1) per given member",
        syntax: "key member [member ...]",
        run: read::geohash,
        ..BASE
    },
    Command {
        name: "geopos",
        arity: -2,
        flags: READ,
        keys: READS,
        since: "3.2.0",
        summary: "Replies with the coordinates of each given member.",
        complexity: "O(1) per given member",
        syntax: "key member [member ...]",
        run: read::geopos,
        ..BASE
    },
    Command {
        name: "georadius",
        class: ClassRule::DECISION
            .unless(|it, _| read_unless_any(it.from(5), &["store", "storedist"])),
        arity: -6,
        flags: GROW_MOVABLE,
        keys: &reads_and_stores(6),
        since: "3.2.0",
        summary: "Finds the members in a circle around a point, and replies with them or stores \
                  them.",
        complexity: RADIUS_COMPLEXITY,
        syntax: "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] \
            [WITHHASH] [COUNT count [ANY]] [ASC | DESC] [STORE key] [STOREDIST key]",
        run: |call| search::search(call, Form::Radius { by_member: false, may_store: true }),
        ..BASE
    },
    Command {
        name: "georadius_ro",
        arity: -6,
        flags: READ,
        keys: READS,
        since: "3.2.10",
        summary: "GEORADIUS without the options that store.",
        complexity: RADIUS_COMPLEXITY,
        syntax: "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] \
            [WITHHASH] [COUNT count [ANY]] [ASC | DESC]",
        run: |call| search::search(call, Form::Radius { by_member: false, may_store: false }),
        ..BASE
    },
    Command {
        name: "georadiusbymember",
        class: ClassRule::DECISION
            .unless(|it, _| read_unless_any(it.from(5), &["store", "storedist"])),
        arity: -5,
        flags: GROW_MOVABLE,
        keys: &reads_and_stores(5),
        since: "3.2.0",
        summary: "Finds the members in a circle around a member, and replies with them or stores \
                  them.",
        complexity: RADIUS_COMPLEXITY,
        syntax: "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT \
            count [ANY]] [ASC | DESC] [STORE key] [STOREDIST key]",
        run: |call| search::search(call, Form::Radius { by_member: true, may_store: true }),
        ..BASE
    },
    Command {
        name: "georadiusbymember_ro",
        arity: -5,
        flags: READ,
        keys: READS,
        since: "3.2.10",
        summary: "GEORADIUSBYMEMBER without the options that store.",
        complexity: RADIUS_COMPLEXITY,
        syntax: "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT \
            count [ANY]] [ASC | DESC]",
        run: |call| search::search(call, Form::Radius { by_member: true, may_store: false }),
        ..BASE
    },
    Command {
        name: "geosearch",
        arity: -7,
        flags: READ,
        keys: READS,
        since: "6.2.0",
        summary: "Finds the members in a circle or rectangle around a point or member.",
        complexity: SEARCH_COMPLEXITY,
        syntax: "key <FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius <M | KM \
            | FT | MI> | BYBOX width height <M | KM | FT | MI>> [ASC | DESC] [COUNT count [ANY]] \
            [WITHCOORD] [WITHDIST] [WITHHASH]",
        run: |call| search::search(call, Form::Search { stores: false }),
        ..BASE
    },
    Command {
        name: "geosearchstore",
        arity: -8,
        flags: GROW,
        keys: STORES,
        since: "6.2.0",
        summary: "Writes the result of GEOSEARCH to a key.",
        complexity: SEARCH_COMPLEXITY,
        syntax: "destination source <FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS \
            radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> [ASC | DESC] \
            [COUNT count [ANY]] [STOREDIST]",
        run: |call| search::search(call, Form::Search { stores: true }),
        ..BASE
    },
];
