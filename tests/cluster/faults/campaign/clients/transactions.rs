//! The effects of one MSET or EXEC are visible together on every node, as long as nothing but one
//! link fails.

use std::time::{Duration, Instant};

use headcount_client::Reply;

use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::profile::{Profile, Stream};
use crate::faults::campaign::session::{Answer, Session};

/// For how long everything works, and for how long the writer's link to one node is cut afterwards.
const WHOLE: Duration = Duration::from_secs(3);
const CUT: Duration = Duration::from_secs(3);

/// Writes one number to several keys again and again, and reads them on all other nodes. Returns
/// the reads that saw only a part of a write.
pub fn failures(machines: &Machines, profile: &Profile) -> Vec<String> {
    let mut random = profile.random(Stream::Transactions, 0);
    let writer = random.index(machines.count());
    let cut = (writer + 1) % machines.count();
    let keys: Vec<String> = (0..random.between(2, 12)).map(|key| format!("whole:{key}")).collect();
    let begun = Instant::now();
    let end = begun + WHOLE + CUT + Duration::from_secs(1);
    std::thread::scope(|scope| {
        let mut session = machines.session(writer, Duration::from_secs(1));
        let keys = &keys;
        scope.spawn(move || {
            (1_i64..).take_while(|_| Instant::now() < end).for_each(|number| {
                write(&mut session, keys, number);
            });
        });
        let readers: Vec<_> = (0..machines.count())
            .filter(|node| *node != writer)
            .map(|node| {
                let session = machines.session(node, Duration::from_secs(1));
                scope.spawn(move || read(session, keys, begun, end))
            })
            .collect();
        std::thread::sleep(WHOLE);
        if machines.abilities().one_way_cuts {
            machines.set_link_between(writer, cut, false);
            std::thread::sleep(CUT);
            machines.set_link_between(writer, cut, true);
        }
        let seen = readers.into_iter().filter_map(|reader| reader.join().expect("a reader"));
        let context =
            format!("written on node {writer}, whose link to node {cut} was cut after {WHOLE:?}");
        seen.map(|halves| format!("{halves}; {context}")).collect()
    })
}

/// Writes the number by MSET and by a transaction in turn.
fn write(session: &mut Session, keys: &[String], number: i64) {
    let number_text = number.to_string();
    if number % 2 == 0 {
        let pairs = keys.iter().flat_map(|key| [key, &number_text]).map(String::as_str);
        session.ask(&std::iter::once("MSET").chain(pairs).collect::<Vec<_>>());
    } else {
        // After the connection has failed, further commands would not be part of the transaction.
        let mut is_open = matches!(session.ask(&["MULTI"]), Answer::Reply(_));
        for key in keys {
            is_open =
                is_open && matches!(session.ask(&["SET", key, &number_text]), Answer::Reply(_));
        }
        if is_open {
            session.ask(&["EXEC"]);
        }
    }
    std::thread::sleep(Duration::from_millis(1));
}

/// Reads all keys with one command until `end`, and describes the partial writes that it sees.
fn read(mut session: Session, keys: &[String], begun: Instant, end: Instant) -> Option<String> {
    let (mut reads, mut halves, mut first) = (0, 0, None);
    let command: Vec<&str> =
        std::iter::once("MGET").chain(keys.iter().map(String::as_str)).collect();
    while Instant::now() < end {
        let Answer::Reply(Reply::Array(values)) = session.ask(&command) else { continue };
        reads += 1;
        if values.windows(2).any(|pair| pair[0] != pair[1]) {
            halves += 1;
            first.get_or_insert_with(|| (begun.elapsed(), shown(&values)));
        }
        std::thread::sleep(Duration::from_micros(500));
    }
    first.map(|(at, values)| {
        format!("{halves} of {reads} MGETs saw half of a write, the first after {at:?}: {values}")
    })
}

fn shown(values: &[Reply]) -> String {
    let text = |value: &Reply| match value {
        Reply::Bulk(text) => String::from_utf8_lossy(text).into_owned(),
        _ => "nil".to_owned(),
    };
    values.iter().map(text).collect::<Vec<_>>().join(" ")
}
