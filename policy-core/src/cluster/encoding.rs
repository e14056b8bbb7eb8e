//! Names of resources and nodes for any text.

/// A valid name of a resource or node. Different texts give different names, also if letter case is ignored.
///
/// Lowercase letters stay, and so do digits, `-` and `.` after the first character. Each other byte becomes `_` and two
/// hexadecimal digits.
///
/// ```
/// use policy_core::{decode_name, encode_name};
///
/// assert_eq!(encode_name("shop/web-0"), "shop_2fweb-0");
/// assert_eq!(decode_name("shop_2fweb-0").as_deref(), Some("shop/web-0"));
/// ```
#[must_use]
pub fn encode_name(text: &str) -> String {
    let encode = |(at, byte): (usize, u8)| match byte {
        b'a'..=b'z' => char::from(byte).to_string(),
        b'0'..=b'9' | b'-' | b'.' if at > 0 => char::from(byte).to_string(),
        _ => format!("_{byte:02x}"),
    };
    if text.is_empty() { "_".to_owned() } else { text.bytes().enumerate().map(encode).collect() }
}

/// The text for which [`encode_name`] gives this name, if there is one.
#[must_use]
pub fn decode_name(name: &str) -> Option<String> {
    let mut parts = name.split('_');
    let mut bytes = Vec::from(parts.next()?);
    for part in parts.filter(|part| !part.is_empty()) {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok().filter(|text| encode_name(text) == name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(testkit::seeded_cases!(256))]

        #[test]
        fn any_text_has_a_valid_name_and_comes_back(text in "[a-cA0-2_/:.ä -]{0,6}") {
            let name = encode_name(&text);
            prop_assert_eq!(&cib_core::xml::sanitize_id(&name).to_lowercase(), &name);
            prop_assert_eq!(decode_name(&name), Some(text.clone()));
            prop_assert!(decode_name(&text).is_none_or(|decoded| encode_name(&decoded) == text));
        }
    }
}
