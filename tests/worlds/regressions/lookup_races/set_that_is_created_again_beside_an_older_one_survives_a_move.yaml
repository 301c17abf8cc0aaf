judge: edit
variant: Sets
latencies: 97281586
changes:
  - [["schema: meminfo } ]", "schema: meminfo, perm: '0644' } ]"]]
  - [["{ daemons: \"agg-[1-3]\",", "{ daemons: \"agg-[1-3]\", subscribe: [ { stream: s } ],"]]
