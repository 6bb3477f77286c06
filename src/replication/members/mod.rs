//! The members of the cluster. The membership view ([`MembershipView`]) lists the nodes whose
//! confirmation causal stability needs (R3). The failure detector discovers nodes, and tells which
//! ones are down. A member that is down stays in the view until it is removed.

mod departures;
mod detector;
mod view;

pub(crate) use detector::FailureDetector;
pub(crate) use view::MembershipView;
