//! Drives headless Chromium over a pipe.

use std::path::Path;
use std::process::{Command, Stdio};

use maestro::simulation::testbed::{Process, TIMEOUT, eventually};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::time::timeout;

/// A browser with one page.
pub(crate) struct Browser {
    requests: pipe::Sender,
    responses: BufReader<pipe::Receiver>,
    /// The ID of the last DevTools request.
    last_id: u64,
    /// The DevTools session of the page.
    session: Option<String>,
    _process: Process,
    _directory: TempDir,
}

impl Browser {
    /// Opens a page of this size, and waits until it is loaded.
    pub(crate) async fn open(url: &str, width: u32, height: u32) -> Browser {
        let directory = tempfile::tempdir().unwrap();
        let made = Command::new("mkfifo").args(["orders", "answers"]).current_dir(directory.path()).status();
        assert!(made.is_ok_and(|status| status.success()), "mkfifo, of coreutils, has failed");
        let mut pipe = pipe::OpenOptions::new();
        // Opening a FIFO for reading and writing does not block until the other end is opened.
        pipe.read_write(true);
        let requests = pipe.open_sender(directory.path().join("orders")).unwrap();
        let responses = BufReader::new(pipe.open_receiver(directory.path().join("answers")).unwrap());
        let process =
            Process::start(&mut chromium(directory.path(), width, height), "`tests/run.sh --all` installs it");
        let mut browser =
            Browser { requests, responses, last_id: 0, session: None, _process: process, _directory: directory };
        let page = browser.request("Target.createTarget", json!({ "url": url })).await;
        let attached = json!({ "targetId": page["targetId"], "flatten": true });
        let session = browser.request("Target.attachToTarget", attached).await;
        browser.session = session["sessionId"].as_str().map(str::to_owned);
        browser.until_loaded(url).await;
        browser
    }

    /// Loads another address.
    pub(crate) async fn go_to(&mut self, url: &str) {
        self.request("Page.navigate", json!({ "url": url })).await;
        self.until_loaded(url).await;
    }

    /// A new page is blank at first, and Chromium refuses to evaluate anything while it replaces that document.
    async fn until_loaded(&mut self, url: &str) {
        let is_loaded = format!("location.href.startsWith({url:?}) && document.readyState === 'complete'");
        eventually(&format!("{url} is loaded"), TIMEOUT, async || {
            let response = self.exchange("Runtime.evaluate", json!({ "expression": is_loaded })).await;
            (response["result"]["result"]["value"] == true).then_some(())
        })
        .await;
    }

    /// Sends a DevTools protocol request, and returns its result.
    pub(crate) async fn request(&mut self, method: &str, parameters: Value) -> Value {
        let response = self.exchange(method, parameters).await;
        assert!(response["error"].is_null(), "{method}: {response}");
        response["result"].clone()
    }

    /// Returns the whole response to a request, which may be an error.
    async fn exchange(&mut self, method: &str, parameters: Value) -> Value {
        self.last_id += 1;
        let mut request = json!({ "id": self.last_id, "method": method, "params": parameters });
        if let Some(session) = &self.session {
            request["sessionId"] = json!(session);
        }
        self.requests.write_all(format!("{request}\0").as_bytes()).await.unwrap();
        let response = async {
            loop {
                let mut response = Vec::new();
                self.responses.read_until(0, &mut response).await.unwrap();
                let response: Value = serde_json::from_slice(response.strip_suffix(&[0]).unwrap()).unwrap();
                if response["id"] == self.last_id {
                    return response;
                }
            }
        };
        timeout(TIMEOUT, response).await.unwrap_or_else(|_| panic!("Chromium does not answer {method}"))
    }

    /// The value of a JavaScript expression.
    pub(crate) async fn value(&mut self, expression: &str) -> Value {
        let result = self.request("Runtime.evaluate", json!({ "expression": expression, "returnByValue": true })).await;
        assert!(result["exceptionDetails"].is_null(), "{expression}: {result}");
        result["result"]["value"].clone()
    }

    /// The text that a user sees in the first element of a selector, in one line.
    pub(crate) async fn text(&mut self, selector: &str) -> String {
        let text = self.value(&format!("document.querySelector({selector:?})?.innerText ?? ''")).await;
        text.as_str().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Waits until an element shows a text.
    pub(crate) async fn until(&mut self, selector: &str, text: &str) {
        let mut shown = String::new();
        let what = format!("{selector} shows {text:?}");
        eventually(&what, TIMEOUT, async || {
            let now = self.text(selector).await;
            if now != shown {
                eprintln!("{selector}: {now}");
                shown = now;
            }
            shown.contains(text).then_some(())
        })
        .await;
    }

    /// Returns the visible text of every element that matches a selector.
    pub(crate) async fn texts(&mut self, selector: &str) -> Vec<String> {
        let expression = format!("[...document.querySelectorAll({selector:?})].map((element) => element.innerText)");
        serde_json::from_value(self.value(&expression).await).unwrap()
    }

    /// Returns the number of visible elements that match a selector.
    pub(crate) async fn count(&mut self, selector: &str) -> u64 {
        let all = format!("[...document.querySelectorAll({selector:?})]");
        self.value(&format!("{all}.filter((element) => element.checkVisibility()).length")).await.as_u64().unwrap()
    }

    /// Waits until an element that matches a selector is visible.
    pub(crate) async fn until_visible(&mut self, selector: &str) {
        let what = format!("{selector} is visible");
        eventually(&what, TIMEOUT, async || (self.count(selector).await > 0).then_some(())).await;
    }

    /// Clicks the center of an element with the mouse, as soon as the element is visible. A refresh can move the element
    /// at any moment, so a click that misses is discarded and repeated.
    pub(crate) async fn click(&mut self, selector: &str) {
        eventually(&format!("a click hits {selector}"), TIMEOUT, async || {
            let center = self.value(&format!("({})({selector:?})", include_str!("aim.js"))).await;
            let (x, y) = (center.get("x")?, center.get("y")?);
            for kind in ["mousePressed", "mouseReleased"] {
                let event = json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 });
                self.request("Input.dispatchMouseEvent", event).await;
            }
            (self.value("finishClick()").await == true).then_some(())
        })
        .await;
    }

    /// Sets the size of the page, which can be narrower than Chromium's smallest window.
    pub(crate) async fn resize(&mut self, width: u32, height: u32) {
        let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.request("Emulation.setDeviceMetricsOverride", metrics).await;
    }

    /// Types a text where the focus is, and then a key such as `Enter`.
    pub(crate) async fn type_text(&mut self, text: &str, key: &str) {
        self.request("Input.insertText", json!({ "text": text })).await;
        self.press(key).await;
    }

    /// Presses a key.
    pub(crate) async fn press(&mut self, key: &str) {
        let (code, text) = match key {
            "Enter" => (13, "\r"),
            "Tab" => (9, ""),
            "Escape" => (27, ""),
            "ArrowRight" => (39, ""),
            _ => panic!("{key} is not known here"),
        };
        let pressed =
            json!({ "type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text });
        self.request("Input.dispatchKeyEvent", pressed).await;
        let released = json!({ "type": "keyUp", "key": key, "code": key, "windowsVirtualKeyCode": code });
        self.request("Input.dispatchKeyEvent", released).await;
    }
}

fn chromium(directory: &Path, width: u32, height: u32) -> Command {
    // Chromium reads requests from file descriptor 3 and writes responses to file descriptor 4.
    let mut command = Command::new("sh");
    command.args(["-c", "exec chromium \"$@\" 3<orders 4>answers", "sh", "--headless", "--remote-debugging-pipe"]);
    // Chromium refuses to start as root with its sandbox.
    if nix::unistd::geteuid().is_root() {
        command.arg("--no-sandbox");
    }
    command.args(["--disable-gpu", "--no-first-run", "--user-data-dir=profile"]);
    // Prevent Chromium from contacting external services.
    command.args(["--disable-background-networking", "--disable-component-update", "--disable-sync"]);
    command.arg("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1");
    command.arg(format!("--window-size={width},{height}"));
    command.current_dir(directory).stdout(Stdio::null()).stderr(Stdio::null());
    command
}
