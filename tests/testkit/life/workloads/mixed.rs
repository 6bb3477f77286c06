//! All applications, which take turns.

use super::{Application, WORKLOADS};
use crate::life::Size;
use crate::life::balancer::Balancer;
use std::io;

pub struct Mixed(Vec<Box<dyn Application>>);

impl Mixed {
    pub fn new(size: Size) -> Mixed {
        let share = Size { requests_per_s: size.requests_per_s / WORKLOADS.len(), ..size };
        Mixed(WORKLOADS.iter().map(|workload| (workload.start)(share)).collect())
    }
}

impl Application for Mixed {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        self.0.rotate_left(1);
        self.0[0].request(balancer)
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        self.0.iter_mut().try_for_each(|application| application.audit(balancer))
    }
}
