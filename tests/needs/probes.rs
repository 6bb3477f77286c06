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
    // docs/operate/upgrading.md says which release has which directive.
    ("release", r#"test -n "$HEADCOUNT_TESTS_RELEASE""#),
    ("release-before-groups", "release_has port && ! release_has cluster-group"),
    ("release-with-groups", "release_has cluster-group"),
    ("release-with-sessions", "release_has cluster-group && ! release_has primary-prefix"),
    ("release-before-synced", "release_has port && ! release_has cluster-region"),
    ("release-with-primary", "release_has primary-prefix"),
];
