package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/control"
)

// followsFile reports whether a zone is served from a file whose edits need no new serial.
func (z *actedZone) followsFile() bool {
	return z.served != nil && !z.copied && !z.strict && !z.file.broken && !z.file.deleted
}

// moveRecords moves all records of one included file to another, while the server runs or is stopped.
func (x *stage) moveRecords(z *actedZone, n int) {
	if x.reload(); !z.followsFile() {
		return
	}
	const records = "$GENERATE 1-12 moved$ 60 TXT x\n"
	path := filepath.Join(x.dir, "zones", z.fileName())
	good, _ := os.ReadFile(path) // an empty file fails below
	fill := func(first, second string) {
		x.write(filepath.Join(x.dir, "zones/first.inc"), first)
		x.write(filepath.Join(x.dir, "zones/second.inc"), second)
	}
	fill(records, "")
	x.write(path, string(good)+"$INCLUDE first.inc\n$INCLUDE second.inc\n")
	x.reload()
	fill("", records)
	actNamed([...]string{"restart", "upgrade", "reload"}[n%3]).do(x, z, 0)
	r, err := x.control().Reload(x.ctx, false)
	if err != nil || slices.ContainsFunc(r.Broken, func(b control.Zone) bool { return b.Name == z.name }) {
		x.fail("after a move within %s: got %+v (error: %v), want the file accepted", z.name, r.Broken, err)
	}
	x.write(path, string(good))
	_, _ = x.control().ReloadZone(x.ctx, z.name, true)
	x.reload()
	x.believe(z) // these edits have ended any rollback
}

// damageChallenge makes a stored challenge unreadable. The zone must be served from its file, and accept the next one.
func (x *stage) damageChallenge(z *actedZone, _ int) {
	if x.reload(); !z.followsFile() || z.updates || z.revoked {
		return
	}
	send := func(token string, add bool) {
		if !x.sendUpdate(z.name, parsed("_acme-challenge 60 TXT "+token, z.name)[0], add) {
			x.fail("%s refuses the challenge %s, want it accepted", z.name, token)
		}
	}
	x.challenged = z
	x.configure()
	x.reload()
	send("legible", true)
	x.server.stop()
	path := filepath.Join(x.dir, "store/geodns.db")
	stored, _ := os.ReadFile(path) // without it, the other zones fail
	x.write(path, strings.ReplaceAll(string(stored), "legible", "garbled"))
	x.start()
	x.await(z.name+" is served", func() bool { return len(x.transfer(z.name)) > 0 }) // a signed zone first checks its keys
	send("next", true)
	send("next", false)
	x.challenged = nil
	x.configure()
	x.reload()
	x.believe(z) // the file has replaced any rollback
}
