judge: standbys
cluster: { Fixture: basic-current }
stretch: 10
bystanders: [RejectedPlugin]
version: V44
variant: Aliased
latencies: 55663586
standby: true
faults:
  - { at: 64.056958, until: 66.12141, fault: MaestroDown }
  - { at: 68.2544, until: 85.053683, fault: Hanging, on: [sampler-8] }
healed: 95.0
