package report

// readme is the path of the benchmark's README, as seen from docs/results.
const readme = "../../internal/bench/README.md"

const introduction = `# Benchmark

This page compares holdfast with other Go lock libraries and with minimal locks, measured side by side in one run. The goals are
the project's own ambitions for speed and cost, not tests: "missed" means that a figure falls short of one, not that a test fails.
`

const plotCaption = `A dashed line marks a goal. For the rates of W3 and W4 and the CPU time of W5, it is stricter than the goal that the tables judge.
`

const legend = `
## How to read this page

- **×** marks a ratio to the contestant named after it. Figures are medians over the repetitions, and a ratio is the median of the ratios
  within one repetition, so it can differ from the quotient of two columns. Ratios can be compared between runs; absolute figures cannot.
- A **pair** is one acquire and its release, so **pairs/s** is throughput. A **name** identifies a lock: "64 names" are 64 different locks.
- A **peer** is what holdfast is compared with. **The best peer** is the other library with the highest median rate under that load,
  or with the shortest time where times are compared.
- **floor** is a minimal lock made of bare go-redis commands, without fencing tokens. **autopipeline** sends the same commands through
  go-redis's automatic pipelining.
- In W15, holdfast is ` + "`httpguard.New` or `httpguard.Idempotent`" + `, and each other library is inside a hand-written middleware. **setnx** is
  the usual middleware for idempotency keys. **bare** has no middleware, so it shows the cost that all rows share.
- **holdfast** runs with default options. A suffix names an option or another store, as in holdfast-keep and holdfast-etcd;
  holdfast-quorum is Redlock. [Contestants](#contestants) describes every variant.
- **Hand-over** is the time from just before a release until the next holder has the lock. **Crossings** are hand-overs between processes.
- **Jain** is Jain's fairness index: 1 means that all contenders got the lock equally often, and 1/n that one of n got it every time.
- **p50** and **p99** are the median and the 99th percentile. In W4, **4×8** means four processes of eight goroutines each.
- **W1** to **W15** are the [workloads](` + readme + `#workloads). Each one that was run has a section below.
- A goal is **met** or **missed**. It is **not measured** if the run has no figure for it, and **not judged** if the figure comes from
  another Redis version than the one that the goals are set for.

The benchmark's README describes [the method and what is counted](` + readme + `#how-it-measures).
`
