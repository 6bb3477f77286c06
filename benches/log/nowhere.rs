//! A storage that discards everything, to measure the log's own CPU time.

use headcount_log::{Append, ReadAt, Storage};
use std::io;

#[derive(Clone, Copy, Debug)]
pub struct Nowhere;

impl Storage for Nowhere {
    type Appender = Nowhere;
    type Source = Nowhere;

    fn create(&self, _: &str) -> io::Result<Nowhere> {
        Ok(Nowhere)
    }

    fn open(&self, _: &str) -> io::Result<Nowhere> {
        Ok(Nowhere)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn rename(&self, _: &str, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }
}

impl Append for Nowhere {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        std::hint::black_box(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl ReadAt for Nowhere {
    fn bytes(&self) -> io::Result<u64> {
        Ok(0)
    }

    fn read_at(&self, _: u64, _: &mut [u8]) -> io::Result<usize> {
        Ok(0)
    }
}
