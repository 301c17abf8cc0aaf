//! Metric sets, and the directory in which a daemon lists them ([`crate::ldmsd::protocol::directory`]).

use serde::Deserialize;

/// A metric set as a directory describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricSet {
    /// The instance name, unique in a daemon.
    pub instance: String,
    pub schema: String,
    /// The size of the values, which each update transfers.
    pub data_size_bytes: u32,
    /// The size of the metadata, which a lookup transfers.
    pub meta_size_bytes: u32,
    pub metrics: u32,
    /// Each revision gives the fourth metric another name.
    pub revision: u32,
    pub perm: u32,
    /// The update hint, `interval:offset` in microseconds; without an offset the second part is empty.
    pub hint: Option<String>,
    /// When the values were sampled, in microseconds since 1970, or 0 if never.
    pub sampled_us: u64,
    /// A sample began at `sampled_us` and has not ended.
    pub in_transaction: bool,
    /// The duration of the last finished sample.
    pub duration_us: u64,
}

impl MetricSet {
    /// Returns the value that stands for the digest of the names and types of the metrics.
    pub fn digest(&self) -> u64 {
        let identity = self.revision << 20 | self.metrics;
        // The first digits of a real digest differ for any two lists.
        u64::from(identity.wrapping_mul(0x9e37_79b1)) << 32 | u64::from(identity)
    }

    pub fn metric_names(&self) -> Vec<String> {
        let name = |number| match number {
            0 => "component_id".to_owned(),
            1 => "job_id".to_owned(),
            2 => "app_id".to_owned(),
            3 if self.revision > 0 => format!("metric_3_v{}", self.revision),
            _ => format!("metric_{number}"),
        };
        (0..self.metrics).map(name).collect()
    }

    /// Formats the set as a directory entry. `from` is `L` for a local set and `R` for a copy.
    pub fn to_json(&self, from: char) -> String {
        let consistent = if self.sampled_us > 0 && !self.in_transaction { 'C' } else { ' ' };
        let info = self.hint.as_deref().map_or_default(|hint| format!(r#"{{"key":"updt_hint_us","value":"{hint}"}}"#));
        format!(
            r#"{{"name":"{}","schema":"{}","digest":"{:016X}","flags":"{consistent}{from} ","meta_size":{},"data_size":{},"heap_size":0,"uid":0,"gid":0,"perm":"-{}","card":{},"array_card":1,"meta_gn":2,"data_gn":3,"timestamp":{{"sec":{},"usec":{}}},"duration":{{"sec":{},"usec":{}}},"info":[{info}]}}"#,
            self.instance,
            self.schema,
            self.digest(),
            self.meta_size_bytes,
            self.data_size_bytes,
            permission_text(self.perm),
            self.metrics,
            self.sampled_us / 1_000_000,
            self.sampled_us % 1_000_000,
            self.duration_us / 1_000_000,
            self.duration_us % 1_000_000,
        )
    }
}

fn permission_text(perm: u32) -> String {
    (0..9).map(|bit| if perm & (0o400 >> bit) == 0 { '-' } else { char::from(b"rwx"[bit % 3]) }).collect()
}

/// Parses an update hint into interval and offset, in microseconds.
pub(super) fn hint_us(hint: &str) -> Option<(u64, i64)> {
    let (interval, offset) = hint.split_once(':')?;
    let interval = interval.parse().ok().filter(|interval| *interval > 0)?;
    Some((interval, offset.parse().unwrap_or(0)))
}

pub fn directory_text(elements: &[String]) -> String {
    format!(r#"{{ "directory" : [{}{}]}}"#, if elements.is_empty() { "" } else { " " }, elements.join(","))
}

/// Parses the directory of another daemon. Returns `None` if the text is not a valid directory.
pub fn read_directory(text: &[u8]) -> Option<Vec<MetricSet>> {
    #[derive(Deserialize)]
    struct Listing {
        directory: Vec<Entry>,
    }
    #[derive(Deserialize)]
    struct Entry {
        name: String,
        schema: String,
        #[serde(default)]
        flags: String,
        #[serde(default)]
        digest: String,
        #[serde(default)]
        data_size: u32,
        #[serde(default)]
        meta_size: u32,
        #[serde(default)]
        card: u32,
        #[serde(default)]
        perm: String,
        timestamp: Timestamp,
        #[serde(default)]
        info: Vec<Info>,
    }
    #[derive(Deserialize)]
    struct Timestamp {
        sec: u64,
        usec: u64,
    }
    #[derive(Deserialize)]
    struct Info {
        key: String,
        value: String,
    }
    let end = text.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let listing: Listing = serde_json::from_slice(&text[..end]).ok()?;
    let set = |entry: Entry| MetricSet {
        instance: entry.name,
        schema: entry.schema,
        data_size_bytes: entry.data_size,
        meta_size_bytes: entry.meta_size,
        metrics: entry.card,
        revision: entry.digest.get(8..11).and_then(|digits| u32::from_str_radix(digits, 16).ok()).unwrap_or(0),
        perm: entry.perm.bytes().skip(1).fold(0, |bits, byte| (bits << 1) | u32::from(byte != b'-')),
        hint: entry.info.into_iter().find(|info| info.key == "updt_hint_us").map(|info| info.value),
        sampled_us: entry.timestamp.sec * 1_000_000 + entry.timestamp.usec,
        in_transaction: entry.timestamp.sec > 0 && entry.flags.starts_with(' '),
        duration_us: 0,
    };
    Some(listing.directory.into_iter().map(set).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_round_trips() {
        let set = |instance: &str, hint: Option<&str>, sampled_us| MetricSet {
            revision: 2,
            instance: instance.into(),
            schema: "meminfo".into(),
            data_size_bytes: 544,
            meta_size_bytes: 2968,
            duration_us: 0,
            metrics: 57,
            perm: 0o440,
            hint: hint.map(str::to_owned),
            sampled_us,
            in_transaction: false,
        };
        let sets = vec![set("n1/a", Some("1000000:0"), 1_795_327_738_000_001), set("n1/b", None, 0)];
        let elements: Vec<String> = sets.iter().map(|set| set.to_json('L')).collect();
        assert_eq!(read_directory(directory_text(&elements).as_bytes()), Some(sets));
        assert_eq!(read_directory(directory_text(&[]).as_bytes()), Some(vec![]));
        assert_eq!(read_directory(b"{"), None);
    }
}
