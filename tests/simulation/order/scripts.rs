//! One thread with a pool of connections. Each of its scripts uses a new key, and lists what Redis
//! replies.

use super::connection::Connection;
use super::operations::Operation::{self, Add, Contains, Plain, Remove};
use super::scene::{Scene, Verdict, demand};
use super::troubles::Standing;
use crate::primary::commands::Command::{Del, Get, Incr, Lock, Pop, Push, Set, Unlock};
use crate::primary::commands::Reply;

const YES: Reply = Some(1);
const NO: Reply = None;

/// A pipeline, with the reply to each command.
type Pipeline = &'static [(Operation, Reply)];

struct Script {
    name: &'static str,
    /// The worst standing of its nodes under which the replies have to be those of Redis.
    holds_up_to: Standing,
    /// Each item has the pipelines of one connection from the pool.
    connections: &'static [&'static [Pipeline]],
}

const SCRIPTS: &[Script] = &[
    Script {
        name: "login and logout",
        holds_up_to: Standing::Behind,
        connections: &[
            &[&[(Plain(Set(7)), YES)]],
            &[&[(Plain(Get), Some(7))]],
            &[&[(Plain(Del), YES)]],
            &[&[(Plain(Get), NO)]],
        ],
    },
    Script {
        name: "joining and leaving",
        holds_up_to: Standing::InStep,
        connections: &[&[&[(Add, YES)]], &[&[(Remove, YES)]], &[&[(Contains, NO)]]],
    },
    Script {
        name: "a counter that is reset",
        holds_up_to: Standing::InStep,
        connections: &[
            &[&[(Plain(Incr), Some(1))]],
            &[&[(Plain(Set(0)), YES)]],
            &[&[(Plain(Get), Some(0))]],
            &[&[(Plain(Incr), Some(1))]],
        ],
    },
    Script {
        name: "a lock that is taken again",
        holds_up_to: Standing::Behind,
        connections: &[
            &[&[(Plain(Lock(1)), YES)]],
            &[&[(Plain(Lock(2)), NO)]],
            &[&[(Plain(Del), YES)]],
            &[&[(Plain(Lock(3)), YES)]],
            &[&[(Plain(Unlock(1)), NO)]],
        ],
    },
    Script {
        name: "a queue",
        holds_up_to: Standing::Behind,
        connections: &[
            &[&[(Plain(Push(1)), YES)]],
            &[&[(Plain(Push(2)), YES)]],
            &[&[(Plain(Pop), Some(1))]],
        ],
    },
    Script {
        name: "pipelines that begin with updates",
        holds_up_to: Standing::Behind,
        connections: &[
            &[&[(Plain(Set(5)), YES), (Plain(Get), Some(5))]],
            &[&[(Plain(Set(8)), YES), (Plain(Incr), Some(9)), (Plain(Get), Some(9))]],
            &[&[(Plain(Del), YES), (Plain(Get), NO)]],
        ],
    },
    Script {
        name: "a pipeline that begins with a count",
        holds_up_to: Standing::Behind,
        connections: &[&[&[(Add, YES), (Remove, YES), (Contains, NO)]]],
    },
    Script {
        name: "one connection that counts and updates",
        holds_up_to: Standing::Behind,
        connections: &[&[
            &[(Plain(Incr), Some(1))],
            &[(Plain(Get), Some(1))],
            &[(Plain(Set(5)), YES)],
            &[(Plain(Incr), Some(6))],
            &[(Plain(Get), Some(6))],
        ]],
    },
];

pub async fn run_scripts(scene: &Scene) -> Verdict {
    while scene.pause(100).await {
        run(scene, &SCRIPTS[scene.draw(SCRIPTS.len())]).await?;
    }
    Ok(())
}

/// Runs a script until a command fails, or its nodes are in too much trouble.
async fn run(scene: &Scene, script: &Script) -> Verdict {
    let (key, began_ms, mut nodes) = (("script", scene.new_number()), scene.now_ms(), Vec::new());
    for pipelines in script.connections {
        let mut connection = Connection::from_pool(scene).await;
        nodes.push(connection.node);
        for pipeline in *pipelines {
            let (operations, expected): (Vec<_>, Vec<_>) = pipeline.iter().copied().unzip();
            let replies = connection.send(key, &operations).await?;
            let holds = nodes.iter().all(|it| scene.standing(*it, began_ms) <= script.holds_up_to);
            let Some(replies) = replies.filter(|_| holds) else { return Ok(()) };
            demand(replies == expected, || {
                let nodes = Vec::from_iter(nodes.iter().map(|it| it + 1));
                let name = script.name;
                format!("{name}, on {nodes:?} since {began_ms} ms: {operations:?} → {replies:?}")
            })?;
        }
    }
    Ok(())
}
