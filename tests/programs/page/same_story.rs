//! Puts one cluster with several problems through every view, and compares severities and names.

use std::collections::BTreeSet;

use maestro::report::Severity;
use maestro::report::status::Status;
use maestro::simulation::testbed::{TIMEOUT, eventually};
use serde_json::json;

use super::WALL;
use super::browser::Browser;
use crate::http::get;
use crate::monitoring::assert_alerts;
use crate::site::Site;

/// A condition as all views must show it.
struct Expected {
    code: &'static str,
    severity: Severity,
    affects_result: bool,
    daemons: &'static str,
}

const CONDITIONS: [Expected; 3] = [
    Expected { code: "SAMPLER_DOWN", severity: Severity::Critical, affects_result: true, daemons: "sampler-[3-4]" },
    Expected { code: "AGGREGATOR_DOWN", severity: Severity::Warning, affects_result: false, daemons: "agg-2" },
    Expected { code: "SAMPLER_DRAINED", severity: Severity::Drained, affects_result: false, daemons: "sampler-8" },
];

/// Returns the word for a severity in the text, in the metrics and in the alerts.
fn words(severity: Severity) -> (&'static str, &'static str, Option<&'static str>) {
    match severity {
        Severity::Critical => ("CRITICAL: ", "critical", Some("page")),
        Severity::Warning => ("WARNING: ", "warning", Some("ticket")),
        _ => ("", "info", None),
    }
}

#[tokio::test]
#[ignore = "needs Chromium and Prometheus; `tests/run.sh --all` runs it"]
async fn all_views_agree_on_severities_and_names() {
    let (site, mut maestro) = Site::with_maestro().await;
    let address = maestro.address.clone();
    let ctrl = |arguments: &[&str]| site.maestro_ctrl(&[&["--address", &address], arguments].concat());
    assert_eq!(ctrl(&["drain", "sampler-8"]).code, Some(0));
    site.sim_command("kill", &["sampler-3", "sampler-4", "agg-2"]);
    let is_settled = |status: &Status| {
        let found = status.assessment.conditions.iter().map(|condition| (condition.code.as_str(), condition.severity));
        found.eq(CONDITIONS.iter().map(|expected| (expected.code, expected.severity)))
    };
    // A stall of the host loses samples, which adds a condition for a while.
    let (text, metrics, status) = eventually("all views are read without another condition", TIMEOUT, async || {
        maestro.until("the samplers have been down for long enough", is_settled).await;
        let (text, metrics) = (ctrl(&["status"]), get(&address, "/metrics", "").1);
        let status: Status = serde_json::from_str(&ctrl(&["status", "--json"]).stdout).unwrap();
        is_settled(&status).then_some((text, metrics, status))
    })
    .await;
    let mut page = Browser::open(&format!("http://{address}/"), WALL.0, WALL.1).await;

    assert!(text.code == Some(2) && text.stdout.starts_with("CRITICAL: "), "{text:?}");
    assert_eq!(status.words.verdict, "CRITICAL");
    assert!(metrics.contains("\nmaestro_result 2.0\n"), "{metrics}");
    page.until("body[data-tone=alarm] h1", "CRITICAL").await;

    let mut series = BTreeSet::new();
    for (Expected { code, severity, affects_result, daemons }, summary) in
        CONDITIONS.iter().zip(&status.assessment.by_code)
    {
        let (prefix, label, _) = words(*severity);
        let is_marked = *severity == Severity::Warning && !affects_result;
        assert_eq!((summary.code.as_str(), summary.severity, &*summary.names.folded()), (*code, *severity, *daemons));

        let mut lines = text.stdout.lines().skip_while(|line| !line.ends_with(&format!("[{code}]")));
        let (heading, details) = (lines.next().unwrap(), lines.next().unwrap());
        let shown = ["CRITICAL: ", "WARNING: "].into_iter().find(|prefix| heading.starts_with(prefix));
        assert_eq!(
            (shown.unwrap_or_default(), heading.contains("result unaffected")),
            (prefix, is_marked),
            "{heading}"
        );
        assert_eq!(format!("{heading} {details}").matches(daemons).count(), 1, "{}", text.stdout);

        let item = format!("#matters [data-code={code}][data-tone={}]", json!(severity));
        page.until(&format!("{item} .names"), daemons).await;
        assert_eq!(page.count(&format!("{item} .unaffected")).await, u64::from(is_marked), "{code}");

        series.insert(format!(r#"maestro_conditions{{code="{code}",severity="{label}"}} 1.0"#));
    }
    let is_current = |line: &&str| line.starts_with("maestro_conditions") && !line.ends_with(" 0.0");
    assert_eq!(metrics.lines().filter(is_current).map(str::to_owned).collect::<BTreeSet<_>>(), series);
    page.until("#levels li[data-tone=alarm]", "agg-2 down").await;
    assert_alerts(&metrics, CONDITIONS.iter().map(|expected| (expected.code, words(expected.severity).2)));
}
