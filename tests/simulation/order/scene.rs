//! Runs applications as tasks in the virtual time of a cluster.

use super::operations::Part;
use super::troubles::{Standing, Troubles};
use crate::primary::requests::Request;
use crate::primary::run::Run;
use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

/// The longest time for which no task is polled.
const STEP_MS: u64 = 50;
/// The time in which the applications have to end after the last trouble.
const CLOSING_MS: u64 = 60_000;

/// An error describes what the application could not accept.
pub type Verdict = Result<(), String>;
pub type Task<'t> = Pin<Box<dyn Future<Output = Verdict> + 't>>;

/// The cluster, and what has happened to it.
pub struct State {
    pub run: Run,
    pub troubles: Troubles,
    /// The requests that go on although no client waits for them.
    pub orphans: Vec<Request<Part>>,
    /// Since when the last trouble is over, so that the applications should come to an end.
    pub closing_ms: Option<u64>,
    wake_ms: u64,
    last_number: u64,
}

impl State {
    /// Has the tasks polled at this time, unless it has passed.
    pub fn wake_at(&mut self, at_ms: u64) {
        if at_ms > self.run.world.now_ms {
            self.wake_ms = self.wake_ms.min(at_ms);
        }
    }

    fn step(&mut self) {
        for mut orphan in std::mem::take(&mut self.orphans) {
            orphan.advance(&mut self.run.world);
            self.wake_at(orphan.arrives_ms);
            self.orphans.extend(orphan.ended.is_none().then_some(orphan));
        }
        let wake_ms = std::mem::replace(&mut self.wake_ms, u64::MAX);
        self.run.step(wake_ms.min(self.run.world.now_ms + STEP_MS));
    }
}

/// The state that all tasks share.
pub struct Scene(RefCell<State>);

impl Scene {
    pub fn new(run: Run) -> Scene {
        let troubles = Troubles::new(run.world.nodes.len(), run.world.delay_max_ms);
        let (orphans, closing_ms, last_number) = Default::default();
        let state = State { run, troubles, orphans, closing_ms, wake_ms: u64::MAX, last_number };
        Scene(RefCell::new(state))
    }

    /// Lets time pass until all tasks have ended, or one has failed.
    pub fn play(&self, tasks: Vec<Task>) -> Verdict {
        let mut all = pin!(join(tasks));
        loop {
            match all.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(it) => {
                    return it.map_err(|why| format!("at {} ms: {why}", self.now_ms()));
                }
                Poll::Pending => self.with(State::step),
            }
            let is_overdue =
                self.with(|it| it.closing_ms).is_some_and(|it| self.now_ms() > it + CLOSING_MS);
            demand(!is_overdue, || "the applications do not come to an end".to_owned())?;
        }
    }

    pub fn with<R>(&self, call: impl FnOnce(&mut State) -> R) -> R {
        call(&mut self.0.borrow_mut())
    }

    /// Calls a function after each step of the cluster, until it returns something.
    pub async fn until<R>(&self, mut call: impl FnMut(&mut State) -> Option<R>) -> R {
        poll_fn(|_| self.with(&mut call).map_or(Poll::Pending, Poll::Ready)).await
    }

    pub async fn sleep(&self, ms: u64) {
        let end_ms = self.now_ms() + ms;
        let is_over = |state: &mut State| {
            state.wake_at(end_ms);
            (state.run.world.now_ms >= end_ms).then_some(())
        };
        self.until(is_over).await;
    }

    /// Sleeps for up to `ms`. Returns whether the application should go on.
    pub async fn pause(&self, ms: u64) -> bool {
        self.sleep(1 + self.draw(ms as usize) as u64).await;
        self.with(|state| state.closing_ms.is_none())
    }

    pub fn now_ms(&self) -> u64 {
        self.with(|state| state.run.world.now_ms)
    }

    pub fn nodes(&self) -> usize {
        self.with(|state| state.run.world.nodes.len())
    }

    /// Draws a number below `end`.
    pub fn draw(&self, end: usize) -> usize {
        self.with(|state| state.run.world.random.index(end))
    }

    /// Returns a positive number that no task has had.
    pub fn new_number(&self) -> u64 {
        self.with(|state| {
            state.last_number += 1;
            state.last_number
        })
    }

    /// The worst standing that a node has had since a time.
    pub fn standing(&self, node: usize, since_ms: u64) -> Standing {
        self.with(|state| state.troubles.standing(node, since_ms..=state.run.world.now_ms))
    }
}

/// Runs tasks side by side, until all have ended or one has failed.
pub async fn join(mut tasks: Vec<Task<'_>>) -> Verdict {
    poll_fn(|context| {
        let mut index = 0;
        while let Some(task) = tasks.get_mut(index) {
            match task.as_mut().poll(context)? {
                Poll::Ready(()) => drop(tasks.remove(index)),
                Poll::Pending => index += 1,
            }
        }
        if tasks.is_empty() { Poll::Ready(Ok(())) } else { Poll::Pending }
    })
    .await
}

pub fn demand(holds: bool, otherwise: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise()) }
}
