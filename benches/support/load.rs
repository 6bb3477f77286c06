//! Load generator: connections that each send a pipeline, wait for its replies and send the next
//! one.

use super::replies::ReplyCounter;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::rc::Rc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::{JoinSet, LocalSet};

/// Number of connections, which is the default of redis-benchmark.
pub const CONNECTIONS: usize = 50;
/// Placeholder in an encoded request that is replaced by a number with as many digits.
const NUMBER: &str = "############";

/// Returns a word as requests have it, with `number` in the place of `#`.
pub fn numbered(word: &str, number: usize) -> String {
    word.replace('#', &format!("{number:0width$}", width = NUMBER.len()))
}

/// One or more commands in which the number within a key or member varies.
#[derive(Clone)]
pub struct Request {
    bytes: Vec<u8>,
    commands: usize,
    /// The digits that differ each time.
    placeholders: Vec<Range<usize>>,
    /// The numbers that stand for 0, 1, 2 and so on; `None` if each stands for itself.
    chosen: Option<Rc<[usize]>>,
}

impl Request {
    /// Creates a request from the words of a command, in which `#` stands for the number.
    pub fn new(words: &[&str]) -> Request {
        let words: Vec<String> = words.iter().map(|word| word.replace('#', NUMBER)).collect();
        let bulk = |word: &String| format!("${}\r\n{word}\r\n", word.len());
        let text = format!("*{}\r\n{}", words.len(), words.iter().map(bulk).collect::<String>());
        let found = memchr::memmem::find_iter(text.as_bytes(), NUMBER);
        let placeholders = found.map(|at| at..at + NUMBER.len()).collect();
        Request { bytes: text.into_bytes(), commands: 1, placeholders, chosen: None }
    }

    /// Makes the numbers of a load positions in this list.
    pub fn among(self, numbers: &[usize]) -> Request {
        Request { chosen: Some(numbers.into()), ..self }
    }

    /// Appends a command that is sent after the others each time, with the same number.
    pub fn and(mut self, words: &[&str]) -> Request {
        let next = Request::new(words);
        let start = self.bytes.len();
        for digits in next.placeholders {
            self.placeholders.push(start + digits.start..start + digits.end);
        }
        self.bytes.extend(next.bytes);
        self.commands += 1;
        self
    }

    pub fn write(&self, number: usize, out: &mut Vec<u8>) {
        let number = self.chosen.as_ref().map_or(number, |chosen| chosen[number]);
        let start = out.len();
        out.extend_from_slice(&self.bytes);
        for digits in &self.placeholders {
            let mut left = number;
            for digit in out[start..][digits.clone()].iter_mut().rev() {
                *digit = b'0' + (left % 10) as u8;
                left /= 10;
            }
        }
    }
}

/// Sequence of numbers in the requests.
#[derive(Clone, Copy)]
pub enum Numbers {
    /// Numbers at equal distances, beginning with `first`.
    Every { first: usize, step: usize },
    /// Uniformly distributed random numbers below `bound`.
    Below { bound: usize, seed: u64 },
}

impl Numbers {
    /// All numbers from 0 on, each of them once.
    pub const RISING: Numbers = Numbers::Every { first: 0, step: 1 };
}

/// A number of requests, spread over all connections.
pub struct Load<'r> {
    pub request: &'r Request,
    pub numbers: Numbers,
    pub pipeline: usize,
    pub requests: usize,
}

/// State that the connections of a load share. They run on one thread.
struct Plan {
    request: Request,
    numbers: Numbers,
    random: RefCell<SmallRng>,
    pipeline: usize,
    requests: usize,
    sent: Cell<usize>,
}

impl Load<'_> {
    /// Runs the load against the servers at `addresses`, over which the connections are spread
    /// evenly. Returns when all replies have arrived.
    ///
    /// # Errors
    /// Fails if a server cannot be reached, closes a connection or returns an error.
    pub fn run(&self, addresses: &[SocketAddr]) -> io::Result<()> {
        let seed = if let Numbers::Below { seed, .. } = self.numbers { seed } else { 0 };
        let plan = Rc::new(Plan {
            request: self.request.clone(),
            numbers: self.numbers,
            random: RefCell::new(SmallRng::seed_from_u64(seed)),
            pipeline: self.pipeline,
            requests: self.requests,
            sent: Cell::new(0),
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        LocalSet::new().block_on(&runtime, async {
            let mut connections = JoinSet::new();
            for address in addresses.iter().cycle().take(CONNECTIONS) {
                connections.spawn_local(connection(*address, plan.clone()));
            }
            while let Some(ended) = connections.join_next().await {
                ended.map_err(io::Error::other)??;
            }
            Ok(())
        })
    }
}

impl Plan {
    /// Writes the next pipeline and returns the number of replies to expect, or 0 if all requests
    /// have been sent.
    fn next(&self, out: &mut Vec<u8>) -> usize {
        let sent = self.sent.get();
        let count = self.pipeline.min(self.requests - sent);
        let mut random = self.random.borrow_mut();
        for nth in sent..sent + count {
            let number = match self.numbers {
                Numbers::Every { first, step } => first + nth * step,
                Numbers::Below { bound, .. } => random.random_range(0..bound),
            };
            self.request.write(number, out);
        }
        self.sent.set(sent + count);
        count * self.request.commands
    }
}

async fn connection(address: SocketAddr, plan: Rc<Plan>) -> io::Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (mut output, mut input) = (Vec::new(), vec![0; 16 * 1024]);
    loop {
        output.clear();
        let count = plan.next(&mut output);
        if count == 0 {
            return Ok(());
        }
        stream.write_all(&output).await?;
        let mut replies = ReplyCounter::new(count);
        while !replies.all_arrived() {
            match stream.read(&mut input).await? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                len => replies.take(&input[..len])?,
            }
        }
    }
}
