//! Sends the commands of the workloads to a server. Redis has no members that expire, so it gets a
//! sorted set whose scores are the expiry times.

use super::Side;
use headcount_client::{Client, Reply as WireReply};
use headcount_testkit::life::{Answer, Command, Reply};
use headcount_testkit::print::text;
use std::io;

pub fn call(
    client: &mut Client,
    side: &Side,
    commands: &[(&str, Command<'_>)],
    now_ms: u64,
) -> io::Result<Answer> {
    let requests = commands.iter().map(|(key, command)| requests(side, key, *command, now_ms));
    let requests: Vec<String> = requests.collect();
    let lines = requests.iter().flat_map(|lines| lines.lines());
    let words: Vec<Vec<&str>> = lines.map(|line| line.split(' ').collect()).collect();
    client.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>())?;
    let (mut replies, mut error) = (Vec::new(), None);
    for lines in &requests {
        let mut last = Reply::Null;
        for _ in lines.lines() {
            match client.receive()? {
                WireReply::Error(message) => error = Some(message),
                reply => last = convert(&reply),
            }
        }
        replies.push(last);
    }
    Ok(match error {
        None => Answer::Replies(replies),
        Some(message) if message.starts_with(b"LOADING") => Answer::Unavailable,
        Some(message) => Answer::Error(String::from_utf8_lossy(&message).into_owned()),
    })
}

/// Returns a line for each request that the command takes. The last one gives the reply.
fn requests(side: &Side, key: &str, command: Command<'_>, now_ms: u64) -> String {
    match command {
        Command::Incr => format!("INCR {key}"),
        Command::Expire { ttl_s } => format!("EXPIRE {key} {ttl_s}"),
        Command::Ttl => format!("TTL {key}"),
        Command::Get => format!("GET {key}"),
        Command::GetEx { ttl_s } => format!("GETEX {key} EX {ttl_s}"),
        Command::Set { value, ttl_s: Some(ttl_s) } => format!("SET {key} {value} EX {ttl_s}"),
        Command::Set { value, ttl_s: None } => format!("SET {key} {value}"),
        Command::Update { value } => format!("SET {key} {value} XX KEEPTTL"),
        Command::Del => format!("DEL {key}"),
        Command::Heartbeat { members, ttl_s } if side.is_redis() => {
            let score = format!(" {} ", now_ms + ttl_s * 1_000);
            format!("ZREMRANGEBYSCORE {key} 0 {now_ms}\nZADD {key}{score}{}", members.join(&score))
        }
        Command::Heartbeat { members, ttl_s } => {
            format!("SADDEX {key} {ttl_s} {}", members.join(" "))
        }
        Command::Members if side.is_redis() => format!("ZRANGEBYSCORE {key} ({now_ms} +inf"),
        Command::Members => format!("SMEMBERS {key}"),
    }
}

fn convert(reply: &WireReply) -> Reply {
    match reply {
        WireReply::Simple(_) => Reply::Ok,
        WireReply::Null => Reply::Null,
        WireReply::Integer(number) => Reply::Integer(*number),
        WireReply::Array(members) => Reply::Members(members.iter().map(text).collect()),
        other => Reply::String(text(other)),
    }
}
