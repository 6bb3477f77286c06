use super::*;
use headcount_net::ClientTls;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::time::Duration;

/// Parses arguments that are separated by single spaces, so that one may be empty.
fn try_parse(arguments: &str) -> Result<Invocation, CliError> {
    parse(arguments.split(' ').map(Into::into), io::empty())
}

fn parsed(arguments: &str) -> Invocation {
    try_parse(arguments).expect(arguments)
}

fn login(host: &str, port: u16) -> Login {
    let target = ServerAddress::Tcp { host: host.to_owned(), port };
    Login { target, user: None, password: None, tls: None }
}

#[test]
fn a_server_is_named_as_in_redis_cli() {
    assert_eq!(parsed("ping"), Invocation::Ping(login("127.0.0.1", 6379)));
    assert_eq!(parsed("ping -p 7001 -h db"), Invocation::Ping(login("db", 7001)));
    let expected = Login {
        target: ServerAddress::Unix("/run/s".into()),
        user: Some(b"ann".to_vec()),
        password: Some(b"--x".to_vec()),
        tls: None,
    };
    let expected = DumpOptions { login: expected, own_group: false };
    assert_eq!(parsed("dump -s /run/s --user ann -a --x"), Invocation::Dump(Box::new(expected)));
}

#[test]
fn options_have_several_spellings() {
    for (arguments, plain) in [
        ("import f --port=7001 --prefix=a=b", "import f --port 7001 --prefix a=b"),
        ("restore -p 7001 --port 7001 --new --new", "restore --port 7001 --new"),
        ("restore --new -p=1 f", "restore f --new -p 1"),
        ("restore -", "restore"),
        ("dump -", "dump"),
        ("ping -p 1 -h a --port 2 --host b", "ping --port 2 --host b"),
        ("import f --pass=--x --prefix=", "import f -a --x"),
        ("import f --prefix -p --pattern -*", "import f --prefix=-p --pattern=-*"),
        ("import f --pattern a --pattern a", "import f --pattern a"),
        ("import f --db-map 0:1 --db-map 0:1", "import f --db-map 0:1"),
        ("ping -a ", "ping --pass="),
        ("ping -a --port", "ping --pass=--port"),
        ("ping -a =", "ping --pass=="),
        ("scale --to b=a:1 --among * --to c=a:2 finish", "scale finish --to c=a:2 --among *"),
    ] {
        assert_eq!(parsed(arguments), parsed(plain), "{arguments}");
    }
    assert_eq!(parsed("check --x"), Invocation::Check("--x".into()));
    assert_eq!(parsed("repair -a -b"), Invocation::Repair { from: "-a".into(), into: "-b".into() });
}

#[test]
fn names_and_passwords_are_bytes() {
    let words: [&[u8]; 8] =
        [b"import", b"\xff", b"-a", b"\xfe", b"--prefix", b"\xfd", b"--pattern", b"\xfc*"];
    let words = words.map(|word| OsStr::from_bytes(word).to_owned());
    let expected = ImportOptions {
        file: OsStr::from_bytes(b"\xff").into(),
        login: Login { password: Some(vec![0xfe]), ..login("127.0.0.1", 6379) },
        map: KeyMap { pattern: Some(b"\xfc*".to_vec()), prefix: vec![0xfd], ..KeyMap::default() },
        existing: ExistingKeys::Refuse,
        accept_loss: false,
    };
    assert_eq!(parse(words, io::empty()).expect("options"), Invocation::Import(Box::new(expected)));
}

#[test]
fn the_source_has_its_own_certificates() {
    let Invocation::Follow(options) = parsed(
        "follow rediss://old --source-cert a.crt --source-key a.key --source-cacert ca.crt \
         --source-cacertdir ca --source-sni name --source-insecure --tls --cert b.crt --key b.key",
    ) else {
        panic!("not follow")
    };
    let tls = ClientTls {
        ca_cert_file: Some("ca.crt".into()),
        ca_cert_dir: Some("ca".into()),
        cert_file: Some("a.crt".into()),
        key_file: Some("a.key".into()),
        name: Some("name".to_owned()),
        is_insecure: true,
    };
    assert_eq!(options.source.tls, Some(tls));
    let own = options.target.tls.expect("TLS to Headcount");
    assert_eq!((own.cert_file, own.name), (Some("b.crt".into()), None));
}

#[test]
fn each_subcommand_has_its_options() {
    let Invocation::Follow(follow) =
        parsed("follow redis://old --again --dir copy --memory 2gb --db-map 0:3 --db-map 1:4")
    else {
        panic!("not follow")
    };
    assert!(follow.again && !follow.back);
    assert_eq!((follow.dir, follow.memory_max_bytes), (Some("copy".into()), Some(2 << 30)));
    assert_eq!(follow.map.databases, BTreeMap::from([(0, 3), (1, 4)]));

    let login = login("127.0.0.1", 6379);
    let (file, groups) = (Some("f".into()), vec!["a".to_owned(), "b".to_owned()]);
    let restore = RestoreOptions { login: login.clone(), file, new: false, lost: true, groups };
    let arguments = "restore --group a f --lost --group b";
    assert_eq!(parsed(arguments), Invocation::Restore(Box::new(restore)));

    let weights = vec![("a".to_owned(), 3), ("b".to_owned(), 0)];
    let rebalance = RebalanceOptions { login: login.clone(), weights, dry_run: true };
    let arguments = "rebalance --weight a=3 --drain b --dry-run";
    assert_eq!(parsed(arguments), Invocation::Rebalance(Box::new(rebalance)));

    let node = |group: &str| PlannedNode { group: group.into(), address: format!("{group}:1") };
    let phase = ScalePhase::Prepare { from: vec![node("a"), node("b")] };
    let (to, timeout) = (vec![node("a")], Duration::from_secs(600));
    let scale = ScaleOptions { login, phase, to, timeout };
    let arguments = "scale prepare --from a=a:1,b=b:1 --to a=a:1";
    assert_eq!(parsed(arguments), Invocation::Scale(Box::new(scale)));
}

/// Command lines and the beginnings of their errors.
const REFUSED: &[(&str, &str)] = &[
    ("ping --port", "--port needs a value"),
    ("ping --port 0", "--port takes a number"),
    ("ping --port --pass secret", "--port needs a value"),
    ("ping --port -asecret", "--port takes a number"),
    ("ping --host=", "--host needs a value"),
    ("ping --user= -a secret", "--user needs a value"),
    ("ping --user u", "--user needs --pass"),
    ("ping --user u secret", "there are too many arguments"),
    ("ping --pass --tls", "--pass needs a value"),
    ("ping --pas=secret", "unknown option '--pas'"),
    ("ping --pass:secret", "unknown option '--pass…'"),
    ("ping --passsecret", "unknown option '--pass…'"),
    ("import redis://:secret@old", "<FILE> is an address"),
    ("restore rediss://:secret@old", "<FILE> is an address"),
    ("ping -asecret", "unknown option '-a…'"),
    ("ping --", "unknown option '--'"),
    ("ping --tls=secret", "--tls takes no value"),
    ("ping --socket s --port 1", "the argument '--socket <PATH>' cannot be used with '--port"),
    ("ping --tls --socket s", "the argument '--tls' cannot be used with '--socket"),
    ("ping --socket s --cacert a", "--cacert, --cert and the like need --tls"),
    ("ping --tls --insecure --cacert a", "the argument '--insecure' cannot be used with"),
    ("import", "<FILE> is missing. The RDB file, the append-only file"),
    ("import a b", "there are too many arguments"),
    ("import f --pattern a* --pattern b*", "--pattern is repeated with another value"),
    ("import f --pattern ", "--pattern needs a value"),
    ("import f --prefix --keep-existing", "--prefix needs a value"),
    ("import f --db-map 1:", "--db-map takes"),
    ("import f --db-map 0:1 --db-map 0:2", "--db-map names database 0 twice"),
    ("dump f", "dump takes no file"),
    ("dump --group b", "unknown option '--group'"),
    ("restore --group", "--group needs a value"),
    ("restore --lost --new", "--new overwrites keys and --lost merges them"),
    ("export f", "export takes no file"),
    ("follow --back", "<ADDRESS> is missing. The Redis or Valkey, as in"),
    ("follow redis://old redis://:secret@new", "there are too many arguments"),
    ("follow redis://:secret@old:x", "the port of the address"),
    ("follow redis://old --source-insecure", "--source-cert and the like need"),
    ("follow redis://old --back --again", "the argument '--back' cannot be used with '--again'"),
    ("follow redis://old --back --dir a", "the argument '--back' cannot be used with '--dir"),
    ("follow redis://old --memory much", "--memory takes"),
    ("follow redis://old --sample 5", "unknown option '--sample'"),
    ("compare redis://old --back", "unknown option '--back'"),
    ("rebalance --weight a=-1", "--weight takes GROUP=NUMBER, with a number up to 1000000"),
    ("rebalance --weight a=1 --drain a", "group 'a' is named twice"),
    ("scale secret --to b=a:1", "<PHASE> has to be one of prepare, finish"),
    ("scale prepare --to b=a:1", "prepare needs --from, and takes no --among"),
    ("scale finish --to b=a:1 --from b=a:1 --among *", "finish needs --among, and takes no --from"),
    ("scale finish --among *", "--to <"),
    ("scale finish --among * --to ,", "a list of nodes is empty"),
    ("scale finish --among * --to b=a", "'b=a' is not GROUP=HOST:PORT"),
    ("scale finish --timeout 1m", "--timeout takes a number of seconds"),
    ("scale finish --to b=a:1 -h a", "scale takes no --host or --socket"),
    ("check a b", "there are too many arguments"),
    ("repair data --force", "unknown option '--force'"),
];

#[test]
fn errors_name_the_problem_and_show_no_password() {
    for (arguments, problem) in REFUSED {
        let error = try_parse(arguments).expect_err(arguments).to_string();
        assert!(error.starts_with(problem), "{arguments}: {error}");
        assert!(error.contains("\nUsage: headcount ") && !error.contains("secret"), "{error}");
    }
}

#[test]
fn each_help_has_examples_that_are_accepted() {
    for name in command().get_subcommands().map(|it| it.get_name()).filter(|it| *it != "help") {
        let help = parsed(&format!("help {name}"));
        assert_eq!(parsed(&format!("{name} --port 1 --help")), help);
        assert_eq!(parsed(&format!("{name} -h")), help);
        let Invocation::Help(text) = help else { panic!("no help for {name}") };
        let examples: Vec<&str> =
            text.lines().filter_map(|line| line.strip_prefix("  headcount ")).collect();
        assert!(!examples.is_empty(), "{name} has no example");
        for example in examples {
            assert!(example.starts_with(name), "{example}");
            parsed(example.split(" > ").next().unwrap_or(example));
        }
    }
    let error = try_parse("help pong").expect_err("no such subcommand").to_string();
    assert!(error.starts_with("There is no subcommand 'pong'. The subcommands are "), "{error}");
}

#[test]
fn every_option_is_explained() {
    let command = command();
    for option in command.get_subcommands().flat_map(|it| it.get_arguments()) {
        assert!(option.get_help().is_some(), "{option}");
    }
}
