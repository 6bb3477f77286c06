//! Copies the intact records of a segment.

use super::frame::Salted;
use super::frame_buffer::FrameBuffer;
use super::header::{FileHeader, FileKind, HEADER_BYTES};
use super::names::file_name;
use super::repair::{RepairError, RepairedFile};
use super::salvage::salvage_segment;
use super::segment_reader::SegmentReader;
use super::storage::{Append, Storage};
use super::writer::WriteFault;

/// Approximate number of bytes per write.
const CHUNK_BYTES: usize = 1 << 20;

/// Copies the intact records of a segment. `end` is the number of the first record of the next
/// segment, or `None` for the last segment.
pub(super) fn copy<S: Storage, T: Storage>(
    from: &S,
    name: &str,
    end: Option<u64>,
    into: &T,
    salt: u64,
) -> Result<RepairedFile, RepairError> {
    let mut reader = SegmentReader::open(from, name)?;
    let mut copy = Copy::create(FileHeader { salt, ..reader.header() }, into)?;
    let (mut kept, mut fault) = (0, None);
    let dropped = salvage_segment(&mut reader, end, |record| {
        if fault.is_none() {
            kept += 1;
            copy.frames.push_at(record.number, record.kind, record.payload);
            fault = copy.write_if(CHUNK_BYTES).err();
        }
    })?;
    fault.map_or(Ok(()), Err)?;
    let last = end.unwrap_or(reader.next_number()) - 1;
    let file = copy.finish(last, into)?;
    let left_out = (last + 1).saturating_sub(reader.header().number + kept);
    Ok(RepairedFile { file, kept, dropped, left_out, unreadable: None })
}

/// Writes a segment that contains no records, only a gap for all numbers below `end`. Without
/// `end` there is no gap either.
pub(super) fn gap<T: Storage>(
    header: FileHeader,
    end: Option<u64>,
    into: &T,
) -> Result<RepairedFile, RepairError> {
    let end = end.unwrap_or(header.number);
    let file = Copy::create(header, into)?.finish(end - 1, into)?;
    Ok(RepairedFile { file, left_out: end - header.number, ..RepairedFile::default() })
}

/// A segment that is being written.
struct Copy<F> {
    name: String,
    file: F,
    salted: Salted,
    bytes: u64,
    frames: FrameBuffer,
}

impl<F: Append> Copy<F> {
    fn create<T: Storage<Appender = F>>(
        header: FileHeader,
        into: &T,
    ) -> Result<Copy<F>, WriteFault> {
        let name = file_name(FileKind::Segment, header.number);
        let mut file = into.create(&name).map_err(WriteFault::at(&name, "created"))?;
        file.append(&header.encode(FileKind::Segment)).map_err(WriteFault::at(&name, "written"))?;
        let (salted, bytes) = (Salted::new(header.salt), HEADER_BYTES as u64);
        Ok(Copy { name, file, salted, bytes, frames: FrameBuffer::new(header.number - 1) })
    }

    /// Writes the buffered frames if they have at least `min_bytes`.
    fn write_if(&mut self, min_bytes: usize) -> Result<(), WriteFault> {
        if self.frames.bytes() < min_bytes {
            return Ok(());
        }
        let frames = self.frames.encode_unwritten(self.salted, self.bytes);
        self.file.append(frames).map_err(WriteFault::at(&self.name, "written"))?;
        self.bytes += frames.len() as u64;
        self.frames.note_written();
        // Releases the frames before they are synced: if that fails, the whole copy is given up.
        self.frames.note_durable();
        Ok(())
    }

    /// Completes the segment and returns its name. A gap fills the numbers up to `last`, and a
    /// final mark states that all of them are durable.
    fn finish<T: Storage>(mut self, last: u64, into: &T) -> Result<String, WriteFault> {
        if last > self.frames.appended() {
            self.frames.push_gap(last);
        }
        self.write_if(1)?;
        self.frames.push_mark();
        self.write_if(1)?;
        self.file.sync().map_err(WriteFault::at(&self.name, "synced"))?;
        into.sync_directory().map_err(WriteFault::at("The directory", "synced"))?;
        Ok(self.name)
    }
}
