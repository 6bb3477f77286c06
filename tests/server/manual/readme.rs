//! Checks README.md, ARCHITECTURE.md and docs/: redis-cli sessions run as printed, the files that
//! they name exist, and the package can be installed from its repository.

mod cluster;
pub mod session;

use crate::support::{Server, patience, print, words};
use headcount_client::Client;
use headcount_needs::needs;
use session::Session;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// Returns the pages of concepts and reference that have sessions. Other tests type commands.md,
/// the pages that name their nodes in a comment, and the guides.
fn pages_with_sessions() -> Vec<String> {
    let mut pages = Vec::new();
    for folder in ["docs/concepts", "docs/reference"] {
        for entry in fs::read_dir(root().join(folder)).expect("a folder") {
            let name = entry.expect("an entry").file_name();
            if Path::new(&name).extension() == Some("md".as_ref()) && name != "commands.md" {
                pages.push(format!("{folder}/{}", name.display()));
            }
        }
    }
    pages.retain(|page| !session::sessions(&read(page)).is_empty());
    pages.retain(|page| !read(page).contains("<!-- nodes:"));
    pages.sort();
    assert!(!pages.is_empty(), "no page has a session");
    pages
}

#[test]
fn sessions_run_as_printed() {
    for_each_session(|_, client, command| {
        print::redis_cli(&client.call(&words::split(command)).expect("a reply"))
    });
}

#[needs("redis-cli")]
#[test]
fn sessions_run_in_redis_cli_as_printed() {
    for_each_session(|server, _, command| {
        let output = Command::new("redis-cli")
            .args(["-p", &server.port.to_string()])
            .args(
                words::split(command).iter().map(|word| String::from_utf8_lossy(word).into_owned()),
            )
            // This makes redis-cli format its output as on a terminal.
            .env("FAKETTY", "1")
            .output();
        let printed = output.expect("redis-cli to run").stdout;
        String::from_utf8_lossy(&printed).trim_end_matches('\n').to_owned()
    });
}

/// Passes the commands of all sessions to `run`. Each document is typed from top to bottom, on a
/// fresh server that records what it says. Pages that start several nodes are left to [`cluster`].
fn for_each_session(mut run: impl FnMut(&Server, &mut Client, &str) -> String) {
    let mut documents = pages_with_sessions();
    documents.retain(|page| session::nodes(&read(page)).is_empty());
    documents.push("README.md".to_owned());
    for document in documents {
        let text = read(&document);
        let flags = [vec!["--appendonly", "yes"], session::recording_flags(&text)].concat();
        let server = Server::headcount(&flags);
        let mut client = server.connect();
        let sessions = session::sessions(&text);
        assert!(!sessions.is_empty(), "{document} has no session");
        for Session { line, continues_after, steps } in sessions {
            std::thread::sleep(continues_after.unwrap_or_default());
            for step in steps {
                let (command, expected) = (&step.command, step.comparable(&step.expected));
                let mut ask = || step.comparable(&run(&server, &mut client, command));
                let (begun, mut printed) = (Instant::now(), ask());
                while printed != expected && step.uses_recording() && begun.elapsed() < patience() {
                    std::thread::sleep(Duration::from_millis(20));
                    printed = ask();
                }
                assert_eq!(printed, expected, "{document}, line {line}: {command}");
            }
        }
    }
}

#[test]
fn architecture_md_names_files_that_exist() {
    let text = read("ARCHITECTURE.md");
    let named: Vec<&str> = text
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|name| name.starts_with("src/") || name.starts_with("tests/"))
        .collect();
    assert!(named.len() > 40, "{named:?}");
    let missing: Vec<_> = named.iter().filter(|name| !root().join(name).exists()).collect();
    assert!(missing.is_empty(), "ARCHITECTURE.md names what is not there: {missing:?}");
}

/// `cargo install --git` fails if it finds several packages with programs. It searches all folders
/// except hidden ones, links and build output.
#[test]
fn cargo_install_finds_one_package() {
    let (mut folders, mut packages) = (vec![root().to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        let manifest = fs::read_to_string(folder.join("Cargo.toml"));
        let is_found = ["src/main.rs", "src/bin"].iter().any(|path| folder.join(path).exists());
        if manifest.is_ok_and(|manifest| is_found || manifest.contains("[[bin]]")) {
            packages.push(folder.clone());
        }
        for entry in fs::read_dir(&folder).expect("a folder").map(|entry| entry.expect("an entry"))
        {
            let name = entry.file_name();
            let is_searched = !name.as_encoded_bytes().starts_with(b".") && name != "target";
            if is_searched && entry.file_type().expect("its type").is_dir() {
                folders.push(entry.path());
            }
        }
    }
    assert_eq!(packages, [root()]);
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The page shows commands in its tables and sentences, too.
#[test]
fn limits_md_can_be_typed_from_top_to_bottom() {
    let server = Server::headcount(&[]);
    let (mut client, text) = (server.connect(), read("docs/reference/limits.md"));
    let mut run =
        |command: &str| print::redis_cli(&client.call(&words::split(command)).expect("a reply"));
    let sessions = session::sessions(&text);
    let mut typed = 0;
    for (index, line) in text.lines().enumerate() {
        let code = line.split('`').skip(1).step_by(2);
        let is_command = |it: &&str| {
            ["LIMIT ", "MLIMIT ", "CL.THROTTLE "].iter().any(|name| it.starts_with(name))
        };
        for command in code.filter(is_command) {
            let reply = run(command);
            assert!(!reply.starts_with("(error)"), "{command}: {reply}");
            typed += 1;
        }
        for step in sessions.iter().filter(|it| it.line == index + 1).flat_map(|it| &it.steps) {
            assert_eq!(run(&step.command), step.expected, "{}", step.command);
        }
    }
    assert!(typed >= 7, "only {typed} commands were found");
}
