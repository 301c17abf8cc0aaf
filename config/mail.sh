#!/bin/sh
# Sends each notification of `maestro --notify FILE` as a mail to MAIL_TO (default: root). Requires jq.
#
# maestro writes a line of JSON for each problem that begins, changes or ends:
#
#   {"cluster": "orion", "event": "begins", "code": "SAMPLER_DOWN", "tone": "alarm", "what": "2 samplers are down",
#    "doing": "Connection refused. …", "since": "2026-03-01T03:00:00Z", "names": "orion-[3-4]", "count": 2, "over": "",
#    "key": "samplers"}
#
# The service lets no program gain rights, but the sendmail of Postfix and Exim needs them. Install one that hands mails
# to a server, such as msmtp-mta, and name it in SENDMAIL if it is not the only one.
mail=$(jq --raw-output --arg to "${MAIL_TO:-root}" '
    # A control character could add a header, or act on the terminal of the reader.
    def printable: explode | map(if . < 32 or (. >= 127 and . < 160) then 32 else . end) | implode;
    # A mail line may have 998 bytes, and a character takes up to 4. Break after a space or comma if there is one.
    def fold: if length <= 200 then . else scan(".{1,200}$|.{1,199}[ ,]|.{1,200}") end;
    (if .event == "ends" then "OVER" else .tone | ascii_upcase end) as $word
    | ("To: \($to)",
       ("Subject: \($word): \(.what)" | if length > 200 then .[:197] + "..." else . end),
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
printf '%s\n' "$mail" | "${SENDMAIL:-/usr/sbin/sendmail}" -t
