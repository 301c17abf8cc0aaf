judge: steady_loss
version: Main
variant: Aliased
latencies: 84347860
interval_s: 20
strain: { SlowStore: 153 }
jobs: []
