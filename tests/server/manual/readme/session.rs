//! Parses the redis-cli sessions in a document, which are code blocks whose first line has
//! redis-cli's prompt.
//!
//! `<!-- after 1100 ms -->` on a line above a block says that the block continues the previous
//! session after this time.

use std::time::Duration;

/// The default port of a server.
pub const PORT: u16 = 6379;
const UNIX_MS_DIGITS: usize = 13;

pub struct Session {
    /// The line at which the block starts.
    pub line: usize,
    /// The delay after the previous session, if the document names one.
    pub continues_after: Option<Duration>,
    pub steps: Vec<Step>,
}

pub struct Step {
    /// The port of the server that gets the command.
    pub port: u16,
    pub command: String,
    pub expected: String,
}

impl Step {
    /// Whether the command uses events or history, which appear a moment after their cause.
    pub fn uses_recording(&self) -> bool {
        self.command.starts_with("TS.") || self.command.contains(" hc:")
    }

    /// Replaces the times and ids of events and history in a reply, which differ in each run.
    pub fn comparable(&self, reply: &str) -> String {
        if !self.uses_recording() {
            return reply.to_owned();
        }
        let numbers = reply.split(|it: char| !it.is_ascii_digit() && it != '-');
        numbers.fold(reply.to_owned(), |reply, number| match number.split_once('-') {
            Some((time, _)) if time.len() == UNIX_MS_DIGITS => reply.replacen(number, "<id>", 1),
            None if number.len() == UNIX_MS_DIGITS => reply.replacen(number, "<time>", 1),
            _ => reply,
        })
    }
}

pub fn sessions(text: &str) -> Vec<Session> {
    let mut sessions = Vec::new();
    let mut continues_after = None;
    let mut block: Option<(usize, Vec<&str>)> = None;
    for (index, line) in text.lines().enumerate() {
        if let Some(pause) = pause(line) {
            continues_after = Some(pause);
        } else if line.starts_with("```") {
            match block.take() {
                None => block = Some((index + 2, Vec::new())),
                Some((line, lines)) if lines.first().is_some_and(|it| prompt(it).is_some()) => {
                    let continues_after = continues_after.take();
                    sessions.push(Session { line, continues_after, steps: steps(&lines) });
                }
                Some(_) => {}
            }
        } else if let Some((_, lines)) = &mut block {
            lines.push(line);
        }
    }
    sessions
}

fn steps(lines: &[&str]) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for line in lines {
        match (prompt(line), steps.last_mut()) {
            (Some((port, command)), _) => {
                steps.push(Step { port, command: command.to_owned(), expected: String::new() });
            }
            (None, Some(step)) => {
                let separator = if step.expected.is_empty() { "" } else { "\n" };
                step.expected = format!("{}{separator}{line}", step.expected);
            }
            (None, None) => {}
        }
    }
    steps
}

/// Splits a line into the port in redis-cli's prompt and the command.
fn prompt(line: &str) -> Option<(u16, &str)> {
    let (port, command) = line.strip_prefix("127.0.0.1:")?.split_once("> ")?;
    Some((port.parse().ok()?, command))
}

/// Returns the flags of each `headcount` with a `cluster-port` in the document's shell commands.
pub fn nodes(text: &str) -> Vec<Vec<String>> {
    let commands = text.lines().filter_map(|line| line.strip_prefix("headcount "));
    let words = commands.map(|flags| flags.trim_end_matches(" &").split(' '));
    let nodes = words.map(|words| words.map(str::to_owned).collect::<Vec<_>>());
    nodes.filter(|flags| flags.iter().any(|flag| flag == "--cluster-port")).collect()
}

/// Returns the server's flags in the document's first command that records events or history.
pub fn recording_flags(text: &str) -> Vec<&str> {
    let commands = text.lines().filter_map(|line| line.strip_prefix("headcount "));
    let flags = commands
        .map(|flags| flags.trim_start_matches("demo -- "))
        .find(|it| it.starts_with("--events-prefix ") || it.starts_with("--history-prefix "));
    flags.unwrap_or_default().split_whitespace().take_while(|word| *word != "#").collect()
}

fn pause(line: &str) -> Option<Duration> {
    let ms = line.strip_prefix("<!-- after ")?.strip_suffix(" ms -->")?;
    Some(Duration::from_millis(ms.parse().expect("a number of milliseconds")))
}

#[test]
fn blocks_with_a_prompt_are_sessions() {
    let text = "```\n127.0.0.1:6379> GET a\n(nil)\n127.0.0.1:6379> KEYS *\n1) \"b\"\n2) \"c\"\n```\n\
                ```sh\ncargo test\n```\n<!-- after 20 ms -->\n```\n127.0.0.1:6379> PING\nPONG\n```\n";
    let [first, second] = &sessions(text)[..] else { panic!("two sessions") };
    assert_eq!((first.line, first.continues_after), (2, None));
    assert_eq!((first.steps[0].port, first.steps[0].command.as_str()), (PORT, "GET a"));
    assert_eq!(first.steps[1].expected, "1) \"b\"\n2) \"c\"");
    assert_eq!((second.line, second.continues_after), (13, Some(Duration::from_millis(20))));
}

#[test]
fn only_recorded_times_may_differ() {
    let step =
        |command: &str| Step { port: PORT, command: command.into(), expected: String::new() };
    let reply = "1) 1798200000000 2) -12 3) join 1798200000112-10";
    assert_eq!(step("HVALS hc:seen:{a}").comparable(reply), "1) <time> 2) -12 3) join <id>");
    assert_eq!(step("HVALS a").comparable(reply), reply);
}

#[test]
fn nodes_are_what_is_started_with_a_cluster_port() {
    let text = "```sh\nheadcount --port 7001\nheadcount --port 7002 --cluster-port 8002 &\n```\n";
    assert_eq!(nodes(text), [["--port", "7002", "--cluster-port", "8002"]]);
}
