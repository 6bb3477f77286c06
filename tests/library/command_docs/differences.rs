//! Where COMMAND DOCS differs from that of Redis 7.0 on purpose.

/// The option AGGREGATE of ZUNION and similar commands, to which Redis 8.8 has added COUNT.
const AGGREGATE: &str = "argument aggregate:oneof=AGGREGATE optional (sum:pure-token=SUM, min:pure-token=MIN, \
     max:pure-token=MAX)";
const AGGREGATE_WITH_COUNT: &str = "argument aggregate:oneof=AGGREGATE optional (sum:pure-token=SUM, min:pure-token=MIN, \
     max:pure-token=MAX, count:pure-token=COUNT)";

/// The option by which trimming heeds consumer groups.
const REFERENCES: &str = "argument condition:oneof+8.2.0 optional (keepref:pure-token=KEEPREF, \
     delref:pure-token=DELREF, acked:pure-token=ACKED)";

/// Intended differences: the command, facts that only Redis 7.0 states, facts that only Headcount
/// states. Entries without a comment follow Redis 7.2.
pub const DIFFERENT: &[(&str, &[&str], &[&str])] = &[
    ("acl|cat", &["argument categoryname:string optional"], &["argument category:string optional"]),
    ("acl|log", &[], &["change 7.2.0"]),
    (
        "psubscribe",
        &["argument pattern:block multiple (pattern:pattern)"],
        &["argument pattern:pattern multiple"],
    ),
    (
        "restore",
        &[],
        &["argument merge:pure-token=MERGE optional", "argument lost:pure-token=LOST optional"],
    ),
    ("zinter", &[AGGREGATE], &[AGGREGATE_WITH_COUNT]),
    ("zinterstore", &[AGGREGATE], &[AGGREGATE_WITH_COUNT]),
    ("zunion", &[AGGREGATE], &[AGGREGATE_WITH_COUNT]),
    ("zunionstore", &[AGGREGATE], &[AGGREGATE_WITH_COUNT]),
    (
        "restore-asking",
        &[],
        &["argument merge:pure-token=MERGE optional", "argument lost:pure-token=LOST optional"],
    ),
    (
        "set",
        &["argument condition:oneof+2.6.12 optional (nx:pure-token=NX, xx:pure-token=XX)"],
        &[
            "argument condition:oneof+2.6.12 optional (nx:pure-token=NX, xx:pure-token=XX, \
             ifeq-value:string=IFEQ+8.4.0, ifne-value:string=IFNE+8.4.0, \
             ifdeq-digest:string=IFDEQ+8.4.0, ifdne-digest:string=IFDNE+8.4.0)",
            "change 8.4.0",
        ],
    ),
    (
        "bitcount",
        &["argument index:block optional (start:integer, end:integer, index_unit:oneof+7.0.0 \
             optional (byte:pure-token=BYTE, bit:pure-token=BIT))"],
        &["argument range:block optional (start:integer, end:integer, unit:oneof+7.0.0 \
             optional (byte:pure-token=BYTE, bit:pure-token=BIT))"],
    ),
    (
        "bitfield",
        &[
            "argument operation:oneof optional multiple (encoding_offset:block=GET (encoding:string, \
             offset:integer), write:block (wrap_sat_fail:oneof=OVERFLOW optional \
             (wrap:pure-token=WRAP, sat:pure-token=SAT, fail:pure-token=FAIL), \
             write_operation:oneof (encoding_offset_value:block=SET (encoding:string, \
             offset:integer, value:integer), encoding_offset_increment:block=INCRBY \
             (encoding:string, offset:integer, increment:integer))))",
        ],
        &["argument operation:oneof optional multiple (get-block:block=GET (encoding:string, \
             offset:integer), write:block (overflow-block:oneof=OVERFLOW optional \
             (wrap:pure-token=WRAP, sat:pure-token=SAT, fail:pure-token=FAIL), \
             write-operation:oneof (set-block:block=SET (encoding:string, \
             offset:integer, value:integer), incrby-block:block=INCRBY \
             (encoding:string, offset:integer, increment:integer))))"],
    ),
    (
        "bitfield_ro",
        &["argument encoding_offset:block=GET optional multiple multiple_token (encoding:string, \
             offset:integer)"],
        &["argument get-block:block=GET optional multiple multiple_token (encoding:string, \
             offset:integer)"],
    ),
    (
        "bitop",
        &["argument operation:string"],
        &["argument operation:oneof (and:pure-token=AND, or:pure-token=OR, xor:pure-token=XOR, \
             not:pure-token=NOT, diff:pure-token=DIFF, diff1:pure-token=DIFF1, \
             andor:pure-token=ANDOR, one:pure-token=ONE)"],
    ),
    (
        "bitpos",
        &["argument index:block optional (start:integer, end_index:block optional (end:integer, \
             index_unit:oneof+7.0.0 optional (byte:pure-token=BYTE, bit:pure-token=BIT)))"],
        &["argument range:block optional (start:integer, end-unit-block:block optional \
             (end:integer, unit:oneof+7.0.0 optional (byte:pure-token=BYTE, bit:pure-token=BIT)))"],
    ),
    (
        "client|kill",
        &["argument filter:oneof (ip:port:string-2.8.12, new-format:oneof multiple \
             (client-id:integer=ID+2.8.12 optional, normal_master_slave_pubsub:oneof=TYPE+2.8.12 \
             optional (normal:pure-token=NORMAL, master:pure-token=MASTER+3.2.0, \
             slave:pure-token=SLAVE, replica:pure-token=REPLICA+5.0.0, pubsub:pure-token=PUBSUB), \
             username:string=USER optional, ip:port:string=ADDR optional, \
             ip:port:string=LADDR+6.2.0 optional, yes/no:string=SKIPME optional))"],
        &[
            "argument filter:oneof (old-format:string-2.8.12, new-format:oneof multiple \
             (client-id:integer=ID+2.8.12 optional, client-type:oneof=TYPE+2.8.12 optional \
             (normal:pure-token=NORMAL, master:pure-token=MASTER+3.2.0, slave:pure-token=SLAVE, \
             replica:pure-token=REPLICA+5.0.0, pubsub:pure-token=PUBSUB), \
             username:string=USER optional, addr:string=ADDR optional, \
             laddr:string=LADDR+6.2.0 optional, \
             skipme:oneof=SKIPME optional (yes:pure-token=YES, no:pure-token=NO), \
             maxage:integer=MAXAGE+7.4.0 optional))",
            "change 7.4.0",
        ],
    ),
    (
        "client|list",
        &[
            "argument id:block=ID+6.2.0 optional (client-id:integer multiple)",
            "argument normal_master_replica_pubsub:oneof=TYPE+5.0.0 optional \
             (normal:pure-token=NORMAL, master:pure-token=MASTER, replica:pure-token=REPLICA, \
             pubsub:pure-token=PUBSUB)",
        ],
        &[
            "argument client-id:integer=ID+6.2.0 optional multiple",
            "argument client-type:oneof=TYPE+5.0.0 optional \
             (normal:pure-token=NORMAL, master:pure-token=MASTER, replica:pure-token=REPLICA, \
             pubsub:pure-token=PUBSUB)",
        ],
    ),
    (
        "client|reply",
        &[
            "argument on_off_skip:oneof (on:pure-token=ON, off:pure-token=OFF, skip:pure-token=SKIP)",
        ],
        &["argument action:oneof (on:pure-token=ON, off:pure-token=OFF, skip:pure-token=SKIP)"],
    ),
    (
        "client|unblock",
        &[
            "argument timeout_error:oneof optional (timeout:pure-token=TIMEOUT, error:pure-token=ERROR)",
        ],
        &[
            "argument unblock-type:oneof optional (timeout:pure-token=TIMEOUT, error:pure-token=ERROR)",
        ],
    ),
    (
        "cluster|meet",
        &["argument cluster_bus_port:integer+4.0.0 optional"],
        &["argument cluster-bus-port:integer+4.0.0 optional"],
    ),
    (
        "cluster|reset",
        &["argument hard_soft:oneof optional (hard:pure-token=HARD, soft:pure-token=SOFT)"],
        &["argument reset-type:oneof optional (hard:pure-token=HARD, soft:pure-token=SOFT)"],
    ),
    ("command|getkeys", &[], &["argument command:string", "argument arg:string optional multiple"]),
    (
        "command|getkeysandflags",
        &[],
        &["argument command:string", "argument arg:string optional multiple"],
    ),
    (
        "config|get",
        &["argument parameter:block multiple (parameter:string)"],
        &["argument parameter:string multiple"],
    ),
    (
        "config|set",
        &["argument parameter_value:block multiple (parameter:string, value:string)"],
        &["argument data:block multiple (parameter:string, value:string)"],
    ),
    // Headcount has other subcommands than Redis, which documents none of its own.
    (
        "debug",
        &[],
        &[
            "argument subcommand:oneof (config-rewrite-force-all:pure-token=CONFIG-REWRITE-FORCE-ALL, \
             digest:pure-token=DIGEST, key:string=DIGEST-VALUE multiple, text:string=ERROR, loadaof:pure-token=LOADAOF, \
             text:string=LOG, key:string=OBJECT, panic:pure-token=PANIC, \
             pause-cron:oneof=PAUSE-CRON (0:pure-token=0, 1:pure-token=1), \
             populate:block=POPULATE (count:integer, populate:block optional (prefix:string, size:string optional)), \
             type:string=PROTOCOL, size:string=QUICKLIST-PACKED-THRESHOLD, \
             reload:oneof=RELOAD optional (merge:pure-token=MERGE, noflush:pure-token=NOFLUSH, \
             nosave:pure-token=NOSAVE), replybuffer:block=REPLYBUFFER (option:string, value:string), \
             set-active-expire:oneof=SET-ACTIVE-EXPIRE (0:pure-token=0, 1:pure-token=1), \
             set-disable-deny-scripts:oneof=SET-DISABLE-DENY-SCRIPTS (0:pure-token=0, 1:pure-token=1), \
             seconds:double=SLEEP, seconds:double=STALL, help:pure-token=HELP)",
        ],
    ),
    (
        "function|flush",
        &["argument async:oneof optional (async:pure-token=ASYNC, sync:pure-token=SYNC)"],
        &["argument flush-type:oneof optional (async:pure-token=ASYNC, sync:pure-token=SYNC)"],
    ),
    (
        "script|flush",
        &["argument async:oneof+6.2.0 optional (async:pure-token=ASYNC, sync:pure-token=SYNC)"],
        &[
            "argument flush-type:oneof+6.2.0 optional (async:pure-token=ASYNC, sync:pure-token=SYNC)",
        ],
    ),
    (
        "flushall",
        &[
            "argument async:oneof optional (async:pure-token=ASYNC+4.0.0, sync:pure-token=SYNC+6.2.0)",
        ],
        &[
            "argument flush-type:oneof optional (async:pure-token=ASYNC+4.0.0, sync:pure-token=SYNC+6.2.0)",
        ],
    ),
    (
        "flushdb",
        &[
            "argument async:oneof optional (async:pure-token=ASYNC+4.0.0, sync:pure-token=SYNC+6.2.0)",
        ],
        &[
            "argument flush-type:oneof optional (async:pure-token=ASYNC+4.0.0, sync:pure-token=SYNC+6.2.0)",
        ],
    ),
    (
        "hello",
        &["argument arguments:block optional (protover:integer, username_password:block=AUTH \
             optional (username:string, password:string), clientname:string=SETNAME optional)"],
        &["argument arguments:block optional (protover:integer, auth:block=AUTH \
             optional (username:string, password:string), clientname:string=SETNAME optional)"],
    ),
    (
        "hmset",
        &["argument field_value:block multiple (field:string, value:string)"],
        &["argument data:block multiple (field:string, value:string)"],
    ),
    // This option is from Redis 7.4.
    ("hscan", &[], &["argument novalues:pure-token=NOVALUES+7.4.0 optional"]),
    (
        "hset",
        &["argument field_value:block multiple (field:string, value:string)"],
        &["argument data:block multiple (field:string, value:string)"],
    ),
    (
        "lcs",
        &["argument len:integer=MINMATCHLEN optional"],
        &["argument min-match-len:integer=MINMATCHLEN optional"],
    ),
    (
        "mset",
        &["argument key_value:block multiple (key:key@0, value:string)"],
        &["argument data:block multiple (key:key@0, value:string)"],
    ),
    (
        "msetnx",
        &["argument key_value:block multiple (key:key@0, value:string)"],
        &["argument data:block multiple (key:key@0, value:string)"],
    ),
    // PERSIST also takes a member, as in KeyDB.
    ("persist", &[], &["argument member:string optional"]),
    (
        "pfmerge",
        &["argument sourcekey:key@1 multiple"],
        &["argument sourcekey:key@1 optional multiple"],
    ),
    ("psetex", &[], &["deprecated 2.6.12 PX SET", "flag deprecated"]),
    // PTTL also takes a member, as in KeyDB.
    ("pttl", &[], &["argument member:string optional"]),
    ("quit", &[], &["deprecated 7.2.0", "flag deprecated"]),
    ("setex", &[], &["deprecated 2.6.12 EX SET", "flag deprecated"]),
    ("setnx", &[], &["deprecated 2.6.12 NX SET", "flag deprecated"]),
    (
        "shutdown",
        &["argument nosave_save:oneof optional (nosave:pure-token=NOSAVE, save:pure-token=SAVE)"],
        &["argument save-selector:oneof optional (nosave:pure-token=NOSAVE, save:pure-token=SAVE)"],
    ),
    // TTL also takes a member, as in KeyDB.
    ("ttl", &[], &["argument member:string optional"]),
    // WAIT can count regions instead of nodes.
    ("wait", &[], &["argument regions:pure-token=REGIONS optional"]),
    (
        "zadd",
        &["argument score_member:block multiple (score:double, member:string)"],
        &["argument data:block multiple (score:double, member:string)"],
    ),
    (
        "zrange",
        &["argument offset_count:block=LIMIT+6.2.0 optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT+6.2.0 optional (offset:integer, count:integer)"],
    ),
    (
        "zrangebylex",
        &["argument offset_count:block=LIMIT optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT optional (offset:integer, count:integer)"],
    ),
    (
        "zrangebyscore",
        &["argument offset_count:block=LIMIT optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT optional (offset:integer, count:integer)"],
    ),
    (
        "zrangestore",
        &["argument offset_count:block=LIMIT optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT optional (offset:integer, count:integer)"],
    ),
    ("zrank", &[], &["argument withscore:pure-token=WITHSCORE+7.2.0 optional", "change 7.2.0"]),
    (
        "zrevrangebylex",
        &["argument offset_count:block=LIMIT optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT optional (offset:integer, count:integer)"],
    ),
    (
        "zrevrangebyscore",
        &["argument offset_count:block=LIMIT optional (offset:integer, count:integer)"],
        &["argument limit:block=LIMIT optional (offset:integer, count:integer)"],
    ),
    ("zrevrank", &[], &["argument withscore:pure-token=WITHSCORE+7.2.0 optional", "change 7.2.0"]),
    (
        "xadd",
        &[],
        &[
            REFERENCES,
            "argument idmp:oneof+8.6.0 optional (pid:string=IDMPAUTO, idmp:block=IDMP+8.6.0 \
             (pid:string, iid:string))",
            "change 8.2.0",
            "change 8.6.0",
        ],
    ),
    // This option is from Redis 8.4.
    ("xreadgroup", &[], &["argument min-idle-time:integer=CLAIM optional"]),
    // The synopsis does not group these arguments.
    (
        "xtrim",
        &["argument trim:block (strategy:oneof (maxlen:pure-token=MAXLEN, \
             minid:pure-token=MINID+6.2.0), operator:oneof optional (equal:pure-token==, \
             approximately:pure-token=~), threshold:string, count:integer=LIMIT+6.2.0 optional)"],
        &[
            "argument strategy:oneof (maxlen:pure-token=MAXLEN, minid:pure-token=MINID+6.2.0)",
            "argument operator:oneof optional (equal:pure-token==, approximately:pure-token=~)",
            "argument threshold:string",
            "argument count:integer=LIMIT+6.2.0 optional",
            REFERENCES,
            "change 8.2.0",
        ],
    ),
    ("xinfo|consumers", &[], &["change 7.2.0"]),
    (
        "xinfo|stream",
        &["argument full:block=FULL optional (count:integer=COUNT optional)"],
        &["argument count:integer=FULL optional", "change 7.2.0"],
    ),
    // This option is from Valkey 8.0.
    ("zscan", &[], &["argument noscores:pure-token=NOSCORES+8.0.0 optional"]),
];
