/// Everything that a test may need, with a shell command that succeeds if the machine has it.
const PROBES: &[(&str, &str)] = &[
    ("redis-server", "redis-server --version"),
    ("redis-7.0", "redis-server --version | grep -v ' v=[2-6][.]'"),
    // Hash fields expire from Redis 7.4 on, and from Valkey 9 on.
    ("redis-7.4", "redis-server --version | grep -E '^Redis.* v=(7[.]4|8)| v=(9|[1-9][0-9])[.]'"),
    ("redis-cli", "command -v redis-cli"),
    ("curl", "command -v curl"),
    ("openssl", "command -v openssl"),
    ("xz", "command -v xz"),
    ("helm", "command -v helm"),
    ("promtool", "command -v promtool"),
    ("libfaketime", "ls /usr/lib/*/faketime/libfaketimeMT.so.1"),
    ("linux", "uname | grep Linux"),
    ("user-namespaces", "unshare --map-root-user --net --mount ip link set lo up"),
    // Only root may create a network namespace outside a user namespace.
    ("root", "unshare --net sh -c 'ip link add lan type bridge && ip link add type veth'"),
    ("netem", "unshare --net tc qdisc add dev lo root netem delay 1ms"),
    // All releases before 0.5.0 call themselves 0.1.0.
    ("release", r#""$HEADCOUNT_TESTS_RELEASE" --version | grep -v ' 0[.]1[.]0'"#),
    ("release-too-old", r#""$HEADCOUNT_TESTS_RELEASE" --version | grep ' 0[.]1[.]0'"#),
];
