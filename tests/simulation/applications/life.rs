//! Some days in the life of a cluster on which all applications run at once.

use super::accounts::Accounts;
use super::features::{Features, Primary};
use super::limiter::Limiter;
use super::locks::Locks;
use super::long_lived::LongLived;
use super::meter::Meter;
use super::presence::Presence;
use super::queue::Queue;
use super::scenario::{Scenario, User};
use super::session::Session;
use super::sliding::Sliding;
use super::troubles::Trouble;

const DAYS: usize = 3;

/// The users whose keys end with the day.
fn daily_users(scenario: &mut Scenario) -> Vec<Box<dyn User>> {
    let mut users: Vec<Box<dyn User>> = vec![Box::new(LongLived), Box::new(Presence::default())];
    for number in 0..3 {
        users.push(Box::new(Limiter::new(number, &mut scenario.random)));
        users.push(Box::new(Sliding::new(number)));
    }
    users.extend((0..2).map(|number| Box::new(Session::new(number)) as _));
    users
}

/// The users whose keys last.
fn lasting_users(features: &Features) -> Vec<Box<dyn User>> {
    let mut users: Vec<Box<dyn User>> =
        vec![Box::new(Meter::default()), Box::new(Accounts::default())];
    if features.primary != Primary::None {
        users.extend([Box::new(Locks::default()) as _, Box::new(Queue::default()) as _]);
    }
    users
}

/// Restores a backup right after its keys were deleted, collected and perhaps moved.
fn restore_after_clean_up(
    scenario: &mut Scenario,
    users: &mut [Box<dyn User>],
) -> Result<(), String> {
    let backup = scenario.take_backup()?;
    users.iter_mut().try_for_each(|user| user.clean_up(scenario))?;
    let pause_ms = scenario.chance.pick(&[0, 1_000, 5_000, 5_000]);
    scenario.wait_until(scenario.now_ms() + pause_ms)?;
    if scenario.features.has_groups {
        scenario.move_slots();
        scenario.wait_until_whole()?;
    }
    scenario.restore(&backup)
}

/// After the first day, the nodes crash often enough for the cluster to fold their counts. The copy
/// of a disk is from before that, and returns at the end. Each backup returns a day later.
pub fn live(scenario: &mut Scenario) -> Result<(), String> {
    let (features, nodes) = (scenario.features, scenario.nodes());
    let (mut lasting, mut backup) = (lasting_users(&features), Vec::new());
    let copied = scenario.chance.chance(500).then(|| scenario.chance.index(nodes));
    for day in 0..DAYS {
        let (mut daily, now_ms) = (daily_users(scenario), scenario.now_ms());
        let trouble = Trouble::draw(&mut scenario.chance, now_ms, &features);
        scenario.pass_day(trouble, &mut Vec::from_iter(lasting.iter_mut().chain(&mut daily)))?;
        if features.restores_backups {
            scenario.restore(&backup)?;
        }
        if day == 0 {
            copied.map_or(Ok(()), |node| scenario.copy_disk(node))?;
            (0..2 * nodes).try_for_each(|turn| scenario.crash(turn % nodes))?;
        }
        if day + 1 < DAYS {
            if features.restores_backups {
                backup = scenario.take_backup()?;
            }
            scenario.pass_night()?;
            if features.restores_backups {
                restore_after_clean_up(scenario, &mut lasting)?;
            }
        } else if let Some(node) = copied.filter(|it| scenario.world.nodes[*it].copy.is_some()) {
            scenario.restart_all_with_old_disk(node)?;
        }
        scenario.audit(&Vec::from_iter(&mut lasting))?;
    }
    Ok(())
}
