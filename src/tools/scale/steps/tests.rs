use super::*;

/// Parses a list of addresses such as `m0 b0`. The first letter is the node's group.
fn planned(addresses: &str) -> Vec<PlannedNode> {
    let node = |it: &str| PlannedNode { group: it[..1].to_owned(), address: it.to_owned() };
    addresses.split_whitespace().map(node).collect()
}

/// Describes a cluster with members that are `up` and `down`, in which the groups whose letters are
/// in `owners` have slots. Those of the nodes `asked` that are up give their reports.
fn survey(up: &str, down: &str, owners: &str, asked: &[PlannedNode]) -> Survey {
    let members = planned(&format!("{up} {down}"));
    let member = |PlannedNode { group, address }: &PlannedNode| SurveyedPeer {
        node: address.clone(),
        address: address.clone(),
        group: group.clone(),
        is_reached: up.contains(address),
        is_connected: up.contains(address),
    };
    let group = |name: &str| SurveyedGroup {
        name: name.to_owned(),
        nodes: members.iter().filter(|node| node.group == name).count() as u64,
        has_slots: owners.contains(name),
    };
    let report = |own: &PlannedNode| NodeReport {
        address: own.address.clone(),
        peers: members.iter().filter(|node| *node != own).map(member).collect(),
        groups: ["m", "b", "c"].map(group).into(),
        ..NodeReport::default()
    };
    let reports = asked.iter().filter(|node| up.contains(&node.address)).map(report).collect();
    Survey { reports, errors: vec!["Refused".to_owned()] }
}

fn wait(text: &str) -> Result<ScaleStep, ScaleRefusal> {
    Ok(ScaleStep::Wait(text.to_owned()))
}

fn rebalancing(drained: &[&str]) -> Result<ScaleStep, ScaleRefusal> {
    let drained = drained.iter().map(|group| (*group).to_owned()).collect();
    Ok(ScaleStep::Rebalance { through: "m0".to_owned(), drained })
}

fn handing_over(addresses: &str) -> Result<ScaleStep, ScaleRefusal> {
    Ok(ScaleStep::HandOver(addresses.split_whitespace().map(str::to_owned).collect()))
}

#[test]
fn a_group_that_goes_is_drained_before_its_nodes_hand_over() {
    let (from, to) = (planned("m0 b0 b1 c0"), planned("m0 c0"));
    let step = |up, down, owners| prepare(&survey(up, down, owners, &from), &from, &to);
    assert_eq!(step("", "", ""), wait("a node that answers. Refused"));
    assert_eq!(
        step("m0 b0 c0", "b1", "mbc"),
        wait("node b1 at b1 to be back, because moves need all nodes")
    );
    assert_eq!(step("m0 b0 b1 c0", "", "mbc"), rebalancing(&["b"]));
    let mut drained = survey("m0 b0 b1 c0", "", "mc", &from);
    drained.reports.remove(2);
    assert_eq!(prepare(&drained, &from, &to), wait("the node at b1 to answer"));
    assert_eq!(step("m0 b0 b1 c0", "", "mc"), handing_over("b0 b1"));
    assert_eq!(step("m0 c0", "", "mc"), handing_over(""), "the group has never started");
}

#[test]
fn a_group_shrinks_only_to_nodes_that_have_its_keys() {
    let (from, to) = (planned("m0 m1 m2"), planned("m0"));
    let step = |up, down| prepare(&survey(up, down, "m", &from), &from, &to);
    let waiting = wait("a node that stays in group 'm' and has its keys");
    assert_eq!(step("m1 m2", "m0"), waiting);
    assert_eq!(step("m0 m1", "m2"), handing_over("m1"));
}

#[test]
fn a_voter_that_is_down_is_not_given_up() {
    let (from, to) = (planned("m0 m1"), planned("m0"));
    let mut survey = survey("m0", "m1", "m", &from);
    survey.reports[0].voters = vec!["m0".to_owned(), "m1".to_owned()];
    assert_eq!(prepare(&survey, &from, &to), Err(ScaleRefusal::Voter("m1".to_owned())));
    assert_eq!(finish(&survey, &to, "*", &mut false), Err(ScaleRefusal::Voter("m1".to_owned())));
}

#[test]
fn only_nodes_that_are_unwanted_and_have_ended_are_removed() {
    let to = planned("m0 m1 b0");
    let step = |up, down, among| finish(&survey(up, down, "mb", &to), &to, among, &mut false);
    let removal =
        ScaleStep::Remove { through: "m0".into(), node: "b1".into(), address: "b1".into() };
    assert_eq!(step("m0", "m1 b0", "*"), Ok(ScaleStep::Done), "these restart");
    assert_eq!(step("m0 m1 b0 b1", "", "*"), wait("node b1 at b1 to end"));
    assert_eq!(step("m0 m1 b0", "b1", "*"), Ok(removal));
    assert_eq!(step("m0 m1 b0", "b1", "m*"), Ok(ScaleStep::Done), "somebody else runs this one");
    assert_eq!(step("m0", "b0 b1", "*"), wait("a node that stays in group 'b' and has its keys"));
}

#[test]
fn the_slots_of_a_group_that_was_not_drained_stay() {
    let to = planned("m0 c0");
    for down in ["b0", ""] {
        let step = finish(&survey("m0 c0", down, "mb", &to), &to, "*", &mut false);
        assert_eq!(step, Err(ScaleRefusal::NotDrained("b".to_owned())));
    }
}

#[test]
fn a_new_group_gets_slots_once_all_nodes_have_joined() {
    let to = planned("m0 b0 b1");
    let step = |up, owners| finish(&survey(up, "", owners, &to), &to, "*", &mut false);
    assert_eq!(step("m0 b0", "m"), wait("the node at b1 to join"));
    assert_eq!(step("m0 b0 b1", "m"), rebalancing(&[]));
    let mut moving = survey("m0 b0 b1", "", "mb", &to);
    moving.reports[1].is_moving = true;
    assert_eq!(finish(&moving, &to, "*", &mut false), wait("slots that are moving"));
    assert_eq!(step("m0 b0 b1", "mb"), Ok(ScaleStep::Done));
}

#[test]
fn a_group_that_somebody_drains_meanwhile_gets_no_slots_again() {
    let (to, mut was_spread) = (planned("m0 b0"), false);
    let mut moving = survey("m0 b0", "", "mb", &to);
    moving.reports[0].is_moving = true;
    assert_eq!(finish(&moving, &to, "*", &mut was_spread), wait("slots that are moving"));
    assert_eq!(
        finish(&survey("m0 b0", "", "m", &to), &to, "*", &mut was_spread),
        Ok(ScaleStep::Done)
    );
}

#[test]
fn a_restart_waits_while_it_would_cost_the_majority() {
    let nodes = planned("m0 m1 m2");
    let step = |up, down| {
        let mut survey = survey(up, down, "m", &nodes);
        survey.reports.iter_mut().for_each(|report| report.needs_majority = true);
        prepare(&survey, &nodes, &nodes)
    };
    let awaited = "the node at m0 to be back, because a restart of another node would cost group \
                   'm' its majority";
    assert_eq!(step("m1 m2", "m0"), wait(awaited));
    assert_eq!(step("m0 m1 m2", ""), Ok(ScaleStep::Done));
    assert_eq!(step("m0 m1", "m2"), Ok(ScaleStep::Done), "that node is restarted first");
    assert_eq!(step("m2", "m0 m1"), Ok(ScaleStep::Done), "the change may repair the cluster");
    assert_eq!(step("", "m0 m1 m2"), Ok(ScaleStep::Done));
}
