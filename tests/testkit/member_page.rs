//! A client of `/members?key=…` that keeps its list as a web page would.

use crate::patience;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};

pub struct MemberPage {
    stream: BufReader<TcpStream>,
    members: BTreeSet<String>,
    is_complete: bool,
}

impl MemberPage {
    pub fn open(port: u16, key: &str, headers: &str) -> MemberPage {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
        stream.set_read_timeout(Some(patience())).expect("a timeout");
        // The response to HTTP/1.0 has no chunks.
        write!(stream, "GET /members?key={key} HTTP/1.0\r\n{headers}\r\n").expect("a server");
        MemberPage { stream: BufReader::new(stream), members: BTreeSet::new(), is_complete: false }
    }

    /// Applies the next event, and returns its name and its data; `None` if the stream has ended.
    pub fn receive(&mut self) -> Option<(String, Value)> {
        let name = self.field("event: ")?;
        let data: Value = serde_json::from_str(&self.field("data: ")?).expect("JSON");
        let text = |member: &Value| member.as_str().expect("a name").to_owned();
        match name.as_str() {
            "join" => self.members.extend([text(&data["member"])]),
            "leave" => self.members.retain(|member| data["member"] != *member),
            _ => {
                self.members.retain(|_| data["first"] == false);
                self.members.extend(data["members"].as_array().expect("names").iter().map(text));
                self.is_complete = data["last"] == true;
            }
        }
        Some((name, data))
    }

    /// Reads until the list has exactly these members, which are sorted.
    #[track_caller]
    pub fn await_list(&mut self, members: &[&str]) {
        while !self.is_complete || self.members.iter().ne(members) {
            self.receive().expect("a stream that goes on");
        }
    }

    fn field(&mut self, prefix: &str) -> Option<String> {
        // A stream that has nothing to say sends a comment now and then, and so never times out.
        (&mut self.stream).lines().enumerate().find_map(|(count, line)| {
            assert!(count < 20, "no event follows the list {:?}", self.members);
            line.expect("a line").strip_prefix(prefix).map(str::to_owned)
        })
    }
}
