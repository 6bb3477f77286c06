//! Applications that work throughout a schedule. Each judges what it gets by its own needs.

use super::connection::{Connection, Key};
use super::operations::Operation::{Exec, Plain, Watch};
use super::scene::{Scene, Task, Verdict, demand, join};
use super::scripts::run_scripts;
use super::troubles::Standing;
use crate::primary::commands::Command::{
    BlockingPop, Del, Get, Incr, Lock, Pop, Push, Set, Unlock,
};
use crate::primary::commands::Reply;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

/// The time in which a count has to reach all nodes, without a fault.
const SPREAD_MS: u64 = 300;
/// The job after which a worker ends.
const LAST_JOB: u64 = 0;
const WORKERS: u64 = 2;

pub fn all(scene: &Scene) -> Vec<Task<'_>> {
    vec![
        Box::pin(publish_posts(scene)),
        Box::pin(run_scripts(scene)),
        Box::pin(count_views(scene)),
        Box::pin(reset_counters(scene)),
        Box::pin(log_out(scene)),
        Box::pin(share_lock(scene)),
        Box::pin(work_on_jobs(scene)),
        Box::pin(draw_numbers(scene)),
    ]
}

/// Runs a task for each of so many threads, which are numbered from 0.
fn threads<'t, F: Future<Output = Verdict> + 't>(
    count: u64,
    task: impl Fn(u64) -> F,
) -> Vec<Task<'t>> {
    (0..count).map(|index| Box::pin(task(index)) as Task).collect()
}

async fn demand_everywhere(scene: &Scene, key: Key, expected: Reply) -> Verdict {
    for node in 0..scene.nodes() {
        let found = Connection::to(scene, node).await.call(key, Plain(Get)).await?;
        demand(found == Some(expected), || {
            format!("{key:?} ends as {found:?} on n{}, not {expected:?}", node + 1)
        })?;
    }
    Ok(())
}

/// Each node has a reader that finds the latest post, also right after that node was frozen.
async fn publish_posts(scene: &Scene) -> Verdict {
    let latest = &Cell::new(None);
    let read = |node| async move {
        while scene.pause(150).await {
            let mut reader = Connection::to(scene, node as usize).await;
            let (Some(post), asked_ms) = (latest.get(), scene.now_ms()) else { continue };
            let is_missing = reader.call(("post", post), Plain(Get)).await? == Some(None);
            let standing = scene.standing(reader.node, asked_ms);
            demand(!is_missing || standing == Standing::Apart, || {
                format!("n{} ({standing:?}) lacks a post since {asked_ms} ms", node + 1)
            })?;
        }
        Ok(())
    };
    let mut tasks = threads(scene.nodes() as u64, read);
    tasks.push(Box::pin(async {
        while scene.pause(200).await {
            let mut author = Connection::from_pool(scene).await;
            let (post, asked_ms) = (scene.new_number(), scene.now_ms());
            let is_answered = author.call(("post", post), Plain(Set(1))).await?.is_some();
            if is_answered && scene.standing(author.node, asked_ms) < Standing::Apart {
                latest.set(Some(post));
            }
        }
        Ok(())
    }));
    join(tasks).await
}

/// Each view counts once, whichever node has got it.
async fn count_views(scene: &Scene) -> Verdict {
    let (key, mut views) = (("views", 0), 0);
    while scene.pause(100).await {
        Connection::from_pool(scene).await.call(key, Plain(Incr)).await?;
        views += 1;
    }
    scene.sleep(SPREAD_MS).await;
    demand_everywhere(scene, key, Some(views)).await
}

/// A reset covers all counts before it, also those that a node gathers in a burst.
async fn reset_counters(scene: &Scene) -> Verdict {
    while scene.pause(1_000).await {
        let (key, began_ms) = (("burst", scene.new_number()), scene.now_ms());
        let mut counter = Connection::from_pool(scene).await;
        for _ in 0..10 + scene.draw(6) {
            scene.sleep(1).await;
            counter.call(key, Plain(Incr)).await?;
        }
        let mut other = Connection::from_pool(scene).await;
        other.call(key, Plain(Set(0))).await?;
        let left = counter.call(key, Plain(Get)).await?.flatten().unwrap_or(0);
        let is_in_step = |it: &Connection| scene.standing(it.node, began_ms) <= Standing::InStep;
        demand(left == 0 || !is_in_step(&counter) || !is_in_step(&other), || {
            format!("{left} counts of n{} survive a reset", counter.node + 1)
        })?;
    }
    Ok(())
}

/// A logout on the majority's side is final, although an isolated node saves the session again.
async fn log_out(scene: &Scene) -> Verdict {
    let (mut sessions, mut ended) = (Vec::new(), Vec::new());
    while scene.pause(200).await {
        let (mut user, began_ms) = (Connection::from_pool(scene).await, scene.now_ms());
        let is_isolated =
            |node| scene.with(|it| it.troubles.is_isolated(node, began_ms..=it.run.world.now_ms));
        let isolated = (0..scene.nodes()).find(|node| is_isolated(*node));
        let standing = |user: &Connection| scene.standing(user.node, began_ms);
        match isolated {
            None if sessions.len() < 6 => {
                let key = ("session", scene.new_number());
                user.call(key, Plain(Set(1))).await?;
                sessions.extend((standing(&user) == Standing::Calm).then_some(key));
            }
            Some(node)
                if standing(&user) < Standing::Apart
                    && let Some(key) = sessions.pop() =>
            {
                let is_out = user.call(key, Plain(Del)).await?.is_some();
                let mut other = Connection::to(scene, node).await;
                if other.call(key, Plain(Get)).await?.flatten().is_some() {
                    other.call(key, Plain(Set(2))).await?;
                }
                let is_final = is_out && standing(&user) < Standing::Apart && is_isolated(node);
                ended.extend(is_final.then_some(key));
            }
            _ => {}
        }
    }
    for key in ended {
        demand_everywhere(scene, key, None).await?;
    }
    Ok(())
}

/// A lock that is taken by SET with NX never has two holders.
async fn share_lock(scene: &Scene) -> Verdict {
    let (key, holder) = (("lock", 0), &Cell::new(None));
    let compete = |worker| async move {
        let call =
            async |command| Connection::from_pool(scene).await.call(key, Plain(command)).await;
        while scene.pause(400).await {
            let token = scene.new_number() * WORKERS + worker;
            if call(Lock(token)).await?.flatten().is_some() {
                let other = holder.replace(Some(token));
                demand(other.is_none(), || format!("{other:?} and {token} hold the lock"))?;
                scene.pause(400).await;
                holder.set(None);
            }
            // The lock may also be left from an earlier attempt that got no reply.
            if let Some(own) = call(Get).await?.flatten().filter(|it| it % WORKERS == worker) {
                call(Unlock(own)).await?;
            }
        }
        Ok(())
    };
    join(threads(WORKERS, compete)).await
}

/// No job is delivered twice, and none is lost unless a pop has ended in doubt, or a blocking one
/// was interrupted on a node that ended before it could tell the primary.
async fn work_on_jobs(scene: &Scene) -> Verdict {
    let (key, delivered, doubts) = (("jobs", 0), &RefCell::new(BTreeSet::new()), &Cell::new(0));
    let blocking_pops = &RefCell::new(Vec::new());
    let work = |worker| async move {
        loop {
            scene.pause(300).await;
            let mut connection = Connection::from_pool(scene).await;
            let (pop, asked_ms) = ([BlockingPop, Pop][worker as usize], scene.now_ms());
            let job = connection.call(key, Plain(pop)).await?.flatten();
            if connection.is_in_doubt {
                doubts.update(|it| it + 1);
            } else if pop == BlockingPop {
                blocking_pops.borrow_mut().push((connection.node, asked_ms..=scene.now_ms()));
            }
            match job {
                Some(LAST_JOB) => return Ok(()),
                Some(job) => demand(delivered.borrow_mut().insert(job), || {
                    format!("job {job} is delivered twice")
                })?,
                None => {}
            }
        }
    };
    let mut accepted = BTreeSet::new();
    let mut tasks = threads(WORKERS, work);
    tasks.push(Box::pin(async {
        let push = async |job| Connection::from_pool(scene).await.call(key, Plain(Push(job))).await;
        while scene.pause(500).await {
            let job = scene.new_number();
            accepted.extend(push(job).await?.map(|_| job));
        }
        for _ in 0..WORKERS {
            push(LAST_JOB).await?;
        }
        Ok(())
    }));
    join(tasks).await?;
    let lost = &accepted - &*delivered.borrow();
    let is_unreported =
        |(node, span): &(usize, _)| scene.with(|it| it.troubles.ends_after_fault(*node, span));
    let unreported = blocking_pops.take().into_iter().filter(is_unreported).count();
    demand(lost.len() <= doubts.get() + unreported, || format!("the jobs {lost:?} are lost"))
}

/// Threads that raise a number by WATCH, GET and a transaction never get the same one (D4).
async fn draw_numbers(scene: &Scene) -> Verdict {
    let (key, drawn) = (("number", 0), &RefCell::new(BTreeSet::new()));
    let draw = |_| async move {
        while scene.pause(400).await {
            let mut connection = Connection::from_pool(scene).await;
            if connection.call(key, Watch).await?.is_some()
                && let Some(last) = connection.call(key, Plain(Get)).await?
                && let next = last.unwrap_or(0) + 1
                && connection.call(key, Exec(next)).await?.flatten().is_some()
            {
                let node = connection.node + 1;
                demand(drawn.borrow_mut().insert(next), || format!("n{node} draws {next} again"))?;
            }
        }
        Ok(())
    };
    join(threads(WORKERS, draw)).await
}
