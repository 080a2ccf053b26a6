//! Classifies errors of the store's client as [`StoreFaultClass`].
//!
//! object_store does not parse the error codes of stores, so this module searches the text of the
//! error chain for them. All such knowledge is in the table below.

use std::sync::Arc;

use object_store::Error as StoreError;
use strandline_bucket::BucketError;

use crate::error::{StoreFault, StoreFaultClass, TierError};

pub(super) const NOT_READABLE_YET: &str = "the object is listed, but cannot be read yet, which is \
    normal for 15 minutes after versioning is enabled";

/// Error codes of the three clouds and client phrases, most specific first. The first that occurs in
/// the chain decides.
const PHRASES: &[(&str, StoreFaultClass)] = &[
    ("no credentials were found", StoreFaultClass::CredentialsMissing),
    (NOT_READABLE_YET, StoreFaultClass::ServerError),
    ("NoSuchBucket", StoreFaultClass::BucketMissing),
    ("ContainerNotFound", StoreFaultClass::BucketMissing),
    ("InvalidObjectState", StoreFaultClass::Archived),
    ("BlobArchived", StoreFaultClass::Archived),
    ("BlobBeingRehydrated", StoreFaultClass::Archived),
    ("Error performing token request", StoreFaultClass::NoToken),
    ("AuthenticationFailed", StoreFaultClass::CredentialsWrong),
    ("KMS.ThrottlingException", StoreFaultClass::SlowDown),
    ("<Code>KMS.", StoreFaultClass::EncryptionKey),
    ("<Code>kms:", StoreFaultClass::EncryptionKey),
    ("kms:GenerateDataKey", StoreFaultClass::EncryptionKey),
    ("kms:Decrypt", StoreFaultClass::EncryptionKey),
    // A 409 of S3: another write of the key was in progress, and may have failed too.
    ("ConditionalRequestConflict", StoreFaultClass::ServerError),
    ("InvalidAccessKeyId", StoreFaultClass::CredentialsWrong),
    ("SignatureDoesNotMatch", StoreFaultClass::CredentialsWrong),
    ("ExpiredToken", StoreFaultClass::CredentialsWrong),
    ("InvalidToken", StoreFaultClass::CredentialsWrong),
    ("TokenRefreshRequired", StoreFaultClass::CredentialsWrong),
    ("RequestTimeTooSkewed", StoreFaultClass::ClockSkew),
    ("RequestExpired", StoreFaultClass::ClockSkew),
    ("PermanentRedirect", StoreFaultClass::WrongRegion),
    ("AuthorizationHeaderMalformed", StoreFaultClass::WrongRegion),
    ("incorrectly configured region", StoreFaultClass::WrongRegion),
    ("IllegalLocationConstraintException", StoreFaultClass::WrongRegion),
    ("AccessDenied", StoreFaultClass::AccessDenied),
    ("AllAccessDisabled", StoreFaultClass::AccessDenied),
    ("SlowDown", StoreFaultClass::SlowDown),
    ("SlowDownRead", StoreFaultClass::SlowDown),
    ("429 Too Many Requests", StoreFaultClass::SlowDown),
    ("503 Service Unavailable", StoreFaultClass::SlowDown),
    ("XMinioStorageFull", StoreFaultClass::StoreFull),
    ("507 Insufficient Storage", StoreFaultClass::StoreFull),
    ("RequestTimeout", StoreFaultClass::Timeout),
    ("operation timed out", StoreFaultClass::Timeout),
    ("timed out", StoreFaultClass::Timeout),
    ("HTTP error: request or response body error", StoreFaultClass::Truncated),
    ("error decoding response body", StoreFaultClass::Truncated),
    ("end of file before message length reached", StoreFaultClass::Truncated),
    ("Generic GetResult error", StoreFaultClass::Truncated),
    ("dns error", StoreFaultClass::Unreachable),
    ("Connection refused", StoreFaultClass::Unreachable),
    ("connection closed", StoreFaultClass::Unreachable),
    ("Connection reset", StoreFaultClass::Unreachable),
    ("error sending request", StoreFaultClass::Unreachable),
    ("HTTP connect error", StoreFaultClass::Unreachable),
    ("InternalError", StoreFaultClass::ServerError),
    ("500 Internal Server Error", StoreFaultClass::ServerError),
    ("502 Bad Gateway", StoreFaultClass::ServerError),
    ("504 Gateway Timeout", StoreFaultClass::ServerError),
    ("403 Forbidden", StoreFaultClass::AccessDenied),
    ("401 Unauthorized", StoreFaultClass::CredentialsWrong),
    ("No space left on device", StoreFaultClass::StoreFull),
    ("Disk quota exceeded", StoreFaultClass::StoreFull),
    ("Permission denied", StoreFaultClass::PermissionDenied),
    ("Read-only file system", StoreFaultClass::PermissionDenied),
];

/// Wraps an error of the store with its class, the operation and the key.
pub fn classify(
    operation: &'static str,
    key: impl std::fmt::Display,
    error: StoreError,
) -> TierError {
    // We ask only for ranges that an object had when it was written.
    if chain_text(&error).contains("416 Range Not Satisfiable") {
        return TierError::corrupt("length", key, "the object is shorter than it was written");
    }
    let class = match class_of(&error) {
        // A listing names no object. Its 404, such as that of a proxy, must not count as lost data.
        StoreFaultClass::NotFound | StoreFaultClass::Exists if operation == "list" => {
            StoreFaultClass::Other
        }
        class => class,
    };
    TierError::Store(StoreFault { class, operation, key: key.to_string(), source: Arc::new(error) })
}

/// As [`classify`], for a request that did not go through `object_store`.
pub(super) fn classify_bucket(operation: &'static str, key: &str, error: BucketError) -> TierError {
    let class = match &error {
        BucketError::Denied { .. } => StoreFaultClass::AccessDenied,
        error => class_of_text(&error.to_string()).unwrap_or(StoreFaultClass::Other),
    };
    TierError::Store(StoreFault { class, operation, key: key.to_owned(), source: Arc::new(error) })
}

/// The class of an error of the store.
pub fn class_of(error: &StoreError) -> StoreFaultClass {
    let by_text = class_of_text(&chain_text(error));
    match error {
        // A missing bucket also comes as NotFound, and so does a missing key of MinIO's KMS.
        StoreError::NotFound { .. } => match by_text {
            Some(class @ (StoreFaultClass::BucketMissing | StoreFaultClass::EncryptionKey)) => {
                class
            }
            _ => StoreFaultClass::NotFound,
        },
        // Every 409 comes as AlreadyExists.
        StoreError::AlreadyExists { .. } => match by_text {
            Some(class @ (StoreFaultClass::Archived | StoreFaultClass::ServerError)) => class,
            _ => StoreFaultClass::Exists,
        },
        StoreError::Precondition { .. } => StoreFaultClass::Exists,
        StoreError::PermissionDenied { .. } => by_text.unwrap_or(StoreFaultClass::AccessDenied),
        StoreError::Unauthenticated { .. } => by_text.unwrap_or(StoreFaultClass::CredentialsWrong),
        _ => by_text.unwrap_or(StoreFaultClass::Other),
    }
}

/// The class that a text names, if it names one.
fn class_of_text(text: &str) -> Option<StoreFaultClass> {
    PHRASES.iter().find(|(phrase, _)| text.contains(phrase)).map(|(_, class)| *class)
}

/// All messages of an error chain in one text.
pub(crate) fn chain_text(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(source) = next {
        text.push_str(" | ");
        text.push_str(&source.to_string());
        next = source.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generic(text: &str) -> StoreError {
        StoreError::Generic { store: "S3", source: text.to_owned().into() }
    }

    #[test]
    fn every_phrase_decides_its_class() {
        for (phrase, class) in PHRASES {
            let found = class_of(&generic(&format!("Server returned: <Code>{phrase}</Code>")));
            // A more specific phrase may contain a shorter one of the same class.
            assert_eq!(found, *class, "{phrase}");
        }
    }

    #[test]
    fn a_missing_bucket_is_not_a_missing_object() {
        let source = || "x".to_owned().into();
        let missing = StoreError::NotFound {
            path: "k".into(),
            source: "<Code>NoSuchBucket</Code>".to_owned().into(),
        };
        assert_eq!(class_of(&missing), StoreFaultClass::BucketMissing);
        assert_eq!(
            class_of(&StoreError::NotFound { path: "k".into(), source: source() }),
            StoreFaultClass::NotFound
        );
        assert_eq!(
            class_of(&StoreError::AlreadyExists { path: "k".into(), source: source() }),
            StoreFaultClass::Exists
        );
    }

    #[test]
    fn a_listing_that_is_not_found_is_not_a_missing_object() {
        let listing = |text: &str| {
            classify("list", "p", StoreError::NotFound { path: "p".into(), source: text.into() })
        };
        assert_eq!(listing("404 Not Found").kind(), crate::ErrorKind::Retriable);
        assert_eq!(listing("NoSuchBucket").store_class(), Some(StoreFaultClass::BucketMissing));
    }

    #[tokio::test]
    async fn a_short_body_is_truncated() {
        use object_store::ObjectStoreExt as _;
        let store = object_store::memory::InMemory::new();
        store.put(&"k".into(), "body".into()).await.unwrap();
        let mut result = store.get(&"k".into()).await.unwrap();
        result.range.end += 1;
        assert_eq!(class_of(&result.bytes().await.unwrap_err()), StoreFaultClass::Truncated);
    }

    #[test]
    fn a_conflict_does_not_always_mean_that_the_object_exists() {
        let class = |code: &str| {
            class_of(&StoreError::AlreadyExists { path: "k".into(), source: code.into() })
        };
        assert_eq!(class("BlobAlreadyExists"), StoreFaultClass::Exists);
        assert_eq!(class("BlobArchived"), StoreFaultClass::Archived);
        assert!(class("ConditionalRequestConflict").is_outage());
    }

    #[test]
    fn explanations_name_the_next_step() {
        let error =
            classify("put", "a/b", generic("403 Forbidden: <Code>InvalidAccessKeyId</Code>"));
        let text = error.explain();
        assert!(text.contains("check the access key"), "{text}");
        assert!(text.contains("put a/b"), "{text}");
        assert_eq!(error.kind(), crate::ErrorKind::Misconfigured);
    }
}
