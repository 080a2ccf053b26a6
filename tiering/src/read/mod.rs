//! Reads of tiered history.
//!
//! ```text
//! RemoteReader::read(tp, offset)
//!   ManifestReader   state -> tail entry | root page -> leaf page -> entry     pages cached, single flight
//!   FooterReader     entry -> footer (index, checksums)                        footers cached, single flight
//!   ChunkReader      footer + position -> chunks                               slots, cache, one GET per run
//!   small objects    the next entries -> footer and chunk with one GET each     concurrently; one read spans many
//!   Streams          sequential readers and their read-ahead                   bounded by a budget
//! ```
//!
//! Every byte is compared with the checksums in the footer before it is handed out, and the footer
//! with the checksum in the manifest entry, and a page with the checksum in its parent, whose root
//! is in the metadata.

mod chunk_reader;
mod footer_reader;
mod manifest_reader;
mod read_ahead;
mod read_ahead_window;
mod remote_reader;
mod scan;
mod single_flight;
mod slot;
mod small_objects;
mod streams;
mod timestamps;

pub(crate) use footer_reader::{load_footer, load_whole};
pub(crate) use manifest_reader::{ManifestReader, load_page};
pub(crate) use remote_reader::RemoteReader;
pub use scan::Wanted;
