//! Physical limits of the machine, measured in the same run as the systems.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::machine::drop_page_cache;
use crate::row::median;
use crate::server::Server;

/// Direct I/O wants memory and positions aligned to the device's block.
const ALIGNMENT: usize = 4096;

/// How often a short operation is timed.
const SAMPLES: u64 = 500;

/// Durable appends: one writer, `group_bytes` a write, to a file that was written before, with
/// `O_DIRECT | O_DSYNC`. Returns 10^6 bytes a second.
pub(crate) fn durable_append(dir: &Path, group_bytes: usize, total_bytes: u64) -> Result<f64> {
    let file = written_file(dir, total_bytes)?;
    let buffer = vec![0x5a_u8; group_bytes + ALIGNMENT];
    let group = aligned(&buffer);
    let started = Instant::now();
    let mut position = 0;
    while position + group_bytes as u64 <= total_bytes {
        file.write_all_at(group, position)?;
        position += group_bytes as u64;
    }
    Ok(position as f64 / 1e6 / started.elapsed().as_secs_f64())
}

/// The same with one block a write. Returns the median milliseconds of a write.
pub(crate) fn durable_write(dir: &Path) -> Result<f64> {
    let file = written_file(dir, SAMPLES * ALIGNMENT as u64)?;
    let buffer = vec![0x5a_u8; 2 * ALIGNMENT];
    median_millis(|number| file.write_all_at(aligned(&buffer), number * ALIGNMENT as u64))
}

/// Records of 1 KiB arrive at `rate` a second for `time`, and each write takes all that wait. Returns for each record
/// the milliseconds until it was on disk.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small counts")]
pub(crate) fn paced_durable_writes(dir: &Path, rate: f64, time: Duration) -> Result<Vec<f64>> {
    const GROUP_RECORDS_MAX: usize = 1_024;
    let count = (rate * time.as_secs_f64()) as usize;
    let file = written_file(dir, (count * ALIGNMENT) as u64)?;
    let buffer = vec![0x5a_u8; (GROUP_RECORDS_MAX << 10) + ALIGNMENT];
    let (started, mut latencies, mut position) = (Instant::now(), Vec::new(), 0);
    let due = |record: usize| started + Duration::from_secs_f64(record as f64 / rate);
    while latencies.len() < count {
        std::thread::sleep(due(latencies.len()).saturating_duration_since(Instant::now()));
        let (now, first) = (Instant::now(), latencies.len());
        let waiting =
            (first..count).take(GROUP_RECORDS_MAX).take_while(|record| due(*record) <= now).count();
        let bytes = (waiting << 10).next_multiple_of(ALIGNMENT);
        file.write_all_at(&aligned(&buffer)[..bytes], position)?;
        position += bytes as u64;
        latencies.extend(
            (first..first + waiting).map(|record| due(record).elapsed().as_secs_f64() * 1e3),
        );
    }
    Ok(latencies)
}

/// A file of at least `bytes` zeros that is open for durable writes, and is removed when it is closed.
fn written_file(dir: &Path, bytes: u64) -> Result<File> {
    let mut file = tempfile::NamedTempFile::new_in(dir)?;
    let zeros = vec![0_u8; 8 << 20];
    for _ in 0..bytes.div_ceil(zeros.len() as u64) {
        file.write_all(&zeros)?;
    }
    file.as_file().sync_all()?;
    let flags = rustix::fs::OFlags::DIRECT | rustix::fs::OFlags::DSYNC;
    Ok(OpenOptions::new()
        .write(true)
        .custom_flags(i32::try_from(flags.bits())?)
        .open(file.path())?)
}

/// The aligned part of a buffer that is one block longer than needed.
fn aligned(buffer: &[u8]) -> &[u8] {
    &buffer[buffer.as_ptr().align_offset(ALIGNMENT)..][..buffer.len() - ALIGNMENT]
}

/// The median milliseconds in which `bytes` reach another thread over loopback TCP and come back.
pub(crate) fn loopback_round_trip(bytes: usize) -> Result<f64> {
    let echo = Server::start(0, move |mut stream| {
        let mut packet = vec![0; bytes];
        while stream.read_exact(&mut packet).is_ok() {
            stream.write_all(&packet)?;
        }
        Ok(())
    })?;
    let mut stream = TcpStream::connect(echo.address)?;
    stream.set_nodelay(true)?;
    let mut packet = vec![0; bytes];
    median_millis(|_| stream.write_all(&packet).and_then(|()| stream.read_exact(&mut packet)))
}

/// The median milliseconds of `operation`, which gets the number of the sample.
pub(crate) fn median_millis(mut operation: impl FnMut(u64) -> io::Result<()>) -> Result<f64> {
    let sample = |number| {
        let started = Instant::now();
        operation(number).map(|()| started.elapsed().as_secs_f64() * 1e3)
    };
    Ok(median(&(0..SAMPLES).map(sample).collect::<io::Result<Vec<_>>>()?))
}

/// Sequential read of a file of `total_bytes` that is not in the page cache, 1 MiB a read.
/// Returns 10^6 bytes a second.
pub(crate) fn device_read(dir: &Path, total_bytes: u64) -> Result<f64> {
    let path = dir.join("raw-read");
    let mut file = File::create(&path)?;
    let block = vec![0x5a_u8; 8 << 20];
    for _ in 0..total_bytes / block.len() as u64 {
        file.write_all(&block)?;
    }
    file.sync_all()?;
    drop(file);
    drop_page_cache()?;
    let mut file = File::open(&path)?;
    let mut buffer = vec![0; 1 << 20];
    let started = Instant::now();
    let mut read = 0;
    loop {
        match file.read(&mut buffer)? {
            0 => break,
            count => read += count as u64,
        }
    }
    let elapsed = started.elapsed();
    std::fs::remove_file(&path)?;
    Ok(read as f64 / 1e6 / elapsed.as_secs_f64())
}

/// One TCP connection over loopback, 256 KiB a write. Returns 10^6 bytes a second.
pub(crate) fn loopback(total_bytes: u64) -> Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let sender = std::thread::spawn(move || -> Result<()> {
        let mut stream = TcpStream::connect(address)?;
        let block = vec![0x5a_u8; 256 << 10];
        for _ in 0..total_bytes / block.len() as u64 {
            stream.write_all(&block)?;
        }
        Ok(())
    });
    let (mut stream, _) = listener.accept()?;
    let mut buffer = vec![0; 256 << 10];
    let started = Instant::now();
    let mut received = 0_u64;
    loop {
        match stream.read(&mut buffer)? {
            0 => break,
            count => received += count as u64,
        }
    }
    let elapsed = started.elapsed();
    sender.join().expect("the sender does not panic")?;
    Ok(received as f64 / 1e6 / elapsed.as_secs_f64())
}
