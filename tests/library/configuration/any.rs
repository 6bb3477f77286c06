//! Proptest strategies that generate valid values of directives, configurations, and lines of
//! redis.conf.

use headcount_config::Config;
use headcount_config::table::{self, Directive, ValueKind};
use proptest::prelude::*;

/// Generates arguments that are valid for a directive, split into words as in redis.conf.
fn arguments(directive: &'static Directive) -> BoxedStrategy<Vec<Vec<u8>>> {
    let words = |words: Vec<String>| words.into_iter().map(String::into_bytes).collect::<Vec<_>>();
    let one = |word: String| vec![word.into_bytes()];
    if directive.only_default.is_some() {
        return Just(vec![directive.show(&Config::default())]).boxed();
    }
    match &directive.kind {
        ValueKind::YesNo { .. } | ValueKind::Choice { .. } => {
            let accepted: Vec<String> = directive.syntax().split('|').map(str::to_owned).collect();
            proptest::sample::select(accepted).prop_map(one).boxed()
        }
        ValueKind::Number { unit, range, .. } => {
            range.clone().prop_map(move |number| one(unit.show(number))).boxed()
        }
        ValueKind::Text { .. } if directive.name == "dbfilename" => {
            "[^/\\\\\0]*".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "bind-source-addr" => {
            proptest::option::of(any::<std::net::IpAddr>())
                .prop_map(move |address| one(address.map(|it| it.to_string()).unwrap_or_default()))
                .boxed()
        }
        ValueKind::Text { .. } if directive.name == "cluster-announce" => {
            "([a-z.-]{1,9}:[1-9][0-9]{0,3})?".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "cluster-announce-ip" => {
            "[a-z0-9.:-]{0,9}".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "cluster-group" => {
            "[a-zA-Z0-9_-]{1,32}".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "cluster-region" => {
            "[a-zA-Z0-9_.-]{0,64}".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "cluster-node-id" => {
            "(0{0,7}[1-9a-f])?".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if matches!(directive.name, "cluster-secret" | "syslog-ident") => {
            any::<String>().prop_map(one).boxed()
        }
        // The class `n` is left out. As in Redis, a value with all classes of `A` is shown without
        // it, and would not read back.
        ValueKind::Text { .. } if directive.name == "notify-keyspace-events" => {
            "[KEg$lshzxetdm]*".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "maxmemory-clients" => {
            "0|[1-9][0-9]{0,9}|[1-9][0-9]?%".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name.starts_with("tls-ciphers") => {
            any::<String>().prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "tls-protocols" => {
            "(TLSv1 )?(TLSv1\\.[123])?".prop_map(one).boxed()
        }
        ValueKind::Text { .. } if directive.name == "history-timezone" => {
            "UTC|Europe/Berlin|asia/kolkata|Etc/GMT\\+5".prop_map(one).boxed()
        }
        ValueKind::Text { .. } => any::<Vec<u8>>().prop_map(|bytes| vec![bytes]).boxed(),
        ValueKind::Words(_) => match directive.name {
            "http-allow-origin" => proptest::collection::vec("https?://[a-z]{1,9}(:[1-9])?", 1..4)
                .prop_map(words)
                .boxed(),
            "bind" | "http-bind" => {
                proptest::collection::vec("-?[0-9a-z:.*%_]{1,9}", 1..4).prop_map(words).boxed()
            }
            "client-output-buffer-limit" => ("normal|replica|slave|pubsub", any::<[u32; 3]>())
                .prop_map(move |(class, [hard, soft, seconds])| {
                    let numbers = [hard, soft, seconds / 2].map(|number| number.to_string());
                    words([vec![class], numbers.to_vec()].concat())
                })
                .boxed(),
            "history-retention" => {
                proptest::collection::vec("[1-9][0-9]{0,4}", 3).prop_map(words).boxed()
            }
            "events-prefix" | "history-prefix" => {
                proptest::collection::vec("[a-z]{3,9}:", 1..4).prop_map(words).boxed()
            }
            "linearizable-prefix" | "local-prefix" | "primary-prefix" => {
                proptest::collection::vec("[a-z]{1,9}:", 1..4).prop_map(words).boxed()
            }
            "cluster-peer" | "linearizable-voters" => {
                proptest::collection::vec("[a-z]{1,9}:[1-9][0-9]{0,3}", 1..4)
                    .prop_map(words)
                    .boxed()
            }
            "latency-tracking-info-percentiles" => {
                proptest::collection::vec("[1-9]?[0-9](\\.[1-9])?", 0..4).prop_map(words).boxed()
            }
            "sentinel-master-name" | "tls-expected-peer-name" => {
                proptest::collection::vec("[a-z]{1,9}", 1..4).prop_map(words).boxed()
            }
            "rename-command" => any::<[Vec<u8>; 2]>().prop_map(Vec::from).boxed(),
            "loadmodule" => proptest::collection::vec(any::<Vec<u8>>(), 1..3).boxed(),
            "save" => proptest::collection::vec((1..u64::MAX, 0..u64::MAX), 0..3)
                .prop_map(move |points| {
                    let texts = points
                        .iter()
                        .flat_map(|(seconds, changes)| [seconds.to_string(), changes.to_string()]);
                    words(texts.collect())
                })
                .boxed(),
            "shutdown-on-sigint" | "shutdown-on-sigterm" => {
                ("default|save|nosave", "default|now|force")
                    .prop_map(move |(a, b)| words(vec![a, b]))
                    .boxed()
            }
            // Each user may be defined only once, so names are long enough not to collide.
            "user" => ("[a-z]{16}", proptest::collection::vec(any::<Vec<u8>>(), 0..3))
                .prop_map(|(name, rules)| [vec![name.into_bytes()], rules].concat())
                .boxed(),
            other => panic!("no values are known for {other}"),
        },
        ValueKind::Inert { .. } => any::<Vec<u8>>().prop_map(|bytes| vec![bytes]).boxed(),
    }
}

/// Generates the name of a directive with valid arguments.
pub fn any_setting() -> impl Strategy<Value = (&'static str, Vec<Vec<u8>>)> {
    let names: Vec<_> = table::directives().map(|directive| directive.name).collect();
    proptest::sample::select(names).prop_flat_map(|name| {
        let directive = table::find(name.as_bytes()).expect("a name of the table");
        arguments(directive).prop_map(move |arguments| (name, arguments))
    })
}

pub fn any_config() -> impl Strategy<Value = Config> {
    proptest::collection::vec(any_setting(), 0..30).prop_map(|settings| {
        let mut config = Config::default();
        for (name, arguments) in settings {
            config.apply(name, &arguments).expect("a value that the directive takes");
        }
        config
    })
}

pub fn any_line() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        Just(Vec::new()),
        "#[ -~]*".prop_map(String::into_bytes),
        "nonsense [ -~]*".prop_map(String::into_bytes),
        any_setting().prop_map(|(name, arguments)| {
            let words: Vec<_> =
                arguments.iter().map(|word| headcount_config::quote(word)).collect();
            format!(" {} {}", name.to_uppercase(), words.join(" ")).into_bytes()
        }),
    ]
}
