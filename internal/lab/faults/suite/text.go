package suite

// These texts explain the tables of the page to a reader who does not know the suite.
const (
	introduction = `# Faults

Client processes contend for locks on real servers while faults hit the servers, the network and the clients. Each such run lasts a few
seconds, and its record, a history, is checked afterwards. The tables cover Redis (alone or with a replica), Sentinel, Cluster and Redlock
only. The [README of the fault suite](../../internal/lab/faults/README.md) describes the method, and the lottery that tests other stores.
`

	settingsLegend = `## Random faults

The settings are named as the -topology flag expects them: "single" is one Redis server, and "quorum-3" and "quorum-5" are Redlock on
three and five servers. A cell has one of these verdicts:

- **holds**: holdfast guarantees the property in this setting, and no history violated it.
- **not claimed**: holdfast does not [guarantee](../guarantees.md) the property in this setting, so a violation does not fail the run.
  A number in parentheses counts the violations that occurred; without a number, there were none.
- **VIOLATED**, with a count: a guarantee was broken, and the run failed.

The columns check these properties:

- **one holder**: no two clients held a lock at the same time.
- **tokens rise**: a later grant had a higher fencing token, and no token was granted twice.
- **linearizable lock**: the grants passed a linearizability check. Where one holder is not claimed, it covers only the order of tokens.
- **linearizable register**: the reads and writes of a counter that refuses stale tokens passed a linearizability check.
- **no lost update**: that counter ended with every confirmed increment.
- **all acquire afterwards**: every client got the lock again once the faults had ended. **Of them late** counts those acquisitions that
  took longer than the TTL, the restart grace and 2 s together, and **slowest** is the longest of all.
`

	scenesLegend = `
## Targeted faults on Redlock

Two clients use Redlock on three servers, and one fault is timed for the worst moment. "Occurred" counts the runs in which the intended
situation arose. A bare majority is a lease on exactly two of the three servers, and a write-back stores the chosen token on a majority.
The last row shows a known limit: it counts the runs that had two holders.
`

	controlLegend = `
## Control group

These variants are broken on purpose, to show that the checks find real bugs. In "fencing off" the counter ignores tokens; the others are
[mutants of the library](../../internal/lab/mutate/mutants/control.txt). The table shows how many histories it took to find each one.
`
)
