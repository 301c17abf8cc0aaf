judge: steady_loss
version: Main
variant: Aliased
latencies: 48108724
interval_s: 20
strain: { SlowStore: 162 }
jobs: []
