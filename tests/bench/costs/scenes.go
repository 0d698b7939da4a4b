//go:build linux

package main

// The units of the figures. All times are the server's CPU time.
const (
	perQuery        = "CPU µs/answer"
	perUpdate       = "CPU ms/update"
	perProbe        = "CPU µs/probe"
	perMinute       = "CPU ms/minute"
	cpuMs           = "CPU ms"
	peakMiB         = "MiB at the peak"
	anonymousMiB    = "MiB, anonymous"
	mbPerDay        = "MB/day"
	thousandsPerDay = "thousands/day"
)

// The sizes are just large enough to show a walk over all zones or names.
const (
	manyRecords  = 100_000
	manyZones    = 2000
	steeredNames = 5000
	signedNames  = 3000
	signedZones  = 300
	newZones     = 600
)

// scenes lists all rows. The package comment says which benchmark each one stands for.
var scenes = []scene{
	{figures: []figure{{"idle-primary", perMinute}, {"idle-member", perMinute}}, prepare: idleFleet, waits: true},
	{
		figures: []figure{
			{"guide-sent", mbPerDay}, {"guide-written", mbPerDay}, {"guide-requests", thousandsPerDay}, {"guide-memory", anonymousMiB},
		},
		prepare: idleGuideFleet, waits: true,
	},
	{figures: []figure{{"settled-memory", anonymousMiB}}, prepare: settledMemory, waits: true},
	{figures: []figure{{"idle-hoster", perMinute}}, prepare: idleHoster, waits: true},
	{figures: []figure{{"probes", perProbe}}, prepare: probes, waits: true},
	{figures: []figure{{"update-plain", perUpdate}}, prepare: updateInLargeZone("plain"), waits: true},
	{figures: []figure{{"update-steered", perUpdate}}, prepare: updateInLargeZone("steered"), waits: true},
	{figures: []figure{{"update-many-zones", perUpdate}}, prepare: updateAmongZones, waits: true},

	// The scenes above still run during the first of these, so the long turns come first.
	{figures: []figure{{"sign-large", cpuMs}, {"sign-large-memory", peakMiB}}, prepare: signLarge},
	{figures: []figure{{"sign-many", cpuMs}, {"sign-many-memory", peakMiB}}, prepare: signMany},
	{figures: []figure{{"start-large", cpuMs}, {"start-large-memory", peakMiB}}, prepare: startLarge},
	{figures: []figure{{"start-many", cpuMs}, {"start-many-memory", peakMiB}}, prepare: startMany},
	{figures: []figure{{"start-steered", cpuMs}, {"start-steered-memory", peakMiB}, {"first-scrape", cpuMs}}, prepare: startSteered},
	{figures: []figure{{"start-stored", cpuMs}, {"start-stored-memory", peakMiB}}, prepare: startStored},
	{figures: []figure{{"reloads-memory", peakMiB}}, prepare: reloadPeak},
	{figures: []figure{{"pull", cpuMs}}, prepare: pullRecord},
	{figures: []figure{{"check", cpuMs}}, prepare: check},
	{figures: []figure{{"upgrade", cpuMs}}, prepare: upgrade},
	{figures: []figure{{"restart", cpuMs}}, prepare: restart},
	{figures: []figure{{"file-edit", cpuMs}}, prepare: fileEdit},
	{figures: []figure{{"reload", cpuMs}}, prepare: reload},
	{figures: []figure{{"transfer", cpuMs}}, prepare: transfer},
	{figures: []figure{{"status", cpuMs}}, prepare: status},
	{figures: []figure{{"update-burst", perUpdate}}, prepare: updateBurst},
	{figures: []figure{{"udp-plain", perQuery}}, prepare: answers(plain, overUDP)},
	{figures: []figure{{"udp-steered", perQuery}}, prepare: answers(steered, overUDP)},
	{figures: []figure{{"udp-signed", perQuery}}, prepare: answers(signed, overUDP)},
	{figures: []figure{{"udp-single", perQuery}}, prepare: singleAnswers},
	{figures: []figure{{"tcp-plain", perQuery}}, prepare: answers(plain, overTCP)},
	{figures: []figure{{"tcp-steered", perQuery}}, prepare: answers(steered, overTCP)},
	{figures: []figure{{"tcp-signed", perQuery}}, prepare: answers(signed, overTCP)},
	{figures: []figure{{"flood", perQuery}}, prepare: flood},
	{figures: []figure{{"failover", cpuMs}}, prepare: failover},
}
