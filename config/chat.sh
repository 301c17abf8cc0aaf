#!/bin/sh
# Writes what `maestro --notify FILE` tells into a chat, with FILE for this script. CHAT_URL is the address of an incoming
# webhook of Slack, Mattermost or Rocket.Chat. Needs jq and curl. `mail.sh` says what maestro writes.
message=$(jq --compact-output '
    # Slack reads <!channel> and <URL|label> as markup. The others notify on @channel, unless a zero-width space splits it.
    def escape: gsub("&"; "&amp;") | gsub("<"; "&lt;") | gsub(">"; "&gt;")
        | gsub("@(?=(all|channel|everyone|here)\\b)"; "@\u200b"; "i");
    (if .event == "ends" then "OVER" else .tone | ascii_upcase end) as $word
    | {text: ([ "\($word): \(.what) (\(.cluster))", .doing, (select(.names != "") | .names) ] | join("\n") | escape)}') || exit
printf '%s\n' "$message" |
    curl --fail --silent --show-error --max-time 15 --header "Content-Type: application/json" --data @- "$CHAT_URL"
