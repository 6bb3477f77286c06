//! Parses and prints the transcript format.

use std::fmt::Write;

/// A group of lines without a blank line between them, with the rules at its top.
#[derive(Default)]
pub struct Block {
    pub rules: Rules,
    /// The comments and rules as they were written.
    head: Vec<String>,
    pub steps: Vec<Step>,
}

/// How the replies of a block are compared, and on which servers it runs.
#[derive(Default)]
pub struct Rules {
    /// Lists of strings may be in any order.
    pub unordered: bool,
    /// Each command is repeated until the reply matches.
    pub until: bool,
    /// In expected replies, `*` matches any text, and `<1..9>` a number in this range.
    pub pattern: bool,
    /// The command is answered by a push message.
    pub push: bool,
    /// The block runs only on Headcount, because Redis lacks the command or behaves differently.
    pub headcount: bool,
    /// The first Redis version with these replies.
    pub since: (u32, u32),
}

pub struct Step {
    pub line: usize,
    /// The name of the connection: `b> PING` uses the one called `b`.
    pub connection: String,
    pub command: String,
    pub expected: String,
}

impl Step {
    /// Describes a reply that is not the expected one. `path` names the transcript.
    pub fn failure(&self, path: &str, actual: &str) -> String {
        let Step { line, command, expected, .. } = self;
        format!("{path}:{line} {command}\n--- expected\n{expected}\n--- answered\n{actual}")
    }
}

pub fn parse(text: &str) -> Vec<Block> {
    let mut blocks = vec![Block::default()];
    for (number, line) in text.lines().enumerate() {
        if line.is_empty() {
            blocks.push(Block::default());
            continue;
        }
        let block = blocks.last_mut().expect("one at least");
        if let Some((connection, command)) = prompt(line) {
            block.steps.push(Step {
                line: number + 1,
                connection: connection.to_owned(),
                command: command.to_owned(),
                expected: String::new(),
            });
        } else if let Some(step) = block.steps.last_mut() {
            let separator = if step.expected.is_empty() { "" } else { "\n" };
            write!(step.expected, "{separator}{line}").expect("a String");
        } else {
            if let Some(rule) = line.strip_prefix("@ ") {
                block.rules.add(rule);
            }
            block.head.push(line.to_owned());
        }
    }
    blocks
}

/// Splits `name> COMMAND`. The name consists of lower-case letters and digits, and may be empty.
fn prompt(line: &str) -> Option<(&str, &str)> {
    let (name, command) = line.split_once("> ")?;
    name.bytes()
        .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        .then_some((name, command))
}

impl Rules {
    fn add(&mut self, rule: &str) {
        match rule.split_once(' ').unwrap_or((rule, "")) {
            ("unordered", "") => self.unordered = true,
            ("until", "") => self.until = true,
            ("pattern", "") => self.pattern = true,
            ("push", "") => self.push = true,
            ("headcount", "") => self.headcount = true,
            ("since", version) => {
                let (major, minor) = version.split_once('.').expect("a version such as 7.2");
                self.since = (major.parse().expect("major"), minor.parse().expect("minor"));
            }
            _ => panic!("no such rule: @ {rule}"),
        }
    }
}

pub fn print(blocks: &[Block]) -> String {
    let mut out = String::new();
    for (index, block) in blocks.iter().enumerate() {
        if index > 0 {
            out.push('\n');
        }
        for line in &block.head {
            writeln!(out, "{line}").expect("a String");
        }
        for step in &block.steps {
            writeln!(out, "{}> {}\n{}", step.connection, step.command, step.expected)
                .expect("a String");
        }
    }
    out
}
