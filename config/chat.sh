#!/bin/sh
# Posts each notification of `maestro --notify FILE` to CHAT_URL, an incoming webhook of Slack, Mattermost or Rocket.Chat.
# Requires jq and curl. `mail.sh` shows the input.
message=$(jq --compact-output '
    # Slack reads <!channel> and <URL|label> as markup. The others notify on @channel, unless a zero-width space splits it.
    def escape: gsub("&"; "&amp;") | gsub("<"; "&lt;") | gsub(">"; "&gt;")
        | gsub("@(?=(all|channel|everyone|here)\\b)"; "@\u200b"; "i");
    # Chat servers reject or split messages of more than about 4,000 characters. Escaping makes a field longer, but
    # must come last, because a cut can turn a name such as @allan into a mention.
    def fit($limit): (if length > $limit then .[:$limit] + "… (truncated)" else . end | escape) as $text
        | if ($text | length) > 790 then fit($limit / 2 | floor) else $text end;
    (if .event == "ends" then "OVER" elif .tone == "alarm" then "CRITICAL" else "WARNING" end) as $word
    | [ "\($word): \(.what) (\(.cluster))", .doing, (select(.names != "") | .names),
        (select((.over // "") != "") | "Recovered: \(.over)"), (select(.code) | "Code: \(.code)") ]
    | {text: (map(. // "" | fit(700)) | join("\n"))}') || exit
# The URL is a secret, and every user can read the arguments of a process.
url=$(jq --null-input 'env.CHAT_URL // error("CHAT_URL is not set")') || exit
# curl obeys Retry-After. All attempts together must stay within the 20 s that maestro allows.
# A redirect, such as that of a proxy to its login page, is a failure.
printf '%s\n' "$message" |
    curl --fail --location --max-redirs 0 --silent --show-error --max-time 9 --retry 2 --retry-max-time 9 \
        --header "Content-Type: application/json" --data @- --config /dev/fd/3 3<<END
url = $url
END
