#!/bin/sh
# Sends each notification of `maestro --notify FILE` as a mail to MAIL_TO (default: root). Requires jq.
#
# maestro writes a line of JSON for each problem that begins, changes or ends:
#
#   {"cluster": "orion", "event": "begins", "code": "SAMPLER_DOWN", "tone": "alarm", "what": "2 samplers are down",
#    "doing": "Connection refused. …", "since": "2026-03-01T03:00:00Z", "names": "orion-[3-4]", "count": 2, "over": "",
#    "key": "SAMPLER_DOWN"}
#
# The service lets no program gain rights, but the sendmail of Postfix and Exim needs them. Beside these, the mail goes
# to 127.0.0.1 by SMTP, which requires curl. SMTP_URL selects another server, and SENDMAIL another program.
mail=$(jq --raw-output --arg to "${MAIL_TO:-root}" --arg date "$(date -R)" --arg id "$(date +%s.%N).$$@$(uname -n)" '
    # A control character could add a header, or act on the terminal of the reader.
    def printable: explode | map(if . < 32 or (. >= 127 and . < 160) then 32 else . end) | implode;
    # A mail line may have 998 bytes, and a character takes up to 4. Break after a space or comma if there is one.
    def fold: if length <= 200 then . else scan(".{1,200}$|.{1,199}[ ,]|.{1,200}") end;
    (if .event == "ends" then "OVER" elif .tone == "alarm" then "CRITICAL" else "WARNING" end) as $word
    | ("To: \($to)",
       ("Subject: \($word): \(.what)" | if length > 200 then .[:197] + "..." else . end),
       "Date: \($date)",
       "Message-ID: <\($id)>",
       "Content-Type: text/plain; charset=UTF-8"
       | printable),
      ("",
      "\($word): \(.what)",
      (.doing // "" | split("\n")[]),
      "",
      "Cluster: \(.cluster)",
      (select(.code) | "Code: \(.code)"),
      (select(.since) | "Since: \(.since)"),
      (select(.names != "") | "Names: \(.names)"),
      (select((.over // "") != "") | "Recovered: \(.over)")
    | printable
    | fold
    # sendmail ends the message at a line with a single dot.
    | if . == "." then " ." else . end)') || exit
if [ -z "${SENDMAIL:-}" ] && { [ -n "${SMTP_URL:-}" ] || [ -g /usr/sbin/postdrop ] || [ -u /usr/sbin/sendmail ]; }; then
    from="maestro@$(uname -n)"
    set -f --
    for to in $(printf '%s' "${MAIL_TO:-root}" | tr , ' '); do
        case $to in *@*) ;; *) to=$to@localhost ;; esac
        set -- "$@" --mail-rcpt "$to"
    done
    printf 'From: %s\n%s\n' "$from" "$mail" | curl --silent --show-error --max-time 15 --noproxy '*' --crlf \
        --mail-from "$from" "$@" --upload-file - "${SMTP_URL:-smtp://127.0.0.1}"
else
    printf '%s\n' "$mail" | "${SENDMAIL:-/usr/sbin/sendmail}" -t
fi
