//go:build linux

// Command costs compares the CPU time, memory, traffic and writes of two builds of geodns. It fails unless it has shown,
// for every row without an exception, that the new build costs at most 15 % more. It needs root; run it with make costs.
//
// The speed of a shared machine varies, so the builds alternate on one CPU, and each ratio is taken
// within a pair of short turns. The servers run in namespaces that have no route out, and end with this program.
//
// "make costs" builds this tree and the Makefile's PREVIOUS, and compares their CPU time, memory, traffic and writes.
// It needs root. After the builds, it takes about nine minutes on one core, and stops measuring after 20.
//
//	make costs ROWS='^udp|file-edit'            # only the matching rows
//	make costs OLD=/tmp/before NEW=/tmp/after   # two binaries; build both with the same flags
//
// Both builds do the same short piece of work on one CPU, where the kernel alternates between them. Each such pair of
// turns gives a ratio of new to old cost. The table shows the median ratio, and its 95 % confidence interval. A row
// takes more turns while that interval includes 1.15. It ends with one of these verdicts:
//
//   - "ok": The whole interval is at most 1.15. The run passes only if every row has this verdict or the next.
//   - "allowed": The row stays within an exception (tests/bench/costs/exceptions.go): a fixed amount that a feature may
//     add, until PREVIOUS changes.
//   - WORSE: The whole interval is above 1.15.
//   - UNCLEAR: The interval still includes 1.15 when the row's time is used. The machine is too noisy, or the loss is
//     close to 15 %.
//   - FAILED: A server failed or answered wrongly, or the 20 minutes were over.
//
// The rows are small versions of the benchmarks (tests/bench/README.md). Waiting times are too noisy to compare, so a
// row measures the work behind them.
//
//   - udp-*, tcp-*: plain, steered and signed answers, in bursts of 32 (stands for "make bench PART=peers")
//   - udp-single: steered answers, one by one at 2,000 a second, with the settings of geodns init
//   - "flood": a response under overload, which decides how long good clients wait (stands for FloodUDP)
//   - idle-primary, -member: a fleet of three with 300 signed zones (stands for IdleFleet)
//   - idle-hoster: one server with 600 probed domains, and no receiver
//   - guide-sent, -written: the IP bytes that the busiest member of the guide's idle fleet sends to the others, and
//     what its server, etcd and pulls write to a loop device with ext4, including the journal. The traffic to git is
//     left out
//   - guide-requests: the probes that one member of that fleet sends to its two nodes
//   - guide-memory: the anonymous memory of that fleet's largest member, with its etcd
//   - settled-memory: the anonymous memory of a lone server with policy=nearest, after four minutes of queries and probes
//   - update-plain, -steered, -many-zones: 20 updates a second, beside 5,000 steered names or 2,000 zones (stands for
//     ScaleOneUpdate)
//   - update-burst: updates from 64 clients (stands for Updates)
//   - file-edit, "reload", "transfer", "check": a zone of 100,000 records (stands for ScaleFileEdit, Reload, Transfer)
//   - start-*: a start with 100,000 records, 2,000 zones, or 1,000 steered zones (stands for Startup, ManyZones,
//     SteeredStartup)
//   - start-stored: a start with the store of the last run, and 600 steered domains of which 120 are signed
//   - "pull": geodns pull, git and the server, for a commit that changes one record among those domains
//   - reloads-memory: the peak after a start and five reloads of a zone with 5,000 steered names
//   - sign-*: a start that signs 3,000 names, or 600 zones (stands for KnotSignLarge, KnotSignMany)
//   - first-scrape, "status": the metrics of 1,000 zones, and the status of 2,000 (stands for ScaleScrape, ScaleStatus)
//   - "probes", "failover": an HTTP probe, and a failover beside 2,000 zones (stands for Probes, ScaleVerdict)
//   - "upgrade", "restart": both processes of an upgrade with 1,000 zones; an exit and a start up to the first answer
//     (stands for FailoverGap, "make bench PART=restart")
//
// The servers have one CPU and, except in guide-*, only loopback and their files in memory. So the comparison does not
// show longer timers, waits for the disk, or contention between cores. A median also hides work that occurs in fewer
// than half of the turns, such as a task that runs once a minute. To add a row, add a line to scenes.go.
package main
