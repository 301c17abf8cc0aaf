//! Parses sizes in bytes with a unit, as used by `quota` and `rx_rate`.

/// Parses a size such as `512`, `64k`, `1.5M` or `2GB` into bytes. -1 means unlimited. Returns `None` for other text.
pub fn parse(text: &str) -> Option<i64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '-' && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let shift = match unit.trim_end_matches(['b', 'B']) {
        "" => 0,
        "k" | "K" => 10,
        "m" | "M" => 20,
        "g" | "G" => 30,
        "t" | "T" => 40,
        _ => return None,
    };
    match number.split_once('.') {
        None => number.parse::<i64>().ok()?.checked_mul(1 << shift),
        Some(_) => {
            let bytes = (number.parse::<f64>().ok()? * (1_i64 << shift) as f64) as i64;
            Some(bytes)
        }
    }
}

/// Converts a size to a plain number, because some ldmsd commands read `1M` as one byte. Any other text, such as a
/// variable, is returned unchanged.
pub(crate) fn in_bytes(text: &str) -> String {
    parse(text).map_or_else(|| text.to_owned(), |bytes| bytes.to_string())
}

/// Converts a size with a fraction, such as `1.5G`, to bytes. ldmsd accepts only a whole number before the unit.
pub(crate) fn whole(text: &str) -> String {
    if text.contains('.') { in_bytes(text) } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_those_of_memory() {
        let sizes = ["512", "64k", "1.5M", "2GB", "-1"].map(parse);
        assert_eq!(sizes, [Some(512), Some(65_536), Some(1_572_864), Some(2_147_483_648), Some(-1)]);
        assert_eq!(["lots", "", "1.2.3", "5x", "${Q}"].map(parse), [None; 5]);
        assert_eq!([in_bytes("1M"), in_bytes("${Q}")], ["1048576", "${Q}"]);
    }
}
