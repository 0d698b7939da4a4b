package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/control"
)

// slip adds a mail exchanger that does not exist.
func (x *stage) slip(z *actedZone, n int) { x.makeMistake(z, n, "slip 60 MX 10 nowhere") }

// mistypeAlias adds an ALIAS whose target does not exist.
func (x *stage) mistypeAlias(z *actedZone, n int) {
	x.makeMistake(z, n, "slip 60 ALIAS nowhere")
}

// failSPF steers a mail host so that receivers see only one of the servers that its SPF record allows.
func (x *stage) failSPF(z *actedZone, n int) {
	x.makeMistake(z, n, `slip._steer TXT "v=steer2; check=none; answers=1"
slip 60 A 192.0.2.25
slip 60 A 192.0.2.26
slip 60 TXT "v=spf1 a -all"`)
}

// makeMistake adds records that must be refused, also in a server that starts with the file in place.
func (x *stage) makeMistake(z *actedZone, n int, record string) {
	if x.reload(); z.served == nil || z.copied || z.file.broken || z.file.deleted {
		return
	}
	path := filepath.Join(x.dir, "zones", z.fileName())
	good, err := os.ReadFile(path)
	if err != nil {
		x.fail("%v", err)
		return
	}
	// An update may add an ALIAS before its target, and the stage's key may not steer.
	if strings.Contains(record, " MX ") && x.sendUpdate(z.name, parsed(record, z.name)[0], true) {
		x.fail("%s accepts the update %q", z.name, record)
	}
	x.write(path, string(good)+record+"\n")
	x.reload()
	x.truths("a refused file")
	actNamed([...]string{"restart", "upgrade", "reload"}[n%3]).do(x, z, 0)
	x.truths("a restart with a refused file")
	x.write(path, string(good))
	x.reload()
}

// strandFailover takes the records from the active choice of a manual failover. The file is held until a switch.
func (x *stage) strandFailover(z *actedZone, n int) {
	if x.reload(); !z.followsFile() {
		return
	}
	const failover = `old._site TXT "v=site1; net=127.8.0.0/16"
new._site TXT "v=site1; net=127.9.0.0/16"
box._steer TXT "v=steer2; policy=failover; order=old,new; failover=manual; check=none"
box 60 A 127.8.0.1
box 60 A `
	path := filepath.Join(x.dir, "zones", z.fileName())
	good, _ := os.ReadFile(path) // an empty file fails below
	switchTo := func(site string) {
		if _, err := x.control().Failback(x.ctx, control.FailbackRequest{Name: "box." + z.name, To: site}); err != nil {
			x.fail("switching box.%s to %s: %v", z.name, site, err)
		}
	}
	isServed := func() bool { return contentOf(x.transfer(z.name))[textOf(parsed("box 60 A 127.10.0.1", z.name)[0])] }
	x.write(path, string(good)+failover+"127.9.0.1\n")
	x.reload()
	switchTo("new")
	x.write(path, string(good)+failover+"127.10.0.1\n")
	actNamed([...]string{"restart", "upgrade", "reload"}[n%3]).do(x, z, 0)
	if isServed() {
		x.fail("%s serves an edit that empties a failover, want it held", z.name)
	}
	switchTo("old")
	x.await("the switch has freed the edit", isServed)
	x.write(path, string(good))
	_, _ = x.control().ReloadZone(x.ctx, z.name, true)
	x.reload()
	x.believe(z) // these edits have ended any rollback
}

// switchPrivacy opens or closes a zone, by a reload or while the server is stopped.
func (x *stage) switchPrivacy(z *actedZone, n int) {
	x.reload()
	z.private = !z.private
	x.configure()
	actNamed([...]string{"reload", "restart", "upgrade"}[n%3]).do(x, z, 0)
}

// confirmAccess confirms the openings and closings that are held.
func (x *stage) confirmAccess() {
	changesAccess := func(z control.Zone) bool {
		return z.Confirm != "" && strings.Contains(z.Findings[0].Message, "query-allow")
	}
	if s, err := x.control().Status(x.ctx, false); err == nil && slices.ContainsFunc(s.Broken, changesAccess) {
		if _, err := x.control().Reload(x.ctx, true); err != nil {
			x.fail("confirming a query-allow: %v", err)
		}
	}
}

// confirmEdits confirms the held edits and removals that an act has made on purpose.
func (x *stage) confirmEdits() {
	s, err := x.control().Status(x.ctx, false)
	for _, z := range x.zones {
		isHeld := func(b control.Zone) bool { return b.Name == z.name && b.Confirm != "" }
		isBroken := z.file.broken && z.disk != "" // while its directory is not mounted, that would confirm a removal
		if err == nil && !z.copied && !isBroken && z.disk != z.text && slices.ContainsFunc(s.Broken, isHeld) {
			_, _ = x.control().ReloadZone(x.ctx, z.name, true) // the comparison shows an edit that stays held
		}
	}
}

// reuseName removes a zone while it is private, and brings its file back as a public one.
func (x *stage) reuseName(z *actedZone, n int) {
	if x.reload(); !z.followsFile() {
		return
	}
	if !z.private {
		actNamed("private").do(x, z, 0)
	}
	x.confirmRemoval(z, n)
	actNamed("private").do(x, z, 0)
	z.file.deleted = false
	x.save(z)
	actNamed([...]string{"reload", "restart", "upgrade"}[n%3]).do(x, z, 0)
}

// confirmRemoval deletes a file while removals are refused, and then confirms the removal of that zone alone.
func (x *stage) confirmRemoval(z *actedZone, n int) {
	if x.reload(); z.served == nil || z.copied || z.file.broken || z.file.deleted {
		return
	}
	_ = os.Remove(filepath.Join(x.dir, "zones", z.fileName()))
	actNamed([...]string{"reload", "restart", "upgrade"}[n%3]).do(x, z, 0)
	x.truths("a refused removal")
	if r, err := x.control().ReloadZone(x.ctx, z.name, true); err != nil || r.GoneAll != 1 {
		x.fail("confirming the removal of %s: got %+v, %v; want one removed zone", z.name, r, err)
	}
	z.file.deleted = true
	x.save(z)
	z.hasRead()
	x.truths("a confirmed removal")
	x.reload()
}
