//! Decimals of up to 38 digits as text. Their bytes are the unscaled number in big-endian two's
//! complement.

/// `None` for a number that has no or more than 16 bytes.
pub(super) fn unscaled(bytes: &[u8]) -> Option<i128> {
    let mut wide = [if *bytes.first()? >= 0x80 { 0xff } else { 0 }; 16];
    wide[16_usize.checked_sub(bytes.len())?..].copy_from_slice(bytes);
    Some(i128::from_be_bytes(wide))
}

pub(super) fn to_text(bytes: &[u8], scale: u32) -> Option<String> {
    let (unscaled, scale) = (unscaled(bytes)?, scale as usize);
    let digits = format!("{:0>width$}", unscaled.unsigned_abs(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    let (sign, point) = (if unscaled < 0 { "-" } else { "" }, if scale > 0 { "." } else { "" });
    Some(format!("{sign}{whole}{point}{fraction}"))
}

/// The fewest bytes, or exactly `size`. `None` unless the number fits without rounding.
pub(super) fn from_text(text: &str, scale: u32, size: Option<usize>) -> Option<Vec<u8>> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let (fraction, scale) = (fraction.trim_end_matches('0'), scale as usize);
    if fraction.len() > scale || !whole.ends_with(|last: char| last.is_ascii_digit()) {
        return None;
    }
    let unscaled: i128 = format!("{whole}{fraction:0<scale$}").parse().ok()?;
    let sign_bits = if unscaled < 0 { unscaled.leading_ones() } else { unscaled.leading_zeros() };
    let fewest = 16 - (sign_bits as usize - 1) / 8;
    let size = size.unwrap_or(fewest);
    (fewest..=16).contains(&size).then(|| unscaled.to_be_bytes()[16 - size..].to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_sign_and_scale() {
        for (text, bytes) in
            [("0.00", &[0][..]), ("1.27", &[127]), ("1.28", &[0, 128]), ("-0.01", &[255])]
        {
            assert_eq!(from_text(text, 2, None).as_deref(), Some(bytes));
            assert_eq!(to_text(bytes, 2).as_deref(), Some(text));
        }
        assert_eq!(from_text("-1", 0, Some(2)), Some(vec![255, 255]));
        assert_eq!([from_text("0.125", 2, None), from_text("", 2, None)], [None, None]);
    }
}
