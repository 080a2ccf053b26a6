//! What the source of a link has besides topics, and how much of it the link copies.

use std::fmt;

use crate::shape::{choices, objects};

choices! {
    /// What an item of an inventory is about.
    enum InventoryKind {
        /// Groups with offsets in the linked topics.
        Groups = "groups",
        /// The configs of those groups.
        GroupConfigs = "group_configs",
        /// Schemas.
        Schemas = "schemas",
        /// ACLs.
        Acls = "acls",
        /// Client quotas.
        Quotas = "quotas",
    }

    /// Whether a link copies an item of its inventory.
    enum InventoryState {
        /// It does.
        Copied = "copied",
        /// It does not.
        NotCopied = "not_copied",
        /// The source does not show the item.
        Unreadable = "unreadable",
    }
}

objects! {
    /// Asks the source of a link for the groups, group configs, schemas, ACLs and quotas that concern
    /// its topics, and returns which of them the link copies.
    struct GetLinkInventory {
        /// The link.
        name: String,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// What the source of a link has besides topics.
    struct LinkInventory {
        /// A kind of which the source has nothing has no item.
        items: Vec<InventoryItem>,
    }

    /// Things of one kind in a source that a link treats alike.
    struct InventoryItem {
        /// The link.
        link: String,
        /// What they are.
        kind: InventoryKind,
        /// Whether the link copies them.
        state: InventoryState,
        /// The first groups, topics, principals or clients that are concerned.
        names: Vec<String>,
        /// The number of further names.
        omitted: usize,
        /// The details, for people.
        detail: String,
    }
}

impl InventoryItem {
    pub fn is_warning(&self) -> bool {
        self.state != InventoryState::Copied
    }
}

impl fmt::Display for InventoryItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { link, detail, .. } = self;
        match self.state {
            InventoryState::Copied => write!(f, "link {link} copies {detail}"),
            InventoryState::NotCopied => write!(f, "warning: link {link} does not copy {detail}"),
            InventoryState::Unreadable => write!(f, "warning: link {link} cannot read {detail}"),
        }
    }
}
