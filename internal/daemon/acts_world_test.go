package daemon

import (
	"maps"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/control"
)

// editTwice saves a file again while the server may still be reading the first edit.
func (x *stage) editTwice(z *actedZone, n int) {
	z.file.ttl = 60 + n
	x.save(z)
	done := make(chan error, 1)
	go func() {
		_, err := x.control().Reload(x.ctx, false)
		done <- err
	}()
	z.file.hosts ^= 1 << (n % 4)
	z.file.serial++
	x.save(z)
	if err := <-done; err != nil {
		x.fail("reload: %v", err)
	}
	x.reload()
}

// editMany adds or removes many hosts, in batches small enough for shrink-limit.
func (x *stage) editMany(z *actedZone, n int) {
	if x.reload(); z.file.broken || z.file.deleted {
		return
	}
	z.file.more = max(0, min(3, z.file.more+1-2*(n%2)))
	x.save(z)
	x.reload()
}

// promote writes a secondary zone to a file and makes this server its primary.
func (x *stage) promote(z *actedZone, _ int) {
	if !z.copied {
		return
	}
	var text strings.Builder
	if err := x.control().Export(x.ctx, z.name, control.ExportRequest{}, &text); err != nil {
		x.fail("%s can't be exported: %v", z.name, err)
		return
	}
	x.write(filepath.Join(x.dir, "zones", z.fileName()), text.String())
	z.copied, z.file.deleted, z.file.broken = false, false, false
	z.disk, z.text, z.read, z.removed, z.left = "exported", "exported", z.served, nil, ""
	z.versions = map[uint32]servedVersion{} // we don't know what peers received while it was a secondary zone
	x.configure()
	x.reload()
}

// rename renames a zone's file and updates the configuration in a single reload.
func (x *stage) rename(z *actedZone, _ int) {
	if x.reload(); z.disk == "" {
		return
	}
	old := filepath.Join(x.dir, "zones", z.fileName())
	z.renamed = !z.renamed
	if err := os.Rename(old, filepath.Join(x.dir, "zones", z.fileName())); err != nil {
		x.t.Fatal(err)
	}
	x.configure()
	x.reload()
}

// restore recovers a zone whose file was deleted.
func (x *stage) restore(z *actedZone, _ int) {
	x.reload()
	_, err := x.control().Restore(x.ctx, z.name, control.RestoreRequest{})
	switch {
	case err == nil:
		z.file.deleted, z.file.broken = false, false
		z.disk, z.text, z.read, z.served = "restored", "restored", z.removed, z.removed
	case z.removed != nil && z.disk == "" && !z.copied && !z.returnsPublic() && x.transfer(z.name) == nil:
		x.fail("%s can't be restored: %v", z.name, err)
	}
}

// mountLate starts the server before its zones directory is mounted.
func (x *stage) mountLate(_ *actedZone, n int) {
	x.reload()
	if n%2 == 0 {
		x.server.stop()
	} else {
		x.server.kill()
	}
	zones, away := filepath.Join(x.dir, "zones"), filepath.Join(x.dir, "away")
	_, _ = os.Rename(zones, away), os.Mkdir(zones, 0o755)
	x.start()
	if n >= 4 {
		x.reload()
	}
	x.steady() // our catalog must still list the zones
	_, _ = os.Remove(zones), os.Rename(away, zones)
	x.reload()
}

// fillDisk makes changes while the disk is full. Acknowledged changes must survive, and the server
// must recover once space is freed.
func (x *stage) fillDisk(z *actedZone, n int) {
	x.reload()
	x.server.settle()
	if err := x.server.full(true); err != nil {
		x.t.Logf("full disks are left out, since there can't be any here: %v", err)
		return
	}
	if n%2 == 0 {
		z.file.hosts ^= 1
		x.save(z)
		x.reload()
	}
	if n/2%2 == 0 {
		host := hostRecord(z.name, "full", n)
		if x.sendUpdate(z.name, host, true) {
			x.updated(z, host, true, true)
		}
	}
	x.truths("what happened without room")
	if n >= 4 {
		x.server.kill()
		z.serial, z.versions = 0, map[uint32]servedVersion{} // forget versions that were never stored
		x.start()
	} else if err := x.server.full(false); err != nil {
		x.t.Fatal(err)
	}
	x.reload()
}

// memberNames returns the zones that catalogs may list.
func memberNames() []string { return []string{"m0.test.", "m1.test.", "one.test.", "two.test."} }

// switchFollowing toggles whether catalogs are consumed.
func (x *stage) switchFollowing(*actedZone, int) {
	x.reload()
	x.follow = !x.follow
	x.configure()
	x.reload()
	x.followed()
}

// changeCatalog adds a zone to a provider's catalog or removes it, which may move the zone to the
// other provider.
func (x *stage) changeCatalog(_ *actedZone, n int) {
	p := x.providers[n%2]
	p.relist(memberNames()[n/2%2])
	if x.follow {
		_ = x.control().Retransfer(x.ctx, p.catalog, false)
	}
	x.followed()
}

// relabel resets a member, which only its new label reveals (RFC 9432 5.4).
func (x *stage) relabel(_ *actedZone, n int) {
	p, name := x.providers[n%2], memberNames()[n/2%2]
	if !x.follow || x.owners[name] != p {
		return
	}
	p.relabel(name, n)
	_ = x.control().Retransfer(x.ctx, p.catalog, false)
	x.followed()
}

// followed waits until each member is served with its owner's data. The owner is the catalog that
// listed the zone first.
func (x *stage) followed() {
	for _, name := range memberNames() {
		x.await(name+" is what catalogs say", func() bool {
			got := contentOf(x.transfer(name))
			if owner := x.owners[name]; x.follow && owner != nil && owner.lists(name) {
				return maps.Equal(got, owner.content(name))
			}
			delete(x.owners, name)
			listed := false
			for _, p := range x.providers {
				if listed = listed || x.follow && p.lists(name); x.follow && p.lists(name) && maps.Equal(got, p.content(name)) {
					x.owners[name] = p
					return true
				}
			}
			return !listed && len(got) == 0
		})
	}
}

// leadsTo reports whether any record points to zone.
func (r records) leadsTo(zone string) bool {
	for text := range r {
		if strings.HasSuffix(text, "\tptr\t"+zone) {
			return true
		}
	}
	return false
}
