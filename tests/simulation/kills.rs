//! Nodes copy their writes to a redo file before they acknowledge them. A kill then loses none of
//! these writes, and an outdated redo file after a crash of the machine does no harm.

use crate::seeds::seeds;
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    ABSENCES, AWAY_AND_RESTARTED, DELIVERY, MOVES, PAIRS, RESTARTS, TYPES,
};
use crate::simulator::runner::{FINISH, SEEDS, explore_by};

fn explore(test: &str, profile: Profile) {
    explore_seeds(test, profile, seeds(SEEDS));
}

fn explore_seeds(test: &str, profile: Profile, seeds: impl IntoIterator<Item = u64>) {
    let profile = Profile { durable_permille: 1_000, ..profile };
    let plans = seeds.into_iter().map(|seed| {
        let mut plan = profile.plan(seed);
        plan.setting.has_redo = !plan.setting.syncs_before_sending;
        plan
    });
    explore_by(test, plans, FINISH);
}

#[test]
fn a_kill_loses_no_acknowledged_write() {
    explore("kills", RESTARTS);
}

#[test]
fn writes_of_all_types_survive_kills() {
    explore("kills of types", Profile { mix: TYPES.mix, ..RESTARTS });
}

#[test]
fn retries_count_once_across_kills() {
    explore("kills and retries", Profile { mix: DELIVERY.mix, ..RESTARTS });
}

#[test]
fn open_batches_keep_commands_whole() {
    explore("open batches of pairs", PAIRS);
}

#[test]
fn open_batches_reach_the_groups_that_get_their_slots() {
    explore("open batches and moves", MOVES);
}

#[test]
fn redo_files_bring_back_nothing_after_a_removal() {
    explore("kills and removals", AWAY_AND_RESTARTED);
}

#[test]
fn open_batches_bring_back_nothing_that_was_collected() {
    explore("open batches and absences", ABSENCES);
}

/// A crash leaves a block of an older segment in the last one, with bytes that look like a mark.
#[test]
fn a_stale_block_in_a_torn_tail_is_no_damage() {
    explore_seeds("kills and retries", Profile { mix: DELIVERY.mix, ..RESTARTS }, [550_323_017]);
}

/// Two nodes are killed just after they have collected a deletion. The third starts on an old disk.
#[test]
fn a_kill_after_a_collection_lets_no_old_copy_merge() {
    explore_seeds("kills", RESTARTS, [550_521_224]);
}
