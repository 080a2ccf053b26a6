//! Decimals as text. Their bytes are the unscaled number in big-endian two's complement.

use num_bigint::{BigInt, Sign};

/// The digits of a number, and the size of its scale. Converting takes quadratic time.
const DIGITS_MAX: usize = 10_000;
const BYTES_MAX: usize = DIGITS_MAX * 10 / 24;

/// The type of a decimal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Decimal {
    /// `None` if the schema leaves it out.
    pub(crate) precision: Option<u32>,
    pub(crate) scale: u32,
}

/// The value of a number, whatever its spelling: `digits` times ten to the power of `exponent`.
#[derive(Debug, PartialEq, Eq)]
pub struct Number {
    is_negative: bool,
    /// Without zeros at either end, and so empty for zero.
    digits: String,
    exponent: i64,
}

impl Decimal {
    pub(crate) fn new(precision: Option<u32>, scale: u32) -> Option<Self> {
        (scale as usize <= DIGITS_MAX).then_some(Self { precision, scale })
    }

    /// The fewest bytes, or exactly `size`. `None` unless the number fits without rounding.
    pub(crate) fn encode(self, text: &str, size: Option<usize>) -> Option<Vec<u8>> {
        let Number { is_negative, digits, exponent } = Number::parse(text)?;
        let zeros = if digits.is_empty() { 0 } else { exponent + i64::from(self.scale) };
        let zeros = usize::try_from(zeros).ok()?;
        let precision = self.precision.map_or(DIGITS_MAX, |of| DIGITS_MAX.min(of as usize));
        if digits.len() + zeros > precision {
            return None;
        }
        let sign = if is_negative { "-" } else { "" };
        let unscaled: BigInt = format!("{sign}0{digits}{}", "0".repeat(zeros)).parse().ok()?;
        let bytes = unscaled.to_signed_bytes_be();
        let padding = size.unwrap_or(bytes.len()).checked_sub(bytes.len())?;
        let padding = vec![if is_negative { 0xff } else { 0 }; padding.min(BYTES_MAX)];
        Some([padding, bytes].concat()).filter(|all| size.is_none_or(|size| size == all.len()))
    }
}

impl Number {
    /// Reads digits with an optional sign, point and exponent.
    pub fn parse(text: &str) -> Option<Self> {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let unsigned = mantissa.strip_prefix(['-', '+']).unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let all = [whole, fraction].concat();
        if whole.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let significant = all.trim_end_matches('0');
        let digits = significant.trim_start_matches('0').to_owned();
        Some(match digits.is_empty() {
            true => Self { is_negative: false, digits, exponent: 0 },
            false => Self {
                is_negative: mantissa.starts_with('-'),
                exponent: exponent + whole.len() as i64 - significant.len() as i64,
                digits,
            },
        })
    }

    /// The same value divided by ten to the power of `scale`.
    #[must_use]
    pub fn scaled(self, scale: u32) -> Self {
        let exponent = if self.digits.is_empty() { 0 } else { self.exponent - i64::from(scale) };
        Self { exponent, ..self }
    }
}

/// Lasting: the identities of rows in tables are hashes of this text.
impl std::fmt::Display for Number {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}0{}e{}", if self.is_negative { "-" } else { "" }, self.digits, self.exponent)
    }
}

/// `None` if there are no bytes, or the number needs more than 16.
pub(crate) fn unscaled(bytes: &[u8]) -> Option<i128> {
    let sign = if *bytes.first()? >= 0x80 { 0xff } else { 0 };
    let (padding, bytes) = bytes.split_at(bytes.len().saturating_sub(16));
    let mut wide = [sign; 16];
    wide[16 - bytes.len()..].copy_from_slice(bytes);
    let fits = padding.iter().all(|byte| *byte == sign) && (wide[0] ^ sign) < 0x80;
    fits.then(|| i128::from_be_bytes(wide))
}

/// `None` if there are no bytes, or the number exceeds the limits.
pub(crate) fn to_text(bytes: &[u8], scale: i64) -> Option<String> {
    let places = usize::try_from(scale.unsigned_abs()).ok().filter(|of| *of <= DIGITS_MAX)?;
    if bytes.is_empty() || bytes.len() > BYTES_MAX {
        return None;
    }
    let unscaled = BigInt::from_signed_bytes_be(bytes);
    let (sign, digits) =
        (if unscaled.sign() == Sign::Minus { "-" } else { "" }, unscaled.magnitude());
    if scale <= 0 {
        let zeros = if unscaled.sign() == Sign::NoSign { 0 } else { places };
        return Some(format!("{sign}{digits}{}", "0".repeat(zeros)));
    }
    let digits = format!("{:0>width$}", digits.to_string(), width = places + 1);
    let (whole, fraction) = digits.split_at(digits.len() - places);
    Some(format!("{sign}{whole}.{fraction}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode(text: &str, (precision, scale): (u32, u32), size: Option<usize>) -> Option<Vec<u8>> {
        Decimal::new(Some(precision), scale)?.encode(text, size)
    }

    #[test]
    fn numbers_keep_their_sign_and_scale() {
        for (text, bytes) in
            [("0.00", &[0][..]), ("1.27", &[127]), ("1.28", &[0, 128]), ("-0.01", &[255])]
        {
            assert_eq!(encode(text, (4, 2), None).as_deref(), Some(bytes));
            assert_eq!(to_text(bytes, 2).as_deref(), Some(text));
        }
        assert_eq!(encode("-1", (4, 0), Some(2)), Some(vec![255, 255]));
        assert_eq!(encode("1e-6", (18, 8), None), Some(vec![100]));
        assert_eq!(to_text(&[12], -2).as_deref(), Some("1200"));
        let wide = format!("-{}.{}", "9".repeat(35), "1".repeat(30));
        assert_eq!(to_text(&encode(&wide, (65, 30), None).unwrap(), 30), Some(wide));
    }

    #[test]
    fn a_number_is_never_rounded_or_cut() {
        for text in ["0.125", "", "-", "100", "123456.78", "1e2000000000", "1.2.3", "0x1"] {
            assert_eq!(encode(text, (4, 2), None), None, "{text}");
        }
        assert_eq!(encode("1.28", (4, 2), Some(1)), None);
    }

    #[test]
    fn padding_does_not_count_towards_128_bits() {
        for number in [0, 1999, -1999, i128::MAX, i128::MIN] {
            let padded = encode(&number.to_string(), (50, 0), Some(22)).unwrap();
            assert_eq!(unscaled(&padded), Some(number));
        }
        assert_eq!(unscaled(&encode(&(1_u128 << 127).to_string(), (50, 0), None).unwrap()), None);
    }
}
