//! A key of each type, and the commands that read and change it. Commands are separated by
//! semicolons. K stands for the key, and L for a second one.

pub struct Sample {
    pub name: &'static str,
    pub creation: &'static str,
    pub commands: &'static str,
}

/// The commands that take keys of all types.
pub const GENERIC: &str = "TYPE K; PTTL K; OBJECT ENCODING K; MEMORY USAGE K; COPY K L REPLACE; \
    PEXPIRE K 900000; PERSIST K; DEL L";

const STRING: &str = "GET K; MGET K L; STRLEN K; GETRANGE K 1 -2; SUBSTR K 0 1; DIGEST K; \
    LCS K L LEN; GETBIT K 9; BITCOUNT K; BITPOS K 1; BITFIELD_RO K GET u8 3; BITOP NOT L K; \
    GETEX K EX 900; SETNX K 1; MSETNX K 1; DELIFEQ K x; DELEX K IFEQ x; SETBIT K 70 1; \
    BITFIELD K INCRBY u8 0 1; APPEND K x; SETRANGE K 2 y; GETSET K 1; SET K 2 GET; MSET K 3; \
    MSETEX 1 K 4; SETEX K 900 5; PSETEX K 900000 6; GETDEL K; SET K 7";

pub const SAMPLES: &[Sample] = &[
    Sample { name: "string", creation: "SET K hello EX 9000; APPEND K !", commands: STRING },
    Sample { name: "bitmap", creation: "SETBIT K 3 1; SETBIT K 90 1", commands: STRING },
    Sample {
        name: "counter",
        creation: "INCR K; SET K 1000; INCRBY K 500; DECR K",
        commands: "GET K; COUNTER.INFO K; INCR K; DECR K; INCRBY K 9; DECRBY K 4; INCREX K; \
            INCRBYFLOAT K 0.5; APPEND K 1; GET K",
    },
    Sample {
        name: "float",
        creation: "INCRBYFLOAT K 1.5; SET K 2; INCRBYFLOAT K 0.25",
        commands: "GET K; COUNTER.INFO K; INCRBYFLOAT K 0.75; INCR K; STRLEN K; SETBIT K 1 1",
    },
    Sample {
        name: "hyperloglog",
        creation: "PFADD K a b c; PFADD K d",
        commands: "PFCOUNT K; PFCOUNT K L; GET K; PFADD K e; PFMERGE L K; PFDEBUG ENCODING K; \
            PFMERGE K L; PFCOUNT K",
    },
    Sample {
        name: "hash",
        creation: "HSET K a x b y c z; HINCRBY K n 7; HINCRBYFLOAT K f 1.5; HDEL K c; \
            HEXPIRE K 9000 FIELDS 1 b",
        commands: "HGETALL K; HKEYS K; HVALS K; HLEN K; HGET K a; HMGET K a n f; HEXISTS K b; \
            HSTRLEN K f; HRANDFIELD K 9 WITHVALUES; HRANDFIELD K -3; HSCAN K 0; \
            HTTL K FIELDS 2 a b; HPTTL K FIELDS 1 b; HEXPIRETIME K FIELDS 1 b; \
            HPEXPIRETIME K FIELDS 1 b; HINCRBY K n 1; HINCRBYFLOAT K f 1; HSETNX K a 1; \
            HEXPIRE K 900 FIELDS 1 a; HPEXPIRE K 900000 GT FIELDS 1 b; HPERSIST K FIELDS 1 b; \
            HEXPIREAT K 4000000000 FIELDS 1 n; HPEXPIREAT K 1 FIELDS 1 f; \
            HGETEX K EX 900 FIELDS 1 a; HSETEX K EX 900 FIELDS 1 c 1; HSET K n 1; HMSET K a 2; \
            HGETDEL K FIELDS 1 a; HDEL K b; HGETALL K",
    },
    Sample { name: "set", creation: "SADD K a b c d; SREM K d; SADDEX K 9000 e", commands: SET },
    Sample { name: "numbers", creation: "SADD K 1 2 3 400", commands: SET },
    Sample {
        name: "sorted",
        creation: "ZADD K 1 a 2.5 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i; ZINCRBY K 1 a; ZREM K i",
        commands: "ZRANGE K 0 -1 WITHSCORES; ZREVRANGE K 0 -1; ZCARD K; ZSCORE K a; \
            ZMSCORE K a b; ZRANK K b; ZREVRANK K b; ZCOUNT K 1 3; ZLEXCOUNT K - +; \
            ZRANGEBYSCORE K -inf +inf; ZREVRANGEBYSCORE K 3 1; ZRANGEBYLEX K [a [c; \
            ZREVRANGEBYLEX K + -; ZRANDMEMBER K 9 WITHSCORES; ZSCAN K 0; SORT K ALPHA; \
            ZRANGESTORE L K 0 1; ZDIFF 2 K L; ZINTER 2 K L; ZUNION 2 K L WITHSCORES; \
            ZINTERCARD 2 K L; ZDIFFSTORE L 2 K L; ZINTERSTORE L 2 K L; ZUNIONSTORE L 2 K L; \
            ZINCRBY K 1 a; ZADD K GT 9 b 10 j; ZREM K c; ZPOPMIN K; ZPOPMAX K; ZMPOP 1 K MIN; \
            BZPOPMIN K 0.001; BZPOPMAX K 0.001; BZMPOP 0.001 1 K MAX; ZADD K 1 x 2 y 3 z; \
            ZREMRANGEBYRANK K 0 0; ZREMRANGEBYSCORE K 2 2; ZREMRANGEBYLEX K [a [b",
    },
    Sample {
        name: "places",
        creation: "GEOADD K 13.3 38.1 a 15.0 37.5 b",
        commands: "GEOPOS K a b; GEOHASH K a b; GEODIST K a b; GEORADIUS K 14 38 900 km WITHDIST; \
            GEORADIUS_RO K 14 38 900 km; GEORADIUSBYMEMBER K a 900 km WITHCOORD; \
            GEORADIUSBYMEMBER_RO K b 900 km; GEOSEARCH K FROMMEMBER a BYBOX 900 900 km ASC; \
            GEOSEARCHSTORE L K FROMMEMBER b BYRADIUS 900 km; GEOADD K 14 38 a",
    },
    Sample {
        name: "list",
        creation: "RPUSH K a b 3 d; LPUSH K e; LINSERT K BEFORE b f; LSET K 0 g; RPOP K",
        commands: "LRANGE K 0 -1; LLEN K; LINDEX K 2; LPOS K b COUNT 0; SORT_RO K ALPHA; \
            LINSERT K AFTER a x; LINSERT K BEFORE b x; LINSERT K AFTER f x; LSET K 1 y; \
            LPUSH K 1 2; RPUSH K 3 4; LPUSHX K 5; RPUSHX K 6; LRANGE K 0 -1; LREM K -1 x; \
            RPOPLPUSH K K; LMOVE K L LEFT RIGHT; LMOVEM K L LEFT RIGHT COUNT 2 OBO; \
            BRPOPLPUSH K K 0.001; BLMOVE K K LEFT RIGHT 0.001; LPOP K; RPOP K 2; \
            LMPOP 1 K LEFT; BLPOP K 0.001; BRPOP K 0.001; BLMPOP 0.001 1 K LEFT; LTRIM K 0 1",
    },
    Sample {
        name: "stream",
        creation: "XADD K 1 f v; XADD K 2 f w; XADD K 3 g 1 h 2; XGROUP CREATE K g 0; \
            XREADGROUP GROUP g ann COUNT 2 STREAMS K >; XNACK K g FAIL IDS 1 2; XDEL K 1; \
            XCFGSET K IDMP-DURATION 9000; XADD K IDMP p t * f v",
        commands: "XLEN K; XRANGE K - +; XREVRANGE K + -; XREAD STREAMS K 0; XREAD STREAMS K +; \
            XINFO STREAM K; XINFO STREAM K FULL; XINFO GROUPS K; XINFO CONSUMERS K g; \
            XPENDING K g; XPENDING K g - + 9; XPENDING K g - + 9 ann; \
            XREADGROUP GROUP g ann STREAMS K 0; XREADGROUP GROUP g bob CLAIM 0 STREAMS K >; \
            XADD K IDMP p t * f v; XADD K IDMP p u * f v; XIDMPRECORD K p v 3; \
            XCLAIM K g ann 0 2 3; XAUTOCLAIM K g bob 0 0; XNACK K g SILENT IDS 1 3; \
            XDELEX K ACKED IDS 1 3; XACKDEL K g DELREF IDS 1 2; XACK K g 3; XDEL K 3; \
            XGROUP CREATECONSUMER K g cy; XGROUP DELCONSUMER K g bob; XGROUP SETID K g 0; \
            XGROUP CREATE K h $; XINFO STREAM K FULL; XTRIM K MAXLEN ~ 0; XADD K MAXLEN 1 * f v; \
            XCFGSET K IDMP-MAXSIZE 1; XSETID K 99999999999999; XGROUP DESTROY K g; XINFO STREAM K",
    },
    Sample {
        name: "limit",
        creation: "LIMIT K 9 9000 BY 2; LIMIT K 9 8000 ID ann",
        commands: "LIMIT K 9 9000 BY 0; LIMIT K 9 9000; LIMIT K 9 9000 ID ann; LIMIT K 1 9000; \
            LIMIT K 9 9000 BY 0 ID ann; MLIMIT 2 K 9 9000 1 L 9 9000 1 FORCE",
    },
    Sample {
        name: "throttle",
        creation: "CL.THROTTLE K 9 1 9000",
        commands: "CL.THROTTLE K 9 1 9000 0; CL.THROTTLE K 9 1 9000; CL.THROTTLE K 0 1 9000",
    },
];

const SET: &str = "SMEMBERS K; SCARD K; SISMEMBER K a; SMISMEMBER K a 1; SRANDMEMBER K 9; \
    SRANDMEMBER K -3; SSCAN K 0; SORT K ALPHA; STTL K MEMBERS 2 a e; SPTTL K MEMBERS 1 e; \
    SEXPIRETIME K MEMBERS 1 e; SPEXPIRETIME K MEMBERS 1 e; FIELDTTL K e; SMOVE K L a; \
    SDIFF K L; SINTER K L; SUNION K L; SINTERCARD 2 K L; SDIFFSTORE L K L; SINTERSTORE L K L; \
    SUNIONCARD 2 K L; SUNIONCARD 2 K L APPROX; SDIFFCARD 2 K L; \
    SUNIONSTORE L K L; SADD K a 1; SADDEX K 900 e; SEXPIRE K 900 MEMBERS 1 b; \
    SPEXPIRE K 900000 GT MEMBERS 1 e; SEXPIREAT K 4000000000 MEMBERS 1 c; \
    SPEXPIREAT K 1 MEMBERS 1 c; SPERSIST K MEMBERS 1 e; EXPIREMEMBER K a 900; \
    EXPIREMEMBERAT K a 4000000000; PEXPIREMEMBERAT K a 4000000000000; FIELDEXPIRE K 900 a; \
    SREM K b 2; SPOP K; SMEMBERS K";
