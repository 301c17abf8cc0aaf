judge: edit
variant: Peers
latencies: 93543895
changes:
  - [["schema: meminfo } ]", "schema: meminfo, perm: '0644' } ]"]]
  - [["agg-[1-3]", "agg-[1-2]"], ["a-[1-3]", "a-[1-2]"]]
