//! Where the object store is: at `tier.url`, unless it has moved.

use strandline_metadata::Metadata;
use strandline_metadata::records::SetTierLocation;
use strandline_protocol::codec::StrBytes;
use strandline_tiering::store::{Locations, Locator};

/// [`Locator`] over the metadata.
#[derive(Debug, Clone)]
pub struct StoreLocator {
    metadata: Metadata,
    configured: String,
    /// The location for which `tier.url` stands. An operator can name it in another way, or move the objects by other means; if
    /// it is the wrong store, its owner object says so.
    replaced: StrBytes,
}

impl StoreLocator {
    /// For a broker that starts with `configured` as its `tier.url`.
    #[must_use]
    pub fn new(metadata: Metadata, configured: String) -> Self {
        let SetTierLocation { url, leaving, former, .. } = metadata.topology().tier_location();
        // The store that is being left would still take this broker's objects.
        let is_outdated = !leaving.is_empty() || former.iter().any(|url| **url == *configured);
        let replaced = if is_outdated { StrBytes::default() } else { url };
        Self { metadata, configured, replaced }
    }

    /// `tier.url`.
    #[must_use]
    pub fn configured(&self) -> &str {
        &self.configured
    }
}

impl Locator for StoreLocator {
    fn locations(&self) -> Locations {
        let SetTierLocation { url, target, .. } = self.metadata.topology().tier_location();
        let is_configured = url.is_empty() || url == self.replaced;
        Locations {
            current: if is_configured { self.configured.clone() } else { url.to_string() },
            target: (!target.is_empty()).then(|| target.to_string()),
        }
    }
}
