//! Requests that make many changes of one kind at once.

use super::{CreateAcl, CreateTopic};
use crate::problem::Problem;
use crate::shape::objects;

/// The most items of one such request.
pub const BATCH_ITEMS_MAX: usize = 1_000;

objects! {
    /// Creates up to 1,000 topics with up to 10,000 partitions in all. Each succeeds or fails by itself.
    struct CreateTopics {
        /// The topics.
        items: Vec<CreateTopic>,
    }

    /// Reports what the creation of these topics would, but creates nothing.
    struct CheckTopics {
        /// The topics.
        items: Vec<CreateTopic>,
    }

    /// Creates up to 1,000 ACLs, except those that exist. Some may succeed while others fail.
    struct CreateAcls {
        /// The ACLs.
        items: Vec<CreateAcl>,
    }

    /// The result of a request with many items.
    struct BatchResult {
        /// The items that have failed. All others have succeeded.
        failures: Vec<BatchFailure>,
    }

    /// An item that has failed.
    struct BatchFailure {
        /// Its position in the request, from 0.
        index: usize,
        /// Why it has failed.
        error: Problem,
    }
}
