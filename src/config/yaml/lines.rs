//! Finds the lines of a text by number, without an index entry for each line.

/// The distance in bytes between indexed lines. A full index of a file of empty lines would be many times its size.
const INDEX_STEP: usize = 4096;

pub(super) struct Lines {
    text: String,
    /// The number (from 1) and the byte offset of some lines, in ascending order.
    index: Vec<(usize, usize)>,
}

impl Lines {
    pub(super) fn new(text: String) -> Lines {
        let mut index = vec![(1, 0)];
        let mut offset = 0;
        let mut indexed = 0;
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            if offset - indexed >= INDEX_STEP {
                index.push((number, offset));
                indexed = offset;
            }
            offset += line.len();
        }
        Lines { text, index }
    }

    /// Returns the line with this number, truncated after `max_bytes`, or an empty string if there is no such line.
    pub(super) fn get(&self, number: usize, max_bytes: usize) -> &str {
        let before = self.index.partition_point(|(indexed, _)| *indexed <= number);
        let Some(&(first, offset)) = self.index[..before].last() else { return "" };
        let skipped: usize = self.text[offset..].split_inclusive('\n').take(number - first).map(str::len).sum();
        let rest = &self.text[offset + skipped..];
        rest[..rest.ceil_char_boundary(max_bytes)].lines().next().unwrap_or("")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_every_line() {
        let expected: Vec<String> = (0..300).map(|number| "é".repeat(number * 37 % 3000)).collect();
        let lines = Lines::new(expected.join("\n"));
        for (number, line) in (1..).zip(&expected) {
            assert_eq!(lines.get(number, 10_000), line);
        }
        assert_eq!([lines.get(0, 10), lines.get(301, 10), lines.get(2, 3)], ["", "", "éé"]);
    }
}
