//! `headcount demo`: three nodes on loopback, which keys stop and cut off while clients count.
//!
//! The nodes are processes of this program. One loop reads their counts, sends them traffic and
//! handles keys in turn, so no request is under way when a node is killed, and the number of
//! acknowledged page views is exactly what all nodes have to arrive at.

mod error;
mod input;
mod node;
mod plan;
mod scratch;
mod screen;
mod traffic;

pub use error::DemoError;

use crate::cli::DemoOptions;
use input::{Action, Input};
use node::DemoNode;
use scratch::Scratch;
use screen::Screen;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use traffic::Traffic;

const NODE_COUNT: usize = 3;
/// The pause between two turns of the loop, in which the writes of a turn reach all nodes.
const TICK: Duration = Duration::from_millis(250);
const START_POLL: Duration = Duration::from_millis(20);
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs the demo until the user ends it.
///
/// # Errors
/// Fails if the server's flags are invalid, or if the nodes do not start and connect.
pub fn run(options: &DemoOptions) -> Result<(), DemoError> {
    let plans = plan::nodes(options)?;
    let input = Input::start()?;
    let scratch = Scratch::create()?;
    let mut nodes: Vec<_> = plans.into_iter().map(|plan| DemoNode::new(plan, &scratch)).collect();
    nodes.iter_mut().try_for_each(DemoNode::start)?;
    let Some(mut typed_ahead) = wait_until_connected(&mut nodes, &input)? else { return Ok(()) };
    let mut screen = Screen::of_stdout();
    let mut traffic = Traffic::new(options.has_traffic);
    screen.introduce(&nodes, scratch.path(), options.has_traffic)?;
    loop {
        for node in &mut nodes {
            if let Err(ended) = node.check_process() {
                screen.say(&ended.to_string())?;
            }
        }
        screen.show_counts(&mut nodes, &traffic)?;
        traffic.send(&mut nodes);
        let outcome = match typed_ahead.pop_front().or_else(|| input.next(TICK)) {
            None => continue,
            Some(Action::Quit) => return Ok(()),
            Some(Action::StopOrStart(index)) => nodes[index].stop_or_start(),
            Some(Action::CutOrReconnect(index)) => nodes[index].cut_or_reconnect(),
            Some(Action::PauseOrResume) => Ok(traffic.pause_or_resume()),
        };
        screen.say(&outcome.unwrap_or_else(|error| error.to_string()))?;
    }
}

/// Returns the keys that were pressed meanwhile, or `None` if the user has ended the demo.
fn wait_until_connected(
    nodes: &mut [DemoNode<'_>],
    input: &Input,
) -> Result<Option<VecDeque<Action>>, DemoError> {
    let (started, mut typed_ahead) = (Instant::now(), VecDeque::new());
    loop {
        nodes.iter_mut().try_for_each(DemoNode::check_process)?;
        match nodes.iter_mut().try_for_each(DemoNode::check_ready) {
            Ok(()) => return Ok(Some(typed_ahead)),
            Err(DemoError::NotReady { .. }) if started.elapsed() < START_TIMEOUT => {}
            Err(error) => return Err(error),
        }
        match input.next(START_POLL) {
            Some(Action::Quit) => return Ok(None),
            action => typed_ahead.extend(action.filter(|_| typed_ahead.len() < input::QUEUE_MAX)),
        }
    }
}
