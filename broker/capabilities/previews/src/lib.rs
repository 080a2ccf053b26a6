//! Tells what a change would delete, and for how long that can be undone.
//!
//! ```text
//! any broker ──> each leader: applies the new retention to its partitions, without deleting
//! ```
//!
//! [`Previews`] adds up their answers. It also notes in the metadata a change of configs that will
//! delete most of a topic, which becomes a notice of the health report once it has.
//!
//! The protection of topics is not here: the metadata enforces it, in `strandline_metadata::protection`.

mod config_change;
mod deletion;
mod leader;
mod notices;
mod previews;
mod share;
mod undo_points;

pub use config_change::{Consequences, Defaults};
pub use deletion::{Deletion, Retention};
pub use notices::Shortenings;
pub use previews::{PreviewOptions, Previews};
