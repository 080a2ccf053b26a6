//! What MinIO adds to the configuration of a bucket. The SDK drops elements that it does not know, so
//! these are read from the body of the response.

use std::sync::{Arc, OnceLock};

use aws_sdk_s3::config::interceptors::AfterDeserializationInterceptorContextRef;
use aws_sdk_s3::config::{ConfigBag, Intercept, RuntimeComponents};
use aws_sdk_s3::error::BoxError;
use quick_xml::Reader;
use quick_xml::events::Event;

/// Keeps the body of a successful response.
#[derive(Debug, Clone, Default)]
pub(super) struct Body(Arc<OnceLock<Vec<u8>>>);

impl Intercept for Body {
    fn name(&self) -> &'static str {
        "Body"
    }

    fn read_after_deserialization(
        &self,
        context: &AfterDeserializationInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let response = context.response();
        if let Some(bytes) = response.body().bytes().filter(|_| response.status().is_success()) {
            self.0.get_or_init(|| bytes.to_vec());
        }
        Ok(())
    }
}

impl Body {
    /// Whether a versioning configuration leaves out some or all objects below `prefix`.
    pub(super) fn excludes(&self, prefix: &str) -> bool {
        self.texts("Prefix").iter().any(|pattern| {
            let start = pattern.split('*').next().unwrap_or_default();
            prefix.starts_with(start) || start.starts_with(prefix)
        })
    }

    /// Whether a lifecycle configuration would change if the SDK wrote it back.
    pub(super) fn has_extended_rules(&self) -> bool {
        let elements = ["ExpiredObjectAllVersions", "DelMarkerExpiration"];
        elements.into_iter().flat_map(|name| self.texts(name)).any(|text| text != "false")
    }

    /// The contents of all elements with this name.
    fn texts(&self, name: &str) -> Vec<String> {
        let xml = String::from_utf8_lossy(self.0.get().map_or(&[][..], Vec::as_slice));
        let (mut reader, mut texts) = (Reader::from_str(&xml), Vec::new());
        loop {
            match reader.read_event() {
                Ok(Event::Start(start)) if start.local_name().as_ref() == name => {
                    let span = reader.read_to_end(start.name()).unwrap_or_default();
                    let [start, end] =
                        [span.start, span.end].map(|at| usize::try_from(at).unwrap_or(0));
                    texts.extend(
                        xml.get(start..end).filter(|text| !text.is_empty()).map(str::to_owned),
                    );
                }
                Ok(Event::Eof) | Err(_) => return texts,
                Ok(_) => {}
            }
        }
    }
}
