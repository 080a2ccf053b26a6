//! Enums of records, encoded as one frame.

/// Declares an enum of records of the codec generator. As a frame, each is its number in one byte
/// and the record in its newest version. The caller depends on `bytes` and `strandline-protocol`.
#[macro_export]
macro_rules! numbered_records {
    ($(#[$attribute:meta])* $visibility:vis enum $name:ident { $($record:ident,)* }) => {
        $(#[$attribute])*
        #[derive(Debug)]
        $visibility enum $name {
            $($record($record),)*
        }

        impl $crate::Encoding for $name {
            type Value = Self;

            fn to_frame(value: &Self) -> Result<::bytes::Bytes, $crate::LinkError> {
                Ok(value.encode().into_bytes())
            }

            fn from_frame(frame: ::bytes::Bytes) -> Result<Self, $crate::LinkError> {
                Ok(Self::decode(frame)?)
            }
        }

        impl $name {
            /// The frame; shared bytes in it are not copied.
            $visibility fn encode(&self) -> ::strandline_protocol::codec::Writer {
                let mut writer = ::strandline_protocol::codec::Writer::new();
                match self {
                    $(Self::$record(record) => {
                        writer.raw(&[u8::try_from($record::KIND).expect("small numbers")]);
                        ::strandline_protocol::codec::write_versioned(&mut writer, record);
                    })*
                }
                writer
            }

            /// # Errors
            /// For a record that this build does not know.
            $visibility fn decode(
                frame: ::bytes::Bytes,
            ) -> Result<Self, ::strandline_protocol::codec::CodecError> {
                let number = frame.first().copied().unwrap_or_default();
                let body = frame.slice(frame.len().min(1)..);
                match u16::from(number) {
                    $($record::KIND => {
                        let record = ::strandline_protocol::codec::decode_versioned(body)?;
                        Ok(Self::$record(record))
                    })*
                    _ => Err(::strandline_protocol::codec::CodecError::UnsupportedVersion {
                        message: stringify!($name),
                        version: number.into(),
                    }),
                }
            }
        }
    };
}
